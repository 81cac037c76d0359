package engine

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// An Applier does what the primary of this server has done. For it nothing has expired
// before the primary says so, and nothing that clients are refused is refused. It
// belongs to one goroutine, which holds no turn.
type Applier struct {
	e        *Engine
	holder   *shard.Holder
	client   shard.Client
	w        resp.Writer
	scratch  crossingScratch
	commands []item
	relayed  []item // that change nothing
	parallel parallelApply
}

// NewApplier makes one.
func (e *Engine) NewApplier() *Applier {
	return &Applier{e: e, holder: e.Shards.NewHolder(), client: shard.Client{Primary: true}, w: resp.Writer{Proto: 2}}
}

// ErrNotApplied says that the primary has sent a command that only clients can run.
var ErrNotApplied = errors.New("a replica cannot run this command")

// Apply does several things as one, or one thing, and holds only the shards that they name. settled is
// called when all of it is done and before anything else can happen on the shards where it was. What could not be
// done is left out, and the first such thing is the error; settled is called all the same.
func (a *Applier) Apply(changes []effect.Effect, settled func()) (err error) {
	defer a.e.Fetch(changes).End()
	a.e.Monitors.showUnit(changes)
	x := &a.scratch
	x.begin(a.e)
	a.commands, a.relayed = a.commands[:0], a.relayed[:0]
	defer a.relay()
	if len(changes) > plannedMax {
		defer func() { a.commands, x.keys, x.hashes = nil, nil, nil }()
	}
	long := false
	for _, change := range changes {
		c, failed := a.resolve(change)
		if failed == nil && c.Relayed != nil {
			a.relayed = append(a.relayed, item{command: c, args: change.Args})
			continue
		}
		if failed == nil {
			failed = x.include(a.e, c, change.Args)
		}
		if failed != nil {
			if err == nil {
				err = fmt.Errorf("%.64q: %w", slices.Concat(change.Args[:min(1, len(change.Args))]...), failed)
			}
			continue
		}
		long = long || c.Is(Long)
		m := item{command: c, args: change.Args, db: change.Database}
		if c.simpleKey > 0 {
			m.hash = x.hashes[len(x.hashes)-1]
		}
		a.commands = append(a.commands, m)
	}
	if len(a.commands) == 0 {
		settled()
		return err
	}
	var passages []shard.Passage
	for i := range a.commands {
		passages = a.e.appendPassage(passages, a.commands[i].command, a.commands[i].db, a.commands[i].args)
	}
	if passages = slices.DeleteFunc(passages, func(p shard.Passage) bool { return !a.e.Shards.IsLong(&p, !a.e.foreignOnly) }); len(passages) > 0 {
		defer a.e.copyAhead(passages)()
	}
	run := func(call *shard.Call) {
		failed := a.run(call)
		if err == nil {
			err = failed
		}
		settled()
	}
	if only := x.only(a.e); only >= 0 && !long {
		s := a.e.Shards.Shards[only]
		if s.Enter() {
			run(s.Call())
			s.Exit()
		} else {
			s.Do(func() { run(s.Call()) })
		}
		return err
	}
	if long {
		a.e.Shards.LongAhead()
	}
	x.join()
	if x.finish(a.e); len(x.shards) == 0 {
		x.shards = append(x.shards, a.e.Shards.Shards[0])
	}
	a.holder.Run(x.shards, run)
	return err
}

// relay does what has changed nothing, behind what has.
func (a *Applier) relay() {
	for _, m := range a.relayed {
		m.command.Relayed(a.e, m.args)
	}
	clear(a.relayed)
}

func (a *Applier) resolve(change effect.Effect) (*Command, error) {
	if len(change.Args) == 0 {
		return nil, ErrNotApplied
	}
	c, err := resolveApplied(a.e.Table, change.Args)
	switch {
	case err != nil:
		return nil, err
	case c.Run == nil && c.Relayed == nil:
		return nil, ErrNotApplied
	case !a.e.Stores(change.Database, c):
		return nil, resp.ErrDBIndex
	}
	return c, nil
}

