//go:build linux

package stress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/client"
	"hyperkv/resp"
)

// replyPatience only ends a hang.
const replyPatience = 20 * time.Second

type command = []string

// A reply has an error if the server has answered with one, or has not answered.
type reply struct {
	resp.Value
	err error
}

func (r reply) String() string {
	if r.err != nil {
		return r.err.Error()
	}
	return r.Value.String()
}

// isRefusal reports whether the server has answered with an error.
func (r reply) isRefusal() bool { return r.Err() != nil }

// withItemRefusal returns the first error among a reply's elements in place of the reply. BF.INSERT and EXEC refuse item by item.
func (r reply) withItemRefusal() reply {
	for _, element := range r.Elems {
		if err := element.Err(); err != nil {
			return reply{element, err}
		}
	}
	return r
}

// saysFull reports whether a write was refused for memory or disk space.
func (r reply) saysFull() bool {
	return r.isRefusal() && (strings.Contains(r.Text(), "OOM ") || strings.Contains(r.Text(), "MISCONF "))
}

// A connection dials whenever it has no socket, and never sends a command twice. Owned by one goroutine.
type connection struct {
	ctx    context.Context
	server *server
	conn   *client.Conn
}

var errNotSent = errors.New("not sent")

func (s *server) connect(ctx context.Context) *connection { return &connection{ctx: ctx, server: s} }

func (c *connection) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

func (c *connection) dial() (err error) {
	if c.conn == nil {
		o := client.Options{Network: "tcp", Address: c.server.address(), Database: c.server.world.database, Patience: replyPatience}
		if c.conn, err = client.Dial(c.ctx, o); err != nil {
			return fmt.Errorf("%w: %w", errNotSent, err)
		}
	}
	return nil
}

func (c *connection) do(words ...string) reply { return c.pipeline(words)[0] }

func (c *connection) pipeline(commands ...command) []reply {
	err := c.dial()
	if err == nil {
		var request []byte
		for _, words := range commands {
			request = resp.AppendCommandString(request, words...)
		}
		_, err = c.conn.Write(request)
	}
	replies := make([]reply, len(commands))
	for i := range replies {
		if replies[i].err = err; err == nil {
			if replies[i] = c.receive(); !replies[i].isRefusal() {
				err = replies[i].err
			}
		}
	}
	if err != nil {
		c.close()
	}
	return replies
}

func (c *connection) receive() (r reply) {
	frame, err := c.conn.ReceiveRaw()
	if err != nil {
		return reply{err: err}
	}
	if r.Value, _, r.err = resp.ReadValue(bytes.Clone(frame)); r.err == nil {
		r.err = r.Err()
	}
	return r
}

func firstError(replies []reply) error {
	for _, r := range replies {
		if r.err != nil {
			return r.err
		}
	}
	return nil
}

// ask sends one command on a connection of its own.
func (s *server) ask(words ...string) reply {
	c := s.connect(s.world.ctx)
	defer c.close()
	return c.do(words...)
}

// info returns a number of INFO.
func (s *server) info(section, name string) (int64, error) {
	r := s.ask("INFO", section)
	if r.err != nil {
		return 0, r.err
	}
	return numberIn(r.Text(), name)
}

// numberIn reads a line such as "name: 12 kB", as INFO and /proc have them.
func numberIn(text, name string) (n int64, err error) {
	_, rest, _ := strings.Cut("\n"+text, "\n"+name+":")
	if _, err = fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return n, nil
}

func itoa(n int) string { return strconv.Itoa(n) }
