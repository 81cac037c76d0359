package topology

import (
	"fmt"
	"slices"

	"hyperkv/internal/quantity"
	"hyperkv/internal/slot"
)

// In a cluster that is nearly full, a leader keeps to the limit as if all slots were as full as its own. There a move of slots that are
// fuller than the others, or emptier, raises the usage of one of the two leaders. Otherwise only the bytes that nodes hold matter.

// skewPercentMax is by how much a move may raise the fullest leader's bytes per slot, and still count as a move of even slots.
const skewPercentMax = 5

// evenPercentMax is by how much a node of a full cache may exceed the data of the fullest other node. Eviction keeps shards only about even.
const evenPercentMax = 25

// noteShardBytes takes the sizes of a node's replicas from a report.
func (c *capacity) noteShardBytes(t *Topology, id string, r *Report) {
	if c.slotBytes == nil {
		c.slotBytes = make([]float64, t.Meta())
	}
	for number, bytes := range r.ShardBytes[:min(len(r.ShardBytes), t.Meta())] {
		if weight := t.MemoryWeight(number); weight > 0 && t.Groups[number].Hosts(id) {
			c.slotBytes[number] = max(c.slotBytes[number], float64(bytes)/float64(weight))
		}
	}
}

// bytesWith is the data that a node holds, by the sizes of its shards, with a replica of one more group; -1 for none.
func (c *capacity) bytesWith(t *Topology, id string, more int) int64 {
	bytes := 0.0
	for number, perSlot := range c.slotBytes {
		if number == more || t.Groups[number].Hosts(id) {
			bytes += perSlot * float64(t.MemoryWeight(number))
		}
	}
	return int64(bytes)
}

// fullestBytes is the data of the fullest node. A leader compares that with its own limit, also if that node has a backend or more memory.
func (c *capacity) fullestBytes(t *Topology) (bytes int64) {
	for _, n := range t.Nodes {
		bytes = max(bytes, c.bytesWith(t, n.ID, -1))
	}
	return bytes
}

// Surplus is how much more data than this node the fullest node holds once it has its replicas, among the nodes with a replica of a
// shard that this node leads.
func (s *Status) Surplus() (bytes int64) {
	t, own := s.Topology, s.Reports[s.Self.ID]
	var c capacity
	for id, r := range s.Reports {
		if r.Reachable && r.Epoch == t.Epoch {
			c.noteShardBytes(t, id, &r)
		}
	}
	var held int64
	for _, r := range own.Replicas {
		if r.Group < 0 || r.Group >= min(len(own.ShardBytes), len(c.slotBytes)) || t.MemoryWeight(r.Group) == 0 {
			continue
		}
		if held += own.ShardBytes[r.Group]; r.Unready == "" { // the reports of other nodes are older
			c.slotBytes[r.Group] = float64(own.ShardBytes[r.Group]) / float64(t.MemoryWeight(r.Group))
		}
	}
	led := s.Led(s.Self.ID)
	for _, n := range t.Nodes {
		if slices.ContainsFunc(led, func(number int) bool { return t.Groups[number].Hosts(n.ID) }) {
			bytes = max(bytes, c.bytesWith(t, n.ID, -1)-held)
		}
	}
	return bytes
}

// takesReplica is takes for a replica of a group, which must fit by its size. That is enough while all nodes have room.
func (r *room) takesReplica(t *Topology, id string, number, percent int) bool {
	weight, bytes := t.MemoryWeight(number), r.bytesWith(t, id, number)
	l, limited := r.limits[id]
	if limited && !r.byShare && r.unknown == "" && max(bytes, r.fullestBytes(t)) <= r.tightestWith(id).dataBytes()/100*int64(percent) {
		return true
	}
	if !r.takes(t, id, weight, percent) {
		return false
	}
	if !limited || weight == 0 || t.heldBy(id)+weight <= r.forced {
		return true
	}
	return bytes <= l.dataBytes()/100*int64(percent) ||
		slices.ContainsFunc(t.Nodes, func(n Node) bool {
			return n.ID != id && bytes <= r.bytesWith(t, n.ID, -1)/100*(100+evenPercentMax)
		})
}

