package netio

import (
	"errors"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"

	"hyperkv/internal/invariant"
	"hyperkv/internal/rawconn"
)

// connState is where a connection is in its life, and what may be done with it there.
//
//	accepted ──► arriving ──► open ──Close──► answering ──► lingering ──► ending ──► gone
//	                ▲           │
//	                └── moves ──┘
//
// Close leaves out what there is nothing to do for. CloseNow and a write that fails lead
// to ending at once, and a socket that breaks, to gone. The end of the client's input changes
// no state: see halfclose.go.
type connState uint8

const (
	// connArriving: on its way to its loop, from the listener or from another loop. Nobody
	// may use it, and gnet has no connection for it.
	connArriving connState = iota
	// connOpen: Feed and Write.
	connOpen
	// connAnswering: neither of them any more. Its replies in the outbox are still written.
	connAnswering
	// connLingering: the outbox has no reply of it. What its client has not taken yet leaves.
	connLingering
	// connEnding: nothing leaves any more. It is on loop.ending, and its socket about to be closed.
	connEnding
	// connGone: the socket is closed, and gnet's connection must not be used. It is on
	// loop.ending until its session knows.
	connGone
)

// connFollowers says which states may follow each.
var connFollowers = [...][]connState{
	connArriving:  {connOpen, connGone},
	connOpen:      {connArriving, connAnswering, connLingering, connEnding, connGone},
	connAnswering: {connLingering, connEnding, connGone},
	connLingering: {connEnding, connGone},
	connEnding:    {connGone},
	connGone:      {},
}

// Conn is one client's socket. Owned by its loop: every method is called on the
// loop's goroutine.
//
// Bytes leave in the order of the Writes. They are in one of three places, each
// used only when the one before it is full:
//
//	kernel's socket buffer ◄── gnet's buffer, at most about aheadBytes ◄── staged
//
// gnet empties its buffer by itself when the socket becomes writable, but tells
// nobody; so whatever is staged, and whoever waits for the output to shrink, is
// looked after by the loop's slow list (slow.go), which polls while it is not empty.
type Conn struct {
	loop    *loop
	home    *loop         // on which it was placed when it was new; immutable
	gc      gnet.Conn     // nil while it is arriving, direct or gone, and after takeOver
	direct  *directSocket // see direct.go
	session Session       // nil until Loop.Open accepted it, and after Session.Closed
	records *records      // nil without TLS

	fd            int
	slot          int // index in loop.conns
	remote, local string
	unix          bool
	relay         *Relay

	state         connState
	orderly       orderlyClose
	inputEnded    bool   // the client sends nothing more
	readingPaused bool   // see backpressure.go
	onSlowList    bool   // it is on loop.slow
	maybeUnsent   bool   // something was queued, and Unsent may still count it
	activeWindow  uint32 // the loop's window in which it has sent something last
	err           error  // why it ended, for Session.Closed

	readsOnUnusedLoop uint8 // up to gatherReads

	membership membership // in the loop's ring
	eventKey   uintptr    // in the dozer of its loop, or 0

	outboxReplies    int // replies in the outbox
	outboxBytes      int // of them
	uncommittedBytes int // of those that wait for a ticket
	staged           stage
	lingerUntil      time.Time // when a lingering connection stops waiting for its reader

	lastUnsent int // at the last walk of the slow list
	drainBelow int
	drained    func()
}

// become changes the state.
func (c *Conn) become(next connState) {
	invariant.Assert(slices.Contains(connFollowers[c.state], next), "a connection's states follow each other as drawn")
	c.state = next
}

const (
	// aheadBytes is how much is put into gnet's buffer, which looks at all of it
	// each time the socket becomes writable.
	aheadBytes = 512 << 10

	// lingerMax bounds the time that a closed connection waits for its reader to
	// take the last replies. After that they are dropped. For a client whose input has
	// ended it counts from when it last took some.
	lingerMax = 5 * time.Second
)

