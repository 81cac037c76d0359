package engine

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"time"

	"hyperkv/resp"
	"hyperkv/shard"
)

// A ScriptRun is a script under way, and all that the body of its command sees. It belongs to
// the goroutine that runs the body, which may be another after each Pause; the session waits.
type ScriptRun struct {
	Engine  *Engine
	Session *Session
	// Command is the table's row, and Args the command as it was sent; they are borrowed until the
	// first Pause.
	Command *Command
	Args    [][]byte
	// Reply takes the answer.
	Reply *resp.Writer
	// Database is the one that the script's commands work on.
	Database int

	task      *longTask
	call      *shard.Call // with the turns of the task's shards
	all       bool        // they are all that it may come to
	oneGroup  bool        // it may use only the keys of one Raft group
	slot      int         // to which it is kept, or allSlots
	seeksSlot bool        // it ends at its first key, whose slot that is then: see cluster_scripts.go
	held      []bool      // by index, which they are
	answers   resp.Writer // what its commands answer
	keys      crossingScratch
	// Wandered says that it has come to a key of a shard which it does not have.
	Wandered bool
	// messages are what it has published: they leave when its unit is over.
	messages []scriptMessage
	// messageBytes is what they occupy, and recordBytes the length of the arguments of its writes that store data.
	messageBytes, recordBytes int
	// roomBytes is up to which recordBytes the disk is known to have room. lacksRoom says that the script ends for want of more.
	roomBytes int
	lacksRoom bool
	wrote     bool   // it has called a command that writes
	undoes    bool   // what it has written can be taken back
	tooLarge  []byte // the key with which it became too much for that
	poor      bool   // when it began, there was too little memory
	called    uint64 // commands, which count as those of the client
	reads     scriptReads
	scriptOutcome
	time *time.Time // that it sees; zero until it asks
}

// scriptOutcome is what has become of a script.
type scriptOutcome struct {
	replyBytes int
	refused    bool // it has not begun
	failed     bool // there is an error in its reply
}

// ErrMoreShards ends a script that has come to a key of a shard which it does not have. The
// body returns it as it is; then all that the script has changed is taken back, and it begins
// again with all shards.
var ErrMoreShards = errors.New("the script needs more shards")

// A ScriptRight is something that a script may do.
type ScriptRight uint8

const (
	// MayWrite: it may call commands that change something.
	MayWrite ScriptRight = 1 << iota
	// MayGrow: also those that need memory when there is too little.
	MayGrow
	// MayBeStale: also while what is known may be old.
	MayBeStale
)

// Pause is called by the script every few microseconds. It may go on on another goroutine. An
// error ends it, whatever it says to that.
func (r *ScriptRun) Pause() error { return r.task.Pause() }

// LoopNumber is the same for the scripts of all clients of one event loop, and is not negative. The script may run
// on another goroutine all the same.
func (r *ScriptRun) LoopNumber() int {
	if index := r.task.loop.index; index >= 0 {
		return index
	}
	return int(r.Session.info.id) // an embedded client is a loop of its own
}

// Now is the time, in milliseconds since the epoch, at which the script has begun.
func (r *ScriptRun) Now() int64 { return r.call.Clock }

// Fail notes that an error is in the reply, or becomes it. Those of commands have been counted.
func (r *ScriptRun) Fail(err error, counted bool) {
	r.failed = true
	if !counted {
		r.Session.loop.errors.count(r.Engine.errorKinds.countedAs(err))
	}
}

// Find finds a command that the script may call, or says why it may not.
func (r *ScriptRun) Find(args [][]byte) (*Command, error) {
	c, err := r.find(args)
	if err != nil {
		r.reject(c, err)
	}
	return c, err
}

// reject counts a command that was refused.
func (r *ScriptRun) reject(c *Command, err error) {
	if c != nil {
		r.counter().Rejected(c.id)
	}
	r.Session.loop.errors.count(err)
}

