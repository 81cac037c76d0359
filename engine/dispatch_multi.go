package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Transactions is the family of MULTI, EXEC and WATCH. A transaction is
// strictly serializable whatever shards its keys live on: EXEC runs with the
// turns of all of them.
var Transactions = Family{Name: "transaction", Group: "transactions", Commands: []Command{{
	Name: "MULTI", Arity: 1, Session: multiBegin,
	Flags:   NoScript | Loading | Stale | Fast | AllowBusy | Transparent | Immediate,
	Summary: "Starts a transaction: the commands that follow are queued until EXEC.",
	Since:   "1.2.0", Complexity: "O(1)",
}, {
	Name: "EXEC", Arity: 1, Start: multiExec, aborts: true,
	Flags:   NoScript | Loading | Stale | SkipSlowlog | SkipMonitor | Transparent,
	Summary: "Runs the queued commands as one.",
	Since:   "1.2.0", Complexity: "Depends on commands in the transaction",
}, {
	Name: "DISCARD", Arity: 1, Session: multiDiscard,
	Flags:   NoScript | Loading | Stale | Fast | AllowBusy | Transparent,
	Summary: "Forgets the queued commands and the watched keys.",
	Since:   "2.0.0", Complexity: "O(N), when N is the number of queued commands",
}, {
	Name: "WATCH", Arity: -2, Keys: KeyRange(1, -1, 1, "RO"), Run: watch, Start: startWatch, watches: true,
	Flags:   NoScript | Loading | Stale | Fast | AllowBusy | Transparent | Shallow,
	Summary: "Makes the next EXEC fail if one of the keys has changed until then.",
	Since:   "2.2.0", Complexity: "O(1) for every key.", Syntax: "key [key ...]",
}, {
	Name: "UNWATCH", Arity: 1, Session: unwatch,
	Flags:   NoScript | Loading | Stale | Fast | AllowBusy,
	Summary: "Forgets the watched keys.",
	Since:   "2.2.0", Complexity: "O(1)",
}, wait, waitAOF}}

// multi is the state of a session between MULTI and EXEC. Owned by the session.
type multi struct {
	commands []queued
	bytes    int
	room     int   // what it occupies
	flags    Flags // of all of them, together
	common   Flags // that all of them have
	failed   bool  // a command was refused, so EXEC must be, too
	db       int   // that is selected after the last of them
	// overflow is the reply to all further commands, once the queue has outgrown its tenant's allowance.
	overflow error

	// In a cluster: where they belong, whether that is more than one slot, and whether one Shares.
	slot                 int
	crossesSlots, shares bool
	// changesScripts reports whether one of the commands is SCRIPT LOAD or SCRIPT FLUSH.
	changesScripts bool
	// level is the highest Engine.LevelOf of the commands.
	level int

	// passages are those of the commands that may copy a collection.
	passages []shard.Passage

	small     smallArgs
	execution execution // from EXEC on
}

type queued struct {
	command *Command
	args    [][]byte
	hash    uint64 // of the only key, from EXEC on; 0 if the command has no simple key
}

// MULTI
func multiBegin(c *Context) error {
	if m := c.Session.multi; m != nil {
		// The client has lost track of its transactions. Redis would still run the
		// one under way; as in Valkey, EXEC refuses it.
		m.failed = true
		return resp.ErrMultiNested
	}
	c.Session.multi = c.Session.loop.takeMulti(c.Session.db)
	c.Session.info.multi.Store(0)
	c.Session.setFlag(flagMulti, true)
	return c.Reply.OK()
}

// DISCARD
func multiDiscard(c *Context) error {
	if c.Session.multi == nil {
		return resp.ErrDiscardNoMulti
	}
	c.Session.discard()
	return c.Reply.OK()
}

// UNWATCH
func unwatch(c *Context) error {
	// Inside MULTI it runs with EXEC, when nothing is watched any more.
	c.Session.dropWatch()
	return c.Reply.OK()
}

