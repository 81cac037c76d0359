package process_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/process"
)

// fakeServer does nothing but note that it was stopped.
type fakeServer struct {
	done     chan struct{}
	loaded   chan error
	stopping chan struct{} // closed when Shutdown begins
	release  chan struct{} // Shutdown returns when this is closed
	answers  chan struct{} // a sign of life each
	stopErr  error
	config   *config.Config
	params   *config.Params
	log      *slog.Logger
}

func (*fakeServer) Addresses() []string                          { return []string{"127.0.0.1:7000", "/run/x.sock"} }
func (*fakeServer) Shards() int                                  { return 3 }
func (f *fakeServer) Done() <-chan struct{}                      { return f.done }
func (f *fakeServer) Loaded() <-chan error                       { return f.loaded }
func (f *fakeServer) Answer() <-chan struct{}                    { return f.answers }
func (*fakeServer) Withdraw(context.Context)                     {}
func (*fakeServer) Restarts() bool                               { return false }
func (*fakeServer) AwaitCaughtUp(context.Context) error          { return nil }
func (*fakeServer) PrepareShutdown(engine.ShutdownOptions) error { return nil }

func (*fakeServer) AnswerWhileStopping() <-chan struct{} {
	answered := make(chan struct{})
	close(answered)
	return answered
}

func (f *fakeServer) Shutdown(context.Context) error {
	close(f.stopping)
	<-f.release
	return f.stopErr
}

// text is a buffer that several goroutines write to.
type text struct {
	mu sync.Mutex
	b  strings.Builder
}

func (t *text) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.b.Write(p)
}

func (t *text) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.b.String()
}

// life is a process in a test.
type life struct {
	*fakeServer
	signals        chan os.Signal
	stdout, stderr text
	exits          chan int
	ended          chan error
}

// begin runs a process until it has started.
func begin(t *testing.T, settings map[string]string) *life {
	t.Helper()
	l := &life{
		fakeServer: &fakeServer{done: make(chan struct{}), loaded: make(chan error, 1), stopping: make(chan struct{}), release: make(chan struct{}), answers: make(chan struct{})},
		signals:    make(chan os.Signal, 8), exits: make(chan int, 1), ended: make(chan error, 1),
	}
	started := make(chan struct{})
	p := process.Process{
		Stdout: &l.stdout, Stderr: &l.stderr, Signals: l.signals, Exit: func(code int) { l.exits <- code },
		Start: func(_ context.Context, cfg *config.Config, params *config.Params, log *slog.Logger) (process.Server, error) {
			l.config, l.params, l.log = cfg, params, log
			close(started)
			return l.fakeServer, nil
		},
	}
	go func() { l.ended <- p.Run(t.Context(), config.Options{Settings: settings}) }()
	receive(t, started)
	return l
}

// receive waits, but not forever.
func receive[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(testkit.Patience):
		t.Fatal("nothing happened")
		panic("unreachable")
	}
}

func TestSignalsStop(t *testing.T) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM} {
		l := begin(t, nil)
		l.signals <- s
		receive(t, l.stopping)
		close(l.release)
		if err := receive(t, l.ended); err != nil {
			t.Errorf("%v: %v", s, err)
		}
		if out := l.stdout.String(); !strings.Contains(out, "HyperKV "+engine.Version) || !strings.Contains(out, "pid "+strconv.Itoa(os.Getpid())) ||
			!strings.Contains(out, "3 shards") || !strings.Contains(out, "127.0.0.1:7000") || !strings.Contains(out, "no memory limit") ||
			!strings.Contains(out, "Data is kept in "+filepath.Join(here, "data")+" (log with fsync everysec, and snapshots).") || !strings.Contains(out, "Ctrl-C") {
			t.Errorf("banner: %s", out)
		}
	}
}

// Only SIGTERM waits for shutdown_delay, and whoever insists need not.
func TestShutdownDelay(t *testing.T) {
	settings := map[string]string{"shutdown_delay": "1h"}
	interrupted := begin(t, settings)
	interrupted.signals <- syscall.SIGINT
	close(interrupted.release)
	if err := receive(t, interrupted.ended); err != nil {
		t.Error(err)
	}

	l := begin(t, settings)
	l.signals <- syscall.SIGTERM
	l.signals <- syscall.SIGTERM
	receive(t, l.exits)
	select {
	case <-l.stopping:
		t.Error("the server was stopped before the delay was over")
	case <-time.After(50 * time.Millisecond):
	}
	close(l.done)
	close(l.release)
	if err := receive(t, l.ended); err != nil {
		t.Error(err)
	}
}

func TestShutdownCommandStops(t *testing.T) {
	l := begin(t, map[string]string{"max_memory": "1536mb"})
	close(l.done)
	close(l.release)
	if err := receive(t, l.ended); err != nil {
		t.Error(err)
	}
	if !strings.Contains(l.stdout.String(), "memory limit 1.5 GiB") {
		t.Errorf("banner: %s", l.stdout.String())
	}
}

func TestSecondSignalForces(t *testing.T) {
	l := begin(t, nil)
	l.signals <- syscall.SIGTERM
	receive(t, l.stopping)
	l.signals <- syscall.SIGHUP // is not insisting
	l.signals <- syscall.SIGINT
	if code := receive(t, l.exits); code != 1 {
		t.Errorf("exit code %d", code)
	}
	close(l.release)
	receive(t, l.ended)
}

func TestFailureToStopIsAnError(t *testing.T) {
	l := begin(t, nil)
	l.stopErr = errors.New("stuck")
	l.signals <- syscall.SIGTERM
	close(l.release)
	if err := receive(t, l.ended); err == nil || !strings.Contains(err.Error(), "stuck") {
		t.Errorf("got %v", err)
	}
}

func TestPIDFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	l := begin(t, map[string]string{"pid_file": path})
	if got, err := os.ReadFile(path); err != nil || string(got) != strconv.Itoa(os.Getpid())+"\n" {
		t.Errorf("%q %v", got, err)
	}
	l.signals <- syscall.SIGTERM
	close(l.release)
	receive(t, l.ended)
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
	p := process.Process{Stdout: &text{}, Stderr: &text{}}
	if err := p.Run(t.Context(), config.Options{Settings: map[string]string{"pid_file": filepath.Join(path, "no", "such")}}); err == nil ||
		!strings.Contains(err.Error(), "pid_file") {
		t.Errorf("got %v", err)
	}
}

func TestLogFileIsReopened(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	l := begin(t, map[string]string{"log_file": path, "log_format": "json", "loglevel": "notice"})
	l.log.Debug("quiet")
	if err := l.params.Set([]config.Pair{{Name: "loglevel", Value: "debug"}}); err != nil {
		t.Fatal(err)
	}
	l.log.Debug("loud")
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	l.signals <- syscall.SIGHUP
	l.signals <- syscall.SIGTERM
	close(l.release)
	if err := receive(t, l.ended); err != nil {
		t.Fatal(err)
	}
	old, _ := os.ReadFile(path + ".1")
	now, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(old), `"msg":"loud"`) || strings.Contains(string(old), "quiet") ||
		!strings.Contains(string(old), `"ts":`) || !strings.Contains(string(now), `"msg":"stopped"`) {
		t.Errorf("%v\nold %s\nnew %s", err, old, now)
	}
	if l.stdout.String() != "" {
		t.Errorf("a banner among JSON: %s", l.stdout.String())
	}
}

func TestStartFailures(t *testing.T) {
	p := process.Process{Stdout: &text{}, Stderr: &text{}, Start: func(context.Context, *config.Config, *config.Params, *slog.Logger) (process.Server, error) {
		return nil, errors.New("address in use")
	}}
	if err := p.Run(t.Context(), config.Options{}); err == nil || err.Error() != "address in use" {
		t.Errorf("got %v", err)
	}
	if err := p.Run(t.Context(), config.Options{Settings: map[string]string{"log_file": filepath.Join(os.DevNull, "log")}}); err == nil ||
		!strings.HasPrefix(err.Error(), "log_file: ") {
		t.Errorf("got %v", err)
	}
}

// A server whose data cannot be loaded is stopped in good order, and says why.
func TestDataThatCannotBeLoaded(t *testing.T) {
	l := begin(t, nil)
	l.loaded <- errors.New("recovery: damaged")
	receive(t, l.stopping)
	close(l.release)
	if err := receive(t, l.ended); err == nil || err.Error() != "recovery: damaged" {
		t.Errorf("got %v", err)
	}
}

// said is what the log says of the start of a server, which ends well.
func said(t *testing.T, settings map[string]string) string {
	t.Helper()
	l := begin(t, settings)
	close(l.release)
	l.signals <- syscall.SIGTERM
	if err := receive(t, l.ended); err != nil {
		t.Error(err)
	}
	return l.stderr.String()
}

func TestOpenServerIsNoticed(t *testing.T) {
	f := func(settings map[string]string, want bool) {
		t.Helper()
		if log := said(t, settings); strings.Contains(log, "everybody") != want {
			t.Errorf("%v: %q", settings, log)
		}
	}
	f(nil, false)
	f(map[string]string{"host": "127.0.0.1 ::1 -::1 localhost", "protected_mode": "no"}, false)
	f(map[string]string{"host": "0.0.0.0", "protected_mode": "no"}, true)
	f(map[string]string{"host": "*", "protected_mode": "no"}, true)
	f(map[string]string{"host": "0.0.0.0", "auth_password": "x", "protected_mode": "no"}, false)
	f(map[string]string{"host": "0.0.0.0", "port": "0", "protected_mode": "no"}, false)
	f(map[string]string{"host": "*"}, false)
}

// Whoever starts HyperKV in the directory of a Redis learns that it begins with nothing.
func TestDataOfRedisIsNoticed(t *testing.T) {
	f := func(want bool, names ...string) {
		t.Helper()
		dir := t.TempDir()
		for _, name := range names {
			if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if log := said(t, map[string]string{"data_dir": dir}); strings.Contains(log, "hyperkv import") != want {
			t.Errorf("%v: %q", names, log)
		}
	}
	f(false)
	f(true, "dump.rdb")
	f(true, "appendonlydir")
	f(false, "dump.rdb", "journal")
}

func TestConnectionsFit(t *testing.T) {
	l := begin(t, map[string]string{"max_connections": "4000000000"})
	close(l.release)
	if l.config.MaxConnections >= 4000000000 || !strings.Contains(l.stderr.String(), "max_connections lowered from 4000000000") {
		t.Errorf("%d %s", l.config.MaxConnections, l.stderr.String())
	}
	maxclients := func(value string) error { return l.params.Set([]config.Pair{{Name: "maxclients", Value: value}}) }
	if err := maxclients("10"); err != nil {
		t.Error(err)
	}
	if err := maxclients("4294967295"); err == nil || !strings.Contains(err.Error(),
		"The operating system is not able to handle the specified number of clients, try with ") {
		t.Errorf("got %v", err)
	}
	l.signals <- syscall.SIGTERM
	if err := receive(t, l.ended); err != nil {
		t.Error(err)
	}
}
