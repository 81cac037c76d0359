package cli

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/engine"
	"hyperkv/internal/tools/remote"
	"hyperkv/resp"
)

// Options say which server Run connects to, what it sends, and how it prints replies.
type Options struct {
	Server   remote.Server
	Login    remote.Login
	Database int
	RESP3    bool
	// ConnectTimeout bounds connecting and logging in; 0 is no bound. A command may take any time.
	ConnectTimeout time.Duration
	// FollowRedirects sends a command to the node that MOVED or ASK names. NodeTLS returns the TLS settings for such a node.
	FollowRedirects bool
	NodeTLS         func(address string) (*tls.Config, error)

	// Command is the one command to run. Without a command, Run reads commands from In.
	Command []string
	// Repeat is how often Command runs, for ever if negative, and Interval is the pause between two runs.
	Repeat   int
	Interval time.Duration
	// ScanPattern, if not empty, lists the matching keys instead of running commands.
	ScanPattern string
	ScanCount   int // 0 for scanCount

	Format Format
	// StopOnError ends a script at the first error reply, and prints that reply to Err instead of Out.
	StopOnError bool
	// AsRedisCLI treats error replies as redis-cli does: without StopOnError they are no failure, and an empty line follows them.
	AsRedisCLI bool

	// Table returns the commands for help, hints and completion. A script that needs none of these never calls Table.
	Table func() (*engine.Table, error)
	// HistoryFile keeps the lines of the prompt between runs. Empty keeps them in memory only.
	HistoryFile string

	In       io.Reader
	Out, Err io.Writer
}

// ErrReply is returned by Run when the server has answered with an error, which has been printed.
var ErrReply = errors.New("the server answered with an error")

const (
	// lineBytesMax bounds a line of standard input. A longer line ends the script.
	lineBytesMax = 1 << 30
	// scanCount is the COUNT of each SCAN that lists keys.
	scanCount = 1000
)

// Run runs the command, the script or the prompt that the options ask for.
func Run(ctx context.Context, o Options) (err error) {
	if o.AsRedisCLI && len(o.Command) == 0 && o.ScanPattern == "" { // redis-cli ignores -e for commands on standard input
		o.StopOnError = false
	}
	s := newSession(o)
	defer s.disconnect()
	defer func() {
		if err == ErrReply && o.AsRedisCLI && !o.StopOnError && o.ScanPattern == "" {
			err = nil
		}
	}()
	switch {
	case o.ScanPattern != "":
		return s.scan(ctx)
	case len(o.Command) > 0 && strings.EqualFold(o.Command[0], "help"):
		return printHelp(o, o.Command[1:])
	case len(o.Command) > 0:
		return s.repeat(ctx, o.Command, o.Repeat)
	case IsTerminal(o.In):
		return runPrompt(ctx, s)
	}
	return s.runScript(ctx)
}

// repeat runs a command a number of times, or for ever if that is negative.
func (s *session) repeat(ctx context.Context, args []string, times int) (result error) {
	for i := 0; i != times; i++ {
		if i > 0 {
			select {
			case <-ctx.Done():
				return errInterrupted
			case <-time.After(s.Interval):
			}
		}
		if err := s.run(ctx, args); s.endsScript(err) {
			return err
		} else if err != nil {
			result = err
		}
	}
	return result
}

// endsScript reports whether the outcome of a command keeps the later commands from running. Only an error
// reply leaves the session in a state that the script's author can foresee.
func (s *session) endsScript(err error) bool { return err != nil && (err != ErrReply || s.StopOnError) }

// runScript runs each line of standard input.
func (s *session) runScript(ctx context.Context) (result error) {
	lines := bufio.NewScanner(s.In)
	lines.Buffer(nil, lineBytesMax)
	for number := 1; lines.Scan(); number++ {
		switch err := s.runLine(ctx, lines.Text()); {
		case err == errQuit:
			return result
		case s.endsScript(err):
			return fmt.Errorf("line %d: %w", number, err)
		case err != nil:
			result = err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read standard input: %w", err)
	}
	return result
}

var (
	errQuit   = errors.New("quit")
	errQuotes = errors.New("invalid arguments: a quote is not closed, or is not followed by a space")
	errNUL    = errors.New(`invalid arguments: write a NUL byte as "\x00", or pass the value with -x`)
)

// runLine runs a line of a script or of the prompt. As in redis-cli, a number before the command repeats it.
func (s *session) runLine(ctx context.Context, line string) error {
	if strings.HasPrefix(strings.TrimSpace(line), "#") {
		return nil
	}
	args, err := splitLine(line)
	if len(args) == 0 {
		return err
	}
	switch strings.ToLower(args[0]) {
	case "quit", "exit":
		return errQuit
	case "help", "?":
		return printHelp(s.Options, args[1:])
	case "clear":
		if IsTerminal(s.Out) {
			_, err = io.WriteString(s.Out, clearScreen)
		}
		return err
	}
	times, args := cutRepeatCount(args)
	return s.repeat(ctx, args, times)
}

func cutRepeatCount(args []string) (times int, command []string) {
	if len(args) > 1 {
		if times, err := strconv.Atoi(args[0]); err == nil && times > 0 {
			return times, args[1:]
		}
	}
	return 1, args
}

// splitLine splits a line into arguments by the quoting rules of redis-cli.
func splitLine(line string) (args []string, err error) {
	if strings.Contains(line, "\x00") { // resp.SplitArgs would drop the rest of the line
		return nil, errNUL
	}
	words, ok := resp.SplitArgs([]byte(line), nil)
	if !ok {
		return nil, errQuotes
	}
	for _, word := range words {
		args = append(args, string(word))
	}
	return args, nil
}

// scan prints the keys that match ScanPattern, one per line.
func (s *session) scan(ctx context.Context) error {
	if err := s.connect(ctx, true); err != nil {
		return err
	}
	for cursor := "0"; ; {
		page, err := remote.Ask(s.conn, "SCAN", cursor, "MATCH", s.ScanPattern, "COUNT", strconv.Itoa(cmp.Or(s.ScanCount, scanCount)))
		switch {
		case err != nil:
			return err
		case page.Err() != nil:
			return s.printReply(page, false)
		case len(page.Elems) != 2:
			return errors.New("the reply to SCAN is not a cursor and a list of keys")
		}
		if err := s.printer.print(s.Out, false, page.Elems[1].Elems...); err != nil {
			return err
		}
		if cursor = page.Elems[0].Text(); cursor == "0" {
			return nil
		}
	}
}

// IsTerminal reports whether a reader or a writer is a terminal.
func IsTerminal(stream any) bool { return terminalSize(stream) != nil }

// terminalSize returns nil for a stream that is no terminal.
func terminalSize(stream any) *unix.Winsize {
	file, ok := stream.(*os.File)
	if !ok {
		return nil
	}
	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return nil
	}
	return size
}