// resolveApplied is resolve for a command of a primary or of an AOF. A row with Applied is returned with that body.
func resolveApplied(t *Table, args [][]byte) (*Command, error) {
	c, err := resolve(t.Lookup(indexes.CommandName(args[0])), args)
	if err != nil || c.Applied == nil {
		return c, err
	}
	applied := *c
	applied.Run, applied.Session, applied.Scope, applied.Flags = c.Applied, nil, ScopeAll, c.Flags|Long
	return &applied, nil
}

// run runs the commands with a call whose shards' turns are held.
func (a *Applier) run(call *shard.Call) (err error) {
	a.w.Buf = a.w.Buf[:0]
	call.BeginClient(&a.client, &a.w)
	defer call.EndClient()
	if len(a.commands) > 1 {
		call.MakeRoom()
		call.BeginUnit()
		defer call.EndUnit()
	}
	at := clock.TakeStamp()
	for i := range a.commands {
		a.w.Buf = a.w.Buf[:0]
		at = a.commands[i].run(call, at)
		if err == nil {
			err = replyFailure(a.commands[i].args, a.w.Buf)
		}
	}
	return err
}

// replyFailure is the error that a command has replied, nil for any other reply.
func replyFailure(args [][]byte, reply []byte) error {
	if len(reply) == 0 || reply[0] != '-' {
		return nil
	}
	err := fmt.Errorf("%.64q: %.200q", args[0], reply[1:])
	if bytes.HasPrefix(reply, []byte("-IOERR")) {
		return &UnreadableError{err}
	}
	return err
}

// An UnreadableError says that an effect needs a value which the storage backend cannot read. The effect has changed nothing.
type UnreadableError struct{ error }

// Unreadable marks the error for packages that do not know the engine.
func (*UnreadableError) Unreadable() {}

// Repeat does what the leader of a group has done, with a call that has the group's shards, and stops at the first
// thing that fails. There are no keyspace events of it.
func (a *Applier) Repeat(call *shard.Call, changes []effect.Effect) error {
	for _, change := range changes[min(plannedMax, len(changes)):] { // so that nothing runs of a batch with an unknown command
		if _, err := a.resolveRepeated(change); err != nil {
			return err
		}
	}
	for ; len(changes) > plannedMax; changes = changes[plannedMax:] {
		if err := a.repeatSome(call, changes[:plannedMax]); err != nil {
			return err
		}
	}
	return a.repeatSome(call, changes)
}

// plannedMax is how many changes of a batch a follower plans at a time, and for how many an Applier keeps its memory. The merge of
// another site's partition is one batch, which may have millions.
const plannedMax = 1 << 14

func (a *Applier) resolveRepeated(change effect.Effect) (*Command, error) {
	c, err := a.resolve(change)
	if err != nil || c.Run == nil {
		return nil, fmt.Errorf("%.64q: %w", change.Args[:min(1, len(change.Args))], cmp.Or(err, ErrNotApplied))
	}
	return c, nil
}

func (a *Applier) repeatSome(call *shard.Call, changes []effect.Effect) error {
	a.commands = a.commands[:0]
	defer func() { clear(a.commands) }()
	for _, change := range changes {
		c, err := a.resolveRepeated(change)
		if err != nil {
			return err
		}
		m := item{command: c, args: change.Args, db: change.Database}
		if c.simpleKey > 0 {
			m.hash = shard.Hash(m.args[c.simpleKey])
		}
		a.commands = append(a.commands, m)
	}
	call.BeginClient(&repeater, &a.w)
	defer call.EndClient()
	at := clock.TakeStamp()
	for some := range slices.Chunk(a.commands, repeatedNear) {
		for i := range some {
			some[i].touchBuckets(call)
		}
		for i := range some {
			some[i].touchRecords(call)
		}
		for i := range some {
			a.w.Reset()
			if at = some[i].run(call, at); a.w.Len() > 0 && a.w.Buf[0] == '-' {
				return fmt.Errorf("%.64q: %.200q", some[i].args[0], a.w.Buf[1:])
			}
		}
	}
	return nil
}