// Write sends p, now or at the end of the loop's round, or queues what the kernel does
// not take; it never blocks. p is borrowed until Write returns. After Close or a lost
// connection it does nothing.
func (c *Conn) Write(p []byte) { c.reply(p, replyWrite) }

// WriteAnyway is Write for what promises nothing: it leaves also when nothing can be
// promised.
func (c *Conn) WriteAnyway(p []byte) { c.reply(p, replyRead) }

// WriteWithoutCommit is Write for what neither promises nor shows any data: it waits only for the connection's earlier replies.
func (c *Conn) WriteWithoutCommit(p []byte) { c.reply(p, replyNoData) }

func (c *Conn) reply(p []byte, kind replyKind) {
	if c.state != connOpen || len(p) == 0 {
		return
	}
	c.loop.noteWrite(c)
	if c.loop.hold(c, p, kind) {
		return
	}
	switch t := c.loop.commit(kind); {
	case !t.decided() || c.uncommittedBytes > 0:
		c.loop.promise(c, p, kind, t)
	case t == Never && kind == replyWrite:
		c.fail(errNotCommitted)
	default:
		c.write(p)
	}
}

// errNotCommitted ends a connection whose replies may not leave.
var errNotCommitted = errors.New("what the replies promise cannot be kept")

// write is Write without the outbox.
func (c *Conn) write(p []byte) {
	switch {
	case c.state != connOpen && c.state != connAnswering:
	case c.records != nil:
		c.seal(p)
	default:
		c.transmit(p)
	}
}

// transmit gives the kernel what the client is to read next.
func (c *Conn) transmit(p []byte) {
	if c.maybeUnsent {
		if c.Unsent() > 0 {
			c.queue(p)
			return
		}
		c.maybeUnsent = false
	}
	for {
		n, errno := rawconn.Send(c.fd, p)
		if n == len(p) {
			return
		}
		p = p[n:]
		switch errno {
		case 0, unix.EAGAIN, unix.ENOBUFS:
			c.queue(p)
			return
		case unix.EINTR:
		default:
			c.fail(os.NewSyscallError("send", errno))
			return
		}
	}
}

// queue keeps p behind everything that was queued before.
func (c *Conn) queue(p []byte) {
	c.maybeUnsent = true
	if c.staged.bytes == 0 && c.sendsByGnet() {
		if room := aheadBytes - c.gc.OutboundBuffered(); room > 0 {
			n := min(room, len(p))
			if !c.handOver(p[:n]) {
				return
			}
			p = p[n:]
		}
	}
	if len(p) > 0 {
		c.enroll()
		c.staged.add(p)
		c.loop.watch(c)
	}
}

// handOver gives p to gnet, which tries the kernel first if it holds nothing, and
// reports whether the connection survived that.
func (c *Conn) handOver(p []byte) bool {
	c.leaveRing()
	if _, err := c.gc.Write(p); err != nil {
		c.fail(err) // gnet has closed the socket and called OnClose already
	}
	return c.state < connEnding
}

// pump moves staged bytes into gnet's buffer as far as there is room, and reports
// whether any moved.
func (c *Conn) pump() (moved bool) {
	if !c.sendsByGnet() {
		return c.sendStaged()
	}
	for c.staged.bytes > 0 && c.gc.OutboundBuffered() < aheadBytes {
		if !c.handOver(c.staged.front()) {
			return true
		}
		c.staged.pop()
		moved = true
	}
	return moved
}

// Unsent is the number of bytes accepted by Write and not yet taken by the kernel,
// less what waits for the end of the loop's round.
func (c *Conn) Unsent() int {
	if c.gc == nil {
		return c.staged.bytes
	}
	return c.staged.bytes + c.gc.OutboundBuffered()
}

// Waiting is Unsent with what waits in the outbox.
func (c *Conn) Waiting() int { return c.Unsent() + c.outboxBytes }