// discard ends MULTI and WATCH.
func (s *Session) discard() {
	s.multi = nil
	s.info.multi.Store(-1)
	s.info.multiBytes.Store(0)
	s.memory.occupy(roomMulti, 0)
	s.setFlag(flagMulti, false)
	s.dropWatch()
}

// dropWatch forgets the watched keys.
func (s *Session) dropWatch() {
	s.cluster.dropWatch()
	if s.client.Watch != nil {
		s.client.Watch.Drop()
		s.client.Watch = nil
		s.info.watch.Store(nil)
		s.memory.occupy(roomWatch, 0)
	}
}

// startWatch begins or extends the session's set of watched keys.
func startWatch(s *Session, c *Command, args [][]byte) bool {
	if s.multi != nil {
		// The transaction stays as it is.
		failed := s.multi.failed
		s.Refuse(c, resp.ErrWatchInMulti)
		s.multi.failed = failed
		return true
	}
	if s.client.Watch == nil {
		s.client.Watch = new(shard.WatchSet)
		s.info.watch.Store(s.client.Watch)
	}
	s.loop.route(s, c, args)
	for i := range s.loop.crossing.taken.each {
		s.client.Watch.Ask(s.engine.Shards.Shards[i])
	}
	s.flush()
	s.memory.occupy(roomWatch, s.client.Watch.Bytes())
	return true
}

// WATCH key [key ...]
func watch(c *shard.Call) error {
	for _, key := range c.Args[1:] {
		c.DB.Watch(key)
	}
	return c.Reply.OK()
}

// queue keeps a command for EXEC.
func (m *multi) queue(s *Session, c *Command, args [][]byte) {
	m.commands = append(m.commands, queued{command: c, args: m.small.keep(&s.input, args)})
	m.passages = s.engine.appendPassage(m.passages, c, m.db, m.commands[len(m.commands)-1].args)
	m.flags |= c.Flags
	m.common &= c.Flags
	if c.fullName == "select" {
		if n, ok := resp.ParseInt(args[1]); ok && n >= 0 && n < int64(s.engine.config.Databases) {
			m.db = int(n)
		}
	}
	for _, arg := range args {
		m.bytes += len(arg)
	}
	s.info.multi.Store(int32(len(m.commands)))
	s.info.multiBytes.Store(int64(m.bytes))
	m.room += commandRoom + argsRoom(args)
	s.memory.occupy(roomMulti, m.room)
	w := s.here()
	w.Simple("QUEUED")
	s.keepHere(&w, s.takeDrop())
}

// dropQueue frees the commands of a transaction that has failed.
func (m *multi) dropQueue(s *Session) {
	m.commands, m.passages, m.bytes, m.room = nil, nil, 0, 0
	s.info.multi.Store(0)
	s.info.multiBytes.Store(0)
	s.memory.occupy(roomMulti, 0)
}

