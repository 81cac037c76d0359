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
	if group >= len(t.Groups) { // the caller knows of a topology that the node is about to adopt
		return nil, nil
	}
	leader := t.Node(n.leaderOf(t, group))
	if leader == nil && time.Since(*n.replicaOf(t, group).leaderSeen.Load()) > leaderlessTimeouts*n.Timeout() {
		return nil, ErrNoLeader
	}
	if n.isBehind() {
		return nil, nil
	}
	return leader, nil
}

// leaderOf is the ID of a leader that the node is in touch with, or "". The node's own replica knows best, unless the leader
// does not reach it.
func (n *Node) leaderOf(t *topology.Topology, number int) (id string) {
	var term uint64
	if r := n.replicaOf(t, number).running.Load(); r != nil {
		if id = group.NodeOf(r.Leader()); id == "" {
			term = r.Status().Term
		}
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if id != "" {
		if c := n.contacts.byID[id]; id != n.id && (c == nil || !c.inTouch()) {
			return ""
		}
		return id
	}
	for other, c := range n.contacts.byID {
		for _, r := range c.hello.Report.Replicas {
			if r.Group == t.LogOf(number) && r.LeadingMillis != 0 && c.inTouch() && (r.Term > term || id == "" && c.links().Misses(n.id)) {
				id, term = other, r.Term
			}
		}
	}
	return id
}

// Report is what the node tells other nodes of itself. It names groups by their log numbers.
func (n *Node) Report() topology.Report {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	return n.report()
}

// report is Report under the lock of the contacts.
func (n *Node) report() topology.Report {
	report := topology.Report{Stopping: n.stopping.Load(), ClockOff: n.contacts.clockOff, ForClients: n.ownClientCard()}
	report.ElectionMillis, report.Links = n.ownTimeout().Milliseconds(), n.links.report.Load()
	if t := n.Topology(); t != nil {
		report.Epoch, report.Room = t.Epoch, n.host.Shards()
		if n.o.Memory != nil {
			report.DataBytes, report.MaxBytes = n.o.Memory()
		}
		if n.o.Usage != nil {
			report.Usage = n.o.Usage()
		}
		if n.o.ShardBytes != nil {
			report.ShardBytes = n.o.ShardBytes()
		}
		report.MasterSubscribers = n.o.MasterSubscribers != nil && n.o.MasterSubscribers()
		report.Indexing = n.o.Indexing != nil && n.o.Indexing()
		report.BackendFails = n.o.BackendFails != nil && n.o.BackendFails()
		report.Disk = n.ownDisk()
		if report.Stream = n.ownStream(); n.o.Primary != nil {
			report.Primary = n.o.Primary()
		}
	}
	for log := range n.byLog {
		r := n.byLog[log].running.Load()
		if r == nil {
			continue
		}
		s := r.Status()
		report.Replicas = append(report.Replicas, topology.Replica{
			Group: log, Term: s.Term, Committed: s.Committed, Applied: s.Applied,
			LeadingMillis: n.byLog[log].leadingSince.Load(), Unready: unready(r, s),
		})
	}
	return report
}

// ClientCard is what a node has last announced to clients; it is empty for a node that has never been heard.
func (n *Node) ClientCard(id string) topology.ClientCard {
	if id == n.id {
		return n.ownClientCard()
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if c := n.contacts.byID[id]; c != nil {
		return c.hello.Report.ForClients
	}
	return topology.ClientCard{}
}

func (n *Node) ownClientCard() topology.ClientCard {
	if n.o.ForClients == nil {
		return topology.ClientCard{}
	}
	return n.o.ForClients()
}

// Restoring reports whether one of the node's replicas is loading or fetching a snapshot.
func (n *Node) Restoring() bool {
	for log := range n.byLog {
		if r := n.byLog[log].running.Load(); r != nil && r.Restoring() {
			return true
		}
	}
	return false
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
	s.Topology.ID = topology.Hex(t.ID) // other sites know the cluster by its ID, so clients must not learn that
	s.Topology.Shared, s.Rivals, s.LevelHeld = nil, n.recentRivals(), t.LevelHeld()
	for number := range t.Groups {
		if id := n.leaderOf(t, number); t.Node(id) != nil {
			s.Leaders[number] = id
		}
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	for _, member := range t.Nodes {
		if c := n.contacts.byID[member.ID]; c != nil {
			r := t.ByPosition(c.hello.Report)
			r.Reachable, r.SinceMillis, r.HeardMillis = c.reachable, c.since.UnixMilli(), max(c.heard.UnixMilli(), 0)
			r.Level, r.Trouble, r.Links = c.hello.Node.Level, c.trouble, c.links()
			r.Mismatched, r.Displaced = c.mismatched, c.displaced
			if !c.reachable && !c.mismatched && time.Since(c.turnedAway) < turnedAwayKept {
				r.Mismatched, r.Trouble = true, c.turnedAwayFor
			}
			r.Lost = !c.reachable && n.o.ReplaceAfter != nil && n.o.ReplaceAfter() > 0 && time.Since(c.since) > n.o.ReplaceAfter()
			s.Reports[member.ID] = r
		}
	}
	own := t.ByPosition(n.report())
	own.Reachable, own.SinceMillis, own.HeardMillis = true, n.started.UnixMilli(), time.Now().UnixMilli()
	own.Level = n.o.Self.Level
	s.Reports[n.id] = own
	return s
}
