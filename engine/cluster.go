package engine

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A Cluster is the other nodes, as the engine of one of them sees them. Safe for concurrent use; only what is
// given a context may block.
type Cluster interface {
	Status() *topology.Status
	// Leader is the node that leads a group, nil while one is being found. The error is the reply when that has
	// taken too long.
	Leader(group int) (leader *topology.Node, self bool, err error)
	// Hosts says that this node has a replica of the group.
	Hosts(group int) bool
	// Proxy has leaders run the commands of a job. After an error nobody knows which have run.
	Proxy(ctx context.Context, job *Job) error
	// Token is what other nodes show when they send such commands here.
	Token() string
	// Sharing reports whether the meta group has a leader, which Share needs. It fails as Leader does.
	Sharing() (hasLeader bool, err error)
	// Publish delivers a message on the other nodes.
	Publish(kind ChannelKind, channel, message []byte)
	// WhenTaken calls f once the group has taken what a shard has done so far, and never if it does not. The
	// caller has the shard's turn.
	WhenTaken(s *shard.Shard, f func())
	// Replicated tells how many copies there are of all that was committed, in memory or synced, whenever it has
	// found out, until ctx ends.
	Replicated(ctx context.Context, synced bool, tell func(copies int))
	// Change changes the topology, and may call change several times.
	Change(ctx context.Context, change func(*topology.Topology) error) error
	// Admit lets replicas vote that may have lost the end of their logs.
	Admit()
	// ShiftClock sets the node's clock off that of the machine, for tests.
	ShiftClock(time.Duration)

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

	// Gather has an errand of search run on all slots, and returns one answer for each node that has taken part. An error is a reply.
	Gather(ctx context.Context, reading Reading, errand []byte) (answers [][]byte, err error)
	// AskNode has one node run an errand of search that needs no shard.
	AskNode(ctx context.Context, id string, errand []byte) (answer []byte, err error)

	// FreshStatus asks all nodes how they are now.
	FreshStatus(context.Context) *topology.Status
	// SlotBytes has the leader of a group measure the keys of some of the group's slots.
	SlotBytes(ctx context.Context, group int, slots slot.Range) (int64, error)
	// Recover plans how the cluster goes on after the loss of a majority, or begins to.
	Recover(context.Context, topology.RecoveryRequest) (*topology.RecoveryPlan, error)
}

// A SubscriberQuery asks a node for the subscribers of some channels: those with the Names, or else those that match the Pattern.
type SubscriberQuery struct {
	Kind    ChannelKind `json:"kind"`
	Names   [][]byte    `json:"names,omitempty"`
	Pattern []byte      `json:"pattern,omitempty"`
	Host    netip.Addr  `json:"host"` // of the client that asks
}

// clustering is the engine's part in a cluster. Safe for concurrent use.
type clustering struct {
	Cluster
	tenures [slot.ShardsMax]atomic.Pointer[Tenure] // by group; nil between two
	// changes counts the calls of ClusterChanged. Who has seen it before asking misses none.
	changes   atomic.Uint64
	proxy     *atomic.Int64             // cluster_proxy
	freshness func() topology.Freshness // see Options.ClusterFreshness
	sentinel  *sentinelMode             // nil without sentinel_port
	// allCopies is the last topology under which every group was seen with all its replicas: see certainCopies.
	allCopies atomic.Pointer[copiesAtEpoch]
	levels    levels
}

// The values of cluster_proxy.
const (
	proxyNothing = iota
	proxyKeys
	proxyAll
)

// Cluster is nil unless the server is a node of one.
func (e *Engine) Cluster() Cluster {
	if e.cluster == nil {
		return nil
	}
	return e.cluster.Cluster
}

// Mode is what INFO and HELLO call the server.
func (e *Engine) Mode() string {
	if e.cluster == nil || e.servesSentinelClients() {
		return "standalone"
	}
	return "cluster"
}

// ClusterChanged says that leaders, or the outcomes of tickets, may be others. Any goroutine may call it.
func (e *Engine) ClusterChanged() {
	e.cluster.changes.Add(1)
	e.cluster.sentinel.wake()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		if l.awaitsCluster.Load() && l.awaitsCluster.Swap(false) {
			l.wake()
		}
	}
}

// showsWholeCluster says that clients of a single server see the keys of all nodes as this one's.
func (e *Engine) showsWholeCluster() bool {
	proxy := e.cluster.proxy.Load()
	return proxy == proxyAll || proxy == proxyKeys && !e.shardsAreGroups()
}

// NeedsFullCoverage reports whether the cluster counts as down as soon as one group has no leader.
func (e *Engine) NeedsFullCoverage() bool { return e.Params.Bool("cluster-require-full-coverage") }

// explainToNode replaces the error of an unknown command, if that is the greeting of a node which was given this
// port in cluster_join. The node finds the port that it needs in the text.
func (e *Engine) explainToNode(command []byte, unknown error) error {
	if e.cluster == nil || string(command) != "HKVNODE" {
		return unknown
	}
	return resp.Error(fmt.Sprint("ERR this port is for clients: cluster_port is ", e.cluster.Status().Self.ClusterPort))
}

