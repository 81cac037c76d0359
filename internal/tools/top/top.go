package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/term"

	"hyperkv/internal/tools/watch"
)

// Options say what is watched, and where it is shown.
type Options struct {
	Address  string // for people
	Dial     watch.Dialer
	Interval time.Duration
	In       *os.File
	Out      io.Writer
	// Once and JSON print one picture, as happens when In or Out is no terminal.
	Once, JSON bool
	Color      bool
}

const (
	// IntervalMin is as long as a look may take.
	IntervalMin = 500 * time.Millisecond
	// printedWidth is that of what is printed once.
	printedWidth = 120

	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l" // the other screen, without a cursor, and no line wraps
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

// Run shows a server until ctx ends or the user says so. It is an error if the server is not reached at first;
// later it is waited for.
func Run(ctx context.Context, o Options) error {
	watcher := watch.NewWatcher(o.Dial)
	picture, err := watcher.Look(ctx)
	if err != nil {
		watcher.Close()
		return errors.New(watch.Printable(o.Address + ": " + err.Error()))
	}
	out, isFile := o.Out.(*os.File)
	if !o.Once && !o.JSON && isFile && term.IsTerminal(int(out.Fd())) && term.IsTerminal(int(o.In.Fd())) {
		return show(ctx, o, out, watcher, picture)
	}
	watcher.Close()
	if o.JSON {
		return json.NewEncoder(o.Out).Encode(picture)
	}
	_, err = fmt.Fprintln(o.Out, strings.Join(pen{}.everything(o.Address, picture, printedWidth), "\n"))
	return err
}

// A look is a picture, or why there is none.
type look struct {
	picture *watch.Picture
	err     error
}

// show takes over the terminal, and the watcher.
func show(ctx context.Context, o Options, out *os.File, watcher *watch.Watcher, picture *watch.Picture) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var paused atomic.Bool
	looks, lines, answers := make(chan look), make(chan command, 1), make(chan watch.Answer, 1)
	go keepLooking(ctx, watcher, o.Interval, &paused, looks)
	go keepAnswering(watch.NewPrompt(o.Dial), lines, answers)
	defer close(lines)

	before, err := term.MakeRaw(int(o.In.Fd()))
	if err != nil {
		return fmt.Errorf("the terminal: %w", err)
	}
	defer term.Restore(int(o.In.Fd()), before)
	fmt.Fprint(out, enterScreen)
	defer fmt.Fprint(out, leaveScreen)
	typed, resized := make(chan string), make(chan os.Signal, 1)
	go keepReading(ctx, o.In, typed)
	signal.Notify(resized, syscall.SIGWINCH)
	defer signal.Stop(resized)

	s := &screen{pen: pen{o.Color}, address: o.Address, picture: picture, prompt: "db0>", submit: lines}
	for !s.done {
		if s.width, s.height, err = term.GetSize(int(out.Fd())); err != nil || s.width == 0 {
			s.width, s.height = 80, 24
		}
		if _, err := fmt.Fprint(out, "\x1b[H\x1b[K", strings.Join(s.lines(), "\r\n\x1b[K")); err != nil {
			return err
		}
		select {
		case l := <-looks:
			s.see(l)
		case a := <-answers:
			s.hear(a)
		case keys, open := <-typed:
			s.press(keys)
			paused.Store(s.paused)
			s.done = s.done || !open
		case <-resized:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

func keepLooking(ctx context.Context, watcher *watch.Watcher, interval time.Duration, paused *atomic.Bool, looks chan<- look) {
	defer watcher.Close()
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for ctx.Err() == nil {
		if !paused.Load() {
			picture, err := watcher.Look(ctx)
			select {
			case looks <- look{picture, err}:
			case <-ctx.Done():
			}
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
		}
	}
}

func keepAnswering(prompt *watch.Prompt, lines <-chan command, answers chan<- watch.Answer) {
	defer prompt.Close()
	for c := range lines {
		answers <- prompt.Run(c.line, c.confirmed)
	}
}

func keepReading(ctx context.Context, in io.Reader, typed chan<- string) {
	defer close(typed)
	buffer := make([]byte, 4096)
	for {
		n, err := in.Read(buffer)
		if err != nil {
			return
		}
		select {
		case typed <- string(buffer[:n]):
		case <-ctx.Done():
			return
		}
	}
}
