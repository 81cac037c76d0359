package replicated

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
)

// A StreamSink is the followers of one node. Add, Mark and End are called one at a time.
type StreamSink interface {
	// Add is given borrowed effects, which happen at once, and the cursor behind them.
	Add(effects []effect.Effect, cursor string)
	// Mark returns the offset behind the mark.
	Mark(StreamMark) (offset int64)
	// End says that the stream cannot go on. Followers are to get what was added, and then need a snapshot.
	End(why error)
	// Room reports whether any follower takes the stream, and whether one of them has read nearly all.
	Room() (hasFollowers, hasRoom bool)
	// Followers has those that wait for a snapshot too. It must not block.
	Followers() []StreamFollower
}

// A StreamMark says that all effects before it make a state that the cluster has had at a time.
type StreamMark struct {
	Cluster string // its ID
	Cursor  string
	Millis  int64
	// Users is the UsersBlock of that time. It is the same for all marks with one UsersEpoch.
	Users      []byte
	UsersEpoch uint64
}

// A StreamFollower is one connection of a StreamSink.
type StreamFollower struct {
	Address          string
	Online, Diverged bool
	Since            time.Time
	// Offset is what it has acknowledged.
	Offset int64
}

// A Streamer makes its node the collector of a stream, while the node has followers. Safe for concurrent use.
type Streamer struct {
	*Dataset
	sink StreamSink

	lifecycle sync.Mutex // held while a stream is begun or stopped
	current   atomic.Pointer[stream]

	passedMu sync.Mutex
	// passed begins with the last mark that all followers have acknowledged. It is empty without a stream.
	passed     []passedMark
	followedAt time.Time // when the stream has last had a follower
	// isLeaving says that the node shuts down, so that passed outlasts the stream.
	isLeaving bool
}

type passedMark struct {
	offset, millis int64
	needed         map[int]uint64 // topology.Stream.Needed, for a follower that has come so far
}

// NewStreamer is called once.
func (d *Dataset) NewStreamer(sink StreamSink) *Streamer {
	x := &Streamer{Dataset: d, sink: sink}
	d.streamer.Store(x)
	return x
}

// Admit returns why the server at an address may not follow the cluster. isTool is for one that is no Redis, Valkey or HyperKV.
func (x *Streamer) Admit(ctx context.Context, address string, isTool bool) error {
	if s := x.node.Status(); s.Topology == nil {
		return errors.New(s.Waiting)
	}
	for id, r := range x.newReports(ctx) {
		if r.Primary == address {
			return fmt.Errorf("node %s follows %s itself: send REPLICAOF NO ONE to that node first", topology.Name(id), address)
		}
		if isTool && id != x.node.ID() && r.Stream.Has(address) {
			return fmt.Errorf("%s reads node %s too, and each node sends the whole cluster: have it read one node as a single server", address, topology.Name(id))
		}
	}
	return nil
}

// RefuseFollower returns an error if the server at an address follows the cluster, so that the cluster must not follow it.
func (d *Dataset) RefuseFollower(ctx context.Context, address string) error {
	for id, r := range d.newReports(ctx) {
		if r.Stream.Has(address) {
			return fmt.Errorf("%s follows node %s itself: send it REPLICAOF NO ONE first", address, topology.Name(id))
		}
	}
	return nil
}

// SetPrimary says which server the node follows for the whole cluster, "" for none.
func (d *Dataset) SetPrimary(address string) { d.primary.Store(&address) }

func (d *Dataset) reportPrimary() string { return *cmp.Or(d.primary.Load(), new(string)) }

// newReports asks the nodes that are in reach.
func (d *Dataset) newReports(ctx context.Context) map[string]topology.Report {
	s := d.node.Status()
	if s.Topology == nil {
		return nil
	}
	return d.progress(ctx, s, slices.Collect(maps.Keys(s.Reports)), progressQuestion{}).Reports
}

