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
// else does. For MULTI see multitransfer.go. In a script, the command copies it all.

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

// mayCopy reports whether a command takes a value to where a collection would have to be copied.
func (e *Engine) mayCopy(c *Command, db int, args [][]byte) bool {
	if !c.Is(travels) {
		return false
	}
	p, ok := c.Passage(db, args)
	return ok && e.Shards.NeedsCopy(&p)
}

// startTransfer starts a command that mayCopy. The pipeline is fenced, so the session's earlier commands have given the
// collection its size.
func startTransfer(s *Session, c *Command, args [][]byte) {
	e := s.engine
	if transferAtOnce(s, c, args) {
		return
	}
	args = s.input.keepArgs(args)
	p, _ := c.Passage(s.db, args)
	t := &transfer{blocking: blocking{command: c}, loop: s.loop, client: &s.client, args: args, db: s.db, proto: s.proto}
	t.ahead = e.Shards.NewTransfer(p)
	t.txn.Shards, t.txn.Body, t.txn.Done = t.ahead.Shards(), t.decide, t.proceed
	t.pending.refuse = func(err resp.Error) resp.Error {
		t.end()
		return err
	}
	t.suspend(s)
	s.memory.engage(&t.pending, argsRoom(args))
	e.Shards.Submit(&t.txn)
}

// transferAtOnce runs a command that mayCopy if its shards are free and its collection is not long, and reports whether it has.
func transferAtOnce(s *Session, c *Command, args [][]byte) bool {
	e, x := s.engine, &s.loop.crossing
	if x.begin(e); e.foreignOnly || x.include(e, c, args) != nil {
		return false
	}
	x.join()
	if x.finish(e); !e.Shards.EnterSoon(x.shards) {
		return false
	}
	if p, _ := c.Passage(s.db, args); e.Shards.IsLongNow(&p) {
		e.Shards.ExitAll(x.shards)
		return false
	}
	s.info.commands.Add(1)
	x.runEntered(s, c, args, s.takeDrop())
	return true
}

// A transfer is a command that waits for its shards, and then for its copy if the collection is long.
type transfer struct {
	blocking
	loop   *Loop
	txn    shard.Transaction
	ahead  *shard.Transfer
	copies bool          // the collection is copied ahead
	client *shard.Client // the session's own, so that its invalidations follow the reply
	args   [][]byte
	db     int
	proto  int
}

// decide looks at the collection with the turns of both shards, and runs the command at once if no copy is made ahead.
func (t *transfer) decide() {
	e := t.loop.engine
	if t.pending.refused() {
		return
	}
	if t.copies = t.ahead.Worthwhile() && e.transfers.begin(); t.copies {
		return
	}
	var call shard.Call
	call.Bind(e.Shards, t.txn.Shards...)
	w := resp.Writer{Proto: t.proto}
	runOn(&call, t.command, part{args: t.args}, t.db, t.client, &w)
	t.pending.reply = w.Buf
}

// proceed follows decide.
func (t *transfer) proceed() {
	if !t.copies {
		t.loop.complete(&t.pending)
		return
	}
	go func() {
		e := t.loop.engine
		defer e.transfers.running.Done()
		if t.run(e) {
			t.loop.complete(&t.pending)
		}
	}()
}

// run runs the command when the copy is there. It is false if the server ends while nothing may be
// changed: then there is no reply, as for all that a pause holds.
func (t *transfer) run(e *Engine) (ran bool) {
	t.ahead.Run(e.transfers.ending, e.giveWay())
	defer t.ahead.End()
	return e.runAfterCopy(t.txn.Shards, func(call *shard.Call, refusal error) {
		w := resp.Writer{Proto: t.proto}
		if refusal != nil {
			w.Error(refusal)
		} else {
			runOn(call, t.command, part{args: t.args}, t.db, t.client, &w)
		}
		t.pending.reply = w.Buf
	})
}

// runAfterCopy calls run under the turns of some shards, for a write that has passed the gate long ago. It waits for the end of a
// pause, and tells run why changes are refused by now. It reports false if the server ends during the pause.
func (e *Engine) runAfterCopy(shards []*shard.Shard, run func(call *shard.Call, refusal error)) (ran bool) {
	for all := e.Shards.NewExclusive(shards...); ; {
		all.Run(false, func(call *shard.Call) {
			paused, refusal := e.RefusesChange()
			if ran = !paused; ran {
				run(call, refusal)
			}
		})
		if ran {
			return true
		}
		select {
		case <-e.transfers.ending:
			return false
		case <-time.After(pausePoll):
		}
	}
}
