package engine

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A replica applies long runs of its primary's units on all cores. A queue per shard would show readers states that the
// primary never had, so a run is one transaction:
//
//  1. plan turns units into steps, each of which is a command on one shard. MSET, DEL and UNLINK are divided by key.
//     Any other command over several shards ends the run, and its unit is applied alone.
//  2. The applier takes the turns of all shards that the steps name.
//  3. Workers take one shard after the other, and run its steps in order.
//  4. The run is recorded as one unit and settled, and the turns are released.
//
// So readers, snapshots and the AOF only ever have a prefix of the stream.

const (
	// parallelStepsMin is the length from which on a run is worth its transaction. The units of a shorter run are
	// applied one by one.
	parallelStepsMin = 256
	// workerStepsMin is how many steps are worth another worker.
	workerStepsMin = 64
	// stepsKept is for how many steps the room is kept between batches.
	stepsKept = 32 << 10
)

// ApplyProgress is told how far ApplyBatch has come, by one goroutine at a time.
type ApplyProgress interface {
	// Settled says that the first units are applied. It is called before anything else can happen to their keys.
	Settled(units int)
	// Failed says that something of a settled unit was left out. It is called once for each such unit.
	Failed(err error)
	// Reported says that Failed was called for all settled units that have failed.
	Reported()
}

// A step is a command of a run, or the part of one for a single key.
type step struct {
	command *Command
	args    [][]byte
	db      int
	hash    uint64 // of the key at args[key]
	key     int32  // the position of the step's first key
	unit    int32
	// shard is the index of the step's shard, or noShard for a message that is published when the run is over.
	shard int32
	// uncounted marks the parts of a divided command behind the first.
	uncounted bool
}

const noShard = -1

// A stepFailure is the error of the step at a position.
type stepFailure struct {
	position int32
	err      error
}

// parallelApply is the memory of an Applier for runs. Workers only read it, apart from their lanes and next.
type parallelApply struct {
	steps    []step
	partArgs [][]byte // backs the arguments of the parts of divided commands
	keys     []int    // positions, of the command that is being planned
	hashes   []uint64 // of those keys
	shards   []*shard.Shard
	lanes    []applyLane // by shard index
	unit     shard.ParallelUnit
	next     atomic.Int32 // index in shards of the first lane that no worker has taken
}

// An applyLane is the work of one shard in a run. Owned by the worker that has taken it.
type applyLane struct {
	positions []int32 // of its steps
	failures  []stepFailure
	reply     []byte
}

// ApplyBatch has the result of Apply for each unit in order. Unit i ends before changes[ends[i]].
func (a *Applier) ApplyBatch(changes []effect.Effect, ends []int, progress ApplyProgress) {
	_ = a.e.AwaitWrite(context.Background(), PendingWrite{By: writerReplica, Shards: a.e.Shards.Shards})
	b := unitBatch{changes, ends, progress}
	for done := 0; done < len(ends); {
		if !a.e.Shards.AllowsParallelUnits() {
			a.applySingly(b, done, len(ends))
			return
		}
		runEnd := a.plan(b, done)
		for steps := a.parallel.steps; len(steps) >= parallelStepsMin; {
			done = a.applyTogether(b, steps, done)
			steps = steps[stepsBefore(steps, done):]
		}
		a.parallel.reset()
		done = a.applySingly(b, done, min(runEnd+1, len(ends)))
	}
}

// A unitBatch is the arguments of ApplyBatch.
type unitBatch struct {
	changes  []effect.Effect
	ends     []int
	progress ApplyProgress
}

func (b unitBatch) unit(i int) []effect.Effect {
	if i == 0 {
		return b.changes[:b.ends[0]]
	}
	return b.changes[b.ends[i-1]:b.ends[i]]
}

