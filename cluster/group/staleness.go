package group

import (
	"sync/atomic"
	"time"
)

// news is how far a leader had committed, and when that was heard.
type news struct {
	committed uint64
	at        time.Time
}

// freshness is how old a follower's state may be. To hear of the leader is not enough, since the state may be far
// behind. Safe for concurrent use.
type freshness struct{ awaited, reached atomic.Pointer[news] }

// hear keeps earlier news that the state is still to reach, or a busy leader would always be ahead of it.
func (f *freshness) hear(committed uint64) {
	if n := f.awaited.Load(); n == nil || committed <= n.committed {
		f.awaited.Store(&news{committed, time.Now()})
	}
}

// reach is told what the state has applied, and says whether that is what was awaited.
func (f *freshness) reach(applied uint64) bool {
	n := f.awaited.Load()
	if n == nil || applied < n.committed {
		return false
	}
	f.reached.Store(n)
	f.awaited.CompareAndSwap(n, nil)
	return true
}

// ServesStale says whether a state that does not lead may be read: it is loaded, holds only what was taken, and
// has all that a leader had committed at a contact within staleness, unless that is 0. A quiet leader tells that
// within a third of the timeout. It is asked as a part of the command.
func (r *Replica) ServesStale(staleness time.Duration) bool {
	if l := r.leadership.Load(); l != nil && !l.settled() || r.loading.Load() || r.ctx.Err() != nil {
		return false
	}
	n := r.freshness.reached.Load()
	return staleness == 0 || n != nil && time.Since(n.at) <= staleness
}
