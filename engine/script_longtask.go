package engine

import (
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A longTask is work of a session, with the turns of some shards, of which nobody knows ahead
// how long it takes: a script, a command that compiles one, or an EXEC with such in it. It begins like any
// other command, and lets its event loop go when it has had enough of it:
//
//	loop, or whoever has the last of the turns:  start ──► run … Pause ─┐ after loopShare
//	a goroutine of its own, with the turns:                             └─► … over ──► the reply
//
// Meanwhile its session waits, so that its state may be used, other shards go on, and what needs
// this one waits in its mailbox. When it takes longer than clients should wait without a word,
// the server is closed to them (script_busy.go). It belongs to whoever runs it, but for what is atomic.
type longTask struct {
	pending
	session *Session
	loop    *Loop // of the session
	shards  []*shard.Shard
	call    shard.Call
	// run is the work; it is called with the turns of shards, to which call is bound. It is called
	// again, with all shards, when it has asked for them.
	run func(t *longTask)
	// settle, if set, is called on the loop when the work is over, and refuseWork when it was
	// answered before it has begun.
	settle     func(t *longTask)
	refuseWork func(err resp.Error) resp.Error

	coroutine  *coroutine
	performing func()
	began      clock.Stamp
	at         clock.Stamp // the last one that was taken, some microseconds ago at most while it runs
	away       bool        // from event loops
	wantsAll   bool        // shards, for another beginning
	again      bool        // there is more of the work, for when others have had the shards
	inExec     bool        // the script is one command of a transaction
	drop       bool        // the reply is unwanted
	txn        *shard.Transaction

	// open counts what must be over before the reply leaves: the work itself, and what unsettled
	// was called for.
	open atomic.Int32

	// killers wait to hear whether the script ends; guarded by scripts.mu. killAsked says that there
	// are some, and stays that it cannot be ended any more, because there is too much to take back.
	killers   []func(error)
	killAsked atomic.Bool
	stays     atomic.Bool
	ended     bool          // the script was killed
	busy      bool          // others have been told; written with scripts.mu held
	kind      atomic.Uint32 // a scriptKind
	// sent is the command of a script that may take long, for those who ask what is running.
	sent atomic.Pointer[[][]byte]
}

const (
	// loopShare is for how long a task may keep an event loop from its sockets.
	loopShare = int64(time.Millisecond)
	// coroutinesKept is how many coroutines a loop keeps for their next use.
	coroutinesKept = 4
)

// start runs the task as soon as its shards can be had. On the loop, with the pipeline fenced;
// the arguments of the command are borrowed until keep returns, which is called if they are
// needed for longer. It says whether all is over, and the task free for another use.
func (t *longTask) start(s *Session, shards []*shard.Shard, keep func()) (over bool) {
	t.session, t.loop, t.pending.session = s, s.loop, s
	t.shards = append(t.shards[:0], shards...)
	t.coroutine = s.loop.takeCoroutine()
	t.drop = s.takeDrop()
	t.began = clock.TakeStamp()
	t.at = t.began
	t.open.Store(1)
	e := s.engine
	for (!e.foreignOnly || len(t.shards) == 0) && e.Shards.EnterSoon(t.shards) {
		t.claim.Store(claimTaken)
		if !t.coroutine.start(t.body()) {
			keep()
			t.wait()
			go t.goOn()
			return false
		}
		e.Shards.ExitAll(t.shards)
		if !t.wantsAll && t.open.Load() > 1 {
			keep()
			t.wait()
			t.settled()
			return false
		}
		if !t.wantsAll {
			t.end()
			if !t.drop {
				s.loop.output = longcopy.Append(s.loop.output, t.reply)
			}
			return true
		}
		t.takeAll()
	}
	keep()
	t.wait()
	t.submit()
	return false
}

// body is what the coroutine runs.
func (t *longTask) body() func() {
	if t.performing == nil {
		t.performing = t.perform
	}
	return t.performing
}

// perform calls the work, with its shards.
func (t *longTask) perform() {
	t.call.Bind(t.session.engine.Shards, t.shards...)
	t.run(t)
}

// takeAll lets the task begin again with all shards.
func (t *longTask) takeAll() {
	t.wantsAll = false
	t.shards = append(t.shards[:0], t.session.engine.Shards.Shards...)
}

// wait makes the session wait for the reply. On the loop.
func (t *longTask) wait() {
	s := t.session
	t.finished = func() {
		t.end()
		if s.Killed() {
			s.CloseAfterReply() // maybe it has killed itself
		}
	}
	t.refuse = func(err resp.Error) resp.Error {
		t.giveCoroutine()
		if t.refuseWork != nil {
			return t.refuseWork(err)
		}
		return err
	}
	s.suspend(waitTransaction)
	for i := range max(len(t.replies), 1) {
		s.pipeline.wait(&t.pending, i, t.drop)
	}
}

// end is called on the loop when the work is over.
func (t *longTask) end() {
	t.giveCoroutine()
	if t.settle != nil {
		t.settle(t)
	}
}

func (t *longTask) giveCoroutine() {
	t.loop.giveCoroutine(t.coroutine)
	t.coroutine = nil
}

// submit has the shards run the task when they come to it.
func (t *longTask) submit() {
	t.txn = &shard.Transaction{Shards: slices.Clone(t.shards), Done: t.done, Begin: func() (over bool) {
		if t.pending.refused() {
			return true
		}
		t.began = clock.TakeStamp()
		t.at = t.began
		if over = t.coroutine.start(t.body()); !over {
			go t.goOn()
		}
		return over
	}}
	t.session.engine.Shards.Submit(t.txn)
}

// goOn runs the task to its end, on a goroutine of its own.
func (t *longTask) goOn() {
	t.session.engine.scripts.add(t)
	t.coroutine.goOn()
	t.session.engine.scripts.remove(t)
	t.scriptOver() // for who has asked since its last script
	if txn := t.txn; txn != nil {
		txn.End()
		return
	}
	t.session.engine.Shards.ExitAll(t.shards)
	t.done()
}

// done is called when the task has given its shards back. It must not touch any.
func (t *longTask) done() {
	switch {
	case t.wantsAll:
		t.takeAll()
	case t.again:
		t.again = false
	default:
		t.settled()
		return
	}
	t.away = false
	go t.submit()
}

// unsettled says that something goes on behind the work: there is no reply before settled is
// called, by any goroutine and once.
func (t *longTask) unsettled() (settled func()) {
	t.open.Add(1)
	return t.settled
}

func (t *longTask) settled() {
	if t.open.Add(-1) == 0 {
		t.loop.complete(&t.pending)
	}
}

// Pause is called by the work now and then, about every few microseconds, while it is in the
// middle of no command. It may go on on another goroutine. An error is why it has to end.
func (t *longTask) Pause() error {
	now := clock.TakeStamp()
	t.at = now
	if !t.away {
		if now.Since(t.began) < loopShare {
			return nil
		}
		t.away = true
		t.coroutine.pause()
	}
	if t.killAsked.Load() {
		var refusal error
		if t.stays.Load() {
			refusal = errUnkillable
		}
		t.ended = refusal == nil
		t.session.engine.scripts.answerKillers(t, refusal)
	}
	if irreversible := t.session.engine.scripts.ending.Load(); irreversible != nil && !t.ended {
		t.ended = t.endsForShutdown(*irreversible)
	}
	if t.ended {
		return errKilled
	}
	if !t.busy && len(t.shards) > 0 && now.Since(t.began) > t.session.engine.limits.busyAfter.Load()*int64(time.Millisecond) {
		t.session.engine.scripts.busy(t)
	}
	return nil
}

// scriptOver is called after each script: what was asked or known of it does not hold for the next.
func (t *longTask) scriptOver() {
	if t.killAsked.Load() {
		t.session.engine.scripts.answerKillers(t, resp.ErrNotBusy)
	}
	if t.stays.Load() { // a store would cost every script
		t.stays.Store(false)
	}
	t.ended = false
}

func (l *Loop) takeCoroutine() *coroutine {
	if last := len(l.coroutines) - 1; last >= 0 {
		c := l.coroutines[last]
		l.coroutines = l.coroutines[:last]
		return c
	}
	return newCoroutine()
}

func (l *Loop) giveCoroutine(c *coroutine) {
	if len(l.coroutines) < coroutinesKept {
		l.coroutines = append(l.coroutines, c)
		return
	}
	c.end()
}

// A coroutine runs functions that may pause in the middle: whoever has called one goes on
// with something else then, and another goroutine may go on with it. Pausing and going on cost
// a tenth of a microsecond each. It belongs to one goroutine at a time.
type coroutine struct {
	body func()
	// next runs body on, until it pauses or is over.
	next  func() (over, ok bool)
	yield func(over bool) bool
	// end gives the coroutine back, which runs nothing.
	end func()
}

func newCoroutine() *coroutine {
	c := new(coroutine)
	c.next, c.end = iter.Pull(func(yield func(bool) bool) {
		c.yield = yield
		for more := true; more; more = yield(true) {
			c.body()
			c.body = nil
		}
	})
	return c
}

// start runs body until it pauses, or is over.
func (c *coroutine) start(body func()) (over bool) {
	c.body = body
	return c.goOn()
}

// goOn runs the body on that has paused.
func (c *coroutine) goOn() (over bool) {
	over, _ = c.next()
	return over
}

// pause lets start or goOn return. The body calls it.
func (c *coroutine) pause() { c.yield(false) }

// A command that compiles Lua source (SCRIPT LOAD, FUNCTION LOAD, FUNCTION RESTORE) takes as long as its argument
// makes it. So it runs as a longTask, like a script: it leaves its event loop after loopShare, and SCRIPT KILL or
// FUNCTION KILL ends it. A command with a Session body holds no shard meanwhile.

// CompilePause returns what the body of a command with the flag Compiles calls every few microseconds, before its
// first change. The body may go on on another goroutine, and must end with any error that it is returned. The result
// is nil for a command that no session has sent, such as one of the AOF or of a primary.
func CompilePause(client *shard.Client) func() error {
	if client == nil {
		return nil
	}
	if s, ok := client.Session.(*Session); ok && s.compiling != nil {
		return s.compiling.Pause
	}
	return nil
}

// compile runs the body of a command that Compiles, as a part of the task.
func (t *longTask) compile(c *Command, body func()) {
	t.setKind(kindOf(c))
	t.session.compiling = t
	body()
	t.session.compiling = nil
	t.scriptOver()
}

// startCompiling dispatches a command that Compiles. The pipeline is fenced.
func startCompiling(s *Session, c *Command, args [][]byte) {
	e, x := s.engine, &s.loop.crossing
	x.begin(e)
	if c.Run != nil {
		x.addAll()
	}
	x.join()
	x.finish(e)
	args = s.input.keepArgs(args) // the body uses them after its pauses
	s.info.commands.Add(1)

	t, w := new(longTask), &resp.Writer{Proto: s.proto}
	body := func() { runOn(&t.call, c, part{args: args}, s.db, &s.client, w) }
	if c.Run == nil {
		var took int64
		body = func() {
			start := clock.TakeStamp()
			if err := c.Session(&Context{Engine: e, Session: s, Args: args, Reply: w, Command: c}); err != nil {
				w.Reset()
				w.Error(err)
			}
			took = clock.TakeStamp().Since(start)
		}
		t.settle = func(*longTask) { s.countParts(c, args, w.Buf, took) }
	}
	t.run = func(*longTask) {
		t.compile(c, body)
		t.reply = w.Buf
	}
	t.start(s, x.shards, func() {})
}
