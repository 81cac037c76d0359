package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/replicated"
	"hyperkv/internal/tools/sentinel"
	"hyperkv/internal/topology"
)

// A sentinelPort is sentinel_port, and the watch over the master that goes with it. Its methods accept nil.
type sentinelPort struct {
	server    *sentinel.Server
	listeners []net.Listener
	stopWatch context.CancelFunc
	watching  sync.WaitGroup
}

// sentinelCluster is the cluster as the Sentinel port sees it.
type sentinelCluster struct {
	*replicated.Dataset
	engine *engine.Engine
}

func (c sentinelCluster) Master() (*topology.Node, bool) { return c.engine.Master() }

// serveSentinel returns nil without sentinel_port.
func (s *Server) serveSentinel(log *slog.Logger) (*sentinelPort, error) {
	e := s.engine
	cfg, params := e.Config(), e.Params
	number := int(params.Int("sentinel_port"))
	node, isNode := s.keeping.(*clusterNode)
	if number == 0 || !isNode {
		return nil, nil
	}
	port := new(sentinelPort)
	for _, host := range cfg.ListenHosts() {
		listener, err := host.Listen(number)
		if err != nil {
			for _, opened := range port.listeners {
				_ = opened.Close() // the start fails anyway
			}
			return nil, fmt.Errorf("sentinel_port: %w: stop the Sentinel or other program that listens there, or set another port", err)
		}
		if listener != nil {
			port.listeners = append(port.listeners, listener)
		}
	}
	var secure func() *tls.Config
	if cfg.SentinelTLS() {
		secure = s.certificates.server
	}
	port.server = sentinel.Serve(sentinel.Options{
		Cluster: sentinelCluster{node.Dataset, e}, NodeID: node.Status().Self.ID, MasterName: params.String("sentinel_name"),
		User: params.String("sentinel_user"), Password: params.String("sentinel_password"), TLS: secure,
		Hostnames: func() bool { return params.String("cluster-preferred-endpoint-type") == "hostname" },
		Admit:     s.admit, RedisVersion: cfg.RedisVersion, Log: log,
	}, port.listeners...)
	node.SetSentinelClients(port.server.HasClientOn)
	var ctx context.Context
	ctx, port.stopWatch = context.WithCancel(context.Background())
	port.watching.Go(func() { e.WatchMaster(ctx, port.server.Changed) })
	return port, nil
}

func (p *sentinelPort) addresses() (all []string) {
	if p == nil {
		return nil
	}
	for _, listener := range p.listeners {
		all = append(all, listener.Addr().String()+" (Sentinel)")
	}
	return all
}

func (p *sentinelPort) close() {
	if p != nil {
		p.stopWatch()
		p.watching.Wait()
		p.server.Close()
	}
}
