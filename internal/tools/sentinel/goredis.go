package sentinel

import (
	"bytes"
	"net"
	"slices"
	"time"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// The failover client of go-redis asks all Sentinels at once, and keeps the first that answers until a lookup there fails. If
// that Sentinel dies together with the master, the client dials it for over 3 s before it tries another. So the port keeps
// go-redis away from the master's node:
//
//   - The master answers the first lookup of a connection late, so that a follower is first.
//   - If the chosen node becomes the master later, it refuses the next lookups, and the client chooses again. The node knows
//     that it was chosen by the client's subscription, and knows the client's other connections by their host.
//
// A client that reaches only the master's port still gets its answer there.

const (
	followersHeadStart = 50 * time.Millisecond
	// refusalsMax is how many lookups are refused for one subscription. Two in a row make go-redis choose again, and end the
	// subscription; other clients on its host may use up some.
	refusalsMax = 4
	// goRedisChannel is one to which the failover client subscribes at the Sentinel that it keeps.
	goRedisChannel = "+replica-reconf-done"

	errAskAFollower resp.Error = "ERR This node has become the master: ask another Sentinel, which outlives the master"
)

// CLIENT SETINFO option value
func (c *client) setInfo(args [][]byte) error {
	if resp.WordIs(args[2], "LIB-NAME") {
		c.isGoRedis = bytes.HasPrefix(args[3], []byte("go-redis"))
		c.isOtherLibrary = !bytes.Contains(args[3], []byte("SE.Redis"))
	}
	return c.reply.OK()
}

func (c *client) host() string {
	host, _, _ := net.SplitHostPort(c.conn.RemoteAddr().String())
	return host
}

// noteChoice is called for each subscription. A client that chooses the master's port has found no other, and is left alone.
func (c *client) noteChoice(channel string) {
	if !c.isGoRedis || channel != goRedisChannel {
		return
	}
	s := c.server
	if master, _ := s.o.Cluster.Master(); master == nil || master.ID != s.o.NodeID {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refusalsLeft[c] = refusalsMax
	}
}

// steerGoRedis delays or refuses a lookup that has found a master.
func (c *client) steerGoRedis(v view) error {
	isFirst := !c.hasLookedUp
	c.hasLookedUp = true
	reachable := func(n *topology.Node) bool { return v.Reports[n.ID].Reachable }
	switch {
	case !c.isGoRedis || v.master.ID != v.Self.ID || !slices.ContainsFunc(v.otherSentinels(), reachable):
	case c.server.takeRefusal(c.host()):
		return errAskAFollower
	case isFirst:
		pause(c.ctx, followersHeadStart)
	}
	return nil
}

// takeRefusal reports whether a client on the host has chosen this port while the node was a follower, and has a refusal left.
func (s *Server) takeRefusal(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for subscriber := range s.refusalsLeft {
		if subscriber.host() == host {
			if s.refusalsLeft[subscriber]--; s.refusalsLeft[subscriber] == 0 {
				delete(s.refusalsLeft, subscriber)
			}
			return true
		}
	}
	return false
}