func (r *ScriptRun) find(args [][]byte) (*Command, error) {
	c, err := r.Engine.Table.Resolve(args)
	switch {
	case c == nil:
		return nil, ErrScriptUnknown
	case err != nil:
		var refused resp.Error
		if errors.As(err, &refused) && refused == resp.WrongArity(c.fullName) {
			return c, ErrScriptArity
		}
		return nil, ErrScriptUnknown // it has no such subcommand
	case c.Script != nil, c.Is(NoScript) && !(c.Is(Admin) && (c.Session != nil || c.Run != nil) && r.Engine.OperatorScripts.Load()):
		return c, ErrScriptForbidden
	}
	return c, nil
}

// Why a script may not call a command.
const (
	ErrScriptUnknown   resp.Error = "ERR Unknown Redis command called from script"
	ErrScriptArity     resp.Error = "ERR Wrong number of args calling Redis command from script"
	ErrScriptForbidden resp.Error = "ERR This Redis command is not allowed from script"
	ErrScriptStale     resp.Error = "ERR Can not execute the command on a stale replica"
	ErrScriptReadOnly  resp.Error = "ERR Write commands are not allowed from read-only scripts."
)

// Do runs a command, and returns its reply in the given version of the protocol, which is
// borrowed until the next. Errors of the command are replies. An error is one that the
// script cannot catch.
func (r *ScriptRun) Do(c *Command, args [][]byte, proto int, rights ScriptRight) (reply []byte, err error) {
	w := &r.answers
	w.Buf, w.Proto = w.Buf[:0], proto
	if refusal := r.gate(c, args, rights); refusal == errSeeksSlot {
		return nil, ErrMoreShards
	} else if refusal != nil {
		r.reject(c, refusal)
		w.Error(refusal)
		return w.Buf, nil
	}
	if r.reads.before != nil {
		if refusal := r.reads.before.refusal(r.Database, &queued{command: c, args: args}); refusal != nil {
			r.reject(c, refusal)
			w.Error(refusal)
			return w.Buf, nil
		}
	}
	if c.Level != nil {
		if _, refusal := r.Engine.admitLevel(r.Engine.LevelOf(c, args)); refusal != nil {
			r.reject(c, refusal)
			w.Error(refusal)
			return w.Buf, nil
		}
	}
	if r.recordBytes > r.roomBytes && c.Is(DenyOOM) {
		if refusal := r.askForRoom(); refusal != nil {
			r.reject(c, refusal)
			if r.lacksRoom = r.undoes; r.lacksRoom {
				r.failed = true
				return nil, refusal
			}
			w.Error(refusal) // what it has written so far fits
			return w.Buf, nil
		}
	}
	r.called++
	if m := &r.Engine.Monitors; m.any() && !c.Is(SkipMonitor) {
		m.tell("lua", r.Database, c, args)
	}
	if c.Run == nil {
		return r.doSession(c, args)
	}
	call := r.call
	call.Reply = w
	if c.simpleKey > 0 {
		key := args[c.simpleKey]
		hash := shard.Hash(key)
		if !r.all && !r.held[r.Engine.Shards.Router.IndexOf(key, hash)] {
			return r.wander(key)
		}
		call.Begin(r.Database, args)
		call.FirstKey, call.FirstHash = c.simpleKey, hash
	} else {
		x := &r.keys
		x.begin(r.Engine)
		if refusal := x.include(r.Engine, c, args); refusal != nil {
			r.reject(c, refusal)
			w.Error(refusal)
			return w.Buf, nil
		}
		if !r.all {
			for i := range x.taken.each {
				if !r.held[i] {
					return r.wander(nil)
				}
			}
		}
		call.Begin(r.Database, args)
		call.Keys, call.Hashes = x.keys, x.hashes
	}
	call.Command = c.id
	if !r.wrote {
		r.wrote = c.Flags&Write != 0
		if !r.undoes && (r.wrote || r.mayRepeatMisses()) {
			r.undoes = true
			call.BeginUndo(int(r.Engine.limits.scriptUndo.Load()))
		}
	}
	r.task.at = call.Execute(c.body(call), r.task.at)
	if cause := call.ReadErr(); cause != "" && r.reads.inTransaction {
		r.reads.own = r.reads.own.with(r.Database, &queued{command: c, args: args}, cause)
	}
	if r.undoes {
		if ok, key := call.CanUndo(); !ok {
			r.undoes, r.tooLarge = false, bytes.Clone(key)
			r.task.stays.Store(r.wrote)
		}
	}
	return w.Buf, nil
}

