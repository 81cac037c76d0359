package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/tools/remote"
	"hyperkv/internal/tools/watch"
	"hyperkv/resp"
)

// A session runs commands one after the other, over as many connections as that takes. Its Options name the
// current server, database and protocol, which redirects, SELECT and HELLO change. Owned by the goroutine of Run.
type session struct {
	Options
	printer printer
	// interactive is set at the prompt, where a person reads notes about the connection.
	interactive bool

	conn *client.Conn // nil while not connected
	// abort makes every wait for conn fail. Any goroutine may call abort.
	abort context.CancelFunc
	// answered is set by the first reply of the session.
	answered bool

	// auth is the last AUTH command that succeeded. It replaces Options.Login on later connections.
	auth []string
	tx   transaction
}

const (
	// redirectsMax is how many redirects one command follows. The next redirect is printed as the reply.
	redirectsMax = 16
	// idleReadTimeout is how long the session waits for the rest of what arrived between two commands.
	idleReadTimeout = 50 * time.Millisecond
)

var (
	errInterrupted = errors.New("interrupted")
	errUnanswered  = fmt.Errorf("%w before the reply: the command may have run", errInterrupted)
)

func newSession(o Options) *session {
	return &session{Options: o, printer: printer{format: o.Format, terminal: IsTerminal(o.Out), spacedErrors: o.AsRedisCLI && !o.StopOnError}}
}

// note tells the person at the prompt something that is no reply.
func (s *session) note(format string, args ...any) {
	if s.interactive {
		fmt.Fprintln(s.Err, watch.Printable(fmt.Sprintf(format, args...)))
	}
}

// connect opens a connection. With restore set, the connection gets the session's login, protocol and database.
func (s *session) connect(ctx context.Context, restore bool) error {
	connCtx, abort := context.WithCancel(context.WithoutCancel(ctx)) // the connection outlives the command
	defer context.AfterFunc(ctx, abort)()
	who, setup := s.Login, s.setupCommands()
	if !restore {
		who, setup = remote.Login{}, nil
	}
	conn, err := remote.Dial(connCtx, s.Server, who, s.ConnectTimeout)
	for i := 0; err == nil && i < len(setup); i++ {
		if _, err = conn.Do(setup[i]...); err != nil {
			conn.Close()
			err = fmt.Errorf("%s: %w", setup[i][0], err)
		}
	}
	if err != nil {
		if abort(); ctx.Err() != nil {
			return errInterrupted
		}
		// A message of the server may be part of the error.
		return fmt.Errorf("could not connect to %s: %s", watch.Printable(s.Server.Address), watch.Printable(err.Error()))
	}
	conn.SetPatience(0)
	conn.SetReplyBytesMax(0)
	s.conn, s.abort = conn, abort
	return nil
}

// disconnect closes the connection, and with it any transaction.
func (s *session) disconnect() {
	if s.conn == nil {
		return
	}
	s.conn.Close()
	s.abort()
	s.conn = nil
	s.tx.lost = s.tx.open || s.tx.watching
}

