package node

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/backoff"
	"hyperkv/internal/topology"
)

// A leader has to call its followers, and they have to call it. Where a link between two running members is broken, in one
// direction or in both, leaderships move to the nodes that have the fewest such links:
//
//  1. Each node reports the ports that it does not reach. A hello and its answer both carry a report, so one direction is enough.
//  2. Each node counts its own Isolation, and reports that too. So all nodes rank the candidates alike.
//  3. An isolated leader hands over by itself, since the leader of the meta group may not reach it.
//
// A node that is down looks like a broken link until all have noticed it, so a link counts only after brokenAfter.

const (
	// heardKept is for how long a hello shows that its sender runs.
	heardKept   = helloEvery * 5 / 2
	brokenAfter = 3 * helloEvery

	// A leadership that is lost within failureWithin of its beginning is a failure, and so are all that are lost within
	// failureGap of it. From its second failure on the node rests: for restMin, and twice as long each time.
	failureWithin    = time.Minute
	failureGap       = 2 * time.Second
	restMin, restMax = 5 * time.Second, 5 * time.Minute
	// failuresKept is after how long without a failure the node is forgiven.
	failuresKept = 2 * restMax
)

// links is the node's part in that. Safe for concurrent use.
type links struct {
	report atomic.Pointer[topology.Links] // as of the last reviewLinks
	probe  chan struct{}                  // wakes probeClientPorts

	mu       sync.Mutex // guards what follows
	failedAt time.Time
	rest     time.Duration
}

// heardLately is called under the lock of the contacts.
func (c *contact) heardLately() bool { return time.Since(c.heard) < heardKept }

// inTouch reports whether the member answers this node's hellos, or says hello itself although it does not answer.
func (c *contact) inTouch() bool { return c.reachable || c.heard.After(c.since) && c.heardLately() }

// links are those of the member's last report, nil if that is old.
func (c *contact) links() *topology.Links {
	if !c.heardLately() {
		return nil
	}
	return c.hello.Report.Links
}

// reviewLinks is steps 1 and 2.
func (n *Node) reviewLinks(t *topology.Topology) {
	own, suspect := n.findLinks(t)
	if suspect {
		n.SuspectClientPorts()
	}
	old := n.links.report.Swap(own)
	if reflect.DeepEqual(old, own) {
		return
	}
	if own.Isolation > old.Isolation {
		n.log.Warn("links between this node and other running nodes are broken: \"hyperkv cluster status\" names them", "nodes", own.Isolation)
	} else if own.Isolation == 0 && old.Isolation > 0 {
		n.log.Info("no link between this node and another running node is broken any more")
	}
	n.tellAll()
}

// findLinks also reports whether any member misses a port for clients.
func (n *Node) findLinks(t *topology.Topology) (own *topology.Links, clientPortMissed bool) {
	own = &topology.Links{Resting: n.links.resting()}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, member := range t.Nodes {
		c := n.contacts.byID[member.ID]
		if c == nil {
			continue
		}
		missed, theirs := !c.reachable && c.trouble != "", c.links()
		if missed {
			own.Broken = append(own.Broken, topology.BrokenLink{To: member.ID, Port: member.ClusterPort})
		} else if c.missedClientPort != 0 {
			own.Broken = append(own.Broken, topology.BrokenLink{To: member.ID, Port: c.missedClientPort, Clients: true})
			clientPortMissed = true
		}
		clientPortMissed = clientPortMissed || theirs != nil && slices.ContainsFunc(theirs.Broken, func(b topology.BrokenLink) bool { return b.Clients })
		switch broken := theirs.MissesAnyPort(n.id) || missed && n.runs(member.ID); {
		case !broken:
			c.brokenSince = time.Time{}
		case c.brokenSince.IsZero():
			c.brokenSince = time.Now()
		case time.Since(c.brokenSince) >= brokenAfter:
			own.Isolation++
		}
	}
	return own, clientPortMissed
}

// runs reports whether a member has said hello lately, or another member reaches it. It is called under the lock of the contacts.
func (n *Node) runs(id string) bool {
	for other, c := range n.contacts.byID {
		if other == id && c.heardLately() || c.links() != nil && !c.links().Misses(id) {
			return true
		}
	}
	return false
}

// linkedBothWays reports whether this node and a member, which may be the same, reach each other's cluster_port.
func (n *Node) linkedBothWays(id string) bool {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.byID[id]
	return id == n.id || c != nil && c.reachable && !c.links().Misses(n.id)
}

// SuspectClientPorts says that a command could not be forwarded. The node then tries the port for clients of every member, for as
// long as any member misses one. So where all such ports are closed, no node looks better than another. It does not block.
func (n *Node) SuspectClientPorts() { ring(n.links.probe) }

func (n *Node) probeClientPorts() {
	for n.o.ReachClientPort != nil && Pause(n.ctx, helloGap, nil) {
		select {
		case <-n.links.probe:
		case <-n.ctx.Done():
			return
		}
		var probes sync.WaitGroup
		for id, r := range n.Status().Reports {
			if id != n.id {
				probes.Go(func() { n.probeClientPort(id, r.Reachable && !r.Stopping) })
			}
		}
		probes.Wait()
		Pause(n.ctx, helloEvery, nil)
	}
}

func (n *Node) probeClientPort(id string, serves bool) {
	missed := 0
	if serves {
		if port, err := n.o.ReachClientPort(n.ctx, id); err != nil {
			missed = port
		}
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if c := n.contacts.byID[id]; c != nil {
		c.missedClientPort = missed
	}
}

// leaveIfIsolated is step 3.
func (n *Node) leaveIfIsolated(ctx context.Context) {
	if n.links.report.Load().Isolation == 0 {
		return
	}
	s := n.Status()
	transfers := slices.DeleteFunc(s.Transfers(), func(t topology.Transfer) bool { return t.From != n.id || s.Isolation(t.To) >= s.Isolation(n.id) })
	for _, transfer := range transfers {
		n.noteDeposed(n.replicaOf(s.Topology, transfer.Group))
	}
	n.transferAll(ctx, s.Topology, transfers)
}

// noteDeposed is called when the node has to give up a leadership.
func (n *Node) noteDeposed(r *replica) {
	l := &n.links
	l.mu.Lock()
	defer l.mu.Unlock()
	switch began, since := r.ledAt.Load(), time.Since(l.failedAt); {
	case began == nil || time.Since(*began) > failureWithin || since < failureGap:
		return
	case since > failuresKept:
		l.rest = 0
	default:
		l.rest = backoff.Double(l.rest, restMin, restMax)
		n.log.Warn("the node has failed as a leader again, and takes no further leadership for a time", "duration", l.rest.String())
	}
	l.failedAt = time.Now()
}

func (l *links) resting() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.failedAt) < l.rest
}

// cutOffTimeouts is longer than an election takes, in election timeouts.
const cutOffTimeouts = 2

// noteLeaderless tells the host, once each time, when a replica has heard no leader for that long. It is called by steer.
func (n *Node) noteLeaderless(r *replica, leaderless bool) {
	switch {
	case !leaderless:
		r.leaderlessSince, r.cutOff = time.Time{}, false
	case r.leaderlessSince.IsZero():
		r.leaderlessSince = time.Now()
	case !r.cutOff && time.Since(r.leaderlessSince) >= cutOffTimeouts*n.Timeout():
		if r.cutOff = true; n.o.CutOff != nil {
			n.o.CutOff()
		}
	}
}
