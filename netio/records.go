package netio

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"time"
)

// records are the side of a TLS connection that its client sees. crypto/tls takes them for its
// socket: while hands are shaken they are one, on a goroutine that may wait (handshake.go).
// From then on they are in memory, and owned by the loop of the connection: what has arrived is
// opened there and then, and what is to leave is sealed right before it does, so that neither
// waits for anything.
//
//	kernel ──► arrived ──► crypto/tls ──► loop.text ──► Session.Feed
//	kernel ◄── Conn.transmit ◄── loop.sealed ◄── crypto/tls ◄── Conn.write
//
// Records are numbered, and a client takes them in their order only. So they are sealed behind
// the outbox, where the order of replies is that in which they leave, and what TLS says of its
// own accord goes the same way.
type records struct {
	tls       *tls.Conn
	conn      *Conn
	handshake *handshake // nil once it is over
	arrived   []byte     // not looked at; borrowed from gnet while they are opened
}

const (
	// sealBytes is how much is sealed before it is given to the kernel: with what TLS adds
	// it is just below rawconn.BytesMax.
	sealBytes = 3 << 14
	// recordBytes is the most that one record brings.
	recordBytes = 1 << 14
)

// errNoneLeft says that all that has arrived was read. crypto/tls goes on after an error that is
// temporary, and keeps the beginning of a record until the rest is there.
var errNoneLeft net.Error = noneLeft{}

type noneLeft struct{}

func (noneLeft) Error() string   { return "nothing else has arrived" }
func (noneLeft) Timeout() bool   { return true }
func (noneLeft) Temporary() bool { return true }

// Read implements net.Conn.
func (r *records) Read(p []byte) (int, error) {
	if r.handshake != nil {
		return r.handshake.read(p)
	}
	if len(r.arrived) == 0 {
		return 0, errNoneLeft
	}
	n := copy(p, r.arrived)
	r.arrived = r.arrived[n:]
	return n, nil
}

// Write implements net.Conn. It takes everything: crypto/tls does not go on after an error.
func (r *records) Write(p []byte) (int, error) {
	if r.handshake != nil {
		return r.handshake.write(p)
	}
	l := r.conn.loop
	l.sealed = append(l.sealed, p...)
	return len(p), nil
}

// Close implements net.Conn: crypto/tls calls it when a handshake takes too long.
func (r *records) Close() error { return r.handshake.socket.Close() }

// What crypto/tls does not need of a socket.
func (*records) LocalAddr() net.Addr              { return nil }
func (*records) RemoteAddr() net.Addr             { return nil }
func (*records) SetDeadline(time.Time) error      { return nil }
func (*records) SetReadDeadline(time.Time) error  { return nil }
func (*records) SetWriteDeadline(time.Time) error { return nil }

// feed hands the session what its client has sent.
func (c *Conn) feed(data []byte) {
	if c.records == nil {
		c.session.Feed(data)
		return
	}
	c.records.arrived = data
	for c.state == connOpen && c.open() {
	}
	c.records.arrived = nil
}

// open opens the records that have arrived, as many as there is room for, hands over what they
// say, and reports whether there may be more.
func (c *Conn) open() (more bool) {
	l := c.loop
	if l.text == nil {
		l.text = make([]byte, l.server.readBytes+recordBytes) // a read, and the record that it completes
	}
	n, some, err := 0, 0, error(nil)
	for err == nil && n < len(l.text) {
		some, err = c.records.tls.Read(l.text[n:])
		n += some
	}
	c.transmitSealed() // new keys are answered, and so is nonsense
	if n > 0 && c.state == connOpen {
		l.feed(c, l.text[:n])
	}
	switch {
	case err == nil:
		return true
	case err == errNoneLeft, c.state != connOpen:
	case err == io.EOF: // the client has said that nothing follows, and may still read
		c.endInput()
	default:
		l.server.log.Debug("TLS connection broken", "remote", c.remote, "err", err)
		c.fail(err)
	}
	return false
}

// seal sends p in records.
func (c *Conn) seal(p []byte) {
	for len(p) > 0 && c.state < connEnding {
		n := min(len(p), sealBytes)
		if _, err := c.records.tls.Write(p[:n]); err != nil {
			c.fail(err)
			return
		}
		c.transmitSealed()
		p = p[n:]
	}
}

// sealEnd tells the client that nothing follows: otherwise it cannot know whether somebody on
// the way has cut the connection.
func (c *Conn) sealEnd() {
	if c.records != nil {
		_ = c.records.tls.CloseWrite()
		c.transmitSealed()
	}
}

// transmitSealed sends the records that are ready.
func (c *Conn) transmitSealed() {
	l := c.loop
	if len(l.sealed) == 0 {
		return
	}
	p := l.sealed
	l.sealed = nil // a write that fails may lead back here
	c.transmit(p)
	l.sealed = p[:0]
}

// TLS says whether the client speaks TLS.
func (c *Conn) TLS() bool { return c.records != nil }

// Certificate is what the client has shown of itself, nil if it has not.
func (c *Conn) Certificate() *x509.Certificate {
	if c.records == nil {
		return nil
	}
	if shown := c.records.tls.ConnectionState().PeerCertificates; len(shown) > 0 {
		return shown[0]
	}
	return nil
}
