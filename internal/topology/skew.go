package topology

import (
	"fmt"
	"slices"

	"hyperkv/internal/quantity"
	"hyperkv/internal/slot"
)

// Placement takes all slots for equally full, and a leader keeps to the limit as if all slots were as full as its own. A move of
// slots that are fuller than the others, or emptier, therefore raises the usage of one of the two leaders, whatever the nodes hold.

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

// takesReplica is takes for a replica of a group, which must also fit by its size.
func (r *room) takesReplica(t *Topology, id string, number, percent int) bool {
	weight := t.MemoryWeight(number)
	if !r.takes(t, id, weight, percent) {
		return false
	}
	l, limited := r.limits[id]
	if !limited || weight == 0 || t.heldBy(id)+weight <= r.forced {
		return true
	}
	bytes := r.bytesWith(t, id, number)
	return bytes <= l.dataBytes()/100*int64(percent) ||
		slices.ContainsFunc(t.Nodes, func(n Node) bool {
			return n.ID != id && bytes <= r.bytesWith(t, n.ID, -1)/100*(100+evenPercentMax)
		})
}

// NeedsSlotBytes reports whether VetSkew can refuse the Move of a topology.
func (s *Status) NeedsSlotBytes(t *Topology) bool {
	return t.Move != nil && len(s.capacity().limits) > 0 && max(t.Move.From, t.Move.To) < len(s.Leaders) &&
		(s.Leaders[t.Move.From] != s.Leaders[t.Move.To] || s.Leaders[t.Move.From] == "")
}

// VetSkew returns an error if the Move that begins in a topology would overfill a leader, given the memory of the Move's keys.
func (s *Status) VetSkew(t *Topology, movedBytes int64) error {
	m, handed := t.Move, t.Next()
	handed.Move = new(*m)
	handed.HandOver()
	handed.Move = nil
	c := s.capacity()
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
