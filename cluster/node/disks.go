package node

import (
	"slices"

	"hyperkv/internal/diskspace"
)

// A full disk ends no node, and one full disk stops no group:
//
//  1. Each node reports the level of its volume. Leaderships move to the nodes that have room.
//  2. A group takes the writes that its leader and a majority of its replicas take: see Disks.
//  3. A follower whose volume is spent refuses entries, and catches up when it has room (group.Options.HasRoom).
//  4. A replica whose write meets a full disk all the same stops. It starts again, from its log, when that can be written.

// Disks is what a node knows of the volumes of its groups with keys.
type Disks struct {
	// Quorum is the worst level that any of them has among its best majority of replicas in reach.
	Quorum diskspace.Level
	// Leads reports whether the node leads any of them, and PeerPauses whether another replica of any refuses entries.
	Leads, PeerPauses bool
}

// Disks looks at the last reports.
func (n *Node) Disks() (d Disks) {
	t := n.Topology()
	for number := 0; t != nil && number < t.Meta(); number++ {
		g := &t.Groups[number]
		if !g.Hosts(n.id) || t.Idle(number) {
			continue
		}
		d.Leads = d.Leads || n.replicaOf(t, number).leadingSince.Load() != 0
		var levels []diskspace.Level
		for _, id := range g.Replicas {
			if n.isUp(id) {
				level := n.diskOf(id)
				levels, d.PeerPauses = append(levels, level), d.PeerPauses || id != n.id && level == diskspace.Spent
			}
		}
		if slices.Sort(levels); len(levels) > len(g.Replicas)/2 {
			d.Quorum = max(d.Quorum, levels[len(g.Replicas)/2])
		}
	}
	return d
}

// diskOf is the level that a node has reported last.
func (n *Node) diskOf(id string) diskspace.Level {
	if id == n.id {
		return n.ownDisk()
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if c := n.contacts.byID[id]; c != nil {
		return c.hello.Report.Disk
	}
	return diskspace.Roomy
}

func (n *Node) ownDisk() diskspace.Level {
	for log := range n.byLog {
		r := &n.byLog[log]
		if running := r.running.Load(); r.lacksRoom.Load() || running != nil && running.LacksRoomForSnapshot() {
			return diskspace.Spent
		}
	}
	if n.o.Disk == nil {
		return diskspace.Roomy
	}
	return n.o.Disk()
}

// OutOfRoom reports whether the node's volume is spent, or a replica waits for room.
func (n *Node) OutOfRoom() bool { return n.ownDisk() == diskspace.Spent }

// DiskChanged tells the other nodes that Options.Disk has changed.
func (n *Node) DiskChanged() { n.tellAll() }

// resumeReplicas is step 4. A stopped replica is closed, so that the node learns the group's leader from the reports, and forwards to it.
func (n *Node) resumeReplicas() error {
	t := n.Topology()
	for number := 0; t != nil && number < len(t.Groups); number++ {
		r := n.replicaOf(t, number)
		if !r.lacksRoom.Load() {
			continue
		}
		r.close()
		if r.member = ""; n.o.HasRoom != nil && !n.o.HasRoom(0) || diskspace.Exhausted(n.o.Log(t.LogOf(number)).Sync()) {
			continue
		}
		r.lacksRoom.Store(false)
		if err := n.place(t, number); err != nil {
			return err
		}
	}
	return nil
}
