package testkit

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// dialPatience bounds connecting; the backlog of a busy server may be full.
const dialPatience = Patience

// A Conn is a client over a connection, which also shows the bytes of a reply.
// Owned by one goroutine.
type Conn struct{ conn *client.Conn }

var _ Client = (*Conn)(nil)

// Dial connects to a server.
func Dial(network, addr string) (*Conn, error) {
	conn, err := client.Dial(context.Background(), client.Options{Network: network, Address: addr, Patience: dialPatience})
	if err != nil {
		return nil, err
	}
	return &Conn{conn}, nil
}

// NewConn makes a client of a connection, which it then owns.
func NewConn(conn net.Conn) *Conn { return &Conn{client.New(conn)} }

// Close ends the session.
func (c *Conn) Close() error { return c.conn.Close() }

// Send implements Client.
func (c *Conn) Send(args ...string) error {
	c.conn.SetPatience(replyPatience)
	return c.conn.Send(args...)
}

// Write sends bytes as they are: several commands at once, or a broken one.
func (c *Conn) Write(p []byte) error {
	c.conn.SetPatience(replyPatience)
	_, err := c.conn.Write(p)
	return err
}

// Receive implements Client.
func (c *Conn) Receive(patience time.Duration) (resp.Value, error) {
	v, _, err := c.Frame(patience)
	return v, err
}

// Frame is Receive that also returns the reply's bytes, which are valid until
// the next call.
func (c *Conn) Frame(patience time.Duration) (resp.Value, []byte, error) {
	c.conn.SetPatience(max(patience, 1)) // 0 would be for ever
	frame, err := c.conn.ReceiveRaw()
	var unreadable *client.UnreadableError
	if errors.As(err, &unreadable) {
		err = fmt.Errorf("reply %.80q: %w", unreadable.Bytes, err)
	}
	if err != nil {
		return resp.Value{}, nil, err
	}
	v, _, err := resp.ReadValue(frame)
	return v, frame, err
}

// Do implements Client.
func (c *Conn) Do(args ...string) (resp.Value, error) {
	if err := c.Send(args...); err != nil {
		return resp.Value{}, err
	}
	return c.Receive(replyPatience)
}