// EXEC
func multiExec(s *Session, c *Command, _ [][]byte) bool {
	l := s.loop
	e := l.engine
	m := s.multi
	switch {
	case m == nil:
		s.Refuse(c, resp.ErrExecNoMulti)
		return true
	case m.failed:
		s.Refuse(c, resp.ErrExecAbort)
		return true
	}
	s.info.commands.Add(1)
	s.replies.promises = s.replies.promises || m.flags&(Write|MayReplicate) != 0
	x := &l.crossing
	x.begin(e)
	long, data, scripts, compiles := false, false, false, false
	for i := range m.commands {
		q := &m.commands[i]
		long = long || q.command.Is(Long)
		scripts = scripts || q.command.Script != nil
		compiles = compiles || q.command.Is(Compiles)
		if q.command.Run == nil {
			continue
		}
		data = true
		// What is wrong with the keys, the body will say.
		before := len(x.hashes)
		if _ = x.include(e, q.command, q.args); q.command.simpleKey > 0 && len(x.hashes) > before {
			q.hash = x.hashes[before]
		}
	}
	if s.client.Watch != nil {
		s.client.Watch.AddShards(x.add)
	}
	if scripts { // which may come to any key
		x.addAll()
	}
	if (data || compiles) && x.taken.count() == 0 {
		x.add(e.Shards.Shards[0]) // as for such a command alone: see plan
	}
	x.join()
	x.finish(e)
	t := &m.execution
	t.session, t.commands, t.drop, t.exec, t.word = s, m.commands, s.takeDrop(), c, l.execWord
	t.unsettled.Store(1)
	if scripts || compiles {
		t.runLong(x.shards)
		return true
	}
	entered := len(x.shards) == 0 || !long && !e.foreignOnly && e.Shards.EnterSoon(x.shards)
	if entered && m.hasLongPassages(e) {
		e.Shards.ExitAll(x.shards)
	} else if entered {
		w := &t.writer
		*w = s.answer()
		mark := len(w.Buf)
		x.call.Bind(e.Shards, x.shards...)
		t.run(&x.call, w, l.counter, &l.errors)
		e.Shards.ExitAll(x.shards)
		if t.unsettled.Load() == 1 {
			s.answered(w, mark, t.drop)
			l.recycleMulti(m)
			return true
		}
		t.reply = longcopy.Append(nil, w.Buf[mark:])
		t.waitHere()
		t.settle()
		return true
	}
	t.txn.Shards = append([]*shard.Shard(nil), x.shards...)
	t.txn.Long = long
	t.refuse = s.refuseExec
	t.txn.Body = t.runExclusive
	t.txn.Done = t.settle
	if len(m.passages) > 0 {
		t.copyBefore(m)
	}
	t.waitHere()
	e.Shards.Submit(&t.txn)
	return true
}

// runLong runs a transaction with scripts in it, or with commands that compile them.
func (t *execution) runLong(shards []*shard.Shard) {
	s := t.session
	t.task = &longTask{refuseWork: s.refuseExec, run: func(task *longTask) {
		w := resp.Writer{Buf: task.reply[:0], Proto: s.proto}
		// The loop goes on, so its counter is not ours.
		t.run(&task.call, &w, task.shards[0].CommandCounter(), &task.loop.errors)
		task.reply = w.Buf
	}}
	t.task.start(s, shards, func() {})
}

// waitHere makes the session wait for the reply. On the loop.
func (t *execution) waitHere() {
	s := t.session
	t.loop = s.loop
	t.pending.session = s
	t.finished = func() {
		if s.Killed() {
			s.CloseAfterReply() // maybe it has killed itself
		}
	}
	s.suspend(waitTransaction)
	s.pipeline.wait(&t.pending, 0, t.drop)
}

// settle ends one of the things that the reply waits for. Any goroutine may call it.
func (t *execution) settle() {
	if t.unsettled.Add(-1) == 0 {
		t.loop.complete(&t.pending)
	}
}

// execution is an EXEC under way.
type execution struct {
	pending
	session  *Session
	txn      shard.Transaction
	commands []queued
	exec     *Command
	word     [4]byte     // how the client has written it
	writer   resp.Writer // while it runs on the loop
	drop     bool
	loop     *Loop     // of the session, once it waits
	task     *longTask // with scripts in it, nil as a rule
	// unsettled is how much must be over before the reply leaves: the transaction itself, and
	// what Context.Unsettled was called for.
	unsettled atomic.Int32
	// published are the commands that replicas are to have behind the transaction.
	published [][][]byte
	messages  []scriptMessage // of its scripts
	time      time.Time       // as its commands have asked for it; zero if none has
}

