package replication

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Options say how a Node is built.
type Options struct {
	Host     Host
	Settings Settings
	Log      *slog.Logger
	History  string        // the first, 40 hexadecimal digits
	Folder   func() string // of temporary files
	// Port is where clients connect to this server.
	Port func() int
	// TLS is how it is spoken with a primary: nil without, as is nil that it returns.
	TLS func() *tls.Config
	// KeepDivergence, if set, is told when a Divergence begins, before the failed write is acknowledged, and when it ends.
	KeepDivergence func(Divergence)
	// Shards is how many shards the Host names in Feed.RecordOn.
	Shards int
	// Panic, if set, ends the process because a write has failed and propagation-error-behavior asks for that.
	Panic func(error)
	// MayLack, if set, returns the dialects whose replicas may not know a command. Any goroutine may call it.
	MayLack func(args [][]byte) Dialects
}

// A Node is a server's part in replication. Safe for concurrent use.
type Node struct {
	o    Options
	log  *slog.Logger
	feed *Feed
	// deliverer is the Host, if that is one, and delivered up to where it has done the stream.
	deliverer Deliverer
	delivered atomic.Int64
	collector collector

	// changes of the role are made one after the other, by a goroutine of their own.
	tasks  chan func()
	kick   chan struct{}   // somebody waits for a snapshot
	ctx    context.Context // until Close
	cancel context.CancelFunc
	ended  sync.WaitGroup

	bytesIn, bytesOut                       atomic.Uint64
	fullSyncs, partialSyncs, refusedPartial atomic.Uint64
	leftOut                                 atomic.Uint64 // commands of the primary
	complained                              atomic.Int64  // when that was logged, by the monotonic clock
	stopping                                atomic.Bool   // nothing is to be added to the stream

	mu       sync.Mutex
	replicas []*Replica
	waits    []*wait
	alone    time.Time // since when there are no replicas
	primary  primary
	failover failover
	// divergence is that of the dataset, and loading that of the snapshot which is being loaded.
	divergence, loading Divergence
	link                *link // of the goroutine of tasks
	copies              bool  // whether the host has been made a replica; of the goroutine of tasks

	lastPing, lastSecond time.Time // of the clock's goroutine
}

// primary is the server that this one is to copy. Guarded by Node.mu.
type primary struct {
	host  string // "" when this is a primary itself
	port  int
	state linkState
	down  time.Time // since when there is no link; zero: there never was one
	cause string    // why the last attempt has failed, as an infoLine
	heard time.Time
	sync  syncProgress
	// ofCluster is that of the link. The feed learns it only when a snapshot is loaded already.
	ofCluster bool
}

// tasksMax is how many changes of role may be asked for at a time.
const tasksMax = 64