// applySingly applies the units from one number up to another, which it returns.
func (a *Applier) applySingly(b unitBatch, from, to int) int {
	for i := from; i < to; i++ {
		if err := a.Apply(b.unit(i), func() { b.progress.Settled(i + 1) }); err != nil {
			b.progress.Failed(err)
		}
		b.progress.Reported()
	}
	return to
}

// plan makes steps of the units from first on, and returns the number of the first unit that has to run alone.
func (a *Applier) plan(b unitBatch, first int) (end int) {
	p := &a.parallel
	for end = first; end < len(b.ends); end++ {
		before := len(p.steps)
		for _, change := range b.unit(end) {
			if !a.planChange(change, int32(end)) {
				clear(p.steps[before:])
				p.steps = p.steps[:before]
				return end
			}
		}
	}
	return end
}

// planChange adds the steps of a change, and reports whether it can be part of a run.
func (a *Applier) planChange(change effect.Effect, unit int32) bool {
	p, set, args := &a.parallel, a.e.Shards, change.Args
	c, err := a.resolve(change)
	if err != nil {
		return false
	}
	whole := step{command: c, args: args, db: change.Database, unit: unit, shard: noShard}
	if c.Relayed != nil {
		p.steps = append(p.steps, whole)
		return set.EventClasses.Load() == 0 // or else later keyspace events would overtake the message
	}
	if c.Flags&(Long|travels) != 0 {
		return false
	}
	keys, argsPerKey, named := c.effectKeys(args, p.keys[:0])
	if p.keys, p.hashes = keys, p.hashes[:0]; !named {
		return false
	}
	spans := false
	for i, at := range keys {
		p.hashes = append(p.hashes, shard.Hash(args[at]))
		index := int32(set.Router.IndexOf(args[at], p.hashes[i]))
		spans, whole.shard = spans || i > 0 && index != whole.shard, index
	}
	if !spans {
		whole.key, whole.hash = int32(keys[0]), p.hashes[0]
		p.steps = append(p.steps, whole)
		return true
	}
	if argsPerKey == 0 || c.Check != nil && c.Check(args) != nil {
		return false
	}
	for i, at := range keys {
		part, from := whole, len(p.partArgs)
		p.partArgs = append(append(p.partArgs, args[0]), args[at:at+argsPerKey]...)
		part.args, part.uncounted = slices.Clip(p.partArgs[from:]), i > 0
		part.key, part.hash = 1, p.hashes[i]
		part.shard = int32(set.Router.IndexOf(args[at], part.hash))
		p.steps = append(p.steps, part)
	}
	return true
}

// applyTogether applies steps, which begin with the unit of number first, as one transaction. It returns the number of
// the first unit that is left.
func (a *Applier) applyTogether(b unitBatch, steps []step, first int) (end int) {
	p, set := &a.parallel, a.e.Shards
	if p.divide(set, steps); len(p.shards) == 0 {
		return a.applySingly(b, first, int(steps[len(steps)-1].unit)+1)
	}
	set.LongAhead() // the workers need processors
	singlyUntil := int(steps[parallelStepsMin-1].unit) + 1
	a.holder.Run(p.shards, func(whole *shard.Call) {
		if steps = p.upToAwaitedKey(steps); len(steps) < parallelStepsMin {
			return
		}
		whole.BeginClient(&a.client, &a.w)
		defer whole.EndClient()
		whole.MakeRoom() // as before any unit: it also advances the clock of eviction
		p.unit.Begin(whole)
		a.runLanes(steps, &a.client)
		p.unit.End(whole)
		end = int(steps[len(steps)-1].unit) + 1
		b.progress.Settled(end)
	})
	if len(steps) < parallelStepsMin { // so at most one transaction is wasted on that many steps
		return a.applySingly(b, first, singlyUntil)
	}
	for i := range steps {
		if m := &steps[i]; m.shard == noShard {
			m.command.Relayed(a.e, m.args)
		}
	}
	for i := first; i < end && a.e.Monitors.Watching(); i++ {
		a.e.Monitors.showUnit(b.unit(i))
	}
	p.reportFailures(steps, b.progress)
	return end
}

