package doctor

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"hyperkv/internal/client"
	"hyperkv/internal/config"
	"hyperkv/internal/tools/remote"
	"hyperkv/internal/topology"
)

// peersMax bounds the peers that are asked; the others are left out.
const peersMax = 256

// peers are the servers around the one that is examined.
type peers struct {
	// nodes are that one, and the others of its cluster that have answered.
	nodes []*server
	// others are its primary, its replicas, and the nodes that it has in reach.
	others []*peer
	// cluster is nil if it is part of none, or does not say: then there is a clusterErr.
	cluster    *topology.Status
	clusterErr error
}

// A peer is another server, which has answered or has an error.
type peer struct {
	name, address string
	isNode        bool
	// login and secure are how it is asked.
	login  remote.Login
	secure bool

	server *server
	err    error
}

func nodeName(id string) string { return "node " + topology.Name(id) }

// askPeers asks those that the server names, all at once.
//
// The login of the user goes to nodes only, which have all the data and the same users. The primary gets what the
// server itself sends it. Replicas get none: they announce whatever address they like.
func (e *exam) askPeers(ctx context.Context) (p peers) {
	s := e.server
	if s.node != "" {
		p.cluster, p.clusterErr = e.askCluster(ctx)
	}
	if p.cluster != nil {
		for _, n := range p.cluster.Topology.Nodes {
			secure := s.at.TLS != nil || n.Port == 0 || s.settings != nil && s.settings.Text("tls-cluster") == "yes"
			if n.ID != p.cluster.Self.ID && p.cluster.Reports[n.ID].Reachable {
				p.others = append(p.others, &peer{name: nodeName(n.ID), address: n.ClientAddress(secure), isNode: true, login: s.login, secure: secure})
			}
		}
	}
	secure, login := false, remote.Login{}
	if c := s.settings; c != nil {
		secure, login = c.Text("tls-replication") == "yes", remote.Login{User: c.Text("masteruser"), Password: c.Text("masterauth")}
	}
	if s.followsPrimary() {
		address := primaryOf(s)
		p.others = append(p.others, &peer{name: "the primary " + address, address: address, login: login, secure: secure})
	}
	for _, r := range replicasOf(s) {
		if r.number("port") > 0 { // tools have none
			p.others = append(p.others, &peer{name: "the replica " + r["address"], address: r["address"], secure: secure})
		}
	}
	p.others = p.others[:min(len(p.others), peersMax)]
	var all sync.WaitGroup
	for _, other := range p.others {
		all.Go(func() { other.server, other.err = e.askPeer(ctx, other) })
	}
	all.Wait()
	p.nodes = []*server{s}
	for _, other := range p.others {
		if other.isNode && other.server != nil {
			p.nodes = append(p.nodes, other.server)
		}
	}
	return p
}

func primaryOf(s *server) string {
	return net.JoinHostPort(s.info["master_host"], s.info["master_port"])
}

// showsRaftRoles reports whether INFO shows the leader and the followers of a cluster as a primary and its replicas.
func (s *server) showsRaftRoles() bool { return s.info["role_source"] == "raft" }

func (s *server) followsPrimary() bool { return s.info["role"] == "slave" && !s.showsRaftRoles() }

// replicasOf are the lines of INFO about them, each also with an address.
func replicasOf(s *server) (replicas []fields) {
	if s.showsRaftRoles() {
		return nil
	}
	numbered := s.info.numbered("slave")
	for _, n := range slices.Sorted(maps.Keys(numbered)) {
		r := numbered[n]
		r["address"] = net.JoinHostPort(r["ip"], r["port"])
		replicas = append(replicas, r)
	}
	return replicas
}

// Why a peer is not asked.
var (
	errTheirLoopback = errors.New("its address is the loopback address of another machine")
	errWithoutTLS    = errors.New("it uses TLS, and the doctor was run without TLS flags")
)

func (e *exam) askPeer(ctx context.Context, p *peer) (s *server, err error) {
	if host, _, _ := net.SplitHostPort(p.address); !e.server.nearby && (config.ListenHost{Host: host}).Local() {
		return nil, errTheirLoopback
	}
	at := remote.Server{Network: "tcp", Address: p.address}
	if p.secure {
		if at.TLS, err = e.tlsFor(p.address); err != nil {
			return nil, err
		}
	}
	if p.isNode {
		return e.askServer(ctx, at, p.login)
	}
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	s, c, err := e.greet(ctx, at, p.login)
	if err == nil {
		c.Close()
	}
	return s, err
}

func (e *exam) tlsFor(address string) (*tls.Config, error) {
	switch {
	case e.PeerTLS != nil:
		return e.PeerTLS(address)
	case e.Server.TLS != nil:
		return e.Server.TLS, nil
	}
	return nil, errWithoutTLS
}

// A waitingError says why a node is part of no cluster yet.
type waitingError struct{ why string }

func (e waitingError) Error() string { return e.why }

func (e *exam) askCluster(ctx context.Context) (status *topology.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, e.patience())
	defer cancel()
	err = e.talk(ctx, e.server, func(c *client.Conn) error {
		v, err := c.Do("CLUSTER", "STATUS")
		if err != nil {
			return fmt.Errorf("CLUSTER STATUS: %w", err)
		}
		var plain topology.Status
		if status, err = topology.DecodeStatus(v.Str); err != nil && json.Unmarshal(v.Str, &plain) == nil && plain.Topology == nil {
			return waitingError{plain.Waiting}
		}
		return err
	})
	return status, err
}

// talk has a connection to a server while f runs.
func (e *exam) talk(ctx context.Context, s *server, f func(*client.Conn) error) error {
	c, err := e.connect(ctx, s)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}
