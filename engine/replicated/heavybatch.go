package replicated

import (
	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/internal/accounts"
	"hyperkv/internal/effect"
	"hyperkv/shard"
)

// With a storage backend, a batch of a few kilobytes can change more stored values than max_memory holds, and a changed value
// cannot leave memory before a checkpoint has taken it. So the groups of a node share a budget for what their batches load:
//
//  1. A batch that needs no more than its group's share of the budget is applied at once.
//  2. Any other batch is heavy. A node applies one heavy batch at a time, as a whole if the batch fits into the budget.
//  3. A larger batch is applied in runs, with checkpoints in between. The log does not say where the units of a batch end, so
//     a run may end inside a transaction. Until the last run, the replica therefore serves no stale reads, and checkpoints
//     have no bookmark of the group. A start from such a checkpoint loads that one group from its snapshot and log.
//
// The buffers of the log and the backend grow faster than the process is measured. So values are demoted to leave a reserve
// for those buffers, before each heavy batch or run, and before any batch while the replica catches up.

// batchBudget is the budget in bytes. It is 0 if batches need none: without a backend or a limit.
func (s *state) batchBudget() int64 {
	if s.backend == nil {
		return 0
	}
	return accounts.RaftBatch.Of(s.engine.MaxMemory())
}

func (s *state) leaveReserve() { s.engine.Shards.LeaveRoom(accounts.CatchUp.Of(s.engine.MaxMemory())) }

// addedBytes is about how much memory the changes add if they are applied together.
func (s *state) addedBytes(changes []effect.Effect) int64 {
	return s.engine.SplitIntoRuns(changes, []int{len(changes)}, 0)[0].Bytes
}

// applyChanges applies a batch of originEffects or originIntake.
func (s *state) applyChanges(changes []effect.Effect, b *group.Batch) error {
	s.awaitStalls()
	budget := s.batchBudget()
	if budget == 0 {
		return s.applyWhole(changes, b)
	}
	if !s.fresh(0) {
		s.leaveReserve()
	}
	if s.addedBytes(changes) <= budget/int64(len(s.states)) {
		return s.applyWhole(changes, b)
	}
	s.heavyBatch.Lock()
	defer s.heavyBatch.Unlock()
	s.leaveReserve()
	if s.addedBytes(changes) <= budget { // measured again, because values may have been demoted meanwhile
		return s.applyWhole(changes, b)
	}
	ends := make([]int, len(changes))
	for i := range ends {
		ends[i] = i + 1
	}
	runs := s.engine.SplitIntoRuns(changes, ends, budget/2)
	if len(runs) == 1 { // one value is most of the need
		return s.applyWhole(changes, b)
	}
	return s.applyInRuns(changes, runs, b)
}

// awaitStalls paces a follower. A copy that catches up serves no query and is wanted back soon, so it waits for no index.
func (s *state) awaitStalls() {
	write := engine.PendingWrite{By: engine.WriterFollower, Shards: s.shards}
	if set := s.engine.Shards; set.HasIndexBacklog() && !s.fresh(0) {
		set.ExcuseIndexBacklogs(s.shards...)
		write.Shards = nil
	}
	_ = s.engine.AwaitWrite(s.ctx, write) // a committed batch is applied also while the node stops
}

func (s *state) applyWhole(changes []effect.Effect, b *group.Batch) error {
	return s.applyRun(changes, b, true)
}

// applyInRuns is step 3. After an error the state stays half applied until it is loaded again.
func (s *state) applyInRuns(changes []effect.Effect, runs []engine.Run, b *group.Batch) error {
	s.halfApplied.Store(true)
	s.suspend() // waits for the reads that have found the replica fresh
	s.resume()
	for i, run := range runs {
		s.leaveReserve()
		if err := s.applyRun(changes[:run.Units], b, i == len(runs)-1); err != nil {
			return err
		}
		changes = changes[run.Units:]
	}
	s.halfApplied.Store(false)
	return nil
}

// applyRun applies consecutive changes of a batch atomically. last reports whether they complete the batch.
func (s *state) applyRun(changes []effect.Effect, b *group.Batch, last bool) (err error) {
	defer s.engine.Fetch(changes).End()
	s.exclusive(func(c *shard.Call) {
		if b.Origin == originIntake {
			changes = s.takeReceipts(changes)
		}
		if err = s.repeat(c, changes, b); err == nil && last {
			s.Mark(b.Bookmark)
		} else {
			s.unmark()
		}
	})
	return err
}
