package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/processors"
	"hyperkv/persist/backend"
	"hyperkv/shard/ds"
)

// A Server is what a process runs, as far as it has to know it.
type Server interface {
	// Addresses are the listeners, as a person would write them.
	Addresses() []string
	// Shards is how many there are.
	Shards() int
	// Loaded is told once the data is there, or why it cannot be; until then clients are
	// told to wait.
	Loaded() <-chan error
	// AwaitCaughtUp returns when a Loaded server has all its data. An error says why the server does not wait for that any longer.
	AwaitCaughtUp(context.Context) error
	// Answer asks all that clients need for a sign of life; what it returns is closed when all
	// have given one.
	Answer() <-chan struct{}
	// AnswerWhileStopping is Answer during Shutdown.
	AnswerWhileStopping() <-chan struct{}
	// Done is closed when a client has sent SHUTDOWN.
	Done() <-chan struct{}
	// Restarts reports whether the server has closed Done in order to be started again.
	Restarts() bool
	// PrepareShutdown takes the options of SHUTDOWN for a signal. An error says why the server has to keep running.
	PrepareShutdown(engine.ShutdownOptions) error
	// Withdraw has clients sent elsewhere, and goes on serving those that come.
	Withdraw(ctx context.Context)
	// Shutdown stops accepting, lets what runs finish, and releases everything.
	// When ctx ends first it stops hard.
	Shutdown(ctx context.Context) error
}

// A Starter starts a server, and returns once clients can connect.
type Starter func(context.Context, *config.Config, *config.Params, *slog.Logger) (Server, error)

// Serve runs a server in this process until it is told to stop, by a signal, by SHUTDOWN, or
// because ctx ends.
func Serve(ctx context.Context, o config.Options, stdout, stderr io.Writer, start Starter) error {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	// Whoever reads the log may end before the server: what is written then is lost, and nothing
	// else. Other commands end with their reader, as is usual.
	signal.Ignore(syscall.SIGPIPE)
	defer signal.Reset(syscall.SIGPIPE)
	p := Process{Stdout: stdout, Stderr: stderr, Signals: signals, Exit: os.Exit, Start: start}
	return p.Run(ctx, o)
}

// A Process is the life of a server process, with everything it touches handed in.
type Process struct {
	Stdout, Stderr io.Writer
	Signals        <-chan os.Signal
	Exit           func(code int)
	Start          Starter
}

// Run returns when the server has stopped: nil after a signal or SHUTDOWN.
func (p Process) Run(ctx context.Context, o config.Options) error {
	cfg, err := config.Load(o)
	if err != nil {
		return err
	}
	log, err := openLogs(cfg, p.Stderr)
	if err != nil {
		return err
	}
	defer log.close()
	for _, warning := range cfg.Warnings {
		log.Warn(warning)
	}
	if err := fitConnections(cfg, log.Logger); err != nil {
		return err
	}
	if !engine.Governed(cfg) {
		processors.Fix(engine.LoopCount(cfg))
	}
	warnOpen(cfg, log.Logger)
	warnRedisData(cfg, log.Logger)
	for {
		if err := p.runServer(ctx, cfg, log); err != errRestart {
			return err
		}
	}
}

var errRestart = errors.New("the server is to be started again")

// reasonDone is the reason for stopping when the server has closed Done.
const reasonDone = "SHUTDOWN"