// mayRepeatMisses says that even a read has something to take back: the event of a missing key, which
// would be told twice if the script began again.
func (r *ScriptRun) mayRepeatMisses() bool {
	return !r.all && r.Engine.Shards.EventClasses.Load()&shard.EventMiss.Bit() != 0
}

// wander is what becomes of a command that needs another shard, for a key if it is one: the script
// begins again with all of them, unless what it has written is too much to be taken back.
func (r *ScriptRun) wander(key []byte) ([]byte, error) {
	r.Wandered = true
	if !r.wrote || r.undoes {
		return nil, ErrMoreShards
	}
	what := "a key"
	if key != nil {
		what = fmt.Sprintf("the key %.64q", key)
	}
	refusal := resp.Error(fmt.Sprintf("ERR %s was not named before, and the script has changed too much to begin again with it (%.64q): name it among the keys",
		what, r.tooLarge))
	r.reject(nil, refusal)
	r.answers.Error(refusal)
	return r.answers.Buf, nil
}

// A scriptMessage is a PUBLISH or SPUBLISH of a script.
type scriptMessage struct {
	kind ChannelKind
	args [][]byte
}

const errScriptMessages resp.Error = "ERR not enough memory: the messages that the script has published wait for its end, and would take more than script_memory_max"

// publish keeps a message until the script is over, and says how many will get it.
func (r *ScriptRun) publish(kind ChannelKind, args [][]byte) (receivers int) {
	r.messages = append(r.messages, scriptMessage{kind, cloneArgs(args)})
	r.messageBytes += commandRoom + argsRoom(args)
	return r.Engine.receivers(kind, args[1])
}

// publishMessages sends the messages of a unit that is over, and whose turns the call still has. In a cluster they wait until
// the group has committed the unit.
func publishMessages(s *Session, call *shard.Call, messages []scriptMessage) {
	if len(messages) == 0 {
		return
	}
	e := s.engine
	send := func() {
		for _, m := range messages {
			e.Publish(m.kind, m.args[1], m.args[2])
			e.propagateMessage(s, m.kind, m.args)
		}
	}
	if s.cluster.currentTenure() != nil {
		e.cluster.WhenTaken(call.Shards()[0], send)
	} else {
		send()
	}
}

const errScriptRecord resp.Error = "ERR not enough memory: the script has written far more than the dataset holds, and the record of that for the AOF and replicas would pass script_memory_max"

// mayRecord counts the arguments of a write, of which a copy stays until the script is over. It refuses only a
// script that overwrites the same data again and again: one may fill the dataset, whatever its size.
func (r *ScriptRun) mayRecord(args [][]byte) bool {
	bytes := r.recordBytes
	for _, arg := range args {
		bytes += len(arg)
	}
	if int64(bytes) > WithinAllowance(r.Session, r.Engine.limits.scriptMemory.Load()) && r.call.RepeatsWrites(r.recordBytes) {
		return false
	}
	r.recordBytes = bytes
	return true
}

// askForRoom is called before a write that makes the script's unit longer than roomBytes. A unit that the disk cannot take
// could be neither acknowledged nor hidden.
func (r *ScriptRun) askForRoom() error {
	refusal := r.Engine.VolumeRefusal(r.recordBytes)
	if refusal == nil {
		r.roomBytes = r.recordBytes + r.recordBytes/8
	}
	return refusal
}

