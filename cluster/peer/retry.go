package peer

import (
	"time"

	"hyperkv/internal/backoff"
)

// A retry is what a lane remembers of its failures. The backoff is owned by the goroutine of the lane's link.
type retry struct {
	backoff backoff.Backoff
	called  chan struct{} // has an element if the node has connected to this one
}

// retryOf needs mu.
func (n *Network) retryOf(to lane) *retry {
	if n.retries[to] == nil {
		n.retries[to] = &retry{backoff.Backoff{Min: retryPause, Max: retryPauseMax}, make(chan struct{}, 1)}
	}
	return n.retries[to]
}

// awaitRetry returns when a lane may have its next link. The last attempt began and opened at the given times. The
// time that a failed dial has taken counts as pause, and a node that was out of reach ends the pause by connecting to this one.
func (n *Network) awaitRetry(r *retry, began, opened time.Time) {
	var pause time.Duration
	called := r.called
	if opened.IsZero() {
		pause = r.backoff.Next(0) - time.Since(began)
	} else {
		pause, called = r.backoff.Next(time.Since(opened)), nil // or two nodes whose links break would hurry each other
	}
	n.pause(retryPause)
	select {
	case <-time.After(pause - retryPause):
	case <-called:
		r.backoff.Reset()
	case <-n.ctx.Done():
	}
}

// noteCaller is told of a node that has passed the handshake.
func (n *Network) noteCaller(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, bulk := range []bool{false, true} {
		if r := n.retries[lane{id, bulk}]; r != nil {
			select {
			case r.called <- struct{}{}:
			default:
			}
		}
	}
}
