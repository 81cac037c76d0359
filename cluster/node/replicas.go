package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/topology"
)

// metaSnapshotBytes is the group.Options.SnapshotBytes of the meta group at most.
const metaSnapshotBytes = 1 << 20

// A replica is the place of a group in a node. Safe for concurrent use.
type replica struct {
	running      atomic.Pointer[group.Replica] // nil if the node has none
	leadingSince atomic.Int64                  // in Unix milliseconds; 0 while it follows
	leaderSeen   atomic.Pointer[time.Time]     // when the group was last known to have one
	changing     atomic.Bool                   // its members are being changed
	ledAt        atomic.Pointer[time.Time]     // when its last leadership began
	lacksRoom    atomic.Bool                   // it has stopped, or could not start, on a full disk: see disks.go

	// Owned by steer.
	member          string    // as which it runs
	leaderlessSince time.Time // zero while it knows its leader
	cutOff          bool      // the host has been told of that
}

func (r *replica) close() {
	if running := r.running.Swap(nil); running != nil {
		running.Close()
	}
}

// Replica is the node's replica of a group, nil if it has none.
func (n *Node) Replica(group int) *group.Replica {
	t := n.Topology()
	if t == nil || group >= len(t.Groups) {
		return nil
	}
	return n.replicaOf(t, group).running.Load()
}

// replicaOf returns the node's place for the group at a position of a topology.
func (n *Node) replicaOf(t *topology.Topology, number int) *replica { return &n.byLog[t.LogOf(number)] }

// memberOf is the name of a node's replica among the members of a group.
func memberOf(g *topology.Group, id string) string { return group.MemberID(id, g.Added[id]) }

// adoptOffered makes the node what the newest topology says.
func (n *Node) adoptOffered() error {
	old, t := n.Topology(), n.offered.Load()
	if t == old {
		return nil
	}
	if t.Node(n.id) == nil {
		return cmp.Or(n.host.Adopt(t), n.whyRemoved(old, t)) // so that the next start knows
	}
	if err := n.agree(t.Rules, "in the cluster"); err != nil {
		return err
	}
	if err := cmp.Or(n.host.Adopt(t), n.checkRoom(t.Rules)); err != nil {
		return err
	}
	for number := range t.Groups {
		n.replicaOf(t, number).leaderSeen.CompareAndSwap(nil, new(time.Now()))
		if err := n.place(t, number); err != nil {
			return err
		}
	}
	n.topology.Store(t)
	n.logNewcomers(old, t)
	n.logRules(old, t)
	if old != nil && t.Level > old.Level {
		n.log.Info("the cluster has raised its feature level: versions that do not know the level cannot run in it any more", "feature_level", t.Level)
	}
	if copies := t.Copies(); copies < t.Rules.Replicas && (old == nil || old.Shortage() != t.Shortage()) {
		n.log.Warn(t.Shortage() + ": " + t.ShortageRemedy())
	}
	n.meetMembers(t)
	n.tellAll()
	n.host.Changed()
	return nil
}

// ErrRemoved is why a node stops that the others have forgotten.
var ErrRemoved = errors.New("this node was removed from its cluster: to join again, start it with an empty data_dir")

// logRules logs changes of the cluster's shape, and a setting of the node that the cluster overrides.
func (n *Node) logRules(old, t *topology.Topology) {
	if own, factor := n.o.Rules.Replicas, t.Rules.Replicas; old == nil || old.Rules.Replicas != factor {
		if own != factor {
			n.log.Warn("replication_factor differs from the cluster's, which applies: change it in this node's configuration", "setting", own, "cluster", factor)
		} else if old != nil {
			n.log.Info("the replication factor has changed", "cluster", factor)
		}
	}
	switch {
	case old == nil || old.Resharding == t.Resharding:
	case t.Resharding != 0:
		n.log.Info("a reshard has begun", "shards", t.Resharding)
	default:
		n.log.Info("the reshard is over", "shards", t.ShardsInUse())
	}
}

