package engine

import (
	"slices"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/internal/longcopy"
	"hyperkv/resp"
)

// A scriptTask is a script that is no part of EXEC, or several that a client has sent one after the
// other. They need the same shards, so that small ones do not pay for turns and coroutines one by one:
//
//	requestReader ──► EVALSHA EVALSHA EVALSHA GET …      as many as there are scripts
//	                  └── one task, run in order ──┘     until one takes long, or others are to be served
//
// The task only peeks at the scripts behind the first. Those that it does not come to stay in the reader, and begin another
// task. If the shards are busy, the whole task waits for them. Its replies then leave together, so it stops when they are
// long, when it has stored much, or when a write stall begins, and requeues its other scripts.
type scriptTask struct {
	longTask
	scripts []scriptCall
	args    [][]byte // of all of them
	next    int      // the script that runs, or is to run
	retried bool     // the only script was requeued; see cluster_scripts.go
	sentOn  bool     // none has run on the loop: all of them run wherever their shards are had
	script  ScriptRun
	writer  resp.Writer
	// delivered is how much of what is written is in the loop's output already.
	delivered  int
	clock, now int64     // of the first beginning of the script that begins again
	time       time.Time // as it has asked for it
	// grownBytes is what its scripts have added to the dataset, if that counts: see disk_prefetch.go.
	grownBytes int64
	keep       func() // what is needed for longer
	// stalls are the causes that were active before its scripts were admitted. Another cause ends the series.
	stalls stallSet
}

// scriptCall is one script of a task.
type scriptCall struct {
	command  *Command
	from, to int // its arguments, among those of the task
	size     int // of the command as it was sent
	replied  int // where its reply ends
	outcome  scriptOutcome
	took     int64 // nanoseconds
}

const (
	// seriesMax is how many scripts run together, and seriesBytes about how much they may answer.
	seriesMax   = 32
	seriesBytes = 64 << 10
	// seriesShare is after how long a task lets others have its shards before the next script.
	seriesShare = loopShare / 4
)

// runScripts runs the script at hand, and the scripts behind it that can share its task. The pipeline is fenced.
func (l *Loop) runScripts(s *Session, c *Command, args [][]byte) {
	t := l.takeScriptTask()
	if err := t.add(s, c, request{args: args, size: l.requests.size}); err != nil {
		l.script = t
		s.Refuse(c, err)
		s.disk.passed(1)
		s.tracking.dispatched(c)
		return
	}
	t.script.seeksSlot = l.engine.shardsAreGroups() && s.cluster.currentTenure() == nil
	s.cluster.forgetScriptSlot()
	t.stalls = l.engine.stalls.active()
	if s.reply == replyOn && s.unlimited() && !s.isTenant() && s.subscriber == nil && !s.tracking.on() && !l.engine.Monitors.any() {
		for len(t.scripts) < seriesMax && s.disk.covers(len(t.scripts)+1) && t.addNext(s) {
		}
	}
	taken := t.runAll(s)
	l.requests.skip(taken - 1)
	s.disk.passed(taken)
	if !t.retried {
		s.tracking.dispatched(c)
	}
}

// addNext adds the command behind the task's scripts, if that is a script that can run with them. A script that is refused
// here comes to the gate once more, which leaves no trace for a client that may do everything.
func (t *scriptTask) addNext(s *Session) (added bool) {
	next, found := s.loop.requests.peek(len(t.scripts) - 1)
	if !found {
		return false
	}
	c, err := s.engine.Table.Resolve(next.args)
	return err == nil && c.Script != nil && stallOf(s, c, next.args) == 0 && s.gate(c, next.args) == nil &&
		s.cluster.admitsNextScript(c, next.args) && t.add(s, c, next) == nil
}