// divide lists the steps of each shard, and the shards that have any.
func (p *parallelApply) divide(set *shard.Set, steps []step) {
	if p.lanes == nil {
		p.lanes = make([]applyLane, len(set.Shards))
	}
	for _, s := range p.shards {
		p.lanes[s.Index].positions = p.lanes[s.Index].positions[:0]
	}
	for i := range steps {
		if index := steps[i].shard; index != noShard {
			p.lanes[index].positions = append(p.lanes[index].positions, int32(i))
		}
	}
	p.shards = p.shards[:0]
	for i := range p.lanes {
		if len(p.lanes[i].positions) > 0 {
			p.shards = append(p.shards, set.Shards[i])
		}
	}
}

// upToAwaitedKey ends steps behind the first unit that names a key for which a client waits: the client must be served
// before a later unit takes away what it waits for. The turns of p.shards are held.
func (p *parallelApply) upToAwaitedKey(steps []step) []step {
	for _, s := range p.shards {
		if s.WaitingKeys() == 0 {
			continue
		}
		for _, position := range p.lanes[s.Index].positions {
			if int(position) >= len(steps) {
				break
			}
			m := &steps[position]
			candidates := m.args[1:]
			if at := m.command.simpleKey; at > 0 {
				candidates = m.args[at : at+1]
			}
			if slices.ContainsFunc(candidates, func(key []byte) bool { return s.Awaited(m.db, key) }) {
				steps = steps[:stepsBefore(steps, int(m.unit)+1)]
				break
			}
		}
	}
	return steps
}

// stepsBefore is how many steps belong to units before the given one.
func stepsBefore(steps []step, unit int) int {
	n, _ := slices.BinarySearchFunc(steps, unit, func(m step, unit int) int { return cmp.Compare(int(m.unit), unit) })
	return n
}

// runLanes runs the steps on as many goroutines as are worth it, of which the caller's is one.
func (a *Applier) runLanes(steps []step, client *shard.Client) {
	p := &a.parallel
	p.next.Store(0)
	work := func() {
		for i := int(p.next.Add(1)) - 1; i < len(p.shards); i = int(p.next.Add(1)) - 1 {
			a.runLane(p.shards[i], steps, client)
		}
	}
	var workers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(p.shards), len(steps)/workerStepsMin) - 1 {
		workers.Go(work)
	}
	work()
	workers.Wait()
}

// runLane runs those of the steps that are on one shard.
func (a *Applier) runLane(s *shard.Shard, steps []step, client *shard.Client) {
	work, lane := &a.parallel.lanes[s.Index], a.parallel.unit.Lane(s)
	count, _ := slices.BinarySearch(work.positions, int32(len(steps)))
	w, call := resp.Writer{Buf: work.reply, Proto: 2}, &lane.Call
	call.BeginClient(client, &w)
	at := clock.TakeStamp()
	for near := range slices.Chunk(work.positions[:count], repeatedNear) {
		for _, position := range near {
			m := &steps[position]
			call.Prefetch(m.db, m.args[m.key], m.hash)
		}
		for _, position := range near {
			m := &steps[position]
			call.PrefetchRecord(m.db, m.args[m.key], m.hash)
		}
		for _, position := range near {
			m := &steps[position]
			w.Buf = w.Buf[:0]
			call.Begin(m.db, m.args)
			call.Command, call.Part = m.command.id, m.uncounted
			call.FirstKey, call.FirstHash = int(m.key), m.hash
			at = call.Execute(m.command.body(call), at)
			if err := replyFailure(m.args, w.Buf); err != nil {
				work.failures = append(work.failures, stepFailure{position, err})
			}
			lane.Ran(int(position))
		}
	}
	call.EndClient()
	if work.reply = w.Buf; cap(w.Buf) > batchKeepBytes {
		work.reply = nil
	}
}

