package netio

import (
	"context"
	"errors"
	"net"

	"github.com/panjf2000/gnet/v2"
)

// transit is a connection on its way to its loop: a new one, or one that another loop has
// let go of. gnet takes its socket over on a goroutine of its own, and tells the loop first
// and then whoever waits for the result.
type transit struct {
	c         *Conn
	to        *loop
	unread    []byte // what a client has sent and its session, which moves, has not seen
	arrived   bool   // written by the loop before there is a result, read after that
	wasDirect bool   // the connection is open on its loop already: see direct.go
	result    <-chan gnet.RegisteredResult
}

// begin sends the connection on its way. After an error it does not go, and nc is the caller's.
func (t *transit) begin(nc net.Conn) (err error) {
	t.to = t.c.loop
	t.to.dozer.keepAwake()
	if t.result, err = t.to.el.Enroll(gnet.NewContext(context.Background(), t), nc); err != nil {
		t.to.dozer.vigils.Add(-1)
	}
	return err
}

// wait returns when the connection has arrived, or says why it does not.
func (t *transit) wait() error {
	r := <-t.result
	t.to.dozer.vigils.Add(-1)
	if r.Err == nil && !t.arrived {
		return errors.New("the event loop could not watch the socket")
	}
	return r.Err
}

// attach makes gc the connection's socket.
func (c *Conn) attach(gc gnet.Conn) {
	gc.SetContext(c)
	// A program that embeds HyperKV may have gnet v2.10 or later, which would keep the transit, and its unread input, in a second context.
	if newer, ok := gc.(interface{ SetSafeContext(any) }); ok {
		newer.SetSafeContext(c)
	}
	c.gc, c.fd = gc, gc.Fd()
}

// arrive takes up a connection that has come here.
func (l *loop) arrive(gc gnet.Conn, t *transit) {
	c := t.c
	c.attach(gc)
	c.activeWindow = l.window
	c.become(connOpen)
	l.link(c)
	l.busy = true
	if c.session == nil {
		l.admit(c)
	} else {
		l.resume(c, t.unread)
	}
	l.busy = false
	l.settle()
}

// admit opens a session for a new connection, or tells the client why there is none.
func (l *loop) admit(c *Conn) {
	session, err := l.backend.Open(c)
	if err != nil {
		c.write([]byte(err.Error()))
		c.sealEnd()
		l.end(c, connEnding)
		return
	}
	c.session = session
	if c.records != nil {
		c.feed(nil) // what has come with the end of the handshake
	}
}

// resume goes on with a session that comes from another loop.
func (l *loop) resume(c *Conn, unread []byte) {
	l.activeNow++
	l.coming.Add(-1)
	l.backend.Arrive(c.session, c)
	if c.state == connOpen {
		c.feed(unread)
	}
	if l.server.stopping.Load() {
		c.Close()
	}
}

// expect sees to it that a connection which was to come here from another loop, and does not
// arrive, ends. It is called on a goroutine of its own.
func (l *loop) expect(t *transit) {
	if err := t.wait(); err != nil {
		l.lose(t.c, err)
	}
}

// lose ends a connection that is on its way here from another loop. Any goroutine may call it.
func (l *loop) lose(c *Conn, why error) {
	l.server.acceptLog.warn(l.server.log, "connection lost while it moved", why)
	_ = l.post(funcRun{l, func() {
		l.coming.Add(-1)
		l.link(c)
		c.err = why
		l.end(c, connGone)
		l.backend.Arrive(c.session, c)
	}})
}
