package engine

import (
	"slices"
	"strings"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
)

// An outcome is what dispatch has decided about a command. A function that returns one does not suspend the session for the
// command's sake: Session.execute does.
type outcome uint8

const (
	// commandDone: the command is answered, queued by MULTI, in the burst, or on its way to where it runs.
	commandDone outcome = iota
	// commandIsScript: the command is a script that may begin, and all commands before it are answered.
	commandIsScript
	// commandProceeds is returned by one step of dispatch to go on with the next. dispatch itself never returns it.
	commandProceeds
	// commandWaits, plus a waitReason: the command has had no effect, and is dispatched again when the session resumes.
	commandWaits
)

// waitFor is the outcome of a command that has to wait.
func waitFor(reason waitReason) outcome { return commandWaits + outcome(reason) }

// reason is why a command has to wait.
func (o outcome) reason() waitReason { return waitReason(o - commandWaits) }

// dispatch decides about one command:
//
//  1. A single-key command that needs no closer look joins the burst at once. That is the fast path.
//  2. The command is resolved in the table, and its arity is checked.
//  3. It waits while a write stall, such as CLIENT PAUSE, applies to it (dispatch_stall.go).
//  4. The gate may refuse it (dispatch_gate.go).
//  5. In a cluster it is admitted to its group, redirected or forwarded (cluster_admission.go).
//  6. MULTI queues it, or it runs.
func (s *Session) dispatch(args [][]byte) (*Command, outcome) {
	e := s.engine
	c := e.Table.Lookup(args[0])
	if s.takesFastPath(c) && s.loop.addSingleKey(s, c, args) {
		return c, commandDone
	}

	c, err := resolve(c, args)
	if c != nil && c.aborts {
		copy(s.loop.execWord[:], args[0])
	}
	if err != nil {
		refuseUnresolved(s, c, args, err)
		return c, commandDone
	}
	if s.cluster.resumes(c) {
		return c, s.cluster.dispatchResumed(c, args)
	}
	if result := s.cluster.checkLogin(c, args); result != commandProceeds {
		return c, result
	}
	if joinStall(s, c, args) {
		return c, waitFor(waitStall)
	}
	if awaitsQuota(s, c) {
		return c, waitFor(waitPipeline)
	}
	err = s.gate(c, args)
	if s.tenancy.paid = false; err != nil {
		s.Refuse(c, err)
		return c, commandDone
	}
	if s.info.command.Load() != c {
		s.info.command.Store(c)
	}
	if result := s.cluster.admit(c, args); result != commandProceeds {
		s.tenancy.paid = result >= commandWaits
		return c, result
	}
	if c.Is(Write) {
		s.replies.promises = true
	}
	if s.multi != nil && !c.Is(Transparent) {
		s.multi.queue(s, c, args)
		return c, commandDone
	}
	result := s.run(c, args)
	s.tenancy.paid = result >= commandWaits
	if result == commandDone {
		s.tracking.dispatched(c)
	}
	return c, result
}

// takesFastPath reports whether a command needs nothing of dispatch but its last step. c is nil for an unknown command.
func (s *Session) takesFastPath(c *Command) bool {
	return c != nil && c.plain && s.activeRules(c.rules.fastPath) == 0 && s.engine.stalls.active()&c.rules.stalls == 0 &&
		s.multi == nil && s.reply == replyOn && s.tracking.caching == cachingAsUsual && !s.engine.Monitors.any()
}

// isPlain reports whether the command has one key, always or as a rule, and then runs in a burst whatever its arguments are.
func isPlain(c *Command) bool {
	return (c.simpleKey > 0 || countsKeys(c)) && c.Flags&(Long|Blocking|travels) == 0 && c.Start == nil
}

// countsKeys reports whether the command is one like DEL and EXISTS, whose arguments are all keys.
func countsKeys(c *Command) bool {
	return c.Run != nil && c.Merge == MergeSum && c.Scope == ScopeKeys && c.Find == nil && c.Wide == nil &&
		len(c.Keys) == 1 && slices.Equal(c.Keys[0].positions(make([][]byte, 2), nil), firstArgument)
}

// firstArgument is the positions of the keys of a command that countsKeys, and has one. Immutable.
var firstArgument = []int{1}

