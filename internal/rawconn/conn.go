package rawconn

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// A conn is a TCP connection with raw reads and writes. Deadlines and errors are those of net. Safe for concurrent use.
type conn struct {
	net.Conn
	raw              syscall.RawConn
	reading, writing transfer
}

// A transfer is the state of one Read or Write, kept here so that a call allocates nothing.
type transfer struct {
	mu    sync.Mutex // held during the call
	try   func(fd uintptr) (isOver bool)
	bytes []byte
	done  int
	errno syscall.Errno
}

// Wrap returns a connection that uses Send and Receive, if c is a TCP connection, and otherwise c.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &conn{Conn: c, raw: raw}
	wrapped.reading.try, wrapped.writing.try = wrapped.reading.receive, wrapped.writing.send
	return wrapped
}

func (t *transfer) receive(fd uintptr) bool {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		t.done, t.errno = Receive(int(fd), t.bytes[:min(len(t.bytes), BytesMax)])
	}
	return t.errno != syscall.EAGAIN
}

func (t *transfer) send(fd uintptr) bool {
	for t.errno = 0; t.done < len(t.bytes) && (t.errno == 0 || t.errno == syscall.EINTR); {
		var n int
		n, t.errno = Send(int(fd), t.bytes[t.done:])
		t.done += n
	}
	return t.errno != syscall.EAGAIN
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.run("read", &c.reading, c.raw.Read, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) { return c.run("write", &c.writing, c.raw.Write, p) }

func (c *conn) run(op string, t *transfer, await func(func(fd uintptr) bool) error, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes, t.done = p, 0
	err := await(t.try)
	t.bytes = nil
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		failed.Op = op
	} else if err == nil && t.errno != 0 {
		err = &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.done, err
}

// A Listener wraps the connections that it accepts.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return Wrap(c), err
}
