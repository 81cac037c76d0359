package engine

import (
	"math"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// blocking is a command that has begun, and keeps its session suspended for waitBlockedCommand. Owned by the loop, but
// for what the transaction that begins the wait does with it meanwhile.
type blocking struct {
	pending pending
	timer   clock.Timer // nil: it waits for ever
	command *Command
	// timedOut writes the reply when time is up, for a command that does not wait
	// for keys.
	timedOut func(w *resp.Writer)
	over     func() // called when the wait has ended, if set
	// waiter is who waits for keys, nil until it does. It is stored last of what
	// begins the wait.
	waiter atomic.Pointer[shard.Waiter]
	// begun says that it waits: until then it may still find something at once.
	begun atomic.Bool

	// In a cluster the command may go on in another wait; see cluster_resume.go. resumption is nil until it does.
	resumption *resumption
	deadline   time.Time // of the timer, zero for none
	rewritten  bool      // the waiter's arguments differ from those that the command began with
	unanswered bool      // the client wants no reply
}

// Block makes the session wait: the reply comes from timedOut after the
// timeout, or never when that is 0; CLIENT UNBLOCK ends it as well. It must be
// called from a command's start, on the loop, with the pipeline fenced.
//
// wake ends the wait as the time-out would; any goroutine may call it. over is called on
// the loop when it has ended, for whatever reason.
func (s *Session) Block(timeout time.Duration, timedOut func(w *resp.Writer), over func()) (wake func()) {
	b := &blocking{timedOut: timedOut, over: over}
	b.suspend(s)
	b.begin()
	if timeout > 0 {
		b.timer = s.engine.clock.AfterFunc(timeout, func() {
			s.post(func() { b.unblock(nil) })
		})
	}
	return func() { s.post(func() { b.unblock(nil) }) }
}

// ParseTimeout reads a time-out in milliseconds for Block, 0 for none. One that is longer
// than a Duration can be is as long as that: 292 years.
func (e *Engine) ParseTimeout(arg []byte) (time.Duration, error) {
	millis, err := resp.ParseTimeout(arg)
	return duration(millis), err
}

// duration is so many milliseconds, or the longest Duration that there is.
func duration(millis int64) time.Duration {
	if millis > math.MaxInt64/int64(time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(millis) * time.Millisecond
}

// Later makes the session wait until answer is called, by any goroutine and once, with
// what writes the reply. It must be called from a command's start, on the loop, with
// the pipeline fenced.
//
// args are those of a command that belongs into the slow log if that takes long; they must stay
// as they are.
func (s *Session) Later(c *Command, args ...[]byte) (answer func(reply func(w *resp.Writer) error)) {
	b := &blocking{command: c}
	b.suspend(s)
	start := clock.Monotonic()
	return func(reply func(w *resp.Writer) error) {
		s.post(func() {
			if s.closed {
				b.pending.completed()
				return
			}
			w := resp.Writer{Proto: s.proto}
			if err := reply(&w); err != nil {
				w.Error(err)
				s.loop.counter.Failed(c.id)
				s.loop.errors.count(err)
			}
			took := clock.Monotonic() - start
			s.loop.counter.Ran(c.id, took)
			if slow := s.engine.Shards.SlowNanos.Load(); len(args) > 0 && slow >= 0 && took >= slow {
				s.engine.Slowlog.add(s.engine, s, c, args, took)
			}
			s.measure(c, args, 0, len(w.Buf)) // the time was spent waiting
			b.pending.reply = w.Buf
			b.pending.completed()
		})
	}
}

// suspend suspends a session until the reply of the command is there. On the loop.
func (b *blocking) suspend(s *Session) {
	b.pending.session = s
	b.pending.finished = func() {
		if b.command != nil {
			s.info.commands.Add(1) // it counts when it is over
		}
		b.end()
	}
	s.blocked = b
	s.suspend(waitBlockedCommand)
	b.unanswered = s.takeDrop()
	s.pipeline.wait(&b.pending, 0, b.unanswered)
}

// begin shows the session as blocked. On the loop, or while it waits for the
// transaction that calls this.
func (b *blocking) begin() {
	s := b.pending.session
	b.begun.Store(true)
	s.info.blocking.Store(b)
	s.setFlag(flagBlocked, true)
	s.engine.clients.blocked.Add(1)
}

// startBlocking runs a command that may have to wait for its keys. The pipeline is fenced. resumed is nil unless the command
// has waited before.
func startBlocking(s *Session, c *Command, args [][]byte, resumed *resumption) {
	l := s.loop
	e := l.engine
	x := &l.crossing
	x.begin(e)
	if err := x.include(e, c, args); err != nil {
		s.Refuse(c, err)
		return
	}
	x.join()
	x.finish(e)
	if len(x.shards) == 0 {
		x.shards = append(x.shards, e.Shards.Shards[0])
	}
	if !e.foreignOnly && e.Shards.EnterSoon(x.shards) {
		w := &x.writer
		*w = s.answer()
		mark := len(w.Buf)
		x.call.Bind(e.Shards, x.shards...)
		if tryBlocking(s, &x.call, c, part{args: args, keys: x.keys, hashes: x.hashes}, w, &x.wait, resumed != nil) {
			b := &blocking{command: c, resumption: resumed}
			b.suspend(s)
			b.register(x.wait, s.input.keepArgs(args), append([]*shard.Shard(nil), x.shards...))
			x.wait, w.Buf = shard.Wait{}, nil
			e.Shards.ExitAll(x.shards)
			return
		}
		e.Shards.ExitAll(x.shards)
		s.info.commands.Add(1)
		s.answered(w, mark, s.takeDrop())
		w.Buf = nil
		return
	}
	t := &blockingStart{blocking: blocking{command: c, resumption: resumed}, session: s, args: s.input.keepArgs(args)}
	t.txn.Shards = append([]*shard.Shard(nil), x.shards...)
	t.txn.Body = t.run
	t.txn.Done = t.done
	t.pending.refuse = func(err resp.Error) resp.Error {
		t.end()
		return err
	}
	t.suspend(s)
	e.Shards.Submit(&t.txn)
}

// tryBlocking runs the command with a call that is bound to its shards, and says
// whether it has to wait. Then wait says for what.
func tryBlocking(s *Session, call *shard.Call, c *Command, p part, w *resp.Writer, wait *shard.Wait, resumed bool) (blocked bool) {
	call.BeginClient(&s.client, w)
	call.Begin(s.db, p.args)
	call.Command, call.Keys, call.Hashes = c.id, p.keys, p.hashes
	call.LetBlock(wait)
	if resumed { // as when a waiter is served
		call.Execute(whilePermitted(s, c), clock.TakeStamp())
	} else {
		call.Execute(c.body(call), clock.TakeStamp())
	}
	call.EndClient()
	return call.Blocked()
}

// register makes the session wait for keys. The turns of the shards, under which
// the command has found nothing, are still held.
func (b *blocking) register(wait shard.Wait, args [][]byte, shards []*shard.Shard) {
	s := b.pending.session
	e := s.engine
	s.memory.engage(&b.pending, argsRoom(args)+waitRoom*len(wait.Keys)+argumentBytes(wait.Keys))
	waiter := &shard.Waiter{
		Run: whilePermitted(s, b.command), Command: b.command.id, Args: args, Database: s.db,
		Client: &s.client, Proto: s.proto, Shards: shards,
		Served: func(reply []byte) {
			b.pending.reply = reply
			s.loop.complete(&b.pending)
		},
	}
	if wait.RetryMillis > 0 {
		waiter.Retrier = blockRetrier{s, b}
	}
	timeout, timed := duration(wait.Until-e.Shards.Now()), wait.Until > 0
	if r := b.resumption; r != nil {
		waiter.Order, timeout, timed = r.order, time.Until(r.deadline), !r.deadline.IsZero()
	}
	b.rewritten = wait.Args != nil
	waiter.Register(e.Shards, wait)
	b.begin()
	if timed {
		b.deadline = time.Now().Add(timeout)
		b.timer = e.clock.AfterFunc(max(timeout, 0), func() {
			s.post(func() { b.unblock(nil) })
		})
	}
	b.waiter.Store(waiter)
}

// blockingStart is the first run of a blocking command where its shards were busy.
type blockingStart struct {
	blocking
	session *Session
	txn     shard.Transaction
	args    [][]byte
}

// run is the transaction's body; the session waits, so that its state may be used.
func (t *blockingStart) run() {
	if t.pending.refused() {
		return
	}
	s := t.session
	w := resp.Writer{Proto: s.proto}
	var call shard.Call
	call.Bind(s.engine.Shards, t.txn.Shards...)
	var wait shard.Wait
	if !tryBlocking(s, &call, t.command, part{args: t.args}, &w, &wait, t.resumption != nil) {
		t.pending.reply = w.Buf
		return
	}
	t.register(wait, t.args, t.txn.Shards)
}

func (t *blockingStart) done() {
	if t.waiter.Load() == nil {
		t.session.loop.complete(&t.pending)
		return
	}
	// Its client may have gone while nobody knew yet that it would wait.
	t.session.post(func() {
		if t.session.closed {
			t.abandon()
		} else if t.session.inputEnded.Load() {
			t.session.closeIfAnswered()
		}
	})
}

// unblockRetry is how long to wait for somebody who is about to serve the client.
const unblockRetry = time.Millisecond

// unblock ends a wait with an error, or as its time-out would. On the loop.
func (b *blocking) unblock(err error) {
	s := b.pending.session
	if s.blocked != b && b.resumption != nil {
		b.resumption.interrupt(err)
	}
	if s.blocked != b || s.closed {
		return
	}
	waiter := b.waiter.Load()
	if b.command != nil {
		cancelled, done := false, false
		if waiter != nil {
			cancelled, done = waiter.Cancel()
		}
		if done {
			return // the reply is on its way
		}
		if !cancelled {
			time.AfterFunc(unblockRetry, func() {
				s.post(func() { b.unblock(err) })
			})
			return
		}
	}
	w := resp.Writer{Proto: s.proto}
	switch {
	case s.cluster.dismissInsteadOf(b.command, err):
	case err != nil:
		w.Error(err)
	case waiter != nil:
		_ = waiter.TimedOut(&w)
	default:
		b.timedOut(&w)
	}
	if b.command != nil {
		s.loop.counter.Ran(b.command.id, 0)
		if err != nil {
			s.loop.counter.Failed(b.command.id)
			s.loop.errors.count(err)
		}
	}
	b.pending.reply = w.Buf
	b.pending.completed()
}

// end is called on the loop when the reply of the command is there.
func (b *blocking) end() {
	s := b.pending.session
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.over != nil {
		b.over()
		b.over = nil
	}
	if s.blocked == b {
		s.blocked = nil
		if s.suspended == waitBlockedCommand {
			s.suspend(waitPipeline)
		}
	}
	if b.begun.Swap(false) {
		s.info.blocking.CompareAndSwap(b, nil)
		s.setFlag(flagBlocked, false)
		s.engine.clients.blocked.Add(-1)
	}
}

// abandon ends a wait whose client is gone.
func (b *blocking) abandon() {
	s := b.pending.session
	if waiter := b.waiter.Load(); waiter != nil {
		if cancelled, done := waiter.Cancel(); !cancelled && !done {
			time.AfterFunc(unblockRetry, func() {
				s.post(func() { b.abandon() })
			})
			return
		}
		s.cluster.abandonBlocked()
	}
	b.end()
}

// cancel keeps a command that waitsForOthers from being served. It reports false if a reply may be on its way.
func (b *blocking) cancel() bool {
	waiter := b.waiter.Load()
	if waiter == nil {
		return true
	}
	cancelled, _ := waiter.Cancel()
	return cancelled
}

// waitsForOthers reports whether the command waits for keys or in Block, and not for work of its own. b may be nil.
func (b *blocking) waitsForOthers() bool {
	return b != nil && (b.waiter.Load() != nil || b.timedOut != nil)
}

// Unblock ends the wait of a client as its time-out would, or with an error
// (CLIENT UNBLOCK). It says whether the client was waiting in a blocking
// command. Safe for concurrent use.
func (s *Session) Unblock(withError bool) bool {
	if withError {
		return s.unblockWith(resp.ErrUnblocked)
	}
	return s.unblockWith(nil)
}

func (s *Session) unblockWith(err error) bool {
	b := s.info.blocking.Swap(nil)
	if b == nil {
		return false
	}
	s.post(func() { b.unblock(err) }) // not a later wait, should this one be over by now
	return true
}

// blockRetrier is the shard.Retrier of a blocked command. Safe for concurrent use.
type blockRetrier struct {
	session  *Session
	blocking *blocking
}

func (r blockRetrier) After(millis int64, f func()) clock.Timer {
	return r.session.engine.clock.AfterFunc(duration(millis), f)
}

// Permitted is false during CLIENT PAUSE, and for a wait that is being ended, as when the server becomes a replica.
func (r blockRetrier) Permitted() bool {
	return !r.session.engine.stalls.holdsLateWrite() && r.session.info.blocking.Load() == r.blocking
}
