package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
)

// idleIndexer has one index, which covers all keys and never works its backlog off.
type idleIndexer struct {
	shard.Indexer
	catalog backloggedCatalog
}

type backloggedCatalog struct{ indexes.Catalog }

func (backloggedCatalog) IsBacklogged(int, []byte) bool { return true }
func (x idleIndexer) Catalog() indexes.Catalog          { return x.catalog }
func (idleIndexer) Work(int64) bool                     { return false }
func (idleIndexer) Close()                              {}

// stuckBackend has one checkpoint, which ends when over is closed.
type stuckBackend struct {
	shard.Backend
	over chan struct{}
}

func (stuckBackend) RequestedBytesMax() int   { return 0 }
func (b stuckBackend) Hurry() <-chan struct{} { return b.over }

// leaderlessCluster refuses each command that has passed the write stalls.
type leaderlessCluster struct{ Cluster }

func (leaderlessCluster) Leader(int) (*topology.Node, bool, error) {
	return nil, false, resp.Error("CLUSTERDOWN toy")
}

// stallBeginnings has a way to begin each cause.
var stallBeginnings = map[stallSet]func(*Engine) (end func()){
	stallPause: func(e *Engine) func() {
		e.Pause(time.Hour, false)
		return e.Unpause
	},
	stallJournal: func(e *Engine) func() {
		e.SetJournalLagging(true)
		return func() { e.SetJournalLagging(false) }
	},
	stallIndex: func(e *Engine) func() {
		s := e.Shards.Shards[0]
		s.Do(func() { s.SetIndexer(idleIndexer{}); s.NoteIndexBacklog(true) })
		return func() { s.Do(func() { s.NoteIndexBacklog(false) }) }
	},
	stallBackend: func(e *Engine) func() {
		b := stuckBackend{over: make(chan struct{})}
		e.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.SetBackend(b) })
		e.Shards.BoundCheckpoints(1)
		_ = e.NewApplier().Apply([]effect.Effect{{Args: [][]byte{[]byte("SET"), []byte("changed"), make([]byte, 1000)}}}, func() {})
		return func() { close(b.over) }
	},
	stallReplicaDisk: func(e *Engine) func() {
		e.SetDurability(Durability{AwaitReplicaRoom: func(ctx context.Context, _ int) error { return ctx.Err() }})
		return func() { e.SetDurability(Durability{}) }
	},
}

// A stallTrial tries one write, and reports whether it had to wait. It calls end, and sees the write through.
type stallTrial func(t *testing.T, e *Engine, cause stallSet, end func()) (waited bool)

// sessionTrial sends some commands, of which only the last writes.
func sessionTrial(input, want string, prepare func(*Session)) stallTrial {
	return func(t *testing.T, e *Engine, _ stallSet, end func()) bool {
		p := connect(t, e)
		if prepare != nil {
			prepare(p.session)
		}
		p.feed(input)
		waits := func() bool {
			return p.session.suspended == waitStall || p.session.suspended == waitDisk && e.Shards.WaitedForRoom() > 0
		}
		p.wait("a reply or a stall", func() bool { return len(p.out) >= len(want) || waits() })
		waited := len(p.out) < len(want)
		end()
		p.expect(want)
		return waited
	}
}

// goroutineTrial is for a writer that gives up at once where it would wait, unless it waits for the backend.
func goroutineTrial(write func(*testing.T, *Engine, stallSet) (gaveUp bool)) stallTrial {
	return func(t *testing.T, e *Engine, cause stallSet, end func()) bool {
		var gaveUp, done atomic.Bool
		var writer sync.WaitGroup
		writer.Go(func() { gaveUp.Store(write(t, e, cause)); done.Store(true) })
		connect(t, e).wait("a write or a stall", func() bool { return done.Load() || e.Shards.WaitedForRoom() > 0 })
		waited := !done.Load() || gaveUp.Load()
		end()
		writer.Wait()
		return waited
	}
}

func awaitWriteTrial(by Writer) stallTrial {
	return goroutineTrial(func(_ *testing.T, e *Engine, _ stallSet) bool {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		return errors.Is(e.AwaitWrite(ctx, PendingWrite{By: by, Shards: e.Shards.Shards}), context.Canceled)
	})
}

