package node

import (
	"time"

	"hyperkv/internal/topology"
)

// Each node may use any election timeout at or above the cluster's bootstrap value, so a rolling restart can raise it. Three
// values follow from that:
//
//   - The base timeout is the bootstrap value. It is the same on all nodes, and so it bounds whatever one node relies on
//     another to wait for: read leases, the pace of heartbeats, and the lease on a Current topology.
//   - The node's own timeout says when this node gives up on a leader or on a hello.
//   - Timeout is the longest that a member reports. An election takes as long as the slowest voter that it needs, so
//     Timeout says how long commands wait for a leader.

// Timeout is the longest time for which a member lets a leader be silent.
func (n *Node) Timeout() time.Duration {
	return max(n.ownTimeout(), time.Duration(n.slowestMillis.Load())*time.Millisecond)
}

// ownTimeout is how long this node lets a leader be silent.
func (n *Node) ownTimeout() time.Duration { return max(n.o.Rules.ElectionTimeout(), n.baseTimeout()) }

// baseTimeout is the cluster's bootstrap value, or the node's setting while it has no cluster.
func (n *Node) baseTimeout() time.Duration {
	if t := n.offered.Load(); t != nil {
		return t.Rules.ElectionTimeout()
	}
	return n.o.Rules.ElectionTimeout()
}

// noteTimeouts updates Timeout from the last hellos of the members.
func (n *Node) noteTimeouts(t *topology.Topology) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	var slowest int64
	for _, member := range t.Nodes {
		if c := n.contacts.byID[member.ID]; c != nil {
			slowest = max(slowest, c.hello.Report.ElectionMillis)
		}
	}
	n.slowestMillis.Store(slowest)
}

// agree returns an error if the node's settings keep it out of a cluster with the given rules.
func (n *Node) agree(cluster topology.Rules, where string) error {
	own := n.o.Rules
	if n.o.DefaultTimeout {
		own.ElectionMillis = max(own.ElectionMillis, cluster.ElectionMillis)
	}
	return own.Agree(cluster, where)
}