// checkIdle reads what the server has sent since the last reply, and disconnects if the server has closed the connection.
func (s *session) checkIdle() error {
	for s.conn != nil && !s.conn.Quiet() {
		s.conn.SetPatience(idleReadTimeout)
		v, err := s.conn.Receive()
		s.conn.SetPatience(0)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded): // a TLS record without data, or part of a push
			return nil
		case err != nil || v.Kind != resp.KindPush:
			s.disconnect()
			s.note("The server has closed the connection.")
		default:
			if err := s.printPush(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// run sends a command and prints its reply. It returns ErrReply after an error reply.
func (s *session) run(ctx context.Context, args []string) error {
	if err := s.checkIdle(); err != nil {
		return err
	}
	if s.tx.lost {
		return s.runInLostTransaction(args)
	}
	if err := s.refusal(args); err != nil {
		return err
	}
	if s.conn == nil {
		err := s.connect(ctx, true)
		if err != nil && authOf(args) != nil && len(s.Command) == 0 {
			// A wrong or missing password may be the cause, so a new login gets a connection without the session's state.
			if err = s.connect(ctx, false); err == nil {
				defer s.reconnect(ctx)
			}
		}
		if err != nil {
			return err
		}
	}
	if isCommand(args, "SHUTDOWN") && !s.answered {
		// A closed connection is the reply to SHUTDOWN only if the server speaks our protocol.
		if _, err := s.exchange(ctx, "PING"); err != nil {
			return err
		}
	}
	reply, err := s.exchangeWithRedirects(ctx, args)
	if err != nil {
		if isCommand(args, "SHUTDOWN") && !s.tx.lost && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
			return nil // a successful SHUTDOWN has no reply
		}
		return err
	}
	s.track(args, reply)
	if err := s.printReply(reply, isCommand(args, textCommands...)); err != nil {
		if redirectOf(reply) != nil && !s.FollowRedirects {
			s.note("Start hyperkv cli with -c to follow redirects.")
		}
		return err
	}
	switch {
	case isCommand(args, streamCommands...):
		s.note("Reading messages... (press Ctrl-C to stop)")
		return s.printMessages(ctx, -1)
	case isCommand(args, unsubscribeCommands...): // one reply per channel
		return s.printMessages(ctx, max(len(args)-2, 0))
	}
	return nil
}

// reconnect replaces the connection by one with the session's state. If that fails, the next command tries again and reports why.
func (s *session) reconnect(ctx context.Context) {
	s.disconnect()
	_ = s.connect(ctx, true)
}

// Commands that are not answered with exactly one reply, or whose reply is text for people.
var (
	streamCommands      = []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "MONITOR"}
	unsubscribeCommands = []string{"UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"}
	textCommands        = []string{
		"INFO", "LOLWUT", "CLIENT LIST", "CLIENT INFO", "CLUSTER INFO", "CLUSTER NODES", "MEMORY DOCTOR", "MEMORY MALLOC-STATS",
		"LATENCY DOCTOR", "LATENCY GRAPH", "DEBUG HTSTATS", "DEBUG HTSTATS-KEY",
	}
)

// isCommand reports whether args begin with the words of one of the names, in any case.
func isCommand(args []string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		words := strings.Fields(name)
		return len(args) >= len(words) && slices.EqualFunc(args[:len(words)], words, strings.EqualFold)
	})
}

// refusal returns why a command is not sent: the session could not match later replies to their commands.
func (s *session) refusal(args []string) error {
	switch {
	case isCommand(args, "SYNC", "PSYNC"):
		return errors.New(`not sent: SYNC and PSYNC are for replicas; "hyperkv export" downloads a snapshot`)
	case isCommand(args, "CLIENT REPLY OFF", "CLIENT REPLY SKIP"):
		return errors.New("not sent: hyperkv cli waits for a reply to every command")
	case s.tx.open && (isCommand(args, streamCommands...) || isCommand(args, unsubscribeCommands...)):
		return fmt.Errorf("not sent: use %s outside MULTI", strings.ToUpper(args[0]))
	}
	return nil
}

// exchange sends a command and waits for its reply, which is valid until the next read. Any error ends the connection.
func (s *session) exchange(ctx context.Context, args ...string) (reply resp.Value, err error) {
	stop := context.AfterFunc(ctx, s.abort)
	answersByPush := isCommand(args, streamCommands...) || isCommand(args, unsubscribeCommands...)
	for err = s.conn.Send(args...); err == nil; err = s.printPush(reply) {
		if reply, err = s.conn.Receive(); err != nil || reply.Kind != resp.KindPush || answersByPush {
			break
		}
	}
	aborted := !stop()
	if err == nil && !aborted {
		s.answered = true
		return reply, nil
	}
	s.disconnect()
	if isCommand(args, "EXEC", "DISCARD") {
		s.tx = transaction{}
	}
	switch {
	case aborted:
		return reply, errUnanswered
	case s.Server.TLS == nil && !s.answered && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		err = fmt.Errorf("%w; if the port uses TLS, add --tls", err)
	}
	return reply, fmt.Errorf("the connection to %s was lost before the reply (%w). The command may have run, and was not sent again", watch.Printable(s.Server.Address), err)
}