// addSingleKey adds a command that takes the fast path to the group of its shard, or forwards it. It reports false, and does
// nothing, if the command has the wrong number of arguments or can do neither at once.
func (l *Loop) addSingleKey(s *Session, c *Command, args [][]byte) bool {
	if !fits(c, len(args)) || c.Level != nil && l.engine.LevelOf(c, args) != 0 {
		return false
	}
	if c.simpleKey == 0 && (len(args) != 2 || s.cluster != nil) {
		return false
	}
	key := args[max(c.simpleKey, 1)]
	hash := shard.Hash(key)
	index, here := s.cluster.shardFor(l.engine, c, key, hash)
	if !here && !s.cluster.forwardSingleKey(c, args) {
		return false
	}
	if s.info.command.Load() != c {
		s.info.command.Store(c)
	}
	if !here {
		return true
	}
	if l.burst.crossing.count > 0 {
		s.flush()
	}
	if s.posted.holdsBack(s, c) {
		return false
	}
	if c.Flags&Write != 0 {
		s.replies.promises = true
	}
	en := l.burst.add(l.burst.group(index), c, args, s.db, false)
	en.shard, en.hash = l.engine.Shards.Shards[index], hash
	if b := &l.burst; c.simpleKey == 0 {
		b.hashes = append(b.hashes, hash)
		en.keys, en.hashes = firstArgument, b.hashes[len(b.hashes)-1:]
	}
	return true
}

// fits says whether a command may have n arguments, its name included.
func fits(c *Command, n int) bool {
	if c.Arity >= 0 {
		return n == c.Arity
	}
	return n >= -c.Arity
}

// refuseUnresolved answers a command that is unknown, or has the wrong number of arguments. c is nil if it is unknown.
func refuseUnresolved(s *Session, c *Command, args [][]byte, err error) {
	switch {
	case refuseHTTP(s, c, args, err):
		return
	case c == nil:
		err = s.engine.explainToNode(args[0], err)
	case c.Words && len(args) > 1: // which words there are is only told to who may use them
		if refusal := (attempt{session: s, command: c, args: args}).checkPermission(); refusal != nil {
			err = refusal
		}
	}
	s.Refuse(c, err)
}