// takeScriptTask returns a task for scripts: the last one, if it never left the loop.
func (l *Loop) takeScriptTask() *scriptTask {
	t := l.script
	if l.script = nil; t != nil {
		t.claim.Store(claimOpen)
		if cap(t.reply) > replyKeepBytes {
			t.reply = nil
		}
		if cap(t.script.answers.Buf) > replyKeepBytes {
			t.script.answers.Buf = nil
		}
		return t
	}
	t = &scriptTask{}
	t.script.time = &t.time
	t.run = t.perform
	t.keep = t.keepRest
	t.settle = func(*longTask) { t.finish() }
	return t
}

// errOtherShards says that a script cannot run with those before it.
const errOtherShards resp.Error = "ERR the script needs other shards"

// add appends a script. The first one decides which shards the task has.
func (t *scriptTask) add(s *Session, c *Command, r request) error {
	e := s.engine
	x := &s.loop.crossing
	x.begin(e)
	if err := x.include(e, c, r.args); err != nil {
		return err
	}
	if len(t.scripts) == 0 {
		x.join()
	} else if !slices.Equal(x.taken, x.all) {
		return errOtherShards
	}
	from := len(t.args)
	t.args = append(t.args, r.args...)
	t.scripts = append(t.scripts, scriptCall{command: c, from: from, to: len(t.args), size: r.size})
	s.replies.promises = s.replies.promises || !c.Is(Read)
	return nil
}

// runAll runs the task as soon as its shards can be had, and returns how many of its scripts it has taken on.
func (t *scriptTask) runAll(s *Session) (taken int) {
	l := s.loop
	e := l.engine
	x := &l.crossing
	x.finish(e)
	if some := e.Shards.Shards; len(x.shards) == 0 {
		if tenure := s.cluster.currentTenure(); tenure != nil {
			some = tenure.Shards
		}
		x.shards = append(x.shards, some[max(l.index, 0)%len(some)]) // a client inside the process has no index
	}
	t.next, t.retried, t.delivered, t.grownBytes = 0, false, 0, 0
	over := t.start(s, x.shards, t.keep)
	if taken = len(t.scripts); over {
		clear(t.args)
		t.args, t.scripts = t.args[:0], t.scripts[:0]
		l.script = t
	}
	return taken
}

// cut leaves all but the first n scripts in the requestReader. It changes nothing once the task has left the
// loop, because there is only one script then that has not run.
func (t *scriptTask) cut(n int) {
	if n < len(t.scripts) {
		t.scripts = t.scripts[:n]
	}
}

// keepRest prepares the task to go on elsewhere, with the script that is under way.
func (t *scriptTask) keepRest() {
	if t.claim.Load() == claimOpen && len(t.scripts) > 1 {
		t.sentOn = true
		for i := range t.scripts {
			t.replies = append(t.replies, replyRange{entry: i})
		}
	} else {
		t.cut(t.next + 1)
	}
	t.args = t.session.input.keepArgs(t.args)
	if t.next == len(t.scripts) { // all have run, and something goes on behind them
		return
	}
	if t.next > 0 { // who waits for a reply need not wait for the next script
		l, replied := t.loop, t.scripts[t.next-1].replied
		l.output = longcopy.Append(l.output, t.writer.Buf[t.delivered:replied])
		t.delivered = replied
	}
	args := t.argsOf(&t.scripts[t.next])
	t.script.Args = args
	t.longTask.sent.Store(&args)
}

func (t *scriptTask) argsOf(c *scriptCall) [][]byte { return t.args[c.from:c.to:c.to] }

