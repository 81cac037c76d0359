package client

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"hyperkv/internal/longcopy"
	"hyperkv/internal/tlsconfig"
	"hyperkv/resp"
)

// A Conn is a connection to a server. What sends and what reads belong to one goroutine each,
// which may be the same; Close is for everybody.
type Conn struct {
	socket        net.Conn
	ctx           context.Context // of the one who dialled
	forgetContext func() bool
	patience      time.Duration
	replyBytesMax int

	command []byte // reused by Send

	// received[taken:] has come and was not returned yet.
	received []byte
	taken    int
}

const (
	// writeBytesMax is how much the server has to take before patience begins anew.
	writeBytesMax = 256 << 10
	// readBytesMin is the room that every read finds.
	readBytesMin = 16 << 10
)

// New makes a client of a connection, which it then owns. It waits for ever; see SetPatience.
func New(socket net.Conn) *Conn { return newConn(context.Background(), socket) }

func newConn(ctx context.Context, socket net.Conn) *Conn {
	stopWaiting := func() { _ = socket.SetDeadline(longAgo) }
	return &Conn{socket: socket, ctx: ctx, forgetContext: context.AfterFunc(ctx, stopWaiting)}
}

// longAgo is a deadline that is over.
var longAgo = time.Unix(1, 0)

// Close ends the connection, and whoever waits for the server.
func (c *Conn) Close() error {
	c.forgetContext()
	return c.socket.Close()
}

// CloseWrite tells the server that no more commands follow. Replies can still be read.
func (c *Conn) CloseWrite() error {
	socket, can := c.socket.(interface{ CloseWrite() error })
	if !can {
		return errors.ErrUnsupported
	}
	return socket.CloseWrite()
}

// Release gives the socket away, or the TLS that is spoken on it: the Conn is over.
func (c *Conn) Release() net.Conn {
	c.forgetContext()
	return c.socket
}

// SetPatience changes how long the server may be silent from now on, 0 is for ever. Nobody may be
// sending or reading.
func (c *Conn) SetPatience(patience time.Duration) { c.patience = patience }

// SetReplyBytesMax changes the bound of a reply, as Options.ReplyBytesMax. Nobody may be reading.
func (c *Conn) SetReplyBytesMax(n int) { c.replyBytesMax = n }

// waitAgain starts the time for which the server may be silent; setDeadline is that of the socket.
func (c *Conn) waitAgain(setDeadline func(time.Time) error) error {
	var end time.Time
	if c.patience > 0 {
		end = time.Now().Add(c.patience)
	}
	if err := setDeadline(end); err != nil {
		return err
	}
	if c.ctx.Err() != nil { // the deadline that it set may just have been overwritten
		return setDeadline(longAgo)
	}
	return nil
}

// Do sends a command and waits for its reply, which is borrowed until the next. An error that the
// server answers is returned as a resp.Error. Nothing else may be on its way.
func (c *Conn) Do(args ...string) (resp.Value, error) {
	if err := c.Send(args...); err != nil {
		return resp.Value{}, err
	}
	v, err := c.Receive()
	if err == nil {
		err = v.Err()
	}
	return v, err
}

// Send sends a command.
func (c *Conn) Send(args ...string) error {
	c.command = resp.AppendCommandString(c.command[:0], args...)
	_, err := c.Write(c.command)
	return err
}

// Write sends bytes as they are. Who has many commands collects them in a bufio.Writer before it.
func (c *Conn) Write(p []byte) (n int, err error) {
	for n < len(p) {
		if err := c.waitAgain(c.socket.SetWriteDeadline); err != nil {
			return n, err
		}
		some, err := c.socket.Write(p[n:min(len(p), n+writeBytesMax)])
		if n += some; err != nil {
			return n, err
		}
	}
	return n, nil
}

// Receive waits for the next reply, which is borrowed until the one after it. Errors of the server
// are replies.
func (c *Conn) Receive() (resp.Value, error) {
	raw, err := c.ReceiveRaw()
	if err != nil {
		return resp.Value{}, err
	}
	v, _, err := resp.ReadValue(raw)
	return v, err
}

// An UnreadableError is about something that was sent in place of a reply.
type UnreadableError struct {
	Bytes []byte // what came, borrowed until the next reply
	Err   error
}

func (e *UnreadableError) Error() string { return e.Err.Error() }
func (e *UnreadableError) Unwrap() error { return e.Err }

var errTooLong = errors.New("it is too long")

// ReceiveRaw is Receive for the bytes of a reply.
func (c *Conn) ReceiveRaw() ([]byte, error) {
	for {
		arrived := c.received[c.taken:]
		n, err := resp.SkipValue(arrived)
		if err == nil && n == 0 && c.replyBytesMax > 0 && len(arrived) > c.replyBytesMax {
			err = errTooLong
		}
		if err != nil {
			return nil, &UnreadableError{arrived, err}
		}
		if n > 0 {
			if c.taken += n; n >= longcopy.HugeBytes { // an idle connection must not keep such a buffer
				c.received, c.taken = longcopy.Append(nil, arrived[n:]), 0
				longcopy.Freeze(arrived[:n])
			}
			return arrived[:n], nil
		}
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// fill waits for more of a reply. The buffer doubles while the reply does not fit, so that the
// beginning of a long one is looked at only a few times.
func (c *Conn) fill() error {
	c.received = c.received[:longcopy.Copy(c.received, c.received[c.taken:])]
	c.taken = 0
	held := len(c.received)
	if held >= longcopy.HugeBytes { // one read brings much less
		c.received = longcopy.Grow(c.received, readBytesMin)
	} else if cap(c.received)-held < readBytesMin || held > cap(c.received)/2 {
		c.received = longcopy.WithCapacity(c.received, 2*cap(c.received)+readBytesMin)
	}
	n, err := c.readSocket(c.received[held:cap(c.received)])
	c.received = c.received[:held+n]
	if n > 0 {
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// Read reads what follows the last reply, for what is not sent as replies are.
func (c *Conn) Read(p []byte) (int, error) {
	if c.taken < len(c.received) {
		n := copy(p, c.received[c.taken:])
		c.taken += n
		return n, nil
	}
	return c.readSocket(p)
}

func (c *Conn) readSocket(p []byte) (int, error) {
	if err := c.waitAgain(c.socket.SetReadDeadline); err != nil {
		return 0, err
	}
	n, err := c.socket.Read(p)
	if err != nil && err != io.EOF {
		err = tlsconfig.OfServer(err) // a server may look at a certificate when hands have been shaken
	}
	return n, err
}