// runServer is the life of one server.
func (p Process) runServer(ctx context.Context, cfg *config.Config, log *logs) error {
	params := config.NewParams(cfg)
	if os.Getenv("GOGC") == "" {
		defer paceCollector(min(engine.LoopCount(cfg), processors.Count()), params.Int64("maxmemory"))()
	}
	if params.String("disable-thp") == "yes" {
		ds.DeclineHugePages()
	}
	loopCPUs, _ := cfg.PinnedCPUs()
	ds.InterleaveOver(processors.MemoryNodes(loopCPUs))
	params.OnChange("loglevel", log.setLevel)
	watchMemoryLimit(params, config.TotalMemory, log.Logger)
	params.Require("maxclients", connectionsFit(cfg))
	pidFileInUse := false
	if cfg.PIDFile != "" {
		remove, err := writePIDFile(cfg.PIDFile)
		if pidFileInUse = errors.Is(err, errPIDFileInUse); err == nil {
			defer remove()
		} else if !pidFileInUse && cfg.PIDFileIsOptional() {
			log.Warn("the server runs without its PID file", "err", err)
		} else if !pidFileInUse {
			return err
		}
	}

	srv, err := p.Start(ctx, cfg, params, log.Logger)
	if err != nil {
		if _, missing := backend.Find(cfg.StorageBackend); missing != nil && cfg.StorageBackend != backend.Memory {
			err = config.Invalid(err)
		}
		return err
	}
	if pidFileInUse { // by a server that was still ending, or by one with another port and data directory
		if remove, err := writePIDFile(cfg.PIDFile); err != nil {
			log.Warn("this server has no PID file", "path", cfg.PIDFile, "err", err)
		} else {
			defer remove()
		}
	}
	level := slog.LevelInfo
	if cfg.LogFormat != "json" {
		fmt.Fprint(p.Stdout, banner(cfg, srv))
		if log.file == nil {
			level = config.SlogLevel("verbose") // the banner has just said it
		}
	}
	log.Log(ctx, level, "serving", "version", engine.Version, "pid", os.Getpid(), "shards", srv.Shards(),
		"addresses", srv.Addresses(), "max_memory", cfg.MaxMemory, "config", cfg.File)

	systemd := newSupervisor(log.Logger)
	reason, failed := p.wait(ctx, srv, params, log, systemd)
	if reason == reasonDone && srv.Restarts() { // for systemd the service goes on
		log.Debug("stopped for a new start", "err", shutDown(ctx, srv, params))
		return errRestart
	}
	log.Info("stopping", "reason", reason)
	defer systemd.stopping(srv)()
	stopped := make(chan struct{})
	defer close(stopped)
	go p.exitOnSignal(stopped, log)
	if delay := params.Duration("shutdown_delay"); delay > 0 && reason == syscall.SIGTERM.String() {
		log.Info("serving on while clients are sent elsewhere", "shutdown_delay", delay)
		withdraw(ctx, srv, delay)
	}
	if err := shutDown(ctx, srv, params); err != nil {
		return errors.Join(failed, fmt.Errorf("stopping: %w", err))
	}
	if failed != nil {
		return failed
	}
	log.Info("stopped")
	return nil
}

// shutDown stops the server within shutdown_timeout. That deadline is the server's, so that it outlives ctx.
func shutDown(ctx context.Context, srv Server, params *config.Params) error {
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(params.Duration("shutdown-timeout"), time.Second))
	defer cancel()
	return srv.Shutdown(limit)
}

// wait serves until there is a reason to stop, and returns it; an error if the data could
// not be loaded.
func (p Process) wait(ctx context.Context, srv Server, params *config.Params, log *logs, systemd *supervisor) (reason string, failed error) {
	const loading = "Loading the dataset"
	systemd.busy("", loading)
	tick := time.NewTicker(systemd.every())
	defer tick.Stop()
	var answered <-chan struct{} // while the server is asked whether it is alive
	var started <-chan error
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		select {
		case <-tick.C:
			if !systemd.ready {
				systemd.busy("", loading)
			}
			if systemd.watchdog > 0 && answered == nil {
				answered = srv.Answer()
			}
		case <-answered:
			answered = nil
			systemd.alive()
		case err := <-srv.Loaded():
			if err != nil {
				return "the data cannot be loaded", err
			}
			log.Info("ready")
			started = caughtUp(ctx, srv)
		case err := <-started:
			if err != nil {
				log.Warn("systemd is told that the start is over, although the node is not ready", "err", err)
			}
			systemd.serving()
		case s := <-p.Signals:
			if s == syscall.SIGHUP {
				systemd.reload(log.reopen)
			} else if err := prepareShutdown(srv, params, s); err != nil {
				log.Warn("the server keeps running, because stopping is not safe", "signal", s.String(), "err", err)
			} else {
				return s.String(), nil
			}
		case <-srv.Done():
			return reasonDone, nil
		case <-ctx.Done():
			return "asked by the program", nil
		}
	}
}

// withdraw gives load balancers and clients time to learn that the server is about to stop. SHUTDOWN ends it early.
func withdraw(ctx context.Context, srv Server, delay time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, delay)
	defer cancel()
	srv.Withdraw(ctx)
	select {
	case <-ctx.Done():
	case <-srv.Done():
	}
}

// exitOnSignal ends the process at once when somebody insists.
func (p Process) exitOnSignal(stopped <-chan struct{}, log *logs) {
	for {
		select {
		case s := <-p.Signals:
			if s == syscall.SIGHUP {
				continue
			}
			log.Error("stopping at once: second signal", "signal", s.String())
			p.Exit(1)
			return
		case <-stopped:
			return
		}
	}
}
