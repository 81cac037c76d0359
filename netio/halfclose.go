package netio

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"hyperkv/internal/rawconn"
)

// A client that has closed its sending side may still read, but gnet closes a socket when it reads
// the end of the stream. So a connection with something left to say goes on without gnet, on a
// duplicate of the descriptor: what the kernel does not take is staged, and the slow list sends it.
// A client that has closed both sides looks the same, until a write to it fails.

// isEndOfInput says whether gnet closes a connection because it has read the end of the stream.
// Of a broken socket it says io.EOF as well, but not as the result of a call.
func isEndOfInput(err error) bool {
	var call *os.SyscallError
	return errors.As(err, &call) && errors.Is(call.Err, io.EOF)
}

// endInput tells the session, once, that nothing follows. The loop is busy.
func (c *Conn) endInput() {
	if c.inputEnded {
		return
	}
	c.inputEnded = true
	if c.state == connOpen {
		c.err = io.EOF
		c.session.InputEnded()
	}
}

// takeOver is called before gnet closes its descriptor at the end of the input, and says whether
// the connection goes on without it. The loop is busy.
func (c *Conn) takeOver() bool {
	c.takeBackOutput()
	c.gc = nil
	c.endInput()
	if c.state >= connEnding {
		return false
	}
	fd, err := unix.FcntlInt(uintptr(c.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		s := c.loop.server
		s.acceptLog.warn(s.log, "connection closed before its last replies", os.NewSyscallError("fcntl", err))
		c.sendStaged()
		return false
	}
	c.fd = fd
	if c.staged.bytes > 0 {
		c.loop.watch(c)
	}
	return true
}

// takeBackOutput moves what gnet has not sent to the front of what is staged.
func (c *Conn) takeBackOutput() {
	if c.gc == nil || c.gc.OutboundBuffered() == 0 {
		return
	}
	buffer := outboundBuffer(c.gc)
	pieces, _ := buffer.Peek(-1) // only asking for more than there is fails
	var front stage
	for _, p := range pieces {
		front.add(p)
	}
	buffer.Release()
	c.staged.prepend(front)
}

// sendStaged gives the kernel as much as it takes, and reports whether that was anything.
func (c *Conn) sendStaged() (moved bool) {
	for c.staged.bytes > 0 {
		switch n, errno := rawconn.Send(c.fd, c.staged.front()); errno {
		case 0:
			c.staged.discard(n)
			moved = true
		case unix.EINTR:
		case unix.EAGAIN, unix.ENOBUFS:
			return moved
		default:
			c.fail(os.NewSyscallError("send", errno))
			return moved
		}
	}
	return moved
}
