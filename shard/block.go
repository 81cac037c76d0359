package shard

import (
	"errors"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard/object"
)

// A Wait is what a blocking command waits for when it found nothing to do.
type Wait struct {
	// Keys are those of which any may end the wait, borrowed until Block returns.
	Keys [][]byte
	// Type is what a key must hold to end it.
	Type object.Type
	// Deletion ends the wait also when a key is deleted or becomes something else.
	Deletion bool
	// Conditions is nil, or names for each of Keys what the command needs of the key besides its Type,
	// such as unread entries for one consumer group. When a command blocks again, commands with the same
	// Type, Deletion and condition are not run for that key until it changes. Borrowed as Keys are.
	Conditions [][]byte
	// Args is the command to run again when a key is ready, nil for the one that
	// was sent. It says the same then as now: "$" has become an ID.
	Args [][]byte
	// Until is when to give up, in milliseconds since the epoch; 0 for never.
	Until int64
	// RetryMillis, if above 0, runs the command again after that time although no key has changed, for a command
	// that the passing of time can serve.
	RetryMillis int64
	// TimedOut writes the reply of a wait that is given up, or that may not begin.
	TimedOut func(w *resp.Writer) error
	// Refused, if set, writes the reply of a wait that may not begin.
	Refused func(w *resp.Writer) error
}

// Block ends a command that has to wait: its handler returns what Block returns. The command
// runs again, from its beginning, whenever one of the keys may have become ready;
// it may then block again, and keeps its place among those who wait. Where
// waiting is not possible, as inside MULTI, the reply is that of a time-out, unless
// the Wait says otherwise.
//
// Nothing may have been replied before, and nothing changed but what Effect has named.
func (c *Call) Block(w Wait) error {
	if c.wait == nil {
		if w.Refused != nil {
			return w.Refused(c.Reply)
		}
		return w.TimedOut(c.Reply)
	}
	*c.wait = w
	return errBlocked
}

// errBlocked is what the handler of a command that has to wait returns.
var errBlocked = errors.New("the command waits")

// BlockUntil reads a time-out in seconds, as Redis' blocking commands take it,
// and returns when it ends for Wait.Until: 0 for never.
func (c *Call) BlockUntil(seconds []byte) (until int64, err error) {
	millis, err := resp.ParseTimeoutSeconds(seconds)
	if err != nil || millis == 0 {
		return 0, err
	}
	return resp.TimeoutEnd(c.Clock, millis), nil
}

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