// runExclusive runs the transaction on the goroutine of the last shard to arrive;
// the session waits, so that its state may be used here.
func (t *execution) runExclusive() {
	if t.pending.refused() {
		return
	}
	l := t.session.loop
	w := resp.Writer{Proto: t.session.proto}
	var call shard.Call
	call.Bind(l.engine.Shards, t.txn.Shards...)
	// The loop's counter is not ours here; a shard's, whose turn we have, is.
	t.run(&call, &w, t.txn.Shards[0].CommandCounter(), &l.errors)
	t.reply = w.Buf
}

// run executes the queued commands under the turns of all shards they need.
func (t *execution) run(call *shard.Call, w *resp.Writer, counter *shard.CommandCounter, errors *errorCounts) {
	s := t.session
	e := s.engine
	start := clock.TakeStamp()
	call.BeginClient(&s.client, w)
	defer call.EndClient()
	call.MakeRoom() // first: a watched key may go. The gate has refused what can get none.
	call.MakeRoomIn(s.commandDatabase())
	failed := false
	if set := s.client.Watch; set != nil {
		failed = set.Dirty()
		for _, sh := range call.Shards() {
			failed = failed || set.Expired(sh, call.Now)
		}
	}
	s.discard()
	if failed {
		w.NullArray()
		counter.Ran(t.exec.id, clock.TakeStamp().Since(start))
		s.showExec(t.exec, t.word[:])
		return
	}
	begin := w.Len()
	w.Array(len(t.commands))
	call.BeginUnit()
	at, unread := start, unreadKeys(nil)
	for i := range t.commands {
		if i%bundleWindow == 0 {
			prefetchQueued(call, s.db, t.commands[i:min(i+bundleWindow, len(t.commands))])
		}
		q := &t.commands[i]
		w.Proto = s.proto
		err := stillPermitted(s, q.command, q.args)
		if err == nil && unread != nil {
			err = unread.refusal(s.db, q)
		}
		if err != nil {
			w.Error(err)
			counter.Rejected(q.command.id)
			errors.count(err)
			continue
		}
		mark := w.Len()
		if q.command.Script != nil {
			at, unread = t.runScript(call, q, w, at, unread)
			if w.Len()-mark > len(shard.ErrRepeats) && call.Repeats(mark-begin) { // the script has run, since it may write
				w.Buf = w.Buf[:mark]
				w.Error(shard.ErrRepeats)
				errors.count(shard.ErrRepeats)
			}
			s.show(q.command, q.args)
			continue
		}
		if q.command.Run == nil {
			ctx := Context{Engine: e, Session: s, Args: q.args, Reply: w, Command: q.command, InTransaction: true, transaction: t}
			if q.command.Is(Compiles) {
				t.task.inExec = true
				t.task.compile(q.command, func() { ctx.run(counter, errors, clock.TakeStamp()) })
			} else {
				ctx.run(counter, errors, clock.TakeStamp())
			}
			s.cluster.noteAhead(q.command, q.args, w.Buf[mark:])
			s.show(q.command, q.args)
			at = clock.TakeStamp()
			continue
		}
		call.Begin(s.db, q.args)
		if call.Command = q.command.id; q.hash != 0 {
			call.FirstKey, call.FirstHash = q.command.simpleKey, q.hash
		}
		run := q.command.body(call)
		if q.command.Is(Read) && call.Repeats(w.Len()-begin) {
			run = refuseRepetition
		}
		if q.command.Is(Compiles) {
			t.task.compile(q.command, func() { at = call.Execute(run, at) })
		} else {
			at = call.Execute(run, at)
		}
		if cause := call.ReadErr(); cause != "" {
			unread = unread.with(s.db, q, cause)
		}
		if w.Len()-mark > writeReplyBytesFree && s.memory.payer() != nil && call.Repeats(mark-begin) { // a write such as GETEX, which has run
			w.Buf = w.Buf[:mark]
			w.Error(shard.ErrRepeats)
			errors.count(shard.ErrRepeats)
		}
		s.cluster.noteAhead(q.command, q.args, w.Buf[mark:])
		s.show(q.command, q.args)
	}
	call.EndUnit()
	s.cluster.shareAhead()
	publishMessages(s, call, t.messages)
	for _, args := range t.published {
		e.tellReplicas(s, args)
	}
	counter.Ran(t.exec.id, clock.TakeStamp().Since(start))
	s.showExec(t.exec, t.word[:])
}