// New makes a node, which is a primary at first.
func New(o Options) *Node {
	n := &Node{
		o: o, log: o.Log, feed: newFeed(o.History, o.Settings.Int("repl-backlog-size"), o.Shards),
		tasks: make(chan func(), tasksMax), kick: make(chan struct{}, 1),
		alone: time.Now(), lastPing: time.Now(),
	}
	if o.MayLack != nil {
		n.feed.mayLack = o.MayLack
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.deliverer, _ = o.Host.(Deliverer)
	if _, collects := o.Host.(CollectorHost); collects {
		n.collector.usersKey = newUsersKey()
	}
	n.ended.Add(3)
	go n.work()
	go n.keepTime()
	go n.snapshots()
	return n
}

// Feed is the stream of what happens.
func (n *Node) Feed() *Feed { return n.feed }

// Close ends all that the node does.
func (n *Node) Close() {
	n.cancel()
	n.ended.Wait()
	n.collector.admitting.Lock() // no stream begins behind Close
	defer n.collector.admitting.Unlock()
	if n.link != nil {
		n.link.stop()
	}
	for _, r := range n.all() {
		r.Gone()
	}
}

// work makes the changes of the role.
func (n *Node) work() {
	defer n.ended.Done()
	for {
		select {
		case task := <-n.tasks:
			task()
		case <-n.ctx.Done():
			return
		}
	}
}

func (n *Node) post(task func()) {
	select {
	case n.tasks <- task:
	default:
		go func() { // there is a queue already: this one may be overtaken
			select {
			case n.tasks <- task:
			case <-n.ctx.Done():
			}
		}()
	}
}

// choose makes a server the primary, or none, and has the settings say so at once: what is
// still to be done for it does not matter to a server that starts with them. Called with
// n.mu held.
func (n *Node) choose(p primary) {
	n.primary = p
	n.o.Host.SetPrimary(p.host, p.port)
}

// Follow makes the server a copy of another one. over is called when it is to be one.
func (n *Node) Follow(host string, port int, over func()) {
	n.mu.Lock()
	same := n.primary.host == host && n.primary.port == port
	if !same {
		n.choose(primary{host: host, port: port, down: n.primary.down})
	}
	n.mu.Unlock()
	n.post(func() {
		if !same {
			n.follow(false)
		}
		over() // the change that had the same aim is over, too
	})
}

// Resume is Follow for a server that was a replica when it stopped. Whoever asks for
// another role from then on is heard, but nothing is done before begin is called.
func (n *Node) Resume(host string, port int) (begin func()) {
	n.mu.Lock()
	n.choose(primary{host: host, port: port})
	n.mu.Unlock()
	return func() {
		n.post(func() {
			if n.link == nil { // or else it has another primary since
				n.follow(false)
			}
		})
	}
}

// follow begins to copy the primary. Only work calls it.
func (n *Node) follow(failover bool) {
	if n.link != nil {
		n.link.stop()
		n.link = nil
	}
	n.mu.Lock()
	p := n.primary
	n.mu.Unlock()
	if p.host == "" {
		return // another change is on its way
	}
	if !n.copies {
		n.copies = true
		n.o.Host.SetReplica(true)
		n.o.Host.Exclusive(func() {
			n.feed.lockMerged()
			n.feed.relayed = true
			n.feed.mu.Unlock()
			n.feed.on.Store(false)
			n.o.Host.Record(false)
		})
		n.log.Info("this server becomes a replica", "of", address(p.host, p.port))
	}
	n.o.Host.SetStale(true)
	n.link = startLink(n, p.host, p.port, failover)
}

// Lead makes the server a primary. What it has copied stays, and so does the name of its
// history for those that have it, too.
func (n *Node) Lead(over func()) {
	n.mu.Lock()
	was := n.primary.host != ""
	if was {
		n.choose(primary{})
	}
	n.mu.Unlock()
	n.post(func() {
		if was {
			n.lead()
		}
		over()
	})
}

// lead makes the server a primary. Only work calls it.
func (n *Node) lead() {
	if n.link != nil {
		n.link.stop()
		n.link = nil
	}
	n.mu.Lock()
	follows := n.primary.host != ""
	n.mu.Unlock()
	if follows {
		return // another change is on its way
	}
	n.copies = false
	f, diverged := n.feed, n.endDivergenceByPromotion()
	n.o.Host.Undivided(true)
	n.o.Host.Exclusive(func() {
		f.lockMerged()
		if f.rename(newHistory()); diverged { // other servers have other data at the same offsets
			f.old, f.oldEnd = noHistory, -1
		}
		f.relayed, f.place = false, clusterPlace{}
		on := f.last != nil
		f.mu.Unlock()
		f.on.Store(on)
		n.o.Host.Record(on)
	})
	n.disconnect("the history has a new name")
	n.o.Host.SetStale(false)
	n.o.Host.SetReplica(false)
	n.mu.Lock()
	n.alone = time.Now()
	n.mu.Unlock()
	n.log.Info("this server is a primary now")
}

// NewHistory gives the dataset a new name, as if it were another one.
func (n *Node) NewHistory() {
	n.feed.lockMerged()
	n.feed.history, n.feed.old, n.feed.oldEnd = newHistory(), noHistory, -1
	n.feed.mu.Unlock()
}

// follows says whose copy the server is, and in which state the link is.
func (n *Node) follows() (host string, port int, state linkState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.primary.host, n.primary.port, n.primary.state
}

// Errors that a replica is told.
var (
	ErrNoPrimary = errors.New("NOMASTERLINK Can't SYNC while not connected with my master")
	ErrNeedsEOF  = errors.New("ERR Filtered replica requires EOF capability")
)

// Serve begins to send the dataset to a replica.
func (n *Node) Serve(link Link, w Wishes) (*Replica, error) {
	if host, _, state := n.follows(); host != "" && state != linkConnected {
		return nil, ErrNoPrimary
	}
	if w.WithoutKeys && !w.EOF {
		return nil, ErrNeedsEOF
	}
	if !w.SnapshotOnly {
		n.feed.served.Or(1 << w.Reads)
	}
	r := newReplica(n, link, w)
	host, collects := n.o.Host.(CollectorHost)
	if collects {
		r.state = returning
	}
	n.mu.Lock()
	n.replicas = append(n.replicas, r)
	n.mu.Unlock()
	if collects {
		go n.admit(host, r)
	} else {
		n.decide(r)
	}
	return r, nil
}

// decide lets a replica go on where it was, or else wait for a snapshot.
func (n *Node) decide(r *Replica) {
	if w := r.wishes; w.Continue {
		if n.resume(r) {
			n.partialSyncs.Add(1)
			n.log.Info("a replica goes on where it was", "replica", r.name(), "position", w.Position)
			n.countGood()
			return
		}
		r.begin(waiting, "")
		n.refusedPartial.Add(1)
		n.log.Info("a replica cannot go on where it was, and gets a snapshot", "replica", r.name(), "history", w.History, "position", w.Position)
	}
	n.fullSyncs.Add(1)
	select {
	case n.kick <- struct{}{}:
	default:
	}
}

// resume lets a replica go on where it was, if that is possible.
func (n *Node) resume(r *Replica) bool {
	f := n.feed
	f.lockMerged()
	at, ok := cursor{}, f.continued(r.wishes.History, r.wishes.Position) && r.wishes.Position >= f.discardedEnd[r.wishes.Reads]
	if ok {
		at, ok = f.seek(r.wishes.Position)
	}
	words := "+CONTINUE\r\n"
	if r.wishes.PSYNC2 {
		words = "+CONTINUE " + f.history + n.greeting(r.wishes) + "\r\n"
	}
	if ok {
		r.cursor = at
		f.readers = append(f.readers, r)
	}
	f.mu.Unlock()
	if ok {
		r.acked.Store(r.wishes.Position)
		r.begin(online, words)
	}
	return ok
}

// name is how the log calls a replica.
func (r *Replica) name() string { return address(r.wishes.Host, r.wishes.Port) }

// all are the replicas.
func (n *Node) all() []*Replica {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.replicas)
}

// forget takes a replica off the list.
func (n *Node) forget(r *Replica) {
	n.mu.Lock()
	was := len(n.replicas)
	n.replicas = slices.DeleteFunc(n.replicas, func(other *Replica) bool { return other == r })
	there := len(n.replicas) < was
	if there && len(n.replicas) == 0 {
		n.alone = time.Now()
	}
	n.mu.Unlock()
	n.feed.mu.Lock()
	n.feed.readers = slices.DeleteFunc(n.feed.readers, func(other *Replica) bool { return other == r })
	r.cursor = cursor{} // what it has not read may go
	n.feed.mu.Unlock()
	if there {
		n.log.Info("a replica has gone", "replica", r.name())
		n.countGood()
	}
}

// disconnect ends the connections of all replicas.
func (n *Node) disconnect(why string) {
	for _, r := range n.all() {
		n.log.Info("disconnecting a replica", "replica", r.name(), "why", why)
		r.link.Disconnect()
		r.Gone()
	}
}

func address(host string, port int) string { return fmt.Sprintf("%s:%d", host, port) }
