package engine

import (
	"slices"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// A scriptTask is a script that is no part of EXEC, or several that a client has sent one after the
// other. They need the same shards, so that small ones do not pay for turns and coroutines one by one:
//
//	process ──► EVALSHA EVALSHA EVALSHA GET …      as many as there are scripts
//	            └── one task, run in order ──┘     until one takes long, or others are to be served
//
// What a task has not come to then is left to process, which begins another one with it. If the shards are
// busy, all of the task waits for them.
type scriptTask struct {
	longTask
	scripts []scriptCall
	args    [][]byte // of all of them
	next    int      // the script that runs, or is to run
	left    int      // bytes of the commands that are left to process
	sentOn  bool     // none has run on the loop: all of them run wherever their shards are had
	script  ScriptRun
	writer  resp.Writer
	// delivered is how much of what is written is in the loop's output already.
	delivered  int
	clock, now int64     // of the first beginning of the script that begins again
	time       time.Time // as it has asked for it
	keep       func()    // what is needed for longer
}

// scriptCall is one script of a task.
type scriptCall struct {
	command  *Command
	from, to int // its arguments, among those of the task
	size     int // of the command as it was sent, if it is not the first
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

// takeScripts sees off the script that dispatch has set aside, and those behind it, at the beginning of
// data, that run with it. It returns how much of data they took. ran is false if the session has to
// wait first.
func (s *Session) takeScripts(data []byte) (used int, ran bool) {
	l := s.loop
	c, args := l.scripts, l.current
	l.scripts = nil
	if !s.fence() {
		return 0, false
	}
	s.show(c, args)
	used = s.startScripts(c, args, data)
	if s.caching == cachingNext {
		s.uncache(c)
	}
	return used, true
}

// startScripts sees off a script, with those at the beginning of data that can run with it, and returns
// how much of data they took. The pipeline is fenced.
func (s *Session) startScripts(c *Command, args [][]byte, data []byte) (used int) {
	l := s.loop
	t := l.takeScriptTask()
	if err := t.add(s, c, args, 0); err != nil {
		l.script = t
		s.Refuse(c, err)
		return 0
	}
	t.script.seeksSlot = s.seeksSlot()
	s.forgetScriptSlot()
	if s.reply == replyOn && s.unlimited() && s.subscriber == nil && s.tracking.Load() == nil && !l.engine.Monitors.any() {
		for len(t.scripts) < seriesMax && used < len(data) && data[used] == '*' {
			size := s.takeNext(t, data[used:])
			if size == 0 {
				break
			}
			used += size
		}
	}
	t.runAll(s)
	return used - t.left
}

// takeNext adds the command at the beginning of data to a task, if it is a script that can run with
// the others, and returns its size, or 0. One that is refused comes to the gate once more: for clients
// who may do everything that leaves no trace.
func (s *Session) takeNext(t *scriptTask, data []byte) (size int) {
	e := s.engine
	from := len(t.args)
	// Not the session's parser: that one remembers how far an incomplete command has come, and process may
	// have to go on with an earlier command of the task.
	var parser resp.Parser
	args, size, err := parser.Next(data, s.limits(), t.args)
	if err != nil || size == 0 || len(args) == from { // process comes to the same error
		return 0
	}
	args = args[from:len(args):len(args)]
	c, err := e.Table.Resolve(args)
	if err != nil || c.Script == nil || e.pause.holds(s, c, args) || s.gate(c, args) != nil || !s.admitsNext(c, args) || t.add(s, c, args, size) != nil {
		return 0
	}
	return size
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
func (t *scriptTask) add(s *Session, c *Command, args [][]byte, size int) error {
	e := s.engine
	x := &s.loop.crossing
	x.begin(e)
	if err := x.include(e, c, args); err != nil {
		return err
	}
	if len(t.scripts) == 0 {
		x.join()
	} else if !slices.Equal(x.taken, x.all) {
		return errOtherShards
	}
	from := len(t.args)
	t.args = append(t.args, args...)
	t.scripts = append(t.scripts, scriptCall{command: c, from: from, to: len(t.args), size: size})
	s.promises = s.promises || !c.Is(Read)
	return nil
}

// runAll runs the task as soon as its shards can be had.
func (t *scriptTask) runAll(s *Session) {
	l := s.loop
	e := l.engine
	x := &l.crossing
	x.finish(e)
	if some := e.Shards.Shards; len(x.shards) == 0 {
		if s.visit != nil && s.visit.current != nil {
			some = s.visit.current.Shards
		}
		x.shards = append(x.shards, some[l.index%len(some)])
	}
	t.next, t.left, t.delivered = 0, 0, 0
	if t.start(s, x.shards, t.keep) {
		clear(t.args)
		t.args, t.scripts = t.args[:0], t.scripts[:0]
		l.script = t
	}
}

// cut leaves all but the first n scripts to process. It changes nothing once the task has left the
// loop, because there is only one then that has not run.
func (t *scriptTask) cut(n int) {
	if n >= len(t.scripts) {
		return
	}
	for i := range t.scripts[n:] {
		t.left += t.scripts[n+i].size
	}
	t.scripts = t.scripts[:n]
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
	t.args = t.session.keepArgs(t.args)
	if t.next == len(t.scripts) { // all have run, and something goes on behind them
		return
	}
	if t.next > 0 { // who waits for a reply need not wait for the next script
		l, replied := t.loop, t.scripts[t.next-1].replied
		l.output = append(l.output, t.writer.Buf[t.delivered:replied]...)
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
	for t.next < len(t.scripts) {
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
		switch {
		case t.open.Load() == 1 && !t.away && !t.call.Overtaken() && t.at.Since(t.began) <= seriesShare && len(w.Buf) <= seriesBytes:
		case t.sentOn:
			t.again = t.next < len(t.scripts)
		default:
			t.cut(t.next)
		}
		if t.again {
			break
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
	call.BeginUnit()
	err := r.run(&t.longTask, call, c.command, t.argsOf(c), &t.writer, s.db)
	call.EndUnit()
	s.deliver(call, r.messages)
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
		s.repeatAt(r.slot, t.argsOf(&t.scripts[0]), t.drop)
		return
	}
	for i := range t.scripts {
		c := &t.scripts[i]
		s.countScript(s.loop.counter, c.command, c.outcome, t.argsOf(c), c.took)
	}
}

func kindOf(c *Command) scriptKind {
	if c.fullName == "fcall" || c.fullName == "fcall_ro" {
		return scriptFunction
	}
	return scriptEval
}
