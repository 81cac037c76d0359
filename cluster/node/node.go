package node

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/peer"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// Options describe a node.
type Options struct {
	Self              topology.Node
	Cluster, Password string
	PreviousPassword  string // see peer.Options
	PasswordOptional  bool   // see peer.Options
	// Lock, if set, returns a new peer.Lock without its Knows, or nil while the port needs none.
	Lock func() *peer.Lock
	// Key is the node's own, and Keys are those of the others as KeepKeys was given them last. KeySuffices says that a node with a known
	// key needs no password. All are optional: see keys.go.
	Key         ed25519.PrivateKey
	Keys        map[string]PublicKey
	KeepKeys    func(map[string]PublicKey) error
	KeySuffices bool

	Rules topology.Rules
	// DefaultTimeout says that nobody has set the election timeout of the Rules, so that a cluster's higher one replaces it.
	DefaultTimeout bool
	// Known is the topology that the Host has kept last, nil if there is none.
	Known *topology.Topology

	Seeds    []string
	Resolver Resolver
	Dial     func(ctx context.Context, address string) (net.Conn, error)

	Log           func(number int) group.Log // by log number: see topology.Topology.LogOf
	Lax           func() bool                // of the groups with keys: see group.Options
	SnapshotBytes int64
	SnapshotAfter func(lastBytes int64) int64 // of the groups with keys: see group.Options
	SpareBytes    func(lastBytes int64) int64 // likewise
	// ReplaceAfter is for how long a node may be out of reach and keep its replicas; 0 is for ever.
	ReplaceAfter func() time.Duration
	Now          func() time.Time // as commands see it
	Logger       *slog.Logger
	// Confirmed, if set, is called when Freshness has become Current. It must not block.
	Confirmed func()
	// ForClients, if set, returns what the node announces to clients at present. It must not block.
	ForClients func() topology.ClientCard
	// ClientCards are those of the other members, by ID, as KeepClientCards was given them last. Both are optional.
	ClientCards     map[string]topology.ClientCard
	KeepClientCards func(map[string]topology.ClientCard)
	// Memory, if set, returns the DataBytes and MaxBytes of the node's Report. It must not block.
	Memory func() (dataBytes, maxBytes int64)
	// Usage, if set, returns that of the node's Report. It must not block.
	Usage func() topology.Usage
	// ShardBytes, if set, returns those of the node's Report. It must not block.
	ShardBytes func() []int64
	// MasterSubscribers, Indexing and BackendFails, if set, return those of the node's Report. They must not block.
	MasterSubscribers, Indexing, BackendFails func() bool
	// Disk, if set, returns that of the node's Report, and HasRoom is that of group.Options for the groups with keys. They must not block.
	Disk    func() diskspace.Level
	HasRoom func(bytes int) bool
	// Stream, if set, returns that of the node's Report, and StreamBytes how much of its log a group keeps for streams. They must not block.
	Stream      func() *topology.Stream
	StreamBytes func() int64
	// Primary, if set, returns that of the node's Report. It must not block.
	Primary func() string
	// ReachClientPort, if set, connects to a member's port for clients, as forwarding does.
	ReachClientPort func(ctx context.Context, id string) (port int, err error)
	// Probe, if set, returns an address at which a node answers a stranger, or "".
	Probe func(context.Context, topology.Node) (address string)
	// CutOff, if set, is called when a replica with keys has heard no leader for a while, and so may miss changes. It must not block.
	CutOff func()
}

// A Host is what a node replicates. Safe for concurrent use.
type Host interface {
	// Shards is for how many it has room.
	Shards() int
	// Adopt makes a topology durable, and acts on it. Calls come one at a time, with growing epochs. A topology with more
	// shards than the Host has room for is only made durable, so that the next start makes room.
	Adopt(*topology.Topology) error
	// State is that of a group with keys.
	State(group int) group.State
	// Changed says that leaders, or the outcomes of tickets, may be others. It must not block.
	Changed()
	// Fail says that the node cannot go on.
	Fail(error)
}