// repeater is the client of Repeat, and repeatedNear of how many commands that brings the memory near at a time.
var repeater = shard.Client{Primary: true, Loads: true, Exact: true}

const repeatedNear = 32

// A Run is consecutive units whose values are fetched from a storage backend together.
type Run struct {
	Units int
	// Bytes is about how much memory the units add: their arguments, their values on disk, and the values that they make.
	Bytes int64
}

// SplitIntoRuns divides units into runs, so that the Fetch for one run keeps at most about bytesMax in memory beside the
// run's largest value. A unit is never divided, whatever it needs. Unit i ends before changes[ends[i]].
// The caller holds no turn.
func (e *Engine) SplitIntoRuns(changes []effect.Effect, ends []int, bytesMax int64) []Run {
	costs, begin := e.costsOf(changes), 0
	var runs []Run
	var run runSize
	for _, end := range ends {
		before := run.Run
		if run.add(costs[begin:end]); before.Units > 0 && run.keptBytes-run.largestBytes > bytesMax {
			runs, run = append(runs, before), runSize{}
			run.add(costs[begin:end])
		}
		begin = end
	}
	return append(runs, run.Run)
}

// A changeCost is what a change needs in memory.
type changeCost struct {
	argumentBytes int64
	values        []valueCost
	// copies reports whether the change may store as much as it reads, as COPY and SUNIONSTORE do.
	copies bool
}

// A valueCost is a value that a change needs, and the size to which the change grows that value at least.
type valueCost struct {
	shard.ValueSize
	hash       uint64
	grownBytes int64
}

func (e *Engine) costsOf(changes []effect.Effect) []changeCost {
	costs := make([]changeCost, len(changes))
	var needs shard.Needs
	var keys keyFinder
	var values []valueCost
	for i, change := range changes {
		for _, arg := range change.Args {
			costs[i].argumentBytes += int64(len(arg))
		}
		if len(change.Args) == 0 || change.Database < 0 || change.Database >= e.config.Databases {
			continue
		}
		c, err := resolve(e.Table.Lookup(change.Args[0]), change.Args)
		if err != nil {
			continue
		}
		keys = keys[:0]
		keys.addNeeds(&needs, e.Shards, c, change.Database, change.Args)
		first := len(values)
		for _, at := range keys {
			values = append(values, valueCost{hash: shard.Hash(change.Args[at])})
		}
		if c.ValueBytes != nil && len(keys) > 0 {
			values[first].grownBytes = min(c.ValueBytes(change.Args), unknownBytes)
		}
		costs[i].values, costs[i].copies = values[first:], c.storesFromKeys
	}
	if len(values) > 0 {
		sizes := e.Shards.ValueSizes(needs)
		for _, cost := range costs {
			for i := range cost.values {
				cost.values[i].ValueSize = sizes[cost.values[i].hash]
			}
		}
	}
	return costs
}

// A runSize is a Run that is being filled.
type runSize struct {
	Run
	// keptBytes is how much the run keeps from being demoted. Values in memory count too, because they may be on disk
	// by the time of the Fetch. largestBytes is the size of the largest value.
	keptBytes, largestBytes int64
	// counted has the size with which each value has been counted, by the hash of its key.
	counted map[uint64]int64
}

// add adds a unit.
func (r *runSize) add(unit []changeCost) {
	r.Units++
	for _, change := range unit {
		addedBytes := change.argumentBytes
		for _, v := range change.values {
			was, known := r.counted[v.hash]
			if !known && !v.OnDisk {
				was, r.keptBytes = v.Bytes, r.keptBytes+v.Bytes
			}
			now := max(was, v.Bytes, v.grownBytes)
			if addedBytes += now - was; change.copies {
				addedBytes += now
			}
			if r.counted == nil {
				r.counted = map[uint64]int64{}
			}
			r.counted[v.hash], r.largestBytes = now, max(r.largestBytes, now)
		}
		r.Bytes, r.keptBytes = r.Bytes+addedBytes, r.keptBytes+addedBytes
	}
}
