package netio

import (
	"io"
	"os"
	"sync"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
	"golang.org/x/sys/unix"

	"hyperkv/internal/rawconn"
)

// To give gnet a socket takes a duplicate and three changes of goroutine, which cost as much as all else that a connection
// for one command does. So where gnet's poller takes callbacks (poll_opt), a new connection without TLS is direct:
//
//  1. The acceptor lists it with its loop, and adds the socket to the loop's poller. The socket is writable, which wakes the loop.
//  2. The loop opens the session, and reads the socket itself. Output that the kernel does not take is staged.
//  3. After directReads reads, with staged output, or in order to move, a duplicate goes to gnet. The connection is served meanwhile.
//  4. When the duplicate has arrived, the connection changes over to it. Only then it may move, or join a ring.

// directReads is more than most connections have that are opened for one web page.
const directReads = 16

// A directSocket is the state of a direct connection. Owned by the loop from step 2 on.
type directSocket struct {
	attachment  netpoll.PollAttachment
	reads       int
	isEnrolling bool
}

// acceptedConns are the connections of a loop between steps 1 and 2. Safe for concurrent use.
type acceptedConns struct {
	mu    sync.Mutex // guards conns
	conns []*Conn
}

// placeDirect is step 1.
func (s *Server) placeDirect(c *Conn) {
	select {
	case s.unadmitted <- struct{}{}:
	case <-s.stopAccepting:
		closeSocket(c.fd)
		return
	}
	l := s.leastBusy()
	c.loop, c.home, c.direct = l, l, &directSocket{}
	c.direct.attachment = netpoll.PollAttachment{FD: c.fd, Callback: func(int, netpoll.IOEvent, netpoll.IOFlags) error {
		l.serveDirect(c)
		l.waitAfterRead()
		return nil
	}}
	s.publishTo(l)
	l.accepted.mu.Lock()
	defer l.accepted.mu.Unlock()
	if err := l.poller.AddReadWrite(&c.direct.attachment, false); err != nil {
		closeSocket(c.fd)
		l.uncount()
		<-s.unadmitted
		s.acceptLog.warn(s.log, "connection not taken over", err)
		return
	}
	l.accepted.conns = append(l.accepted.conns, c)
}

// admitAccepted opens the sessions of step 2, and reports whether there were any.
func (l *loop) admitAccepted() bool {
	l.accepted.mu.Lock()
	conns := l.accepted.conns
	l.accepted.conns = nil
	l.accepted.mu.Unlock()
	busy := l.busy
	l.busy = true
	for _, c := range conns {
		<-l.server.unadmitted
		c.activeWindow = l.window
		c.become(connOpen)
		l.link(c)
		l.dozer.learn(c)
		if err := l.poller.ModRead(&c.direct.attachment, false); err != nil {
			c.fail(err)
		} else {
			l.admit(c)
		}
	}
	l.busy = busy
	l.settle()
	return len(conns) > 0
}

// serveDirect is called for any event of a socket that was direct when the event was fetched.
func (l *loop) serveDirect(c *Conn) {
	defer l.dozeLater()
	if c.direct != nil && c.state == connArriving {
		l.admitAccepted()
	}
	if c.direct == nil || c.readingPaused {
		return
	}
	l.dozer.learn(c)
	switch data, errno := l.readSocket(c); {
	case errno == unix.EAGAIN, errno == unix.EINTR:
	case len(data) == 0:
		l.endDirect(c, errno)
	case c.state == connOpen:
		if c.direct.reads++; c.direct.reads%directReads == 0 {
			c.enroll()
		}
		l.receive(c, data)
	}
}

// readSocket reads without gnet. The bytes are borrowed until the next call.
func (l *loop) readSocket(c *Conn) ([]byte, unix.Errno) {
	if l.input == nil {
		l.input = make([]byte, l.server.readBytes)
	}
	n, errno := rawconn.Receive(c.fd, l.input)
	return l.input[:n], errno
}

// endDirect is called at the end of the input, or for an error. A half-closed connection goes on as in halfclose.go.
func (l *loop) endDirect(c *Conn, errno unix.Errno) {
	c.unwatchDirect()
	l.busy = true
	if errno == 0 {
		c.endInput()
	} else if l.release(); errno == unix.EPIPE {
		c.fail(c.closeReason(io.EOF))
	} else {
		c.fail(c.closeReason(os.NewSyscallError("read", errno)))
	}
	l.busy = false
	l.settle()
}

// unwatchDirect leaves the connection its descriptor, for which no more events come.
func (c *Conn) unwatchDirect() {
	if l := c.loop; c.direct != nil {
		_ = l.poller.unwatch(c.fd) // which fails while reading is paused
		l.dozer.forget(c)
		c.direct.attachment.Callback = func(int, netpoll.IOEvent, netpoll.IOFlags) error { return nil }
		l.closed, c.direct = append(l.closed, c.direct), nil
	}
}

// enroll is step 3. After a failure the connection stays direct.
func (c *Conn) enroll() {
	s, l, d := c.loop.server, c.loop, c.direct
	if d == nil || d.isEnrolling || c.state != connOpen || c.readingPaused {
		return
	}
	nc, err := s.duplicate(c)
	if err != nil {
		return
	}
	t := &transit{c: c, wasDirect: true}
	if t.begin(nc) != nil {
		nc.Close()
		return
	}
	d.isEnrolling = true
	s.enrolling.Go(func() {
		if t.wait() != nil {
			_ = l.post(funcRun{l, func() { d.isEnrolling = false }}) // a stopped loop has no connections
		}
	})
}

// changeOver is step 4. It reports false if the duplicate is of no use any more.
func (c *Conn) changeOver(gc gnet.Conn) bool {
	if c.direct == nil {
		return false
	}
	if c.direct.isEnrolling = false; c.readingPaused {
		return false
	}
	c.unwatchDirect()
	closeSocket(c.fd)
	c.attach(gc)
	c.loop.backend.SetFD(c.session, c.fd)
	return true
}

// attachment is what the poller knows the connection by; nil after the end of the input.
func (c *Conn) attachment() *netpoll.PollAttachment {
	switch {
	case c.direct != nil:
		return &c.direct.attachment
	case c.gc != nil:
		return attachmentOf(c.gc)
	}
	return nil
}
