package replicated

import (
	"context"
	"errors"
	"sync"
	"time"

	"hyperkv/engine"
)

// savePatience is how long SAVE waits for one replica, which may not be able to take a snapshot without a leader.
const savePatience = 10 * time.Minute

// The saver is what SAVE, BGSAVE and INFO know of a node's files: a snapshot is one of each replica. Safe for
// concurrent use.
type saver struct {
	*Dataset
	mu      sync.Mutex
	state   engine.SnapshotState
	waiting []chan error            // for the next
	abort   context.CancelCauseFunc // cancels the snapshots that are running
	// cancelledAt is when snapshots were last cancelled. The schedule counts from there, or it would begin again at once.
	cancelledAt time.Time
}

func (s *saver) start(d *Dataset) {
	s.Dataset = d
	d.engine.SetDurability(engine.Durability{
		State: s.durability, Snapshot: s.request, CancelSave: s.cancelSave, Sync: d.files.sync, Logged: func() bool { return true }, FreeBytes: d.unitBytes,
		Synced: func() bool { return d.o.Params.String("appendfsync") == "always" },
	})
}

func (s *saver) durability() engine.DurabilityState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return engine.DurabilityState{Log: true, Bytes: s.files.store.Bytes(), Snapshots: s.state}
}

func (s *saver) request(why engine.SnapshotReason, queue bool) (<-chan error, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.Running && !queue {
		return nil, engine.ErrSnapshotBusy
	}
	over := make(chan error, 1)
	if s.waiting, s.state.Scheduled = append(s.waiting, over), true; !s.state.Running {
		s.begin(why)
	}
	return over, nil
}

// cancelSave skips the groups that have not begun their snapshots. The group that has begun completes its snapshot.
func (s *saver) cancelSave() (running, scheduled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running = s.state.Running && s.state.Reason == engine.SnapshotSave; running {
		s.abort(engine.ErrSnapshotCancelled)
	}
	return running, false // a request that waits is served as a SnapshotRewrite
}

// begin is called under the lock.
func (s *saver) begin(why engine.SnapshotReason) {
	waiting, dirty, state := s.waiting, s.engine.Stats().Dirty, &s.state
	s.waiting, state.Running, state.Scheduled, state.Reason, state.Began = nil, true, false, why, time.Now()
	ctx, abort := context.WithCancelCause(s.ctx)
	s.abort = abort
	go func() {
		defer abort(nil)
		err := s.saveAll(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		if state.Running = false; errors.Is(err, engine.ErrSnapshotCancelled) {
			s.cancelledAt = time.Now()
		} else if state.LastError, state.LastTook = err, time.Since(state.Began); err == nil {
			state.Last, state.Dirty = state.Began, dirty
			state.Count++
			state.Failures = 0
		} else {
			state.Failures++
		}
		for _, over := range waiting {
			over <- err
		}
		if state.Scheduled {
			s.begin(engine.SnapshotRewrite)
		}
	}()
}

// saveAll leaves out groups without a leader. Their logs have all that they have.
func (s *saver) saveAll(ctx context.Context) (err error) {
	for _, r := range s.replicas {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if r.Leader() != "" {
			ctx, cancel := context.WithTimeout(s.ctx, savePatience)
			err = errors.Join(err, r.Snapshot(ctx))
			cancel()
		}
	}
	return errors.Join(err, s.files.sync())
}
