package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

const (
	// strangersMax is how many connections of a listener may be shaking hands; more are closed.
	strangersMax = 256
	// handlersMax is how many requests of a connection are handled at once; the next is not read until one ends.
	handlersMax = 1024
	// refusalPause is how often a refusal is logged at most: a node that is refused keeps trying.
	refusalPause = 10 * time.Second
)

// A door is a listener. Safe for concurrent use.
type door struct {
	*Network
	strangers atomic.Int64
	loggedAt  atomic.Pointer[time.Time]
}

// Serve answers the nodes that connect to a listener, in the background. Close closes it.
func (n *Network) Serve(ln net.Listener) {
	context.AfterFunc(n.ctx, func() { _ = ln.Close() })
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() == nil {
		n.running.Go(func() { (&door{Network: n}).accept(ln) })
	}
}

func (d *door) accept(ln net.Listener) {
	for {
		switch conn, err := ln.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // as when there are no descriptors left
			d.logRefusal(ln.Addr(), err)
			d.pause(retryPause)
		case d.strangers.Load() >= strangersMax:
			d.logRefusal(conn.RemoteAddr(), errors.New("too many connections have not said who they are"))
			_ = conn.Close()
		default:
			d.strangers.Add(1)
			d.running.Go(func() { d.serve(conn) })
		}
	}
}

func (d *door) logRefusal(address net.Addr, err error) {
	if last := d.loggedAt.Load(); (last == nil || time.Since(*last) > refusalPause) && d.loggedAt.CompareAndSwap(last, new(time.Now())) {
		d.o.Logger.Warn("a connection to the cluster's port is refused", "address", address.String(), "error", err)
	}
}

func (d *door) serve(conn net.Conn) {
	w := newWire(d.ctx)
	w.attach(conn)
	caller, err := d.admit(conn)
	from := caller.ID
	if d.strangers.Add(-1); err != nil {
		d.logRefusal(conn.RemoteAddr(), err)
		w.fail(err)
		return
	}
	d.noteCaller(from)
	// Handlers stay for the next requests, with the stacks that they have grown.
	requests, handlers := make(chan frame), 0
	defer close(requests)
	_ = w.run(func(f frame) { // the caller hears why it has ended
		select {
		case requests <- f:
			return
		default:
		}
		if handlers < handlersMax {
			handlers++
			d.running.Go(func() { d.answer(w, from, requests) })
		}
		requests <- f
	})
}

func (d *door) answer(w *wire, from string, requests <-chan frame) {
	for f := range requests {
		answer, err := d.o.Handle(w.ctx, from, f.payload)
		if len(answer) > payloadBytesMax {
			err = errTooLong
		}
		if err != nil {
			answer = []byte(err.Error())
		}
		select {
		case w.queue <- frame{call: f.call, failed: err != nil, payload: answer}:
		case <-w.ctx.Done():
		}
	}
}
