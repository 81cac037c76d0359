package clusternode

import (
	"context"
	"net/netip"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// A Node is safe for concurrent use. Its parameters are the engine's types of these names, which this package cannot import.
type Node[Job, SharedChange, SharedScripts, ChannelKind any] interface {
	Operated

	// ClientCard has the addresses that a node announces to clients, where they differ from those for other nodes.
	ClientCard(id string) topology.ClientCard
	// TopologyEpoch costs far less than a Status.
	TopologyEpoch() uint64
	SharedScripts() SharedScripts
	// StartProxy runs a job without a goroutine of the job's own. It does not block.
	StartProxy(ctx context.Context, job *Job, done func(error))
	// Share does not block, and calls done once, on any goroutine. After a resp.Error the cluster is unchanged, and after any
	// other error nobody knows.
	Share(change *SharedChange, done func(error))

	// HasMajority reports whether this node leads the group, and a majority has just answered it.
	HasMajority(group int) bool
	ElectionTimeout() time.Duration
	// FindSentinelClient tells, on another goroutine, whether a host uses the Sentinel port of any node.
	FindSentinelClient(host netip.Addr, tell func(found bool))

	// PublishCounted is Publish, and tells, on another goroutine, how many receivers the message has had on some nodes.
	// CountSubscribers likewise tells the sums of these nodes by channel: an empty map if the query's host has a cluster client.
	// Both leave out a node that is silent for an election timeout.
	PublishCounted(kind ChannelKind, channel, message []byte, nodes []string, tell func(receivers int))
	CountSubscribers(q SubscriberQuery, nodes []string, tell func(counts map[string]int))
	// NoteClusterClient remembers that a client on a host has acted as a client of Redis Cluster.
	NoteClusterClient(host netip.Addr)
}

// A SubscriberQuery asks a node for the subscribers of some channels: those with the Names, or else those that match the Pattern.
type SubscriberQuery struct {
	Kind    uint8      `json:"kind"` // the engine's ChannelKind
	Names   [][]byte   `json:"names,omitempty"`
	Pattern []byte     `json:"pattern,omitempty"`
	Host    netip.Addr `json:"host"` // of the client that asks
}

// Operated is the part of a Node that an operator's commands use.
type Operated interface {
	// FreshStatus asks all nodes how they are now.
	FreshStatus(context.Context) *topology.Status
	// SlotBytes has the leader of a group measure the keys of some of the group's slots.
	// A leader of an older version cannot: the error is errors.ErrUnsupported then.
	SlotBytes(ctx context.Context, group int, slots slot.Range) (int64, error)
	// Recover plans how the cluster goes on after the loss of a majority, or begins to.
	Recover(context.Context, topology.RecoveryRequest) (*topology.RecoveryPlan, error)
}
