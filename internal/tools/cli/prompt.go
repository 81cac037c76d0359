package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"hyperkv/internal/tools/watch"
)

// runPrompt reads commands from a terminal until the user leaves. Errors are printed, and the prompt goes on.
func runPrompt(ctx context.Context, s *session) error {
	table, err := s.Table()
	if err != nil {
		return err
	}
	s.interactive = true
	past := loadHistory(table, s.HistoryFile)
	read := plainReader(s.In, s.Err)
	if s.In == io.Reader(os.Stdin) && s.Out == io.Writer(os.Stdout) && IsTerminal(s.Out) && os.Getenv("TERM") != "dumb" {
		read = newEditor(table, past).read
	}
	if err := s.connect(ctx, true); err != nil {
		s.note("(error) %v", err)
	}
	for {
		text, err := read(s.promptText())
		if err == io.EOF {
			return nil
		} else if err != nil {
			return fmt.Errorf("read from the terminal: %w", err)
		}
		if s.runTyped(ctx, past, text) == errQuit {
			return nil
		}
	}
}

// runTyped runs one typed line, or several pasted lines. Ctrl-C stops the running command. Any error drops the remaining
// lines, which may rely on a SELECT or a MULTI that has failed.
func (s *session) runTyped(ctx context.Context, past *history, text string) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, line := range lines {
		past.add(line)
		err := s.runLine(ctx, line)
		if err == nil {
			continue
		}
		interrupted := errors.Is(err, errInterrupted)
		if interrupted {
			s.note("") // the terminal has echoed ^C
		}
		if err != errQuit && err != errInterrupted && err != ErrReply {
			s.note("(error) %v", err)
		}
		if left := len(lines) - i - 1; left > 0 {
			s.note("Pasted lines that were not run: %d", left)
		}
		if interrupted && s.conn == nil && !s.tx.lost {
			stop() // another Ctrl-C ends a connection attempt that hangs
			s.reconnect(context.WithoutCancel(ctx))
		}
		return err
	}
	return nil
}

// promptText is the prompt of redis-cli, such as "127.0.0.1:6379[2](TX)> ".
func (s *session) promptText() string {
	if s.conn == nil {
		return "not connected> "
	}
	text := watch.Printable(s.Server.Address)
	if s.Database != 0 {
		text += fmt.Sprintf("[%d]", s.Database)
	}
	if s.tx.open {
		text += "(TX)"
	}
	return text + "> "
}

// plainReader reads lines without editing, for a terminal that cannot move its cursor or when the output is redirected.
func plainReader(in io.Reader, prompts io.Writer) func(prompt string) (string, error) {
	lines := bufio.NewReader(in)
	return func(prompt string) (string, error) {
		fmt.Fprint(prompts, prompt)
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			fmt.Fprintln(prompts)
		}
		return line, err
	}
}
