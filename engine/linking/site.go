package linking

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/engine"
	"hyperkv/engine/merging"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// A Site is this server among the others. Safe for concurrent use.
type Site struct {
	engine    *engine.Engine
	log       *slog.Logger
	links     sitelink.Options
	listeners []net.Listener
	peers     peers
	transfers transfers
	// level is Options.Level.
	level func() int
	// isNode says that the server is a node of a cluster. hasStarted says that a desk has left the stage starting, and
	// wasReady that Ready has returned nil, as it does on a node that leads nothing.
	isNode               bool
	hasStarted, wasReady atomic.Bool

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex // guards what follows
	desks []*Desk
	past  merging.Status // what desks have counted that are gone

	// outdated is the cause that refuseAsOutdated was given.
	outdated atomic.Pointer[error]
}

// Options are what a Site needs beside its engine.
type Options struct {
	// ClientTLS and ServerTLS are how it is spoken at present, where the settings ask for it.
	ClientTLS, ServerTLS func() *tls.Config
	// ClusterID is set on a node of a cluster. It returns "" until the node has joined.
	ClusterID func() string
	// Level is set on a node of a cluster. It returns the highest feature level that the cluster has or can rise to.
	Level func() int
}

const portOffset = 100

// Open opens the port for other sites. It returns nil if the settings make the server no site.
func Open(e *engine.Engine, o Options) (*Site, error) {
	p := e.Params
	id := int(p.Int("site_id"))
	if err := checkPeers(id, p.String("site_peers")); err != nil {
		return nil, config.Invalid(fmt.Errorf("site_peers: %w", err))
	}
	p.Require("site_peers", func(value string) error { return checkPeers(id, value) })
	if id == 0 {
		return nil, nil
	}
	s := &Site{engine: e, log: e.Log, isNode: o.ClusterID != nil}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.peers.begin(id, p, e.Log)
	s.peers.shards = e.Shards
	s.transfers.begin(e)
	s.links = sitelink.Options{Site: id, Password: cmp.Or(p.String("site_password"), e.Config().AuthPassword)}
	if o.Level == nil {
		o.Level = func() int { return topology.Level }
	}
	s.level = o.Level
	s.links.Beat = func() []byte { return s.peers.beat(s.level()) }
	if s.links.PreviousPassword = p.String("site_password_previous"); s.links.PreviousPassword != "" {
		s.log.Warn("site_password_previous is accepted too: remove it once all sites have the new site_password")
	}
	s.links.Source, s.links.Lock = p.SourceAddress, s.lock
	run := rand.Text()
	s.links.Instance = func() string { return instance(o, run) }
	if p.Bool("site_tls") {
		s.links.ClientTLS, s.links.ServerTLS = o.ClientTLS, o.ServerTLS
	}
	if err := s.listen(); err != nil {
		s.Close()
		return nil, err
	}
	for _, ln := range s.listeners {
		s.running.Go(func() { s.accept(ln) })
	}
	e.SetSites(s)
	return s, nil
}

func checkPeers(id int, value string) error {
	switch peers := config.SitePeers(value); {
	case id == 0 && len(peers) > 0:
		return errors.New("this server is no site: set site_id")
	case peers[id] != nil:
		return fmt.Errorf("%d is the number of this site: name the others only", id)
	}
	return nil
}

func (s *Site) listen() error {
	c := s.engine.Config()
	port := int(s.engine.Params.Int("site_port"))
	if clients := cmp.Or(c.Port, c.TLSPort); port == 0 && (clients == 0 || clients+portOffset > math.MaxUint16) {
		return config.Invalid(errors.New("site_port does not follow from port: set it"))
	} else if port == 0 {
		port = clients + portOffset
	}
	for _, h := range c.ListenHosts() {
		if err := s.guard(h); err != nil {
			return config.Invalid(err)
		}
		switch ln, err := h.Listen(port); {
		case err != nil:
			return fmt.Errorf("site_port: %w", err)
		case ln != nil:
			s.listeners = append(s.listeners, ln)
		}
	}
	return nil
}

// guard keeps the port from being a way around what keeps clients out: a site is sent all data.
func (s *Site) guard(h config.ListenHost) error {
	p := s.engine.Params
	switch tls := s.links.ServerTLS != nil; {
	case tls && p.String("tls-ca-cert-file")+p.String("tls-ca-cert-dir") == "":
		return errors.New("site_tls needs tls_ca: sites show each other certificates of that authority")
	case tls || s.links.Password != "":
	case s.engine.Accounts.BypassedBy(config.SitePort), !h.Local() && s.engine.Config().KeepsClientsOut(p):
		return errors.New("anybody who reaches site_port could read all data: set site_password or site_tls" + config.OpenPortRemedy)
	case !h.Local():
		s.log.Warn("anybody who reaches site_port can read all data: set site_password")
	}
	return nil
}

// lock is sitelink.Options.Lock. Once clients need a password, a port without one admits the servers that it has had as
// peers, and those that have the clients' password. A server that restarts is a newcomer.
func (s *Site) lock() *sitelink.Lock {
	if !s.engine.Accounts.BypassedBy(config.SitePort) {
		return nil
	}
	return &sitelink.Lock{
		Knows: func(other sitelink.Identity) bool { return s.peers.hasAdmitted(other.Instance) }, Password: s.engine.Accounts.FullAccessPassword(),
		Refusal: "the clients of one of the two sites need a password, so a new link needs one too: give all sites a site_password",
	}
}

// greetingMax is how many connections may be in their handshake. Further ones wait in the backlog of the port.
const greetingMax = 256

func (s *Site) accept(ln net.Listener) {
	greeting := make(chan struct{}, greetingMax)
	for s.ctx.Err() == nil {
		raw, err := ln.Accept()
		if err != nil {
			pause(s.ctx, retryMin)
			continue
		}
		greeting <- struct{}{}
		s.running.Go(func() {
			conn, err := s.links.Admit(s.ctx, raw)
			if <-greeting; err != nil {
				s.peers.refused(raw.RemoteAddr(), err)
				return
			}
			defer conn.Close()
			s.serve(conn)
		})
	}
}

// desksNow are those that there are.
func (s *Site) desksNow() []*Desk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.desks)
}

// leavePatience is how long a server that stops gives the sites that are connected to get what it has.
const leavePatience = time.Second

// Leave is Close, after they have.
func (s *Site) Leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leavePatience)
	defer cancel()
	for s.owes() && !s.engine.StopsNow.Load() && pause(ctx, retryMin) {
	}
	s.Close()
}

func (s *Site) owes() (yes bool) {
	peers := s.peers.current()
	for _, d := range s.desksNow() {
		_ = d.do(func(b *merging.Book) {
			d.mu.Lock()
			defer d.mu.Unlock()
			for _, p := range peers {
				yes = yes || d.peer(p.Site).linked == d.partitions && b.Unconfirmed(p.Site) > 0
			}
		})
	}
	return yes
}

// Close ends all links, and returns when nothing runs any more. The Books stay, and note what still changes.
func (s *Site) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	for _, ln := range s.listeners {
		_ = ln.Close()
	}
	s.running.Wait()
}

// pause says whether the time has passed before ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