// doSession runs a command that belongs to the session or the server.
func (r *ScriptRun) doSession(c *Command, args [][]byte) ([]byte, error) {
	s := r.Session
	db := s.db
	s.Select(r.Database)
	ctx := Context{Engine: r.Engine, Session: s, Args: args, Reply: &r.answers, Command: c, InTransaction: true, script: r}
	r.task.at = ctx.run(r.counter(), &s.loop.errors, r.task.at)
	r.Database = s.db
	s.Select(db)
	return r.answers.Buf, nil
}

// counter is where the script's session commands are counted: not at the loop, which goes on.
func (r *ScriptRun) counter() *shard.CommandCounter { return r.call.Shards()[0].CommandCounter() }

// run runs the body of the command inside a unit.
func (r *ScriptRun) run(t *longTask, call *shard.Call, c *Command, args [][]byte, w *resp.Writer, db int) error {
	s := t.session
	e := s.engine
	r.Engine, r.Session, r.Command, r.Args, r.Reply, r.Database = e, s, c, args, w, db
	r.task, r.call = t, call
	r.messages, r.messageBytes, r.recordBytes, r.called = nil, 0, 0, 0
	r.scriptOutcome, r.roomBytes, r.lacksRoom = scriptOutcome{}, longUnitBytes, false
	r.Wandered, r.wrote, r.undoes, r.poor = false, false, false, e.outOfMemory()
	r.oneGroup = e.shardsAreGroups()
	r.all, r.slot = len(t.shards) == len(e.Shards.Shards) || r.oneGroup, allSlots
	if r.held == nil {
		r.held = make([]bool, len(e.Shards.Shards))
	}
	clear(r.held)
	for _, sh := range t.shards {
		r.held[sh.Index] = true
	}
	mark := w.Len()
	call.InScript = true
	err := c.Script(r)
	call.InScript = false
	ended := err != nil && (t.ended || r.lacksRoom)
	if err == ErrMoreShards || ended {
		r.messages = nil
	}
	switch {
	case !r.undoes:
	case err == ErrMoreShards:
		call.Undo()
	case ended && r.wrote:
		call.Undo()
		err = resp.Error(err.Error() + " What it had changed was undone.")
	default:
		call.EndUndo()
	}
	t.scriptOver()
	if err != ErrMoreShards {
		s.info.commands.Add(r.called)
	}
	if err == nil {
		r.replyBytes = w.Len() - mark
		return nil
	}
	w.Buf = w.Buf[:mark]
	if err != ErrMoreShards {
		if !r.failed {
			r.failed = true
			s.loop.errors.count(err)
		}
		w.Line('-', err.Error())
		r.replyBytes = w.Len() - mark
	}
	return err
}

// countScript counts a script that is over.
func countScript(s *Session, counter *shard.CommandCounter, c *Command, o scriptOutcome, args [][]byte, took int64) {
	if o.refused {
		counter.Rejected(c.id)
		return
	}
	if o.failed {
		counter.Failed(c.id)
	}
	s.countRun(counter, c, args, took, o.replyBytes)
}

// scriptErrorKinds are the first words of the errors that scripts have made up. Each has a counter in INFO
// errorstats and a series in the metrics until CONFIG RESETSTAT, so their number is bounded. The server's own
// errors are always counted under their own words. Safe for concurrent use.
type scriptErrorKinds struct {
	mu    sync.Mutex
	known map[string]struct{}
}

// scriptErrorKindsMax is as in Redis. Errors of further kinds count as ERR.
const scriptErrorKindsMax = 128

// countedAs returns the error under whose first word an error of a script is counted.
func (k *scriptErrorKinds) countedAs(err error) error {
	kind := shard.ErrorPrefix(err)
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.known[kind]; !known {
		if len(k.known) >= scriptErrorKindsMax {
			return resp.Error("ERR")
		}
		if k.known == nil {
			k.known = map[string]struct{}{}
		}
		k.known[kind] = struct{}{}
	}
	return err
}

func (k *scriptErrorKinds) reset() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.known = nil
}
