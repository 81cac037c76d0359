package sentinel

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// A Cluster is what a node knows of its cluster. Safe for concurrent use.
type Cluster interface {
	Status() *topology.Status
	// Master is the leader of the shard group, or nil. Then down reports whether there has been no leader for longer than an
	// election takes.
	Master() (master *topology.Node, down bool)
	// Greet exchanges reports with another node. If the node does not answer, Master does not name it any more.
	Greet(id string)
	Change(ctx context.Context, change func(*topology.Topology) error) error
}

// Options are what a Server needs.
type Options struct {
	Cluster    Cluster
	NodeID     string // of this node
	MasterName string
	// User and Password are the only login. With an empty Password, clients need none.
	User, Password string
	// TLS returns the configuration for a new connection. It is nil for plaintext.
	TLS func() *tls.Config
	// Hostnames reports whether clients are told host names instead of IP addresses.
	Hostnames func() bool
	// Admit reports whether there is room for another client, given how many the port has.
	Admit        func(clients int) bool
	RedisVersion string
	Log          *slog.Logger
}

// A Server is a Sentinel port. Safe for concurrent use.
type Server struct {
	o       Options
	started time.Time
	changed chan struct{} // wakes publishEvents
	hosts   clientHosts

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex // guards the fields below
	clients      map[*client]struct{}
	greetings    map[string]chan struct{} // that are under way, by node ID
	refusalsLeft map[*client]int          // by subscriber; see goredis.go
	lastID       int64
	announced    announcement
}

// acceptPause follows a failed accept, as when the process is out of file descriptors.
const acceptPause = 100 * time.Millisecond

// Serve serves clients on the listeners until Close, which closes the listeners too.
func Serve(o Options, listeners ...net.Listener) *Server {
	s := &Server{
		o: o, started: time.Now(), changed: make(chan struct{}, 1), hosts: clientHosts{uses: map[netip.Addr]hostUse{}},
		clients: map[*client]struct{}{}, greetings: map[string]chan struct{}{}, refusalsLeft: map[*client]int{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.running.Go(s.publishEvents)
	for _, listener := range listeners {
		s.running.Go(func() { s.accept(listener) })
		s.running.Go(func() {
			<-s.ctx.Done()
			_ = listener.Close() // nothing is lost with a listener
		})
	}
	return s
}

// Close closes all connections, and returns when their goroutines have ended.
func (s *Server) Close() {
	s.cancel()
	s.running.Wait()
}

// Changed tells the server that Cluster.Master may answer otherwise. It does not block.
func (s *Server) Changed() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *Server) accept(listener net.Listener) {
	for failing := false; ; {
		socket, err := listener.Accept()
		if err == nil {
			failing = false
			s.admit(socket)
			continue
		}
		if !pause(s.ctx, acceptPause) {
			return
		}
		if !failing {
			s.o.Log.Warn("sentinel_port cannot accept connections", "err", err)
		}
		failing = true
	}
}

// admit starts the goroutine of a new client, or refuses the client.
func (s *Server) admit(socket net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.o.Admit(len(s.clients)) {
		if s.o.TLS == nil {
			_, _ = socket.Write([]byte("-" + resp.ErrMaxClients + "\r\n")) // a new socket has room for one line
		}
		_ = socket.Close()
		return
	}
	s.lastID++
	c := newClient(s, socket, s.lastID)
	s.clients[c] = struct{}{}
	s.running.Go(func() {
		c.serve()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.clients, c)
		delete(s.refusalsLeft, c)
	})
}

func (s *Server) clientCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.clients)
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
