package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/processors"
	"hyperkv/internal/tools/console"
	"hyperkv/internal/tools/migrate"
	"hyperkv/netio"
	"hyperkv/netio/admin"
	"hyperkv/persist/datadir"
)

// A Server serves clients from Start to Shutdown. Its methods may be called by any goroutine,
// Shutdown once.
type Server struct {
	engine   *engine.Engine
	net      *netio.Server
	admin    *admin.Server                // nil when there is no admin port
	console  *console.Console             // nil without
	sentinel *sentinelPort                // nil without
	loops    atomic.Pointer[[]*eventLoop] // see eventLoops
	ready    atomic.Bool
	// withdrawn says that it is about to stop, and serves all the same.
	withdrawn atomic.Bool
	// loaded is told when the data has been recovered, or why it could not be;
	// stopLoading ends that, and loading waits for its end.
	loaded      chan error
	stopLoading context.CancelFunc
	loading     sync.WaitGroup
	// processors fits GOMAXPROCS to the load; nil if the number of processors is fixed.
	processors *processors.Governor
	pins       *processors.Pins // nil without cpu_affinity
	stopping   chan struct{}    // closed to end releaseHeapWhenIdle
	keeping    keeping
	peers      migratePeers
	// certificates are those of TLS.
	certificates *certificates
}

// keeping is what stands behind the engine: the files and replicas of a single server, or a cluster.
type keeping interface {
	committer
	Reached([]datadir.Address) error
	// Ready says why clients are better sent elsewhere, though the data is loaded.
	Ready() error
	// Withdraw gives to other servers what they can take over, while clients are still served.
	Withdraw(context.Context)
	WriteMetrics(io.Writer)
	// load opens the server to everybody. leave comes before the sockets are closed, and close after that; it
	// closes the engine too.
	load(context.Context) error
	leave(context.Context)
	close() error
}

// Start brings everything up and returns once clients can connect. Until Loaded says that the
// data is there, they are told to wait for it.
func Start(ctx context.Context, cfg *config.Config, params *config.Params, log *slog.Logger) (*Server, error) {
	certificates, err := readCertificates(cfg, params, log)
	if err != nil {
		return nil, config.Invalid(err)
	}
	s := &Server{loaded: make(chan error, 1), certificates: certificates}
	open := s.openSingle
	if cfg.EnableClustering {
		open = s.openNode
	}
	if err := open(engine.Options{Config: cfg, Params: params, Families: embedded.Families(), Log: log}); err != nil {
		certificates.close()
		return nil, explainDataDir(err, cfg.DataDir)
	}
	e := s.engine
	s.peers = migratePeers{migrate.NewPeers(), func() *tls.Config {
		if !params.Bool("tls-cluster") {
			return nil
		}
		return certificates.client()
	}}
	e.SetPeers(s.peers)
	e.SetCertificates(certificates.shown)
	var loading context.Context
	loading, s.stopLoading = context.WithCancel(context.Background())
	pin, err := s.pinLoops(cfg, log)
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	plain, secure := cfg.Ports()
	s.net, err = netio.Serve(ctx, s, netio.Options{
		Loops:            engine.LoopCount(cfg),
		Engine:           netio.Engine(cfg.NetioEngine),
		Cooperative:      cfg.EnableClustering || e.Sites() != nil,
		FixedProcessors:  !engine.Governed(cfg),
		Pin:              pin,
		CPUTime:          processors.CPUTime,
		Hosts:            strings.Fields(cfg.Host),
		Port:             plain,
		TLSPorts:         secure,
		TLS:              s.certificates.server,
		Admit:            s.admit,
		UnixSocket:       cfg.UnixSocket,
		UnixSocketPerm:   fs.FileMode(cfg.UnixSocketPerm),
		Backlog:          cfg.TCPBacklog,
		KeepAliveSeconds: int(cfg.TCPKeepalive / time.Second),
		Log:              log,
	})
	if err != nil {
		return nil, errors.Join(explainClientPort(err), s.close())
	}
	if err := s.keeping.Reached(localAddresses(s.net.Listeners())); err != nil {
		log.Warn("the data directory does not say where the server is reached", "err", err)
	}
	if s.sentinel, err = s.serveSentinel(log); err != nil {
		return nil, errors.Join(err, s.Shutdown(ctx))
	}
	if cfg.EnableMetrics && cfg.MetricsPort > 0 {
		var secure func() *tls.Config
		if cfg.MetricsTLS {
			secure = s.certificates.web
		}
		options := admin.Options{Host: cfg.MetricsHost, Port: cfg.MetricsPort, Profiling: cfg.EnableProfiling, TLS: secure, Log: log}
		if cfg.EnableConsole {
			s.console = console.New(&consoleHost{Server: s}, strings.Fields(cfg.ConsoleHosts))
			options.Console = s.console
		}
		s.admin, err = admin.Serve(ctx, s, options)
		if err != nil {
			return nil, errors.Join(explainAdminPort(err), s.Shutdown(ctx))
		}
	}
	if loops := (sharers{s.net, e}); engine.Governed(cfg) {
		s.processors = processors.Govern(e.Activity, loops)
		e.Shards.OnLong(s.processors.NeedAll)
	} else {
		loops.ShareProcessors(runtime.GOMAXPROCS(0), s.net.Loops())
	}
	s.stopping = make(chan struct{})
	go releaseHeapWhenIdle(s.stopping, e.Work, heapCollections, releaseHeap)
	go measureOverhead(s.stopping, e)
	s.loading.Go(func() { s.loaded <- explainDataDir(s.keeping.load(loading), cfg.DataDir) })
	return s, nil
}

