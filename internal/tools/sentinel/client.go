package sentinel

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"hyperkv/resp"
)

const (
	// commandBytesMax is the longest command. A client that sends a longer one gets an error, and is closed.
	commandBytesMax = 32 << 10
	readBytes       = 1 << 10
	// stallMax is how long a client may take for the TLS handshake, or leave a write blocked, before it is closed.
	stallMax = 10 * time.Second

	errTooLong resp.Error = "ERR Protocol error: the command is too long for the Sentinel port"
)

// A client is one connection. Its goroutine reads and answers commands; a subscriber has a second one for events.
type client struct {
	server *Server
	id     int64
	conn   net.Conn
	ctx    context.Context
	hangUp context.CancelFunc // closes the socket; safe for concurrent use
	events chan event

	// mu is held for a whole command or event, and guards the fields below.
	mu            sync.Mutex
	reply         resp.Writer
	authenticated bool
	closing       bool // behind the reply
	name          string
	subscriptions subscriptions
	// isGoRedis and hasLookedUp are for goredis.go.
	isGoRedis, hasLookedUp bool
	// isOtherLibrary and countedHost are for hosts.go.
	isOtherLibrary bool
	countedHost    netip.Addr
}

func newClient(s *Server, socket net.Conn, id int64) *client {
	c := &client{server: s, id: id, conn: socket, events: make(chan event, eventsMax), reply: resp.Writer{Proto: 2}, authenticated: s.o.Password == ""}
	if s.o.TLS != nil {
		c.conn = tls.Server(socket, s.o.TLS())
	}
	c.ctx, c.hangUp = context.WithCancel(s.ctx)
	context.AfterFunc(c.ctx, func() { _ = socket.Close() })
	return c
}

// serve returns when the connection has ended.
func (c *client) serve() {
	defer c.releaseHost()
	defer c.hangUp()
	defer c.conn.Close()
	if !c.shakeHands() {
		return
	}
	var parser resp.Parser
	var input []byte
	for {
		args, size, err := parser.Next(input, nil, nil)
		if err == nil && (size > commandBytesMax || size == 0 && len(input) > commandBytesMax) {
			err = errTooLong
		}
		switch {
		case err != nil:
			c.respond(func() error { return err })
			return
		case size == 0:
			input = slices.Grow(input, readBytes)
			n, err := c.conn.Read(input[len(input):cap(input)])
			if input = input[:len(input)+n]; n == 0 && err != nil {
				return
			}
		case len(args) > 0 && !c.respond(func() error { return c.execute(args) }):
			return
		default:
			input = input[size:]
		}
	}
}

func (c *client) shakeHands() bool {
	secure, ok := c.conn.(*tls.Conn)
	if !ok {
		return true
	}
	ctx, cancel := context.WithTimeout(c.ctx, stallMax)
	defer cancel()
	err := secure.HandshakeContext(ctx)
	if err != nil {
		c.server.o.Log.Debug("TLS handshake on sentinel_port failed", "remote", c.conn.RemoteAddr().String(), "err", err)
	}
	return err == nil
}

// respond sends what write has put into the reply, or else its error. It reports whether the connection goes on.
func (c *client) respond(write func() error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := write(); err != nil {
		c.reply.Error(err)
	}
	output := c.reply.Buf
	if c.reply.Buf = nil; len(output) > 0 {
		_ = c.conn.SetWriteDeadline(time.Now().Add(stallMax)) // if the socket is closed, the write fails too
		if _, err := c.conn.Write(output); err != nil {
			return false
		}
	}
	return !c.closing
}

// A command is a row of a table of commands or subcommands. Its handler writes nothing before it returns an error.
type command struct {
	// arity counts all words, as in Redis: -n is at least n.
	arity int
	run   func(c *client, args [][]byte) error
	// beforeLogin allows the command without the password, and whileSubscribed to a subscriber that speaks RESP2.
	beforeLogin, whileSubscribed bool
}

func (cmd command) takes(args [][]byte) bool {
	return len(args) == cmd.arity || cmd.arity < 0 && len(args) >= -cmd.arity
}

var commands = map[string]command{
	"auth":         {arity: -2, run: (*client).auth, beforeLogin: true},
	"hello":        {arity: -1, run: (*client).hello, beforeLogin: true},
	"quit":         {arity: -1, run: (*client).quit, beforeLogin: true, whileSubscribed: true},
	"ping":         {arity: -1, run: (*client).ping, whileSubscribed: true},
	"client":       {arity: -2, run: subcommands(clientCommands)},
	"info":         {arity: -1, run: (*client).info},
	"role":         {arity: 1, run: (*client).role},
	"sentinel":     {arity: -2, run: subcommands(sentinelCommands)},
	"subscribe":    {arity: -2, run: subscribe(byChannel), whileSubscribed: true},
	"psubscribe":   {arity: -2, run: subscribe(byPattern), whileSubscribed: true},
	"unsubscribe":  {arity: -1, run: unsubscribe(byChannel), whileSubscribed: true},
	"punsubscribe": {arity: -1, run: unsubscribe(byPattern), whileSubscribed: true},
}

func (c *client) execute(args [][]byte) error {
	name := strings.ToLower(string(args[0]))
	switch cmd, known := commands[name]; {
	case name == "post" || strings.HasPrefix(name, "host:"): // the body of an HTTP request must not run as commands
		c.closing = true
		return nil
	case !known:
		return resp.UnknownCommand(args[0], args[1:])
	case !cmd.takes(args):
		return resp.WrongArity(name)
	case !c.authenticated && !cmd.beforeLogin:
		return resp.ErrNoAuth
	case c.onlyListens() && !cmd.whileSubscribed:
		return resp.NotInSubscribe(name)
	default:
		return cmd.run(c, args)
	}
}

// subcommands is the handler of a command whose second word is looked up in a table.
func subcommands(table map[string]command) func(*client, [][]byte) error {
	return func(c *client, args [][]byte) error {
		parent, name := strings.ToLower(string(args[0])), strings.ToLower(string(args[1]))
		switch cmd, known := table[name]; {
		case !known:
			return resp.UnknownSubcommand(parent, args[1])
		case !cmd.takes(args):
			return resp.WrongArity(parent + "|" + name)
		default:
			return cmd.run(c, args)
		}
	}
}