// NeedsSlotBytes reports whether VetSkew can refuse the Move of a topology.
func (s *Status) NeedsSlotBytes(t *Topology) bool {
	m := t.Move
	return m != nil && len(s.capacity().limits) > 0 && max(m.From, m.To) < len(s.Leaders) &&
		(s.Leaders[m.From] != s.Leaders[m.To] || s.Leaders[m.From] == "" ||
			slices.ContainsFunc(t.Groups[m.To].Replicas, func(id string) bool { return !t.Groups[m.From].Hosts(id) }))
}

// VetSkew returns an error if the Move that begins in a topology would overfill a node or a leader, given the memory of the Move's keys.
func (s *Status) VetSkew(t *Topology, movedBytes int64) error {
	m, c := t.Move, s.capacity()
	var fullest int64
	for _, n := range t.Nodes {
		l, limited := c.limits[n.ID]
		bytes := c.bytesWith(s.Topology, n.ID, -1)
		if t.Groups[m.To].Hosts(n.ID) {
			if bytes += movedBytes; limited && !t.Groups[m.From].Hosts(n.ID) && bytes/100*(100-l.EvictablePercent) > l.dataBytes() {
				return fmt.Errorf("slots %v hold %s. Node %s would hold %s of data, which is over its max_memory: move other slots, or raise max_memory to %dmb. %s",
					m.Slots, quantity.Bytes(movedBytes), Name(n.ID), quantity.Bytes(bytes), l.maxMemoryFor(bytes)>>20, orForce)
			}
		}
		fullest = max(fullest, bytes)
	}
	roomy := !c.byShare && fullest <= c.under(t).tightest.dataBytes()/100*repairPercentMax
	if roomy || s.Leaders[m.From] == s.Leaders[m.To] {
		return nil
	}
	return s.vetShares(t, c, movedBytes)
}

// vetShares is VetSkew for two leaders that keep to their shares.
func (s *Status) vetShares(t *Topology, c capacity, movedBytes int64) error {
	m, handed := t.Move, t.Next()
	handed.Move = new(*m)
	handed.HandOver()
	handed.Move = nil
	skewed, fullest := c, ""
	for group, sign := range map[int]int64{m.From: -1, m.To: 1} {
		leader, led := s.Leaders[group], int64(0)
		for _, number := range s.Led(leader) {
			led += int64(s.Topology.MemoryWeight(number))
		}
		report := s.Reports[leader]
		usage, _ := s.Topology.usageIn(&report)
		bytes := float64(usage.KeyspaceBytes)*float64(led)/slot.Count + float64(sign*movedBytes)
		if led += sign * int64(m.Slots.Len()); led > 0 && int64(bytes*slot.Count/float64(led)) > skewed.keyspaceBytes {
			skewed.keyspaceBytes, fullest = int64(bytes*slot.Count/float64(led)), leader
		}
	}
	evicted, _ := skewed.afterEviction()
	p := handed.placement(Conditions{Health: s.Health, capacity: evicted})
	l := p.room.tightestWith(fullest)
	if skewed.keyspaceBytes <= c.keyspaceBytes/100*(100+skewPercentMax) || l.id == "" || p.room.bytesAt(0) <= l.dataBytes()/100*repairPercentMax {
		return nil
	}
	return fmt.Errorf("slots %v hold %s. With its slots as full as they would be then, leader %s would count as holding %s of data, "+
		"which is over %d%% of the max_memory of node %s: move other slots, or raise max_memory to %dmb. %s",
		m.Slots, quantity.Bytes(movedBytes), Name(fullest), quantity.Bytes(p.room.bytesAt(0)), repairPercentMax, Name(l.id),
		p.waitAt(fullest, 0, -1, "").maxMemory>>20, orForce)
}