// Endpoint is where the client of the session is told to find a node.
func (s *Session) Endpoint(n *topology.Node) (host string, port int) {
	forClients := s.engine.cluster.ClientCard(n.ID)
	switch s.engine.Params.String("cluster-preferred-endpoint-type") {
	case "ip":
		host = cmp.Or(forClients.Host(s.info.conn.RemoteAddr), n.Host)
	case "hostname":
		host = cmp.Or(n.Hostname, "?")
	}
	card := forClients.Over(n.Card)
	return host, card.ClientPort(s.info.conn.TLS)
}

// Always is the Command.Shares of what does so whatever its arguments are.
func Always([][]byte) bool { return true }

// UsersUnknown says why a node lets nobody in at present. It is nil on a single server.
func (e *Engine) UsersUnknown() error {
	if e.cluster == nil || e.cluster.freshness() <= topology.Unconfirmed {
		return nil
	}
	return e.whyUsersAreUnknown()
}

// A Ticket is what a reply waits for. Its numbers mean something to its Guarantor.
type Ticket struct{ Number, Question uint64 }

// A Guarantor says when replies may leave. Safe for concurrent use.
type Guarantor interface {
	// Ticket covers all commands that have run so far.
	Ticket(ReadLevel) Ticket
	// Outcome says whether it is decided, and then whether the replies are true.
	Outcome(Ticket) (decided, kept bool)
}

// A Lead is the right to change the keys of a group.
type Lead interface {
	Guarantor
	// Full says that commands which write are to wait.
	Full() bool
	// NoteWaiter says that one more client waits for a ticket. The size of batches follows their number.
	NoteWaiter()
}

// Terms say what commands may do during a Tenure.
type Terms struct {
	Group  int
	Shards []*shard.Shard
	// Lead is nil on a follower, where Fresh says whether what it has is at most so old.
	Lead  Lead
	Fresh func(staleness time.Duration) bool
	// GoodFollowers is how many count for min-replicas-to-write. It is nil on a follower.
	GoodFollowers func() int
	// Moving says that slots come or go, and Sealed which of them are not served; nil for none.
	Moving bool
	Sealed *slot.Range
}

// A Tenure is a time in which nothing changes about a node's part in a group. A command enters it before it goes
// to its shards, and its session leaves when all that it has sent there has run. A tenure ends only when all
// have left: so no command has to ask under the turn whether it still may run. Safe for concurrent use.
type Tenure struct {
	Terms
	engine *Engine
	layout *shard.Layout
	users  atomic.Int64  // plus tenureEnded
	vacant chan struct{} // closed when it has ended, and all have left
}

const (
	tenureEnded = 1 << 62
	// recallEvery is how often the sessions of a tenure that ends are told so.
	recallEvery = 10 * time.Millisecond
)

// BeginTenure lets commands run in a group whose last tenure has ended.
func (e *Engine) BeginTenure(terms Terms) *Tenure {
	t := &Tenure{Terms: terms, engine: e, layout: e.Shards.Router.Layout(), vacant: make(chan struct{})}
	e.cluster.tenures[t.Group].Store(t)
	e.ClusterChanged()
	return t
}

// Tenure is the present one of a group, nil between two.
func (e *Engine) Tenure(group int) *Tenure { return e.cluster.tenures[group].Load() }

// Enter keeps the tenure from ending until Leave. False says that it has.
func (t *Tenure) Enter() bool {
	for {
		users := t.users.Load()
		if users >= tenureEnded || t.users.CompareAndSwap(users, users+1) {
			return users < tenureEnded
		}
	}
}

// Leave undoes Enter.
func (t *Tenure) Leave() {
	if t.users.Add(-1) == tenureEnded {
		close(t.vacant)
	}
}

func (t *Tenure) ended() bool { return t.users.Load() >= tenureEnded }

// Serves says whether commands may use a slot.
func (t *Tenure) Serves(slot int) bool {
	return slot == allSlots || t.layout.GroupOf(slot) == t.Group && (t.Sealed == nil || !t.Sealed.Has(slot))
}

// End returns when no command of the tenure runs any more. Those that wait for keys are admitted again (cluster_resume.go).
// It is called once, while the event loops run, by one who holds no turn.
func (t *Tenure) End() {
	e := t.engine
	e.cluster.tenures[t.Group].Store(nil)
	for vacant := t.users.Add(tenureEnded) == tenureEnded; !vacant; {
		e.eachLoop(func(l *Loop) { l.recallSessions(t) })
		select {
		case <-t.vacant:
			vacant = true
		case <-time.After(recallEvery):
		}
	}
}

// eachSession has each loop call f for its sessions.
func (e *Engine) eachSession(f func(*Session)) {
	e.eachLoop(func(l *Loop) {
		for s := range l.sessions {
			f(s)
		}
	})
}

// eachLoop has each loop call f.
func (e *Engine) eachLoop(f func(*Loop)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range e.loops {
		l.post(func() { f(l) })
	}
}
