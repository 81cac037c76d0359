package engine

import (
	"runtime"

	"hyperkv/internal/effect"
	"hyperkv/shard"
)

// In a group of several shards the leader writes on several cores, and a follower would fall behind on one. So a
// follower divides a batch as a replica divides a run (applybatch.go):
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