// Snapshot is Dataset.Backup, of the moment up to which the sink has the stream when Begin is called. If the stream has no
// followers yet, it begins anew, behind a call of forget.
func (x *Streamer) Snapshot(ctx context.Context, o BackupOptions, forget func()) error {
	err := x.Change(ctx, func(t *topology.Topology) error {
		t.SetFollowedSince(cmp.Or(t.FollowedSince(), rand.Text()))
		return nil
	})
	if err != nil {
		return err
	}
	return x.backupFor(ctx, o, func(b *backup, t *topology.Topology, meet func() bool) error {
		x.lifecycle.Lock()
		defer x.lifecycle.Unlock()
		take := func() (*moment, error) { return b.takeMoment(t, meet) }
		if hasFollowers, _ := x.sink.Room(); hasFollowers && x.current.Load() != nil {
			return x.join(b, take)
		}
		x.stop()
		forget()
		return x.beginAt(b, take)
	})
}

// takeMoment leads a backup's leaders to their cut.
func (b *backup) takeMoment(t *topology.Topology, meet func() bool) (*moment, error) {
	m := &moment{topology: t, at: positions{}, millis: b.clock.NowMillis()}
	if t.FollowedSince() == "" || b.node.Topology() != t {
		return nil, errors.New("the topology keeps changing")
	} else if !meet() {
		return nil, context.Cause(b.attempt)
	}
	for number := range t.Meta() {
		at, found := b.positions.Load(number)
		if !found {
			return nil, fmt.Errorf("group %d has no leader", number)
		}
		m.at[number] = at.(group.Position)
	}
	return m, nil
}

// beginAt begins a stream with a backup. No slots move then, so no fence is sealed.
func (x *Streamer) beginAt(b *backup, take func() (*moment, error)) error {
	m, err := take()
	if err != nil {
		return err
	}
	c := cursor{source: streamSource(m.topology)}
	for number := range m.topology.Meta() {
		c.groups = append(c.groups, groupCursor{at: m.at[number]})
	}
	s, err := x.newStream(m.topology, c)
	if err != nil {
		return err
	}
	s.cursor.definitions, s.moments = s.definitions.digest, []*moment{m}
	b.Begin(b.fields.Load())
	x.start(s)
	return nil
}

// join has the running stream come to the moment of a backup.
func (x *Streamer) join(b *backup, take func() (*moment, error)) error {
	s, reached := x.current.Load(), make(chan struct{})
	if s == nil {
		return errStreamStopped
	}
	var once sync.Once
	err := s.behindBarrier(func() (*moment, error) {
		m, err := take()
		if err == nil {
			m.reached = func() { once.Do(func() { b.Begin(b.fields.Load()); close(reached) }) }
		}
		return m, err
	})
	if err != nil {
		return err
	}
	select {
	case <-reached:
	case <-s.done:
	case <-b.attempt.Done():
	}
	once.Do(func() { err = cmp.Or(context.Cause(b.attempt), errStreamStopped) })
	return err
}

// Resume begins the stream anew at the cursor of a follower, behind a call of begin. After an error it has changed nothing.
func (x *Streamer) Resume(ctx context.Context, text string, begin func()) error {
	c, err := decodeCursor(text)
	if err != nil {
		return err
	}
	x.lifecycle.Lock()
	defer x.lifecycle.Unlock()
	if err := x.node.Change(ctx, func(*topology.Topology) error { return nil }); err != nil { // the cursor may know a newer topology
		return fmt.Errorf("%w: %w", ErrStreamUndecided, err)
	}
	t := x.node.Topology()
	if t.FollowedSince() == "" || c.source != streamSource(t) || len(c.groups) > t.Meta() {
		return errOtherSource
	}
	s, err := x.newStream(t, c)
	if err != nil {
		return err
	} else if c.definitions != s.definitions.digest {
		s.end(errStreamStopped)
		return errors.New("libraries or indexes have changed meanwhile")
	}
	x.stop()
	begin()
	x.start(s)
	return nil
}

// ErrStreamUndecided says that a follower should ask again, since the node cannot tell yet whether a cursor is good.
var ErrStreamUndecided = errors.New("the node is not in touch with its cluster")

func (x *Streamer) start(s *stream) {
	x.current.Store(s)
	x.notePassed(s.adopted, &s.cursor, 0, 0)
	go func() {
		defer close(s.done)
		if why := s.run(); !errors.Is(why, errStreamStopped) && x.ctx.Err() == nil {
			x.sink.End(why)
		}
		x.passedMu.Lock()
		defer x.passedMu.Unlock()
		if !x.isLeaving {
			x.passed = nil
		}
		x.current.Store(nil)
	}()
}

