package engine

import (
	"strings"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// dispatch sees one command off: into the burst, to its shards, or to its body
// if it belongs to the session. False means that it has to wait: the session is
// held and the command will be parsed again.
func (s *Session) dispatch(args [][]byte) bool {
	l := s.loop
	e := l.engine
	c := e.Table.Lookup(args[0])
	if c != nil && c.simpleKey > 0 && s.plain(c) && fits(c, len(args)) {
		key := args[c.simpleKey]
		hash := shard.Hash(key)
		if index, here := s.shardFor(c, key, hash); here {
			if s.info.command.Load() != c {
				s.info.command.Store(c)
			}
			if l.burst.crossing.count > 0 {
				args = l.flushKeeping(s, args)
			}
			if c.Flags&Write != 0 {
				s.promises = true
			}
			l.burst.add(l.burst.group(index), c, args, s.db, false).hash = hash
			return true
		}
	}

	c, err := resolve(c, args)
	if err != nil && s.refuseHTTP(c, args, err) {
		return true
	}
	if c == nil {
		err = e.explainToNode(args[0], err)
	} else if err == nil && s.hasProvisionalLogin() {
		if result := s.checkLogin(c, args); result != admitted {
			return result != deferred
		}
	}
	if c != nil && c.aborts {
		copy(l.execWord[:], args[0])
	}
	if err != nil && c != nil && c.Words && len(args) > 1 {
		// Which words there are is only told to who may use them.
		if refusal := s.permitted(c, args); refusal != nil {
			err = refusal
		}
	}
	if err == nil {
		if e.pause.holds(s, c, args) {
			s.flush()
			s.hold = holdPause
			e.pause.enlist(s)
			return false
		}
		err = s.gate(c, args)
	}
	if err != nil {
		s.Refuse(c, err)
		return true
	}
	if s.info.command.Load() != c {
		s.info.command.Store(c)
	}
	if s.visit != nil {
		var result admission
		if args, result = s.admit(c, args); result != admitted {
			return result != deferred
		}
	}
	if c.Is(Write) {
		s.promises = true
	}
	if s.multi != nil && !c.Is(Transparent) {
		s.queue(c, args)
		return true
	}
	seenOff := s.run(c, args)
	if seenOff && s.caching == cachingNext {
		s.uncache(c)
	}
	return seenOff
}

// plain says that nothing about the session or the server wants a closer look at c.
func (s *Session) plain(c *Command) bool {
	e := s.engine
	return s.multi == nil && s.reply == replyOn && s.unlimited() && !s.restricted && s.caching == cachingAsUsual && c.Flags&(Long|Protected|Blocking|travels) == 0 && c.Start == nil &&
		e.closed.load()&^closedTo(c.Flags) == 0 && !e.pause.any() && !e.Monitors.any() && (c.Flags&DenyOOM == 0 || e.Shards.Evicts() || e.surelyHasMemory()) &&
		(c.Flags&Write == 0 || !e.limits.replicasMissing() && e.writeRefusal(c.Flags&DenyOOM != 0) == nil)
}

// fits says whether a command may have n arguments, its name included.
func fits(c *Command, n int) bool {
	if c.Arity >= 0 {
		return n == c.Arity
	}
	return n >= -c.Arity
}

// gate refuses what the client or the server may not do now.
func (s *Session) gate(c *Command, args [][]byte) error {
	e := s.engine
	if c.Is(Protected) {
		if err := e.protected(s, c); err != nil {
			return err
		}
	}
	if !s.authenticated && !c.Is(NoAuth) {
		if !e.Accounts.Free() {
			return resp.ErrNoAuth
		}
		s.authenticated = true // the password was taken away meanwhile
	}
	if s.multi != nil && c.Is(NoMulti) {
		return resp.Error("ERR Command not allowed inside a transaction")
	}
	if err := s.permitted(c, args); err != nil {
		return err
	}
	flags, queued := c.Flags, false
	if m := s.multi; m != nil {
		queued = !c.Is(Transparent)
		if c.aborts {
			flags |= m.flags // EXEC does what is queued
		}
	}
	if (flags&DenyOOM != 0 || queued) && e.outOfMemory() {
		return resp.ErrOOM
	}
	if flags&Write != 0 {
		if refusal := e.writeRefusal(flags&DenyOOM != 0); refusal != nil {
			return *refusal
		}
		if e.limits.replicasMissing() {
			return resp.ErrNoReplicas
		}
	}
	if s.restricted && !c.Is(Subscribing) {
		return resp.NotInSubscribe(c.fullName)
	}
	if closed := e.closed.load(); closed != 0 {
		exempt := c.Flags
		if s.multi != nil && c.aborts {
			exempt &= s.multi.common
		}
		if err := closed.refuse(flags, exempt); err != nil {
			return err
		}
	}
	if c.Check != nil && s.multi == nil {
		return c.Check(args) // EXEC does not split it, so there its body will say so
	}
	return nil
}

// body is the handler of a command that is about to run with a call. It makes room for what the
// command may store; if there is none, the handler is one that says so.
func (c *Command) body(call *shard.Call) shard.Handler {
	switch {
	case c.Flags&DenyOOM == 0:
	case !call.MakeRoom():
		return refuseOverLimit
	case call.ReserveArgs() != nil:
		return refuseMemory
	case c.grownKey > 0 && call.Set().Backend() != nil:
		if err := call.CheckGrowth(call.Args[c.grownKey]); err != nil {
			return func(*shard.Call) error { return err }
		}
	}
	return c.Run
}

func refuseOverLimit(*shard.Call) error { return shard.Rejected{Reply: resp.ErrOOM} }

func refuseMemory(*shard.Call) error { return resp.ErrNoMemory }

// protected refuses the commands that an operator has to allow first.
func (e *Engine) protected(s *Session, c *Command) error {
	root := c
	if c.parent != nil {
		root = c.parent
	}
	setting := "enable-" + root.fullName + "-command"
	switch e.Params.String(setting) {
	case "yes":
		return nil
	case "local":
		if s.local() {
			return nil
		}
	}
	name := "DEBUG"
	if root.fullName != "debug" {
		name = "MODULE"
	}
	return resp.Error("ERR " + name + " command not allowed. If the " + setting +
		" option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.")
}

// Refuse answers a command that does not run.
func (s *Session) Refuse(c *Command, err error) {
	if s.multi != nil {
		s.multi.failed = true
	}
	s.forgetScriptSlot()
	if c != nil && c.aborts {
		s.showExec(c, s.loop.execWord)
	}
	if c != nil && c.aborts && err != resp.ErrExecNoMulti {
		// A refused EXEC ends the transaction, and the watch even without one.
		if err != resp.ErrExecAbort {
			err = resp.ExecAborted(resp.Error(strings.TrimPrefix(err.Error(), "ERR ")))
		}
		s.discard()
	}
	l := s.loop
	if !s.sendsBack() {
		if c != nil {
			l.counter.Rejected(c.id)
		}
		l.errors.count(err)
	}
	w := s.here()
	w.Error(err)
	s.keepHere(&w, s.takeDrop())
}

// takeDrop says whether the reply of the command at hand is unwanted.
func (s *Session) takeDrop() bool {
	switch s.reply {
	case replySkipNext:
		s.reply = replyOn
		return true
	case replyOff:
		return true
	}
	return false
}

// run sees off a command that has passed the gate, outside MULTI.
func (s *Session) run(c *Command, args [][]byte) bool {
	l := s.loop
	switch {
	case c.Start != nil:
		args = s.setAside(args)
		if !s.fence() {
			return false
		}
		s.show(c, args)
		return c.Start(s, c, args)
	case c.Script != nil:
		if !s.given {
			l.scripts = c
			s.setAside(args) // process goes on with it, and with those behind it
			return false
		}
		if !s.fence() {
			return false
		}
		s.show(c, args)
		s.startScripts(c, args, nil)
		return true
	case c.Session != nil:
		// When the slow log takes everything, its order matters. A subscriber is owed what it has published itself.
		if !(c.Is(Immediate) && !s.isSubscriber() || c.Is(Follows) && s.nothingBefore()) || l.engine.Shards.SlowNanos.Load() == 0 {
			args = s.setAside(args)
			if !s.fence() {
				return false
			}
			l.counter.Publish() // it may ask what has run so far
		}
		s.runHere(c, args)
		s.show(c, args) // SELECT is shown in the database that it has chosen
		return true
	case c.Is(Blocking) && (c.Waits == nil || c.Waits(args)):
		args = s.setAside(args)
		if !s.fence() {
			return false
		}
		s.show(c, args)
		return s.startBlocking(c, args)
	case c.Is(travels) && s.engine.goesFar(c, s.db, args):
		args = s.setAside(args)
		if !s.fence() {
			return false
		}
		s.show(c, args)
		return s.startTransfer(c, args)
	}
	s.show(c, args)
	return s.route(c, args)
}

// show shows a command to monitors, if there are any. They see a script before what it calls, which
// is what SkipMonitor says of it in Redis.
func (s *Session) show(c *Command, args [][]byte) {
	if m := &s.engine.Monitors; m.any() && (!c.Is(SkipMonitor) || c.Script != nil) {
		m.feed(s, s.db, c, args)
	}
}

// setAside moves the arguments of the command at hand out of the burst, whose
// own are forgotten when it is flushed.
func (s *Session) setAside(args [][]byte) [][]byte {
	if s.given {
		return args
	}
	l := s.loop
	l.current = append(l.current[:0], args...)
	return l.current
}

// fence runs everything before the command at hand, and says whether all of it
// has been answered. If not, the session is held until it is.
func (s *Session) fence() bool {
	s.flush()
	if s.pipeline.empty() {
		s.listen()
		return true
	}
	s.hold = holdFence
	return false
}

// nothingBefore says that every command before the one at hand has run.
func (s *Session) nothingBefore() bool {
	b := &s.loop.burst
	return len(b.touched) == 0 && b.crossing.count == 0 && s.pipeline.empty() && s.handover() == nil
}

// runHere runs a session command on the loop.
func (s *Session) runHere(c *Command, args [][]byte) {
	l := s.loop
	ctx := &l.deliveries.context // bodies that publish do not keep it
	if !c.Is(Follows) {
		ctx = new(contextWithReply)
	}
	ctx.reply = s.here()
	ctx.Engine, ctx.Session, ctx.Args, ctx.Reply, ctx.Command = s.engine, s, args, &ctx.reply, c
	// The command may be CLIENT REPLY, which decides about its own reply, too.
	s.muted = s.takeDrop()
	start := l.burst.ranUntil
	if start == 0 {
		start = clock.TakeStamp()
	}
	l.burst.ranUntil = ctx.run(l.counter, &l.errors, start)
	s.keepHere(&ctx.reply, s.muted)
}

// contextWithReply is a Context with what its Reply points to.
type contextWithReply struct {
	Context
	reply resp.Writer
}

// run executes the body of a session command and counts it, from the given start to the end that it
// returns.
func (c *Context) run(counter *shard.CommandCounter, errors *errorCounts, start clock.Stamp) (end clock.Stamp) {
	mark := len(c.Reply.Buf)
	if err := c.Command.Session(c); err != nil {
		c.Reply.Buf = c.Reply.Buf[:mark]
		c.Reply.Error(err)
		counter.Failed(c.Command.id)
		errors.count(err)
	}
	end = clock.TakeStamp()
	took := end.Since(start)
	if !c.Session.countedElsewhere(c.Command) {
		counter.Ran(c.Command.id, took)
	}
	if slow := c.Engine.Shards.SlowNanos.Load(); slow >= 0 && took >= slow {
		c.Engine.Slowlog.add(c.Engine, c.Session, c.Command, c.Args, took)
	}
	c.Reply.Proto = c.Session.proto
	return end
}

// flushKeeping runs the burst so far and puts the arguments of the command at
// hand at the beginning of the next.
func (l *Loop) flushKeeping(s *Session, args [][]byte) [][]byte {
	aside := s.setAside(args)
	s.flush()
	b := &l.burst
	b.args = append(b.args[:0], aside...)
	return b.args[:len(b.args):len(b.args)]
}

// crossKeysMax is up to how many keys a command over several shards joins a
// group that runs as a whole; from there on it pays to let each shard do its part.
const crossKeysMax = 64

// route sends a command on keys to the shards that they live on.
func (s *Session) route(c *Command, args [][]byte) bool {
	l := s.loop
	e := l.engine
	b, x := &l.burst, &l.crossing
	if c.Is(Admin) {
		l.counter.Publish() // CONFIG RESETSTAT forgets what is published
	}
	if c.Scope == ScopeCursor {
		args = s.setAside(args)
		s.flush()
		s.turnPage(c, args, s.takeDrop())
		return true
	}
	x.begin(e)
	if err := x.include(e, c, args); err != nil {
		s.Refuse(c, err)
		return true
	}
	only := x.only(e)
	switch {
	case c.Is(Long) || only < 0 && c.Merge != MergeNone && (c.Scope == ScopeAll || len(x.keys) > crossKeysMax):
		if c.Flags&DenyOOM != 0 && !shard.Affords(args) {
			s.Refuse(c, resp.ErrNoMemory)
			return true
		}
		args = s.setAside(args)
		s.flush()
		s.cross(c, args, s.takeDrop())
		return true
	case only >= 0 && b.crossing.count > 0, only < 0 && len(b.touched) > 0:
		args = l.flushKeeping(s, args)
	}
	g := &b.crossing
	if only >= 0 {
		g = b.group(only)
	} else {
		x.join()
	}
	en := b.add(g, c, args, s.db, s.takeDrop())
	if c.simpleKey > 0 {
		en.hash = x.hashes[0]
		return true
	}
	from := len(b.keys)
	b.keys, b.hashes = append(b.keys, x.keys...), append(b.hashes, x.hashes...)
	en.keys, en.hashes = b.keys[from:], b.hashes[from:]
	return true
}