// takeFailures returns the failures of all lanes, in the order of their steps.
func (p *parallelApply) takeFailures() (failures []stepFailure) {
	for _, s := range p.shards {
		lane := &p.lanes[s.Index]
		failures, lane.failures = append(failures, lane.failures...), nil
	}
	slices.SortFunc(failures, func(a, b stepFailure) int { return cmp.Compare(a.position, b.position) })
	return failures
}

// reportFailures reports the first failure of each unit, in the order of the stream.
func (p *parallelApply) reportFailures(steps []step, progress ApplyProgress) {
	failures := p.takeFailures()
	for i, f := range failures {
		if i == 0 || steps[failures[i-1].position].unit != steps[f.position].unit {
			progress.Failed(f.err)
		}
	}
	progress.Reported()
}

// reset forgets the steps, whose arguments were borrowed.
func (p *parallelApply) reset() {
	clear(p.steps)
	clear(p.partArgs)
	if p.steps, p.partArgs = p.steps[:0], p.partArgs[:0]; cap(p.steps) > stepsKept || cap(p.keys) > stepsKept {
		*p = parallelApply{}
	}
}

// In a group of several shards the leader writes on several cores, and a follower would fall behind on one. So a
// follower divides a batch as a replica divides a run:
//
//	changes   SET a   MSET b c   SET d │ RENAME a d │ SET e   SET f
//	          └─── by shard, at once ──┘    alone    └── at once ──┘
//
// A change that needs several shards together, the whole keyspace or keys that it does not name is a barrier: it runs
// alone, behind all changes before it. The caller holds all turns throughout, so readers see whole batches.

// repeatStepsMin is the length from which on the steps between two barriers are worth a second worker.
const repeatStepsMin = 2 * workerStepsMin

// RepeatInParallel has the result of Repeat, and uses several cores where that is worth it. After an error, changes behind
// the one that has failed may have been applied too.
func (a *Applier) RepeatInParallel(call *shard.Call, changes []effect.Effect) error {
	if len(changes) < repeatStepsMin || !call.AllowsParallelRepeats() {
		return a.Repeat(call, changes)
	}
	if a.e.Shards.LongAhead(); runtime.GOMAXPROCS(0) == 1 { // the workers need processors
		return a.Repeat(call, changes)
	}
	p, applied := &a.parallel, 0
	defer p.reset()
	for first := 0; first < len(changes); {
		p.reset()
		barrier := a.planRepeats(changes, first)
		if len(p.steps) >= repeatStepsMin {
			if err := a.Repeat(call, changes[applied:first]); err != nil {
				return err
			}
			if err := a.repeatSteps(call); err != nil {
				return err
			}
			applied = barrier
		}
		first = barrier + 1
	}
	return a.Repeat(call, changes[applied:])
}

// planRepeats makes steps of the changes from first on, and returns the position of the next barrier. The change
// behind plannedMax others counts as one.
func (a *Applier) planRepeats(changes []effect.Effect, first int) (barrier int) {
	p := &a.parallel
	for barrier = first; barrier < min(len(changes), first+plannedMax); barrier++ {
		before := len(p.steps)
		if !a.planChange(changes[barrier], int32(barrier)) || p.steps[before].shard == noShard {
			clear(p.steps[before:])
			p.steps = p.steps[:before]
			break
		}
	}
	return barrier
}

// repeatSteps runs the planned steps, and returns the error of the first that has failed.
func (a *Applier) repeatSteps(whole *shard.Call) error {
	p := &a.parallel
	p.divide(a.e.Shards, p.steps)
	whole.BeginClient(&repeater, &a.w)
	defer whole.EndClient()
	p.unit.Begin(whole)
	a.runLanes(p.steps, &repeater)
	p.unit.End(whole)
	if failures := p.takeFailures(); len(failures) > 0 {
		return failures[0].err
	}
	return nil
}