// Close ends the connection once the kernel has taken what is queued. A reader that
// does not take it within lingerMax loses it. No Feed follows; Closed does.
func (c *Conn) Close() {
	if c.state != connOpen {
		return
	}
	c.ResumeReading() // input is discarded from now on: the client may not read before it has sent everything
	c.loop.release()
	if c.state != connOpen {
		return // a write has failed
	}
	if c.outboxReplies > 0 {
		c.become(connAnswering)
		return
	}
	c.linger()
}

// linger goes on with Close when the outbox has no reply of the connection any more.
func (c *Conn) linger() {
	c.sealEnd()
	if c.state >= connEnding {
		return // a write has failed
	}
	now := c.loop.server.clock.Now()
	c.lingerUntil = now.Add(lingerMax)
	if c.Unsent() == 0 && !c.awaitsClientClose(now) {
		c.loop.end(c, connEnding)
		return
	}
	c.become(connLingering)
	c.drained = nil
	c.loop.watch(c)
}

// CloseNow ends the connection and drops what the kernel does not take at once.
func (c *Conn) CloseNow() {
	if c.state == connOpen {
		c.loop.release()
	}
	if c.state >= connEnding {
		return
	}
	if c.Unsent() == 0 {
		c.sealEnd()
	}
	if c.Unsent() > 0 {
		// gnet would still offer its buffer to the kernel.
		_ = unix.Shutdown(c.fd, unix.SHUT_RDWR)
	}
	c.staged.drop()
	c.loop.end(c, connEnding)
}

// closeSocket closes the descriptor, whoever has it.
func (c *Conn) closeSocket() {
	if c.gc == nil {
		c.unwatchDirect()
		closeSocket(c.fd)
		return
	}
	_ = c.loop.el.Close(c.gc) // calls OnClose
}

// fail ends a connection that can no longer be written to.
func (c *Conn) fail(err error) {
	if c.err == nil {
		c.err = err
	}
	c.staged.drop()
	c.loop.end(c, connEnding)
}

// NotifyDrained calls f on the loop once fewer than below bytes are waiting, also if
// that is so already, but not before the session has returned. One f is kept, the
// latest; a connection that closes forgets it.
func (c *Conn) NotifyDrained(below int, f func()) {
	if c.state != connOpen {
		return
	}
	c.drainBelow, c.drained = below, f
	if c.Waiting() < below {
		c.loop.due = append(c.loop.due, c)
		return
	}
	c.loop.watch(c)
}

// callDrained calls the function that waits for the output to shrink, if it did.
func (c *Conn) callDrained() bool {
	f := c.drained
	if f == nil || c.state != connOpen || c.Waiting() >= c.drainBelow {
		return false
	}
	c.drained = nil
	f()
	return true
}

// RemoteAddr is the client's address as CLIENT LIST shows it: host:port, or the
// socket's path and port 0.
func (c *Conn) RemoteAddr() string { return c.remote }

// LocalAddr is the address the client connected to, written as RemoteAddr is.
func (c *Conn) LocalAddr() string { return c.local }

// FD is the socket's descriptor. It may belong to another connection after Closed.
func (c *Conn) FD() int { return c.fd }

// Unix says whether the client came by the unix socket.
func (c *Conn) Unix() bool { return c.unix }

// SetKeepAlive sets TCP keepalive for this connection; 0 turns it off.
func (c *Conn) SetKeepAlive(seconds int) {
	if c.unix || c.attachment() == nil {
		return
	}
	if err := setKeepAlive(c.fd, seconds); err != nil {
		c.loop.server.log.Debug("keepalive", "remote", c.remote, "err", err)
	}
}

// closeReason turns what ended the connection into what Closed is told.
func (c *Conn) closeReason(err error) error {
	if c.err != nil {
		return c.err
	}
	if c.state != connOpen {
		return nil
	}
	if errors.Is(err, syscall.ECONNRESET) {
		return io.EOF
	}
	return err
}