func TestEachStallAgainstEachWriter(t *testing.T) {
	const ofSessions = stallPause | stallJournal | stallIndex | stallBackend
	reading, writing := repeat(1, "PEEK", "1", "a", "GET", "a"), repeat(1, "RUN", "1", "a", "SET", "a", "1")
	for _, writer := range []struct {
		name      string
		heldBy    stallSet
		trial     stallTrial
		inCluster bool
	}{
		{name: "a read", trial: sessionTrial(repeat(1, "GET", "a"), "$-1\r\n", nil)},
		{name: "the fast path", heldBy: ofSessions, trial: sessionTrial(repeat(1, "SET", "a", "1"), "+OK\r\n", nil)},
		{name: "a write of several keys", heldBy: ofSessions, trial: sessionTrial(repeat(1, "MSET", "a", "1", "b", "2"), "+OK\r\n", nil)},
		{name: "EXEC", heldBy: ofSessions,
			trial: sessionTrial(repeat(1, "MULTI")+repeat(1, "SET", "a", "1")+repeat(1, "EXEC"), "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n", nil)},
		{name: "a script", heldBy: ofSessions, trial: sessionTrial(writing, "+OK\r\n", nil)},
		{name: "the next script of a pipeline", heldBy: ofSessions, trial: sessionTrial(reading+writing, "$-1\r\n+OK\r\n", nil)},
		{name: "a blocked command in a new tenure", heldBy: ofSessions &^ stallBackend, inCluster: true, // it adds no data
			trial: sessionTrial(repeat(1, "TAKE", "a", "0"), "-CLUSTERDOWN toy\r\n", func(s *Session) { s.cluster.resumed = newResumption(s) })},
		{name: "a late write", heldBy: stallPause, trial: goroutineTrial(func(_ *testing.T, e *Engine, _ stallSet) bool {
			paused, _ := e.RefusesChange()
			return paused
		})},
		{name: "the retry of a blocked command", heldBy: stallPause, trial: goroutineTrial(func(_ *testing.T, e *Engine, _ stallSet) bool {
			return !blockRetrier{session: &Session{engine: e}}.Permitted()
		})},
		{name: "a replica's batch", heldBy: stallIndex | stallBackend, trial: goroutineTrial(func(t *testing.T, e *Engine, cause stallSet) bool {
			b, began := &testBatch{t: t}, time.Now()
			b.add("SET a 1")
			b.apply(e.NewApplier())
			return cause == stallIndex && time.Since(began) >= indexPatience
		})},
		{name: "a replica's link", heldBy: stallReplicaDisk, trial: awaitWriteTrial(WriterReplicaLink)},
		{name: "a follower", heldBy: stallIndex, trial: awaitWriteTrial(WriterFollower)},
		{name: "a slot move", heldBy: stallIndex | stallBackend, trial: awaitWriteTrial(WriterSlotMove)},
		{name: "a site", heldBy: stallJournal | stallIndex | stallBackend, trial: awaitWriteTrial(WriterSite)},
		{name: "a load", heldBy: stallBackend, trial: awaitWriteTrial(WriterLoad)},
	} {
		for row, rule := range stallRules {
			begin := stallBeginnings[rule.cause]
			if begin == nil || rule.cause.row() != row {
				t.Fatalf("row %d of stallRules is out of order, or stallBeginnings lacks it", row)
			}
			o := Options{Families: []Family{slots, readingScripts()}}
			if writer.inCluster {
				o.Cluster, o.ClusterShards = leaderlessCluster{}, 1
			}
			e := newEngine(t, o, map[string]string{"worker_threads": "1", "maxmemory": "1gb"})
			if waited, want := writer.trial(t, e, rule.cause, begin(e)), writer.heldBy&rule.cause != 0; waited != want {
				t.Errorf("%s, row %d of stallRules: waited %v, want %v", writer.name, row, waited, want)
			}
			if e.stalls.active() != 0 || e.BlockedCount() != 0 || e.Shards.ExpiryHeld.Load() != 0 {
				t.Errorf("%s, row %d of stallRules: the stall has left a trace", writer.name, row)
			}
		}
	}
}

// readingScripts are toyScripts, and PEEK: a RUN that only reads.
func readingScripts() Family {
	f := toyScripts()
	peek := f.Commands[0]
	peek.Name, peek.Flags = "PEEK", NoScript|Read
	f.Commands = append(slices.Clone(f.Commands), peek)
	return f
}

// The scripts of a series are admitted together, so a stall that one of them begins has to end the series.
func TestStallEndsSeriesOfScripts(t *testing.T) {
	var e *Engine
	lag := Family{Name: "lag", Commands: []Command{{Name: "LAG", Arity: 2, Keys: OneKey("RW"), Flags: Write, Run: func(c *shard.Call) error {
		e.SetJournalLagging(true)
		return c.Reply.OK()
	}}}}
	e = newEngine(t, Options{Families: []Family{toyScripts(), lag}}, onShards(1))
	p := connect(t, e)
	for range 20 { // a series also ends by its time
		p.feed(repeat(1, "RUN", "1", "a", "LAG", "a") + repeat(3, "RUN", "1", "a", "SET", "a", "1"))
		p.expect("+OK\r\n")
		e.SetJournalLagging(false)
		p.expect(strings.Repeat("+OK\r\n", 3))
	}
}
