package group

import (
	"context"
	"sync"
	"time"
)

// A bell wakes one goroutine, once however often it was rung meanwhile.
type bell chan struct{}

func newBell() bell { return make(bell, 1) }

func (b bell) ring() {
	select {
	case b <- struct{}{}:
	default:
	}
}

// A latch is a lock for which one can stop waiting.
type latch chan struct{}

func newLatch() latch { return make(latch, 1) }

func (l latch) take(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (l latch) tryTake() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l latch) giveBack() { <-l }

// A signal wakes all who wait for it. Safe for concurrent use.
type signal struct {
	also func() // is called as well, if it is set

	mu     sync.Mutex
	raised chan struct{} // nil while nobody waits
}

func (s *signal) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.raised == nil {
		s.raised = make(chan struct{})
	}
	return s.raised
}

func (s *signal) raise() {
	if s.also != nil {
		s.also()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.raised != nil {
		close(s.raised)
		s.raised = nil
	}
}

// await returns when something is so that a signal tells of, or else why ctx or the replica has ended.
func (r *Replica) await(ctx context.Context, s *signal, done func() bool) error {
	for {
		raised := s.next()
		if done() {
			return nil
		}
		select {
		case <-raised:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.ctx.Done():
			return r.Err()
		}
	}
}

// pause says whether d has passed before ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