// runScript runs a script that was queued. It returns the transaction's unread keys, with those of the script.
func (t *execution) runScript(call *shard.Call, q *queued, w *resp.Writer, start clock.Stamp, unread unreadKeys) (end clock.Stamp, _ unreadKeys) {
	t.task.setKind(kindOf(q.command))
	t.task.inExec = true
	r := ScriptRun{time: &t.time, reads: scriptReads{inTransaction: true, before: unread}}
	_ = r.run(t.task, call, q.command, q.args, w, t.session.db)
	t.messages = append(t.messages, r.messages...)
	call.Reply = w
	end = clock.TakeStamp()
	countScript(t.session, call.Shards()[0].CommandCounter(), q.command, r.scriptOutcome, q.args, end.Since(start))
	return end, r.reads.all()
}

// writeReplyBytesFree is how long the reply of a write may be in a tenant's transaction whose replies exceed the allowance already.
const writeReplyBytesFree = 256

// refuseRepetition is what becomes of a command that only reads when the replies of a
// transaction, which leave as one, are longer than any data.
func refuseRepetition(*shard.Call) error { return shard.ErrRepeats }

// showExec tells monitors that a transaction is over, after all that it did and
// also when it did nothing.
func (s *Session) showExec(c *Command, word []byte) {
	if m := &s.engine.Monitors; m.any() {
		m.feed(s, s.db, c, [][]byte{word})
	}
}

// A loop keeps the memory of one small transaction for its next MULTI. The limits bound what a session can inherit
// that way without being charged for it.
const (
	reusedCommandsMax = 16
	reusedArgsMax     = 64
	reusedBytesMax    = 1 << 10
)

// smallArgs has copies of the arguments of a transaction's commands, as far as they fit within the limits of reuse.
type smallArgs struct {
	args  [][]byte
	bytes []byte
}

// keep returns the arguments of the command at hand in memory that lasts as long as the transaction.
func (a *smallArgs) keep(in *sessionInput, args [][]byte) [][]byte {
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	if in.ownsArgs || len(a.args)+len(args) > reusedArgsMax || len(a.bytes)+size > reusedBytesMax {
		return in.keepArgs(args)
	}
	// When a slice grows, earlier commands go on using its old array. An empty argument must not be nil.
	a.args, a.bytes = slices.Grow(a.args, len(args)), slices.Grow(a.bytes, max(size, 1))
	first := len(a.args)
	for _, arg := range args {
		at := len(a.bytes)
		a.bytes = append(a.bytes, arg...)
		a.args = append(a.args, slices.Clip(a.bytes[at:]))
	}
	return slices.Clip(a.args[first:])
}

// takeMulti returns an empty transaction that begins in a database.
func (l *Loop) takeMulti(db int) *multi {
	m := l.spareMulti
	if l.spareMulti = nil; m == nil {
		m = new(multi)
	}
	m.common, m.slot, m.db = ^Flags(0), noSlot, db
	return m
}

// recycleMulti keeps a transaction that has run on the loop and has been answered. A data command only borrows its
// arguments, but a session command may keep them, or the execution.
func (l *Loop) recycleMulti(m *multi) {
	if len(m.commands) > reusedCommandsMax || slices.ContainsFunc(m.commands, func(q queued) bool { return q.command.Run == nil }) {
		return
	}
	clear(m.commands)
	clear(m.small.args)
	*m = multi{commands: m.commands[:0], small: smallArgs{args: m.small.args[:0], bytes: m.small.bytes[:0]}}
	l.spareMulti = m
}