// A Node is one member of a cluster. Safe for concurrent use.
type Node struct {
	o         Options
	id        string
	token     string // of this run; only nodes know it
	started   time.Time
	log       *slog.Logger
	host      Host
	network   *peer.Network
	groups    *group.Node
	messages  messages
	contacts  contacts
	keys      keys
	meta      meta
	freshness freshness
	links     links
	byLog     [slot.ShardsMax + 1]replica // by log number: see replicaOf

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	// offered is the newest topology that the node has heard of, and topology the one that it has adopted.
	offered, topology atomic.Pointer[topology.Topology]
	recent            [recentMax]atomic.Pointer[topology.Topology] // offered ones, by their epochs
	wake              chan struct{}                                // of steer
	waiting           atomic.Pointer[string]                       // why there is no topology
	stopping          atomic.Bool
	recovering        chan struct{} // has an element while the node begins a recovery
	slowestMillis     atomic.Int64  // the longest election timeout of the other members: see Timeout
	quietRounds       atomic.Int64  // of bootstrapAlone, since the last call that was meant for another node
	rivals            sync.Map      // when each node of another cluster of the same name was last heard, by its address
}

// New makes a node that does nothing yet. Close has to follow.
func New(o Options) *Node {
	n := &Node{o: o, id: o.Self.ID, token: rand.Text(), started: time.Now(), log: o.Logger, wake: make(chan struct{}, 1)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.recovering, n.links.probe = make(chan struct{}, 1), make(chan struct{}, 1)
	n.links.report.Store(new(topology.Links))
	n.network = peer.New(peer.Options{
		ID: n.id, Cluster: o.Cluster, Password: o.Password, Dial: n.dial, Handle: n.handle, Logger: o.Logger,
		PreviousPassword: o.PreviousPassword, PasswordOptional: o.PasswordOptional, Lock: n.lock, Key: o.Key, KeyOf: n.keyOf,
		Misdirected: func() { n.quietRounds.Store(0) }, Refused: n.noteRefusedCaller,
	})
	n.groups = group.NewNode(group.NodeOptions{ID: n.id, Network: checkedNetwork{n}, Timeout: o.Rules.ElectionTimeout(), Logger: o.Logger})
	n.contacts.byID, n.messages.handlers, n.meta.node = map[string]*contact{}, map[string]Handler{}, n
	n.offered.Store(o.Known)
	n.recallClientCards()
	n.keys.byID, n.keys.kept = map[string]PublicKey{}, o.Keys
	maps.Copy(n.keys.byID, o.Keys)
	n.waiting.Store(new("looking for other nodes"))
	Answer(n, "hello", n.answerHello)
	Answer(n, "join", n.answerJoin)
	Answer(n, "transfer", n.answerTransfer)
	Answer(n, "survey", n.answerSurvey)
	Answer(n, "liveness", n.answerLiveness)
	Answer(n, "recover", n.answerRecover)
	n.Handle("topology", n.answerTopology)
	n.Handle("propose", n.meta.answerProposal)
	return n
}

// Start adopts the topology that is known, and answers other nodes at the listeners from then on.
func (n *Node) Start(host Host, listeners ...net.Listener) error {
	n.host = host
	if err := n.adoptOffered(); err != nil {
		return err
	}
	for _, ln := range listeners {
		n.network.Serve(ln)
	}
	n.running.Go(n.steer)
	n.running.Go(n.discover)
	n.running.Go(n.seekOutcasts)
	n.running.Go(n.govern)
	n.running.Go(n.confirm)
	n.running.Go(n.probeClientPorts)
	return nil
}

// Close stops the replicas and ends all connections. HandOver comes before, if clients are to notice nothing.
func (n *Node) Close() {
	n.cancel()
	n.running.Wait()
	for log := range n.byLog {
		n.byLog[log].close()
	}
	n.network.Close()
}

// ID is that of the node.
func (n *Node) ID() string { return n.id }

// Topology is the one that the node has adopted, nil while it belongs to no cluster.
func (n *Node) Topology() *topology.Topology { return n.topology.Load() }

func ring(bell chan<- struct{}) {
	select {
	case bell <- struct{}{}:
	default:
	}
}

// Pause waits for some time, or for a bell, which may be nil. False says that ctx has ended.
func Pause(ctx context.Context, d time.Duration, bell <-chan struct{}) bool {
	select {
	case <-time.After(d):
	case <-bell:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Tick is Pause until the time of day is a multiple of a period: so an idle node is woken once for all its chores.
func Tick(ctx context.Context, every time.Duration, bell <-chan struct{}) bool {
	return Pause(ctx, every-time.Duration(time.Now().UnixNano())%every, bell)
}