// perform runs the scripts, with the turns of their shards.
func (t *scriptTask) perform(*longTask) {
	s := t.session
	w := &t.writer
	if w.Proto = s.proto; t.next == 0 {
		w.Buf = t.reply[:0]
	} else {
		w.Buf = w.Buf[:t.scripts[t.next-1].replied]
	}
	t.call.BeginClient(&s.client, w)
	for stops := false; !stops && t.next < len(t.scripts); {
		c := &t.scripts[t.next]
		if t.wantsAll = t.performOne(c) == ErrMoreShards && !t.script.seeksSlot; t.wantsAll {
			if !t.sentOn {
				t.cut(t.next + 1)
			}
			break
		}
		c.replied = len(w.Buf)
		if t.sentOn {
			t.replies[t.next].end = len(w.Buf)
			if t.next+1 < len(t.scripts) {
				t.replies[t.next+1].start = len(w.Buf)
			}
		}
		t.next++
		mayStall := t.grownBytes > s.engine.Shards.UncheckedBytesMax() || s.engine.stalls.active()&^t.stalls != 0
		switch {
		case t.open.Load() == 1 && !t.away && !t.call.Overtaken() && t.at.Since(t.began) <= seriesShare && len(w.Buf) <= seriesBytes && !mayStall:
		case t.sentOn:
			t.again, stops = t.next < len(t.scripts) && len(w.Buf) <= outputBurstBytes && !mayStall, true
		default:
			t.cut(t.next)
		}
	}
	t.call.EndClient()
	t.reply = w.Buf[t.delivered:]
}

func (t *scriptTask) performOne(c *scriptCall) error {
	s, call := t.session, &t.call
	if t.now != 0 { // it begins again
		call.Clock, call.Now = t.clock, t.now
	} else if s.info.commands.Add(1); s.info.command.Load() != c.command {
		s.info.command.Store(c.command)
	}
	t.clock, t.now = call.Clock, call.Now
	if t.sentOn {
		args := t.argsOf(c)
		t.longTask.sent.Store(&args)
	}
	t.setKind(kindOf(c.command))
	began := t.at
	r := &t.script
	call.MakeRoom() // if there is none, the script finds itself poor
	call.MakeRoomIn(s.db)
	measures, bytesBefore := s.engine.Shards.UncheckedBytesMax() > 0, int64(0)
	if measures {
		bytesBefore = call.DataBytes()
	}
	call.BeginUnit()
	err := r.run(&t.longTask, call, c.command, t.argsOf(c), &t.writer, s.db)
	call.EndUnit()
	if measures {
		t.grownBytes += max(call.DataBytes()-bytesBefore, 0)
	}
	publishMessages(s, call, r.messages)
	if err == ErrMoreShards {
		return err
	}
	if t.at == began {
		t.at = clock.TakeStamp()
	}
	c.took = t.at.Since(began)
	c.outcome = r.scriptOutcome
	t.clock, t.now, t.time = 0, 0, time.Time{}
	return err
}

// finish counts the scripts that have run. On the loop.
func (t *scriptTask) finish() {
	s := t.session
	if r := &t.script; r.seeksSlot && r.slot >= 0 { // it was alone in its task
		t.clock, t.now, t.time = 0, 0, time.Time{}
		t.retried = true
		s.cluster.retryScriptAt(r.slot, request{args: cloneArgs(t.argsOf(&t.scripts[0])), size: t.scripts[0].size}, t.drop)
		return
	}
	s.disk.growth.add(s.engine.Shards, t.grownBytes)
	for i := range t.scripts[:t.next] {
		c := &t.scripts[i]
		countScript(s, s.loop.counter, c.command, c.outcome, t.argsOf(c), c.took)
	}
	if t.next < len(t.scripts) {
		t.requeueRest()
	}
}

// requeueRest puts the scripts that have not run back at the front of the session's input, where they wait like any
// other command until the client has read enough. Their slots in the pipeline stay empty. On the loop, while the
// session is suspended.
func (t *scriptTask) requeueRest() {
	var rest []request
	for i := t.next; i < len(t.scripts); i++ {
		t.replies[i].start, t.replies[i].end = 0, 0
		rest = append(rest, request{args: t.argsOf(&t.scripts[i]), size: t.scripts[i].size})
	}
	t.session.input.requeue(rest...)
}

func kindOf(c *Command) scriptKind {
	if c.fullName == "fcall" || c.fullName == "fcall_ro" || c.parent != nil && c.parent.fullName == "function" {
		return scriptFunction
	}
	return scriptEval
}
