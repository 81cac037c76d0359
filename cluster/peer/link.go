package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	dialPatience = time.Second
	// The pause before a link is made again doubles from retryPause to retryPauseMax.
	retryPause, retryPauseMax = 20 * time.Millisecond, 500 * time.Millisecond
	// silenceMax is for how long calls may be given up on a connection that answers none, before another is
	// made: after a partition TCP would try again only much later.
	silenceMax = time.Second
)

var errSilent = fmt.Errorf("no answer for %v", silenceMax)

// A link is the calling end of one connection. Safe for concurrent use.
type link struct {
	*wire
	greeted atomic.Bool // the handshake is done
	// carriesBulk says that a link for bulk could not be made while this link was open, as when a node has no descriptors left.
	carriesBulk atomic.Bool

	mu          sync.Mutex
	calls       uint64
	waiting     map[uint64]chan frame
	silentSince time.Time // when the first call was given up since the last answer; zero if none was
}

// isOpen is false for nil.
func (l *link) isOpen() bool { return l != nil && l.greeted.Load() && l.ctx.Err() == nil }

func (n *Network) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-n.ctx.Done():
	}
}

// connect serves a link until it fails. opened is when the handshake was done, zero if it was not.
func (n *Network) connect(l *link, to string) (opened time.Time, err error) {
	err = n.open(l, to, func() (net.Conn, error) {
		ctx, cancel := context.WithTimeout(l.ctx, dialPatience)
		defer cancel()
		return n.o.Dial(ctx, to)
	})
	if err != nil {
		return time.Time{}, err
	}
	opened = time.Now()
	l.greeted.Store(true)
	return opened, l.run(l.deliver)
}

// open gives a link its connection, with the handshake done.
func (n *Network) open(l *link, to string, dial func() (net.Conn, error)) error {
	_, _, err := n.dialCallee(func() (net.Conn, error) {
		conn, err := dial()
		if err == nil {
			l.attach(conn)
		}
		return conn, err
	}, to)
	return err
}

func (l *link) deliver(f frame) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silentSince = time.Time{}
	if answer := l.waiting[f.call]; answer != nil {
		delete(l.waiting, f.call)
		answer <- f
	}
}

func (l *link) call(ctx context.Context, request []byte) ([]byte, error) {
	answer := make(chan frame, 1)
	l.mu.Lock()
	l.calls++
	f := frame{call: l.calls, payload: request}
	l.waiting[f.call] = answer
	l.mu.Unlock()
	for queue := l.queue; ; queue = nil {
		select {
		case queue <- f:
		case f := <-answer:
			if f.failed {
				return nil, errors.New(string(f.payload))
			}
			return f.payload, nil
		case <-l.ctx.Done():
			return nil, context.Cause(l.ctx)
		case <-ctx.Done():
			l.giveUp(f.call)
			return nil, context.Cause(ctx)
		}
	}
}

func (l *link) giveUp(call uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waiting, call)
	if l.silentSince.IsZero() {
		l.silentSince = time.Now()
	} else if time.Since(l.silentSince) > silenceMax {
		l.fail(errSilent)
	}
}

// DialAndAsk is Call for whichever node of the cluster is at the other end of a connection that dial makes, which may be this
// node. It closes the connection. If the node refuses the Password, DialAndAsk dials again and tries the PreviousPassword.
func (n *Network) DialAndAsk(ctx context.Context, dial func() (net.Conn, error), request []byte) (answer []byte, err error) {
	l := &link{wire: newWire(ctx), waiting: map[uint64]chan frame{}}
	defer l.fail(net.ErrClosed)
	if err := n.open(l, "", dial); err != nil {
		return nil, err
	}
	go func() { l.fail(l.run(l.deliver)) }()
	return l.call(ctx, request)
}
