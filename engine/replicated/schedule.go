package replicated

import (
	"cmp"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/engine"
)

// A node takes snapshots for two reasons. Each group takes one when its Raft log has grown enough (account.go), and
// the node takes one of every group at the points of `save` and after snapshot_interval (schedule).

const (
	// schedulePeriod is how often the node checks whether the settings ask for snapshots.
	schedulePeriod = time.Second
	// retryAfter is how long the schedule waits after snapshots have failed.
	retryAfter = 5 * time.Second
)

// schedule runs until the dataset is closed.
func (s *saver) schedule() {
	for node.Tick(s.ctx, schedulePeriod, nil) {
		if s.reviewLogBudget(); s.topology.Load() != nil && s.due() {
			_, _ = s.request(engine.SnapshotSave, false) // INFO has the outcome, and the groups log their errors
		}
	}
}

func (s *saver) due() bool {
	p, dirty := s.o.Params, s.engine.Stats().Dirty
	s.mu.Lock()
	defer s.mu.Unlock()
	state := &s.state
	if state.Running || dirty <= state.Dirty || state.LastError != nil && time.Since(state.Began)-state.LastTook < retryAfter {
		return false
	}
	since := min(time.Since(cmp.Or(state.Last, s.engine.Started())), time.Since(s.cancelledAt))
	every := p.Duration("snapshot_interval")
	return p.SavePointReached(dirty-state.Dirty, since) || s.engine.SnapshotsEnabled() && every > 0 && since >= every
}
