package sentinel

import (
	"maps"
	"net/netip"
	"sync"
	"time"
)

// The port for data needs to know on which hosts StackExchange.Redis uses Sentinel: see engine/cluster_stackexchange.go. That library
// does not tell a Sentinel its name, so every client counts that asks for the master and has not named another library.

// hostMemory is how long a host counts after its last such connection has ended. It outlasts the library's pause before a reconnect.
const hostMemory = 30 * time.Second

// clientHosts are the hosts of those clients. Safe for concurrent use.
type clientHosts struct {
	mu   sync.Mutex // guards uses
	uses map[netip.Addr]hostUse
}

type hostUse struct {
	connections int
	changed     time.Time
}

// add changes the number of a host's connections.
func (h *clientHosts) add(host netip.Addr, connections int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.uses[host] = hostUse{h.uses[host].connections + connections, time.Now()}
}

// expire forgets the hosts that have had no connection for hostMemory.
func (h *clientHosts) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.uses, func(_ netip.Addr, use hostUse) bool {
		return use.connections == 0 && now.Sub(use.changed) >= hostMemory
	})
}

// HasClientOn reports whether a client that could be StackExchange.Redis uses the port from a host, or has lately.
func (s *Server) HasClientOn(host netip.Addr) bool {
	s.hosts.mu.Lock()
	defer s.hosts.mu.Unlock()
	_, has := s.hosts.uses[host]
	return has
}

// countHost is called for each lookup.
func (c *client) countHost() {
	if c.isOtherLibrary || c.countedHost.IsValid() {
		return
	}
	if host, err := netip.ParseAddr(c.host()); err == nil {
		c.countedHost = host
		c.server.hosts.add(host, 1)
	}
}

// releaseHost is called when the connection has ended.
func (c *client) releaseHost() {
	if c.countedHost.IsValid() {
		c.server.hosts.add(c.countedHost, -1)
	}
}