// pinLoops returns netio.Options.Pin, which is nil without cpu_affinity.
func (s *Server) pinLoops(cfg *config.Config, log *slog.Logger) (pin func(loop int), err error) {
	listed, pinned := cfg.PinnedCPUs()
	if !pinned {
		return nil, nil
	}
	if s.pins, err = processors.NewPins(listed, engine.LoopCount(cfg), log); err != nil {
		return nil, config.Invalid(fmt.Errorf("cpu_affinity: %w", err))
	}
	log.Info("the event loops are pinned", "cpus", s.pins.CPUs())
	return s.pins.Pin, nil
}

// sharers tell the engine too what the event loops are told of processors.
type sharers struct {
	*netio.Server
	engine *engine.Engine
}

func (s sharers) ShareProcessors(procs, loops int) {
	s.Server.ShareProcessors(procs, loops)
	s.engine.Shards.SetProcessors(procs)
}

// Loaded is told once the data is there, or why it cannot be; until then clients are told to
// wait.
func (s *Server) Loaded() <-chan error { return s.loaded }

// Addresses are the listeners, as a person would write them.
func (s *Server) Addresses() []string {
	var addresses []string
	for _, l := range s.net.Listeners() {
		address := l.String()
		if l.TLS {
			address += " (TLS)"
		}
		addresses = append(addresses, address)
	}
	addresses = append(addresses, s.sentinel.addresses()...)
	if s.admin != nil {
		addresses = append(addresses, s.admin.URL())
	}
	return addresses
}

// localAddresses are those at which processes of this machine reach the listeners.
func localAddresses(listeners []netio.Address) (addresses []datadir.Address) {
	for _, l := range listeners {
		a := datadir.Address{Network: l.Network(), Address: l.String(), TLS: l.TLS}
		if path, err := filepath.Abs(a.Address); err == nil && a.Network == "unix" {
			a.Address = path // the working directory of who reads it is another
		}
		addresses = append(addresses, a)
	}
	return addresses
}

// Shards is how many there are.
func (s *Server) Shards() int { return len(s.engine.Shards.Shards) }

// Done is closed when a client has sent SHUTDOWN.
func (s *Server) Done() <-chan struct{} { return s.engine.ShutdownRequested() }

// Restarts reports whether Done was closed because the server has to be started again: it is a new node, and has met a
// cluster with more shards than it has made room for.
func (s *Server) Restarts() bool {
	node, clustered := s.keeping.(*clusterNode)
	return clustered && node.Restarts()
}

// PrepareShutdown notes how the server is going to stop, or returns why it must keep running.
func (s *Server) PrepareShutdown(o engine.ShutdownOptions) error { return s.engine.PrepareShutdown(o) }

// Withdraw has clients sent elsewhere, and goes on serving those that come.
func (s *Server) Withdraw(ctx context.Context) {
	s.withdrawn.Store(true)
	s.keeping.Withdraw(ctx)
}

// Shutdown stops accepting, lets what runs finish, and releases everything. When ctx ends
// first it stops hard.
func (s *Server) Shutdown(ctx context.Context) error {
	scripts := s.newScriptStopper()
	defer scripts.endBeforeDeadline(ctx)()
	stopped := make(chan error, 1)
	go func() { stopped <- s.shutDown(ctx, scripts) }()
	return scripts.awaitStop(ctx, stopped)
}

func (s *Server) shutDown(ctx context.Context, scripts *scriptStopper) error {
	s.stopLoading()
	s.loading.Wait()
	s.ready.Store(false)
	s.peers.Close() // keys that are on their way stay here
	s.engine.EndTransfers()
	if s.processors != nil {
		s.processors.Stop()
	}
	if s.stopping != nil {
		close(s.stopping)
	}
	if s.console != nil {
		s.console.Close()
	}
	s.keeping.leave(ctx)
	s.sentinel.close()
	err := s.net.Shutdown(ctx)
	if s.admin != nil {
		err = errors.Join(err, s.admin.Shutdown(ctx))
	}
	scripts.awaitShards(ctx)
	return errors.Join(err, s.close())
}

// close ends what is behind the sockets.
func (s *Server) close() error {
	if s.pins != nil {
		s.pins.Close()
	}
	s.certificates.close()
	s.peers.Close()
	s.engine.EndTransfers()
	return s.keeping.close()
}

// Engine is the one that it serves.
func (s *Server) Engine() *engine.Engine { return s.engine }
