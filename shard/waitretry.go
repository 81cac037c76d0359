package shard

import "hyperkv/internal/clock"

// A Retrier runs the command of a Waiter again when Wait.RetryMillis have passed.
type Retrier interface {
	// After calls f on any goroutine after the time.
	After(millis int64, f func()) clock.Timer
	// Permitted reports whether the command may write now, although no other command has. It is called under a turn.
	Permitted() bool
}

// retryDeniedMillis is how long a retry is put off that is not permitted.
const retryDeniedMillis = 100

// retryAfter replaces the waiter's timer; 0 is no retry. The caller holds the turn of the waiter's first shard. A timer
// that outlives the wait does nothing.
func (w *Waiter) retryAfter(millis int64) {
	if millis <= 0 || w.Retrier == nil {
		return
	}
	if w.retry != nil {
		w.retry.Stop()
	}
	w.retry = w.Retrier.After(millis, func() {
		r := &retry{waiter: w}
		w.Shards[0].Post(&r.Node, r)
	})
}

// retry is the job that runs a waiter's command again.
type retry struct {
	Node
	waiter *Waiter
}

// RunOn implements Job.
func (r *retry) RunOn(s *Shard) {
	switch w := r.waiter; {
	case w.state.Load() != waiterWaiting: // it is over, or an attempt is under way which sets the timer again
	case !w.Retrier.Permitted():
		w.retryAfter(retryDeniedMillis)
	case !w.state.CompareAndSwap(waiterWaiting, waiterServing):
	case len(w.Shards) > 1:
		s.serveLater(w)
	default:
		w.attempt(s)
	}
}
