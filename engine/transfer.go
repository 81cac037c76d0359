package engine

import (
	"runtime"
	"sync"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A command that takes a large collection to another shard or database waits until most of it has
// been copied there; see shard.Transfer. Its client waits, as it would for the command, and nobody
// else does. Inside MULTI, and where a program replays commands, the command copies it all.

// transfers are those under way. Safe for concurrent use.
type transfers struct {
	mu      sync.Mutex
	ended   bool          // guarded by mu
	ending  chan struct{} // closed with it
	running sync.WaitGroup
}

// begin says whether another may begin.
func (t *transfers) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended {
		t.running.Add(1)
	}
	return !t.ended
}

// EndTransfers has the commands that wait for a copy run at once, and returns when they have. A
// server that ends calls it before what has changed is kept for good. Those that come later do
// without. It also stops the work of Background, and waits for that work.
func (e *Engine) EndTransfers() {
	t := &e.transfers
	t.mu.Lock()
	if !t.ended {
		t.ended = true
		close(t.ending)
	}
	t.mu.Unlock()
	t.running.Wait()
}

// pausePoll is how often a command that is ready looks whether CLIENT PAUSE is over.
const pausePoll = 5 * time.Millisecond

// goesFar says that a command which travels should wait for a transfer.
func (e *Engine) goesFar(c *Command, db int, args [][]byte) bool {
	p, ok := c.Passage(db, args)
	return ok && e.Shards.IsLong(&p, !e.foreignOnly)
}

// copyAhead copies what a command takes far. The caller ends the transfer, which is over, when the
// command has run. It holds no turn.
func (e *Engine) copyAhead(c *Command, db int, args [][]byte) *shard.Transfer {
	p, _ := c.Passage(db, args)
	t := e.Shards.NewTransfer(p)
	t.Run(e.transfers.ending, e.giveWay())
	return t
}

const (
	// wayAfter is for how long a copy has a processor before others have it for as long, if there
	// are commands, but at most for wayMax.
	wayAfter, wayMax = time.Millisecond, 5 * time.Millisecond
)

// giveWay returns what a copy is to call between two slices.
func (e *Engine) giveWay() (rest func()) {
	begun, calls := clock.Monotonic(), e.Activity()
	return func() {
		worked := time.Duration(clock.Monotonic() - begun)
		if worked < wayAfter {
			runtime.Gosched()
			return
		}
		if now := e.Activity(); now != calls {
			calls = now
			time.Sleep(min(worked, wayMax))
		}
		begun = clock.Monotonic()
	}
}

// startTransfer starts a command that goes far, with the pipeline fenced.
func startTransfer(s *Session, c *Command, args [][]byte) {
	e := s.engine
	if !e.transfers.begin() {
		s.loop.route(s, c, args)
		s.flush()
		return
	}
	args = s.input.keepArgs(args)
	t := &transfer{blocking: blocking{command: c}, session: s, client: s.client, args: args, db: s.db, proto: s.proto}
	t.suspend(s)
	s.memory.engage(&t.pending, argsRoom(args))
	loop := s.loop
	go func() {
		defer e.transfers.running.Done()
		if t.run(e) {
			loop.complete(&t.pending)
		}
	}()
}

// A transfer is a command that waits for its copy.
type transfer struct {
	blocking
	session *Session
	client  shard.Client
	args    [][]byte
	db      int
	proto   int
}

// run runs the command when the copy is there. It is false if the server ends while nothing may be
// changed: then there is no reply, as for all that a pause holds.
func (t *transfer) run(e *Engine) (ran bool) {
	ahead := e.copyAhead(t.command, t.db, t.args)
	defer ahead.End()
	all := e.Shards.NewExclusive(ahead.Shards()...)
	for {
		paused := false
		all.Run(false, func(call *shard.Call) {
			w := resp.Writer{Proto: t.proto}
			var err error
			if paused, err = e.RefusesChange(); paused {
				return
			}
			if err != nil {
				w.Error(err)
			} else {
				runOn(call, t.command, part{args: t.args}, t.db, &t.client, &w, false)
			}
			t.pending.reply = w.Buf
		})
		if !paused {
			return true
		}
		select {
		case <-e.transfers.ending:
			return false
		case <-time.After(pausePoll):
		}
	}
}