// Leave comes before the last Stop. The node goes on reporting what its followers need, since the other nodes would otherwise compact
// their logs before it is back.
func (x *Streamer) Leave() {
	x.passedMu.Lock()
	defer x.passedMu.Unlock()
	x.isLeaving = true
}

// Stop returns when the sink is given nothing more.
func (x *Streamer) Stop() {
	x.lifecycle.Lock()
	defer x.lifecycle.Unlock()
	x.stop()
}

func (x *Streamer) stop() {
	if s := x.current.Load(); s != nil {
		s.end(errStreamStopped)
		<-s.done
	}
}

func (x *Streamer) notePassed(t *topology.Topology, c *cursor, offset, millis int64) {
	mark := passedMark{offset, millis, map[int]uint64{}}
	for number, g := range c.groups {
		mark.needed[t.LogOf(number)] = g.at.Index
	}
	x.passedMu.Lock()
	defer x.passedMu.Unlock()
	if x.passed == nil {
		x.followedAt = time.Now()
	}
	x.passed = append(x.passed[max(len(x.passed)-momentsMax, 0):], mark)
}

// reviewFollowers forgets the marks that all followers have. The error says that the stream has to end.
func (x *Streamer) reviewFollowers() error {
	followers := x.sink.Followers()
	x.passedMu.Lock()
	defer x.passedMu.Unlock()
	if len(followers) == 0 && time.Since(x.followedAt) > node.StreamKept {
		return fmt.Errorf("no follower has been there for %v", node.StreamKept)
	} else if len(followers) > 0 {
		x.followedAt = time.Now()
		least := slices.MinFunc(followers, func(a, b StreamFollower) int { return cmp.Compare(a.Offset, b.Offset) })
		x.passed = x.passed[max(x.marksUpTo(least.Offset)-1, 0):]
	}
	return nil
}

// marksUpTo counts the passed marks that lie before an offset. It needs passedMu.
func (x *Streamer) marksUpTo(offset int64) int {
	count, _ := slices.BinarySearchFunc(x.passed, offset+1, func(m passedMark, offset int64) int { return cmp.Compare(m.offset, offset) })
	return count
}

// reportStream is node.Options.Stream.
func (d *Dataset) reportStream() *topology.Stream {
	x := d.streamer.Load()
	if x == nil {
		return nil
	}
	followers, report := x.sink.Followers(), &topology.Stream{NowMillis: d.clock.NowMillis()}
	x.passedMu.Lock()
	defer x.passedMu.Unlock()
	if len(x.passed) > 0 {
		report.Needed = x.passed[0].needed
	} else if len(followers) == 0 {
		return nil
	}
	if len(followers) == 0 {
		report.AloneMillis = time.Since(x.followedAt).Milliseconds()
	}
	for _, f := range followers {
		shown := topology.Follower{Address: f.Address, Online: f.Online, Diverged: f.Diverged, SinceMillis: report.NowMillis - time.Since(f.Since).Milliseconds()}
		if count := x.marksUpTo(f.Offset); count > 0 && f.Online {
			shown.MarkMillis = x.passed[count-1].millis
		}
		report.Followers = append(report.Followers, shown)
	}
	return report
}

// streamsEvery is how often a node looks whether the cluster is still followed.
const streamsEvery = 10 * time.Second

// watchStreams ends the period in which the cluster is followed, once no node has reported a stream for node.StreamKept.
func (d *Dataset) watchStreams() {
	for seen := time.Now(); node.Tick(d.ctx, streamsEvery, nil); {
		t := d.node.Topology()
		if t == nil || t.FollowedSince() == "" || len(d.node.Streams()) > 0 {
			seen = time.Now()
		} else if leader, _ := d.node.Leader(t.Meta()); leader != nil && leader.ID == d.node.ID() && time.Since(seen) > node.StreamKept {
			_ = d.Change(d.ctx, func(t *topology.Topology) error { t.SetFollowedSince(""); return nil }) // or the next look does
		}
	}
}
