package replication

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A Deliverer is a Host whose Apply only collects. Nobody is told of a position before it is delivered.
type Deliverer interface {
	// Deliver does all that was collected, and says what of it was left out. After an error only a new snapshot helps.
	Deliver(ctx context.Context) (leftOut []error, err error)
}

// deliveryGrace is how long a delivery goes on when its link is to end.
const deliveryGrace = 5 * time.Second

// ErrUnavailable is what a Host wraps that can take no snapshot at present. Whoever has asked for it is told.
var ErrUnavailable = errors.New("ERR No snapshot can be taken")

// deliver does nothing unless the Host is a Deliverer.
func (l *link) deliver(ctx context.Context) error {
	n := l.node
	if n.deliverer == nil {
		return nil
	}
	patient, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(deliveryGrace, cancel) })()
	leftOut, err := n.deliverer.Deliver(patient)
	for _, why := range leftOut {
		n.failedToApply(why)
	}
	if err != nil {
		n.feed.abandon()
		n.log.Error("commands of the primary may be missing", "behind_position", l.applied.Load(), "err", err)
		return fmt.Errorf("deliver: %w", err)
	}
	l.reach(n.feed.end())
	return nil
}

// reach notes that all before a position is done.
func (l *link) reach(position int64) {
	l.applied.Store(position)
	l.node.delivered.Store(position)
}
