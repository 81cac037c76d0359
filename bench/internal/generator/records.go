package generator

import (
	"crypto/tls"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// records are what crypto/tls takes for the socket of a loaded connection: the socket itself while
// the connection is opened, which waits, and then its descriptor, which does not.
type records struct {
	net.Conn // nil once it is opened
	tls      *tls.Conn
	fd       int
	sealed   []byte // to be sent
}

// errEmpty is the kind of error after which crypto/tls goes on.
var errEmpty net.Error = empty{}

type empty struct{}

func (empty) Error() string   { return "nothing else has arrived" }
func (empty) Timeout() bool   { return true }
func (empty) Temporary() bool { return true }

// Read implements net.Conn.
func (r *records) Read(p []byte) (int, error) {
	if r.Conn != nil {
		return r.Conn.Read(p)
	}
	n, err := rawRead(r.fd, p)
	switch {
	case err == unix.EAGAIN || err == unix.EINTR:
		return 0, errEmpty
	case err == nil && n == 0:
		return 0, net.ErrClosed
	}
	return n, err
}

// Write implements net.Conn.
func (r *records) Write(p []byte) (int, error) {
	if r.Conn != nil {
		return r.Conn.Write(p)
	}
	r.sealed = append(r.sealed, p...)
	return len(p), nil
}

// SetWriteDeadline implements net.Conn.
func (r *records) SetWriteDeadline(t time.Time) error {
	if r.Conn != nil {
		return r.Conn.SetWriteDeadline(t)
	}
	return nil
}

// read reads what a connection has received, as rawRead does.
func (c *conn) read(p []byte) (int, error) {
	if c.records == nil {
		return rawRead(c.fd, p)
	}
	n, err := c.records.tls.Read(p)
	if err == errEmpty {
		err = unix.EAGAIN
	}
	if n > 0 {
		err = nil
	}
	return n, err
}

// leaving is what the socket is to take: the requests, or the records that they are sealed in.
func (c *conn) leaving() *[]byte {
	if c.records == nil {
		return &c.out
	}
	return &c.records.sealed
}

// seal puts requests into records, if there are any on this connection.
func (c *conn) seal() error {
	if c.records == nil || len(c.out) == 0 {
		return nil
	}
	_, err := c.records.tls.Write(c.out)
	c.out = c.out[:0]
	return err
}