func (n *Node) logNewcomers(old, t *topology.Topology) {
	for i, member := range t.Nodes {
		name := topology.Name(member.ID)
		switch {
		case old != nil && old.Node(member.ID) != nil:
		case slices.ContainsFunc(t.Nodes[:i], func(o topology.Node) bool { return topology.Name(o.ID) == name }):
			n.log.Warn("a node has come back without its data directory: it counts as a new one, and its replicas are made anew", "node", name)
		default:
			n.log.Info("member of the cluster", "node", name, "address", member.ClientAddress(false))
		}
	}
}

// place starts, forces or erases the replica of a group. What finds no room on the disk is left to resumeReplicas.
func (n *Node) place(t *topology.Topology, number int) error {
	err := n.placeOnce(t, number)
	if diskspace.Exhausted(err) {
		n.replicaOf(t, number).lacksRoom.Store(true)
		return nil
	}
	return err
}

func (n *Node) placeOnce(t *topology.Topology, number int) error {
	g, r := &t.Groups[number], n.replicaOf(t, number)
	o := group.Options{
		Group: uint16(t.LogOf(number)), Incarnation: g.Added[n.id], Log: n.o.Log(t.LogOf(number)), State: &n.meta,
		SnapshotBytes: min(n.o.SnapshotBytes, metaSnapshotBytes), OnChange: n.host.Changed, BaseTimeout: t.Rules.ElectionTimeout(),
		OnDeposed: func() { n.noteDeposed(r) },
	}
	if number != t.Meta() {
		o.State, o.Lax, o.SnapshotBytes = n.host.State(number), n.o.Lax, n.o.SnapshotBytes
		o.SnapshotAfter, o.SpareBytes = n.o.SnapshotAfter, n.o.SpareBytes
		o.HasRoom, o.Paused = n.o.HasRoom, func(id string) bool { return n.diskOf(id) == diskspace.Spent }
		o.Lasting, _ = o.State.(group.Lasting)
		if log := t.LogOf(number); n.o.StreamBytes != nil {
			o.Needed = func() (uint64, int64) { return n.neededByStreams(log) }
		}
	}
	recovers := g.Recovered.Node == n.id
	if recovers && !g.Recovered.Empty {
		o.Forced = g.Recovered.Epoch
	}
	if g.Hosts(n.id) && r.member == memberOf(g, n.id) {
		r.running.Load().Force(o.Forced)
		return nil
	}
	r.close()
	if r.member = ""; !g.Hosts(n.id) {
		if _, last := o.Log.Bounds(); last == 0 || t.RecoveryPending() { // the chosen replica has yet to show that it works
			return nil
		}
		n.log.Info("the replica has moved to another node", "group", number)
		return errors.Join(o.State.Load(nil), o.Log.Erase())
	}
	if o.State = (watched{o.State, n, r}); o.Incarnation == 0 && !recovers {
		o.Founders = g.Founders
	} else if recovers && g.Recovered.Empty {
		o.Founders = []string{memberOf(g, n.id)}
	}
	if err := o.Log.Sync(); err != nil { // a replica that has stopped on a full disk may have left entries that are only in memory
		return err
	}
	running, err := n.groups.Start(o)
	if err == nil {
		r.member = memberOf(g, n.id)
		r.running.Store(running)
		go n.mourn(number, r, running)
	}
	return err
}

// mourn waits for the end of a replica. What its state cannot apply would fail on the other nodes too, and must not
// end all their groups; anything else is the matter of this node or its disk.
func (n *Node) mourn(number int, r *replica, running *group.Replica) {
	<-running.Stopped()
	switch err := running.Err(); {
	case diskspace.Exhausted(err):
		n.log.Error("a replica pauses until its disk has room", "group", number, "err", err)
		r.lacksRoom.Store(true)
	case errors.Is(err, group.ErrApply):
		n.log.Error("a replica has stopped", "group", number, "err", err)
	case !errors.Is(err, group.ErrClosed):
		n.host.Fail(fmt.Errorf("group %d: %w", number, err))
	}
}

// watched is a state of whose leads the other nodes hear.
type watched struct {
	group.State
	node    *Node
	replica *replica
}

func (w watched) Lead(l *group.Leadership) {
	w.State.Lead(l)
	w.replica.leadingSince.Store(time.Now().UnixMilli())
	w.replica.ledAt.Store(new(time.Now()))
	w.node.tellAll()
}

func (w watched) Follow() {
	w.replica.leadingSince.Store(0)
	w.node.tellAll()
	w.State.Follow()
}
