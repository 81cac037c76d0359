package node

import (
	"errors"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/topology"
)

// leaderlessTimeouts is for how many election timeouts commands wait for a leader.
const leaderlessTimeouts = 10

func (n *Node) errWaiting() error {
	return errors.New("this node belongs to no cluster yet: " + *n.waiting.Load())
}

// ErrNoLeader says that a group has had none in reach for longer than an election takes.
var ErrNoLeader = errors.New("the group has no leader")

// Leader is the node that leads a group; nil while an election may be under way, and with an error after that.
func (n *Node) Leader(group int) (*topology.Node, error) {
	t := n.Topology()
	if t == nil {
		return nil, n.errWaiting()
	}
	leader := t.Node(n.leaderOf(group))
	if leader == nil && time.Since(*n.replicas[group].leaderSeen.Load()) > leaderlessTimeouts*n.Timeout() {
		return nil, ErrNoLeader
	}
	if n.isBehind() {
		return nil, nil
	}
	return leader, nil
}

// leaderOf is the ID of a leader in reach, or "". The node's own replica knows best.
func (n *Node) leaderOf(number int) (id string) {
	var term uint64
	if r := n.Replica(number); r != nil {
		if id = group.NodeOf(r.Leader()); id == "" {
			term = r.Status().Term
		}
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if id != "" {
		if c := n.contacts.byID[id]; id != n.id && (c == nil || !c.reachable) {
			return ""
		}
		return id
	}
	for other, c := range n.contacts.byID {
		for _, r := range c.hello.Report.Replicas {
			if c.reachable && r.Group == number && r.LeadingMillis != 0 && r.Term > term {
				id, term = other, r.Term
			}
		}
	}
	return id
}

// report is called under the lock of the contacts.
func (n *Node) report() topology.Report {
	report := topology.Report{Stopping: n.stopping.Load(), ClockOff: n.contacts.clockOff}
	if t := n.Topology(); t != nil {
		report.Epoch = t.Epoch
	}
	for number := range n.replicas {
		r := n.Replica(number)
		if r == nil {
			continue
		}
		s := r.Status()
		report.Replicas = append(report.Replicas, topology.Replica{
			Group: number, Term: s.Term, Committed: s.Committed, Applied: s.Applied,
			LeadingMillis: n.replicas[number].leadingSince.Load(), Unready: unready(r, s),
		})
	}
	return report
}

// unready is topology.Replica.Unready.
func unready(r *group.Replica, s group.Status) string {
	switch {
	case r.Err() != nil:
		return "failed"
	case s.Barred:
		return "barred"
	case s.Loading:
		return "loading"
	case !s.Voter:
		return "learning"
	}
	return ""
}

// Status is the cluster as the node sees it.
func (n *Node) Status() *topology.Status {
	s, t := &topology.Status{Self: n.o.Self, Reports: map[string]topology.Report{}}, n.Topology()
	if t == nil {
		s.Waiting = *n.waiting.Load()
		return s
	}
	s.Topology, s.Leaders = new(*t), make([]string, len(t.Groups))
	s.Topology.Shared = nil
	for number := range t.Groups {
		if id := n.leaderOf(number); t.Node(id) != nil {
			s.Leaders[number] = id
		}
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, member := range t.Nodes {
		if c := n.contacts.byID[member.ID]; c != nil {
			r := c.hello.Report
			r.Reachable, r.SinceMillis, r.HeardMillis = c.reachable, c.since.UnixMilli(), max(c.heard.UnixMilli(), 0)
			s.Reports[member.ID] = r
		}
	}
	own := n.report()
	own.Reachable, own.SinceMillis, own.HeardMillis = true, n.started.UnixMilli(), time.Now().UnixMilli()
	s.Reports[n.id] = own
	return s
}