// A redirect is a MOVED or ASK reply. Either means that the command has not run.
type redirect struct {
	ask        bool
	slot       string
	host, port string // an empty host is that of the current server
}

// redirectOf returns nil for any other reply.
func redirectOf(reply resp.Value) *redirect {
	if reply.Err() == nil {
		return nil
	}
	words := strings.Fields(reply.Text())
	if len(words) != 3 || words[0] != "MOVED" && words[0] != "ASK" {
		return nil
	}
	host, port, found := strings.CutLast(words[2], ":") // an IPv6 address comes without brackets
	if !found {
		return nil
	}
	return &redirect{ask: words[0] == "ASK", slot: words[1], host: strings.Trim(host, "[]"), port: port}
}

// exchangeWithRedirects is exchange on the node that serves the command's slot. A transaction moves to that node
// only while it is empty, so that no command ever runs outside its transaction.
func (s *session) exchangeWithRedirects(ctx context.Context, args []string) (resp.Value, error) {
	for redirects := 0; ; redirects++ {
		reply, err := s.exchange(ctx, args...)
		to := redirectOf(reply)
		if err != nil || to == nil || !s.FollowRedirects || redirects == redirectsMax || !s.tx.isEmpty() {
			return reply, err
		}
		if err := s.moveTo(ctx, to); err != nil {
			return resp.Value{}, err
		}
	}
}

// moveTo connects to the node of a redirect. If that fails, the session stays with its former server.
func (s *session) moveTo(ctx context.Context, to *redirect) (err error) {
	from := s.Server
	defer func() {
		if err != nil {
			s.disconnect()
			s.Server = from
		}
	}()
	if to.host == "" && from.Network == "tcp" {
		to.host, _, _ = net.SplitHostPort(from.Address)
	}
	s.disconnect()
	s.Server.Network, s.Server.Address = "tcp", net.JoinHostPort(to.host, to.port)
	s.note("-> Redirected to slot [%s] located at %s", to.slot, s.Server.Address)
	if s.Server.TLS, err = s.NodeTLS(s.Server.Address); err != nil {
		return err
	}
	if err := s.connect(ctx, true); err != nil {
		return err
	}
	for _, step := range []struct {
		needed  bool
		command string
	}{{to.ask, "ASKING"}, {s.tx.open, "MULTI"}} {
		if !step.needed {
			continue
		}
		if reply, err := s.exchange(ctx, step.command); err != nil {
			return err
		} else if reply.Err() != nil {
			return fmt.Errorf("%s: %s", step.command, watch.Printable(reply.Text()))
		}
	}
	s.tx.lost = false
	return nil
}

// printMessages prints a number of further replies. With a negative number it prints until ctx or the
// connection ends, and the next command gets a new connection.
func (s *session) printMessages(ctx context.Context, count int) error {
	defer context.AfterFunc(ctx, s.abort)()
	for ; count != 0; count-- {
		v, err := s.conn.Receive()
		if err != nil {
			err = fmt.Errorf("the connection to %s was lost: %w", watch.Printable(s.Server.Address), err)
		} else {
			err = s.printer.print(s.Out, false, v)
		}
		if err != nil {
			if s.disconnect(); ctx.Err() != nil {
				return errInterrupted
			}
			return err
		}
	}
	return nil
}

// printPush prints a message that no command has asked for, such as an invalidation. In a pipe such a message
// would be taken for a reply, so only the prompt shows it.
func (s *session) printPush(v resp.Value) error {
	if !s.interactive {
		return nil
	}
	return s.printer.print(s.Out, false, v)
}

// printReply prints a reply, and returns ErrReply if the reply is an error.
func (s *session) printReply(reply resp.Value, isText bool) error {
	if reply.Err() == nil {
		return s.printer.print(s.Out, isText, reply)
	}
	out, p := s.Out, s.printer
	if s.StopOnError {
		out, p.terminal = s.Err, IsTerminal(s.Err)
	}
	if err := p.print(out, false, reply); err != nil {
		return err
	}
	return ErrReply
}
