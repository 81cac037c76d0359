package node

import (
	"sync/atomic"
	"time"

	"hyperkv/internal/topology"
)

const (
	// newerEpochKept is for how long the hello of a node with a newer topology makes this node wait for that topology.
	newerEpochKept = 3 * helloEvery
	// confirmEvery is how often a node with an unconfirmed topology looks for the leader of the meta group.
	confirmEvery = 20 * time.Millisecond
	// currentTimeouts is for how many base timeouts a process may stand still and stay Current. It is less than
	// helloTimeouts, after which the other nodes answer a change of the users without waiting for this one.
	currentTimeouts = 2
)

// freshness is what Node.Freshness is made of. Safe for concurrent use.
type freshness struct {
	joining atomic.Bool // a member has answered, and the last attempt to join has not failed
	greeted atomic.Bool // all members and seeds have answered since the start, or failed to
	// currentUntil is up to when, counted from the start of the node, the topology is Current; 0 while it is not. It is
	// a lease that confirm renews, so a process that has stood still finds it lapsed before it lets a client in.
	currentUntil atomic.Int64
}

// Freshness says how far the node can trust its topology.
func (n *Node) Freshness() topology.Freshness {
	if end := n.freshness.currentUntil.Load(); int64(time.Since(n.started)) < end {
		return topology.Current
	} else if end != 0 {
		return topology.Awaited
	}
	switch t := n.Topology(); {
	case t != nil && n.freshness.greeted.Load() && !n.isBehind():
		return topology.Unconfirmed
	case n.offered.Load() != nil || n.freshness.joining.Load():
		return topology.Awaited
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if n.isAlone() {
		return topology.Bootstrapping
	}
	return topology.Absent
}

// isBehind reports whether a node with an unconfirmed topology knows of a newer one. Leader names nobody meanwhile. A
// node's hello is heard before that node counts as reachable, so no command is forwarded on the word of outdated users.
func (n *Node) isBehind() bool {
	if int64(time.Since(n.started)) < n.freshness.currentUntil.Load() {
		return false
	}
	t := n.Topology()
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, c := range n.contacts.byID {
		if c.hello.Cluster == t.ID && c.hello.Report.Epoch > t.Epoch && time.Since(c.heard) < newerEpochKept {
			return true
		}
	}
	return n.offered.Load() != t
}

// confirm has the meta group confirm the topology after the start, after each time that its leader was out of reach,
// and after the process has stood still.
func (n *Node) confirm() {
	until := &n.freshness.currentUntil
	for every := confirmEvery; Tick(n.ctx, every, nil); {
		now, lease := time.Since(n.started), steerEvery+currentTimeouts*n.baseTimeout()
		if end := until.Load(); end != 0 && int64(now) >= end {
			n.greetMembers()
			until.Store(0)
			n.host.Changed()
		}
		switch t := n.Topology(); {
		case t == nil || !n.linkedBothWays(n.leaderOf(t, t.Meta())):
			until.Store(0)
		case until.Load() != 0:
			until.Store(int64(now + lease))
		case n.Change(n.ctx, func(*topology.Topology) error { return nil }) == nil:
			until.Store(int64(time.Since(n.started) + lease))
			if n.o.Confirmed != nil {
				n.o.Confirmed()
			}
			n.host.Changed()
		}
		if every = confirmEvery; until.Load() != 0 {
			every = steerEvery
		}
	}
}

// greetMembers hears the other members by new connections: they may have given up the old ones.
func (n *Node) greetMembers() {
	var addresses []string
	for _, member := range n.Topology().Nodes {
		if member.ID != n.id {
			addresses = append(addresses, member.ClusterAddress())
		}
	}
	answers, _ := n.greetAll(addresses, n.hello()) // keepInTouch reports those that are silent
	for _, h := range answers {
		n.hear(h)
	}
}
