package engine

import (
	"context"
	"slices"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// A node forwards a command to the leader of its group, unless the client follows MOVED:
//
//  1. forwardCommand adds the command to the session's forwardBatch, and reserves its place in the order of the replies.
//     A single-key command gets there by forwardSingleKey, without the gate and admission.
//  2. When the burst has run, the batch is sent as one Job. Until it is back, no command of its groups runs here.
//  3. The leader runs the commands as those of an ordinary client, which acts for the Caller (Session.ActFor).

// A Job is the forwarded commands of one client. Those on one slot keep their order.
type Job struct {
	Caller  Caller
	Errands []Errand
	// Pin is the connection that watches the client's keys, before the job and after it; nil for none.
	Pin Pin
	// Batchable reports whether the job may share a pipeline with the jobs of other clients: its commands are short, do not
	// block and leave nothing behind on the connection.
	Batchable bool
}

// A Caller is what a leader needs to know of another node's client.
type Caller struct {
	User            string
	Database, Proto int
	Level           ReadLevel
	NoTouch         bool
}

// A Pin is a connection that is kept for one client.
type Pin interface{ Release() }

// An Errand is one forwarded command of a Job.
type Errand struct {
	Kind ErrandKind
	// Slot says where it goes, or Group if that is negative.
	Slot, Group int
	// Request is so many Commands in RESP. The Reply is that of the last.
	Request  []byte
	Commands int
	Reply    []byte
	// Wait is nil unless the command may block. Such an errand is alone in its job.
	Wait *ForwardedWait
	// Unreached reports whether the Reply is an error because the leader's port for clients is out of this node's reach.
	Unreached bool
	// Epilogue is nil as a rule.
	Epilogue *Epilogue
}

// An Epilogue is one command that follows an Errand on its connection. Its Reply is nil if the connection has failed in between.
type Epilogue struct{ Request, Reply []byte }

// An ErrandKind says what an errand does at the leader. One that is neither a read nor a write is alone in its job.
type ErrandKind uint8

// The kinds. A read may be repeated.
const (
	ErrandWrite ErrandKind = iota
	ErrandRead
	ErrandWatch
	ErrandExec
)

// Elsewhere is how the node with a token answers an errand that it has not run. No script can say the same.
func Elsewhere(token string) resp.Error { return resp.Error("ELSEWHERE " + token) }

func (e *Errand) add(args ...[]byte) {
	e.Request = resp.AppendCommand(e.Request, args...)
	e.Commands++
}

func (e *Errand) addWords(words ...string) {
	e.Request = resp.AppendCommandString(e.Request, words...)
	e.Commands++
}

// A forwardBatch is the commands of a burst that other nodes run. A session has one at a time. Owned by the session's loop,
// but for job and err while it is under way.
type forwardBatch struct {
	pending
	job     Job
	started bool
	blocks  bool // its command may wait for other clients
	selects int  // the database that its EXEC leaves selected
	cancel  context.CancelFunc
	err     error
	// resumption is that of a command that may block.
	resumption *resumption

	requests []byte // backs the errands of forwardSingleKey
}

const errNotPortable resp.Error = "ERR The transaction changes the connection or the server, and another node leads its keys: send it there"

// portable says that the commands do the same on another connection. Nearly all do that a script may call.
func (m *multi) portable() bool {
	return !slices.ContainsFunc(m.commands, func(q queued) bool {
		c := q.command
		return c.Is(NoScript) && c.Script == nil && c.fullName != "unwatch" || c.fullName == "readonly" || c.fullName == "readwrite"
	})
}

func (cs *clusterSession) caller() Caller {
	s := cs.session
	c := Caller{User: s.UserName(), Database: s.db, Proto: s.proto, Level: cs.Level, NoTouch: s.client.NoTouch}
	if c.Level == ReadStale {
		c.Level = ReadLeader
	}
	return c
}

// forwardCommand adds a command to the forwardBatch of the burst.
func (cs *clusterSession) forwardCommand(c *Command, args [][]byte, at int) outcome {
	s := cs.session
	if seen := cs.engine.cluster.changes.Load(); cs.stillShares() { // the command must not overtake that change
		return cs.retryLater(seen)
	}
	errand, err := cs.errandOf(c, args, at)
	if err != nil {
		return cs.reject(c, err)
	}
	if cs.forward == nil {
		cs.forward = cs.newForwardBatch()
	} else if cs.forward.job.Caller != cs.caller() {
		s.flush()
		return waitFor(waitPipeline)
	}
	cs.scriptSlot = noSlot
	f := cs.forward
	f.blocks = c.Is(Blocking) && (c.Waits == nil || c.Waits(args))
	if c.aborts || c.watches {
		f.job.Pin, cs.watch.pin = cs.watch.pin, nil
	}
	if c.aborts {
		f.selects = s.multi.db
		s.discard()
	}
	if f.blocks {
		errand.Wait = f.expectWait()
	}
	if awaitsCalls := errand.Epilogue != nil && s.tenancy.expectCalls(); awaitsCalls || c.standsAlone() {
		s.suspend(waitPipeline)
	}
	cs.addErrand(c, &errand)
	return commandDone
}

// addErrand appends a command to the session's forwardBatch, and reserves the place of its reply in the burst.
func (cs *clusterSession) addErrand(c *Command, errand *Errand) {
	s, f, b := cs.session, cs.forward, &cs.session.loop.burst
	f.job.Batchable = f.job.Batchable && cs.isBatchable(c, errand)
	cs.barred |= 1 << cs.groupOf(errand.Slot)
	f.job.Errands, f.replies = append(f.job.Errands, *errand), append(f.replies, replyRange{entry: b.count})
	b.entries[b.count] = entry{next: -1, remote: &f.pending, drop: s.takeDrop()}
	b.count++
	b.mixed = true
}

// batchableBytesMax is the longest request that other clients' commands may have to wait for.
const batchableBytesMax = 16 << 10

// isBatchable is Job.Batchable for one command.
func (cs *clusterSession) isBatchable(c *Command, e *Errand) bool {
	return c.Run != nil && c.Scope == ScopeKeys && c.Flags&(Long|Blocking|travels) == 0 && c.Start == nil && !c.watches &&
		len(e.Request) <= batchableBytesMax && cs.session.replies.usualBytes <= roundReplyBytesMax
}

// errandOf encodes a command for its leader. EXEC brings its whole transaction.
func (cs *clusterSession) errandOf(c *Command, args [][]byte, at int) (Errand, error) {
	s, m := cs.session, cs.session.multi
	errand := Errand{Slot: at}
	switch {
	case c.aborts && !m.portable():
		return errand, errNotPortable
	case c.aborts:
		errand.Kind = ErrandExec
		for _, q := range m.commands {
			bringScript(s, &errand, q.command, q.args)
		}
		errand.addWords("MULTI")
		for _, q := range m.commands {
			errand.add(q.args...)
		}
	case c.watches:
		errand.Kind = ErrandWatch
	case onlyReads(c.Flags) && !c.Is(Blocking):
		errand.Kind = ErrandRead
	}
	if !bringScript(s, &errand, c, args) {
		return errand, resp.ErrNoScript
	}
	errand.add(args...)
	if s.isTenant() && runsScript(s, c) {
		errand.Epilogue = &Epilogue{Request: askCalls}
	}
	return errand, nil
}

// bringScript lets the scripts of this node count for its clients, wherever they run. False says that the command
// names one that is not here.
func bringScript(s *Session, errand *Errand, c *Command, args [][]byte) bool {
	switch c.fullName {
	case "eval", "eval_ro":
		RememberScript(s, args[1])
	case "evalsha", "evalsha_ro":
		source, known := s.engine.Scripting().Source(args[1])
		if known {
			errand.addWords("CLUSTER", "PROXY", "SCRIPT", source)
		}
		return known
	}
	return true
}

// start sends the batch to the leaders.
func (f *forwardBatch) start() {
	s := f.session
	l := s.loop
	ctx, cancel := context.WithCancel(context.Background())
	f.started, f.cancel, f.finished = true, cancel, f.finish
	room := 0
	for i := range f.job.Errands {
		room += len(f.job.Errands[i].Request)
	}
	s.memory.engage(&f.pending, room)
	l.engine.Totals.HandedOn.Add(uint64(len(f.job.Errands)))
	l.engine.cluster.StartProxy(ctx, &f.job, func(err error) {
		f.err = err
		l.complete(&f.pending)
	})
}

// finish takes in the replies of the leaders. On the loop.
func (f *forwardBatch) finish() {
	s, first := f.session, &f.job.Errands[0]
	cs := s.cluster
	f.cancel()
	cs.forward, cs.barred = nil, 0
	if f.job.Pin != nil {
		if cs.watch = (clusterWatch{slot: first.Slot, pin: f.job.Pin}); s.closed {
			cs.watch.drop()
		}
	}
	if f.resumption != nil && !f.endWait() {
		s.close()
		return
	}
	if f.err != nil {
		cs.closeUndecided(f.err)
		return
	}
	for i := range f.replies {
		f.replies[i].start = len(f.reply)
		f.reply = longcopy.AppendOrKeep(f.reply, cs.replyOf(&f.job.Errands[i]))
		f.replies[i].end = len(f.reply)
		if report := f.job.Errands[i].Epilogue; report != nil {
			chargeReportedCalls(s, f.job.Caller.User, report.Reply)
		}
	}
	if first.Kind == ErrandExec && first.Reply[0] == '*' && first.Reply[1] != '-' {
		s.Select(f.selects)
	}
}

// replyOf sends a client to a leader that this node does not reach. With cluster_proxy: all no client follows MOVED.
func (cs *clusterSession) replyOf(e *Errand) []byte {
	if cluster := cs.engine.cluster; e.Unreached && e.Slot >= 0 && cluster.proxy.Load() != proxyAll {
		if leader, self, _ := cluster.Leader(cs.groupOf(e.Slot)); leader != nil && !self {
			var w resp.Writer
			w.Error(cs.moved(e.Slot, leader))
			return w.Buf
		}
	}
	return e.Reply
}

// closeUndecided ends the connection of a client whose forwarded commands may or may not have run.
func (cs *clusterSession) closeUndecided(err error) {
	if s := cs.session; !s.closed {
		cs.engine.Log.Debug("closing a client whose command is undecided", "client", s.info.id, "err", err)
		cs.engine.Totals.UndecidedClosed.Add(1)
		s.close()
		s.out.Close() // also if replies are held: those behind the gap would be taken for others
	}
}

// ActFor lets the commands that follow be those of another node's client; anew forgets what was watched and sent
// back. False says that there is no such user.
func (s *Session) ActFor(c Caller, anew bool) bool {
	account := s.engine.Accounts.Find(c.User)
	if account == nil {
		return false
	}
	s.info.deputy.Store(true)
	s.Login(account)
	s.Select(c.Database)
	s.SetProto(c.Proto)
	s.SetNoTouch(c.NoTouch)
	s.client.Forwards, s.client.PinnedAt = true, 0
	clear(s.tenancy.calls.unreported)
	cs := s.cluster
	cs.confirmLogin()
	if !cs.proxy.on {
		s.engine.clients.noteForwarded(s)
	}
	if cs.Reading, cs.proxy.on = (Reading{Level: c.Level}), true; anew {
		s.discard()
		cs.barred = 0
	}
	return true
}

// Confine says in which group the commands over the keyspace run that such a session sends.
func (s *Session) Confine(group int) {
	s.cluster.proxy.group, s.cluster.proxy.pageHandovers = group, nil
}

// forwardSingleKey is the fast path of a command whose group another node leads: it adds the command to the session's
// forwardBatch, as admitAt and forwardCommand would. It reports false, and does nothing, if the command needs anything else,
// such as a redirect or a wait. It never runs the burst, so the burst may be that of a round.
func (cs *clusterSession) forwardSingleKey(c *Command, args [][]byte) bool {
	if c.Run == nil || cs.proxy.on || cs.followsMoved() || cs.stillShares() {
		return false
	}
	if f := cs.forward; f != nil && (f.started || f.job.Caller != cs.caller()) {
		return false
	}
	at := slot.Of(args[c.simpleKey])
	if group := cs.groupOf(at); !cs.barred.has(group) && !cs.isLedElsewhere(group, at, c.Flags) {
		return false
	}
	cs.sentinel.noteFollower(c.Flags)
	if cs.forward == nil {
		cs.forward = cs.newForwardBatch()
	}
	f, errand := cs.forward, Errand{Slot: at, Commands: 1}
	if onlyReads(c.Flags) {
		errand.Kind = ErrandRead
	}
	from := len(f.requests)
	f.requests = resp.AppendCommand(f.requests, args...)
	errand.Request = f.requests[from:len(f.requests):len(f.requests)]
	cs.addErrand(c, &errand)
	return true
}

// isLedElsewhere reports whether another node is known to lead a group, in which the session has nothing undecided here.
func (cs *clusterSession) isLedElsewhere(group, at int, flags Flags) bool {
	if cs.tenures[group] != nil || cs.mayUse(cs.engine.Tenure(group), at, flags) {
		return false
	}
	leader, self, _ := cs.engine.cluster.Leader(group)
	return leader != nil && !self
}

// forwardsKept is how many forwardBatches a loop keeps for their next use, and forwardKeepBytes the largest buffer of one.
const (
	forwardsKept     = 128
	forwardKeepBytes = 16 << 10
)

// newForwardBatch returns an empty batch, which goes back to the loop when its last reply has left.
func (cs *clusterSession) newForwardBatch() (f *forwardBatch) {
	l := cs.session.loop
	if last := len(l.spareForwards) - 1; last >= 0 {
		f, l.spareForwards[last], l.spareForwards = l.spareForwards[last], nil, l.spareForwards[:last]
	} else {
		f = new(forwardBatch)
		f.free = func() { l.keepForwardBatch(f) }
	}
	f.session, f.forwarded, f.job.Caller, f.job.Batchable = cs.session, true, cs.caller(), true
	return f
}

func (l *Loop) keepForwardBatch(f *forwardBatch) {
	if len(l.spareForwards) == forwardsKept || max(cap(f.requests), cap(f.reply)) > forwardKeepBytes {
		return
	}
	clear(f.job.Errands)
	*f = forwardBatch{
		pending: pending{free: f.free, reply: f.reply[:0], replies: f.replies[:0]},
		job:     Job{Errands: f.job.Errands[:0]}, requests: f.requests[:0],
	}
	l.spareForwards = append(l.spareForwards, f)
}