// Refuse answers a command that does not run.
func (s *Session) Refuse(c *Command, err error) {
	if s.multi != nil {
		s.multi.failed = true
	}
	s.cluster.forgetScriptSlot()
	s.cluster.forgetResumed()
	if c != nil && c.aborts {
		s.showExec(c, s.loop.execWord[:])
	}
	if c != nil && c.aborts && err != resp.ErrExecNoMulti {
		// A refused EXEC ends the transaction, and the watch even without one.
		if err != resp.ErrExecAbort && !isRedirect(err) { // clients look for REDIRECT itself
			err = resp.ExecAborted(resp.Error(strings.TrimPrefix(err.Error(), "ERR ")))
		}
		s.discard()
	}
	l := s.loop
	if !s.cluster.sendsBack() {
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

// run starts a command that has passed the gate, outside MULTI.
func (s *Session) run(c *Command, args [][]byte) outcome {
	l := s.loop
	if c.Start == nil && c.Script == nil && !c.Is(Compiles) && c.Session != nil {
		return l.runSessionCommand(s, c, args)
	}
	blocks := c.Is(Blocking) && (c.Waits == nil || c.Waits(args))
	if c.Start == nil && c.Script == nil && !c.Is(Compiles) && !blocks {
		result := l.route(s, c, args)
		if result == commandDone {
			s.show(c, args)
		}
		return result
	}
	if !s.fence() {
		return waitFor(waitPipeline)
	}
	s.show(c, args)
	switch {
	case c.Start != nil:
		if !c.Start(s, c, args) {
			return waitFor(s.suspended)
		}
	case c.Script != nil:
		return commandIsScript
	case c.Is(Compiles):
		startCompiling(s, c, args)
	case blocks:
		startBlocking(s, c, args, nil)
	}
	return commandDone
}

// runSessionCommand runs a command that belongs to the session or the server, behind the commands that it must follow.
func (l *Loop) runSessionCommand(s *Session, c *Command, args [][]byte) outcome {
	// When the slow log takes everything, its order matters. A subscriber is owed what it has published itself.
	if !(c.Is(Immediate) && !s.isSubscriber() || c.Is(Follows) && l.nothingBefore(s)) || l.engine.Shards.SlowNanos.Load() == 0 {
		if !s.fence() {
			return waitFor(waitPipeline)
		}
		l.counter.Publish() // the command may ask what has run so far
	}
	l.runHere(s, c, args)
	s.show(c, args) // SELECT is shown in the database that it has chosen
	s.cluster.queueRemoteReply()
	return commandDone
}

// nothingBefore reports whether every command of the session before the command at hand has run.
func (l *Loop) nothingBefore(s *Session) bool {
	return len(l.burst.touched) == 0 && l.burst.crossing.count == 0 && s.cluster.forwardedCommands() == 0 &&
		(s.pipeline.empty() || s.cluster.awaitsOnlyCounts())
}

// show shows a command to monitors, if there are any. They see a script before what it calls, which
// is what SkipMonitor says of it in Redis.
func (s *Session) show(c *Command, args [][]byte) {
	if m := &s.engine.Monitors; m.any() && (!c.Is(SkipMonitor) || c.Script != nil) {
		m.feed(s, s.db, c, args)
	}
}

// runHere runs a session command on the loop.
func (l *Loop) runHere(s *Session, c *Command, args [][]byte) {
	ctx := &l.deliveries.context // bodies that publish, or are as plain as PING, do not keep it
	if !c.Is(Follows) && c.Flags&(Fast|Immediate) != Fast|Immediate {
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
	mark := ctx.reply.Len()
	l.burst.ranUntil = ctx.run(l.counter, &l.errors, start)
	if c.Shares != nil {
		s.cluster.noteAhead(c, args, ctx.reply.Buf[mark:])
		s.cluster.shareAhead()
	}
	s.keepHere(&ctx.reply, s.muted)
	if ctx == &l.deliveries.context {
		ctx.Args, ctx.reply.Buf = nil, nil // which may be huge
	}
	if s.tenancy.db != s.commandDatabase() { // after SELECT or RESET
		s.tenancy.leaveSeat()
	}
	if c.Is(NoAuth) {
		s.isTenant() // a login may change the payer
	}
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
	if !c.Session.cluster.countedElsewhere(c.Command) {
		counter.Ran(c.Command.id, took)
	}
	if slow := c.Engine.Shards.SlowNanos.Load(); slow >= 0 && took >= slow {
		c.Engine.Slowlog.add(c.Engine, c.Session, c.Command, c.Args, took)
	}
	if c.script == nil {
		c.Session.measure(c.Command, c.Args, took, len(c.Reply.Buf)-mark)
	}
	c.Reply.Proto = c.Session.proto
	return end
}

// body is the handler of a command that is about to run with a call. It makes room for what the
// command may store; if there is none, the handler is one that says so.
func (c *Command) body(call *shard.Call) shard.Handler {
	if c.Flags&(DenyOOM|travels) != 0 && call.Set().HasQuotas() {
		if refusal := c.refuseOverQuota(call); refusal != nil {
			return refusal
		}
	}
	switch {
	case c.Flags&DenyOOM == 0:
	case !call.MakeRoom():
		return refuseOverLimit
	case call.ReserveArgs() != nil:
		return refuseMemory
	case c.grownKey > 0:
		if err := call.CheckGrowth(call.Args[c.grownKey]); err != nil {
			return func(*shard.Call) error { return err }
		}
	}
	return c.Run
}

func refuseOverLimit(*shard.Call) error { return shard.Rejected{Reply: resp.ErrOOM} }

func refuseMemory(*shard.Call) error { return resp.ErrNoMemory }

// crossKeysMax is up to how many keys a command over several shards joins a
// group that runs as a whole; a command with more keys runs by itself.
const crossKeysMax = 64

// route sends a command on keys to the shards that they live on. The command has to wait if it would overtake a posted
// command, which cannot happen behind a fence.
func (l *Loop) route(s *Session, c *Command, args [][]byte) outcome {
	e := l.engine
	b, x := &l.burst, &l.crossing
	if c.Is(Admin) {
		l.counter.Publish() // CONFIG RESETSTAT forgets what is published
	}
	if c.Scope == ScopeCursor {
		if s.flush(); s.posted.holdsBack(s, c) {
			return waitFor(waitPipeline)
		}
		turnPage(s, c, args, s.takeDrop())
		return commandDone
	}
	x.begin(e)
	if err := x.include(e, c, args); err != nil {
		s.Refuse(c, err)
		return commandDone
	}
	only := x.only(e)
	if only >= 0 && c.Is(travels) && e.mayCopy(c, s.db, args) {
		only = -1 // only a transaction can wait for a copy
	}
	switch {
	case c.Is(Long) || only < 0 && c.Merge != MergeNone && (c.Scope == ScopeAll || len(x.keys) > crossKeysMax):
		if c.Flags&DenyOOM != 0 && !shard.Affords(args) {
			s.Refuse(c, resp.ErrNoMemory)
			return commandDone
		}
		if s.flush(); s.posted.holdsBack(s, c) {
			return waitFor(waitPipeline)
		}
		l.cross(s, c, args, s.takeDrop())
		return commandDone
	case b.crossing.count > 0 && (only < 0 || len(x.keys) > 1) && l.joinsCrossing(s, c, x.taken):
		only = -1 // if its keys share a shard by chance, that is not worth a flush
	case b.crossing.count > 0, only < 0 && len(b.touched) > 0:
		s.flush()
	}
	if s.posted.holdsBack(s, c) {
		return waitFor(waitPipeline)
	}
	g := &b.crossing
	if only >= 0 {
		g = b.group(only)
	} else {
		copy(b.shardsOf(b.count), x.taken)
	}
	en := b.add(g, c, args, s.db, s.takeDrop())
	if only >= 0 {
		en.shard = e.Shards.Shards[only]
	}
	if c.simpleKey > 0 {
		en.hash = x.hashes[0]
		return commandDone
	}
	b.keys, b.hashes = append(b.keys, x.keys...), append(b.hashes, x.hashes...)
	en.keys, en.hashes = b.keys[len(b.keys)-len(x.keys):], b.hashes[len(b.hashes)-len(x.hashes):]
	return commandDone
}
