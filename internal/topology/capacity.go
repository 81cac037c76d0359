package topology

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"hyperkv/internal/slot"
)

// Once a node is nearly full, every leader keeps its shards to their share of max_memory on the fullest node.
// So one node that is given too much makes the whole cluster evict keys or refuse writes. A node therefore receives a replica or
// slots only if
//
//   - the fullest node then stays within a percentage of the smallest limit among the receiver and all nodes with data, or
//   - the receiver then holds no more than the fullest node does now, and has no less memory than some node with data. This lets
//     a full cache replace a node. Or
//   - an operator has forced the change, or has asked it of a cache: see Topology.ForcedSlots.
//
// That goes by slots. Shards may be unevenly full, so skew.go goes by their own sizes where those are known.
// A node with a storage backend needs memory only for the keys, so its limit is the data whose keys would fill that memory.
// Later growth is not foreseen, and nor is the disk of a storage backend.

const (
	// balancePercentMax is how much of its memory a node may fill for the sake of balance or zones.
	balancePercentMax = 80
	// repairPercentMax is the same for a repair or an operator's command. The rest is left for clients and their replies.
	repairPercentMax = 90
)

// Usage is what a node reports of its memory.
type Usage struct {
	// KeyspaceBytes is what all slots would take if they were as full as those that the node leads.
	KeyspaceBytes int64 `json:"keyspace_bytes,omitempty"`
	// LimitBytes is where eviction begins, or writes are refused; 0 without max_memory. OverheadBytes count towards the limit
	// beside the data.
	LimitBytes    int64 `json:"limit_bytes,omitempty"`
	OverheadBytes int64 `json:"overhead_bytes,omitempty"`
	// EvictablePercent is how much of the node's data its eviction policy may delete.
	EvictablePercent int64 `json:"evictable_percent,omitempty"`
	// ByBytes says that the node lets its shards exceed their share while all nodes have room.
	ByBytes bool `json:"by_bytes,omitempty"`
	// Backend is that of a node with a storage backend, which reports neither LimitBytes nor MaxBytes. A node of 0.6.0 reports none.
	Backend BackendUsage `json:"backend,omitzero"`
}

// BackendUsage is the memory of a node with a storage backend.
type BackendUsage struct {
	// MaxMemory is 0 without a limit.
	MaxMemory int64 `json:"max_memory,omitempty"`
	// DataBytes is the data of the node's replicas, and KeyBytes the part that cannot leave memory: keys, indexes and CRDT metadata.
	DataBytes int64 `json:"data_bytes,omitempty"`
	KeyBytes  int64 `json:"key_bytes,omitempty"`
}

// dataPerKeyByte is how much data there is for each byte that cannot leave memory, over all nodes with a backend; 0 if none has data.
func (s *Status) dataPerKeyByte() float64 {
	var data, keys int64
	for _, r := range s.Reports {
		if r.Reachable {
			data, keys = data+r.Usage.Backend.DataBytes, keys+r.Usage.Backend.KeyBytes
		}
	}
	if keys == 0 {
		return 0
	}
	return max(float64(data)/float64(keys), 1)
}

// A capacity is what the reports of the nodes in reach say about memory. The zero capacity has no limits. Immutable.
type capacity struct {
	keyspaceBytes int64
	limits        map[string]limit // by ID, of the nodes that have one
	// slotBytes is how full the slots of each shard group are; 0 where no node has said.
	slotBytes []float64
	// byShare says that some node with a limit lacks Usage.ByBytes, or reports no sizes.
	byShare bool
	// unknown says why keyspaceBytes may be too low; it is empty if nothing is missing.
	unknown string
	// joining nodes have no topology yet, and so do not know the cluster's max_memory.
	joining []string
}

// A limit is the memory of a node with max_memory.
type limit struct {
	Usage
	id        string
	maxMemory int64
}

// dataBytes is how much data fills the node.
func (l limit) dataBytes() int64 { return max(l.LimitBytes-l.OverheadBytes, 0) }

// size compares the memory of nodes with and without a backend. It is 0 for the zero limit.
func (l limit) size() int64 {
	if l.Backend.MaxMemory > 0 {
		return l.LimitBytes
	}
	return l.maxMemory
}

// maxMemoryFor is the max_memory with which a repair may fill the node with so much data, in whole MiB.
func (l limit) maxMemoryFor(dataBytes int64) int64 {
	needed := (float64(dataBytes)*100/repairPercentMax + float64(l.OverheadBytes)) * float64(l.maxMemory) / float64(max(l.LimitBytes, 1))
	return (int64(needed)>>20 + 1) << 20
}

func (s *Status) capacity() capacity {
	t := s.Topology
	c, measured := capacity{limits: map[string]limit{}}, map[int]bool{}
	dataPerKeyByte := s.dataPerKeyByte()
	for _, n := range t.Nodes {
		r := s.Reports[n.ID]
		if !r.Reachable {
			continue
		}
		usage, current := t.usageIn(&r)
		if most := usage.Backend.MaxMemory; most > 0 && dataPerKeyByte > 0 {
			usage.LimitBytes, usage.ByBytes, r.MaxBytes = int64(float64(most)*dataPerKeyByte), true, most
		}
		if r.MaxBytes > 0 {
			c.limits[n.ID] = limit{usage, n.ID, r.MaxBytes}
			c.byShare = c.byShare || !usage.ByBytes || len(r.ShardBytes) == 0
		} else if r.Epoch == 0 && len(r.Replicas) == 0 {
			c.joining = append(c.joining, n.ID)
		}
		c.keyspaceBytes = max(c.keyspaceBytes, usage.KeyspaceBytes)
		c.noteShardBytes(t, n.ID, &r)
		for _, replica := range r.Replicas {
			if current && replica.LeadingMillis != 0 && replica.Group >= 0 && replica.Group < t.Meta() && !t.Idle(replica.Group) {
				measured[replica.Group] = true
			}
		}
	}
	for number := 0; number < t.Meta() && len(c.limits) > 0; number++ {
		// A group without a majority gets no leader, and must not hold up the repair of the others.
		if !measured[number] && !t.Idle(number) && (len(measured) == 0 || majorityUp(t.Groups[number].Replicas, s.Health)) {
			c.unknown = fmt.Sprintf("the size of the data is not known while shard %d has no leader", number)
		}
	}
	return c
}

// afterEviction is the capacity once the nodes have evicted all that their policy allows. evicts is false if that is nothing.
func (c capacity) afterEviction() (_ capacity, evicts bool) {
	var keptPercent int64
	for _, l := range c.limits {
		keptPercent = max(keptPercent, 100-l.EvictablePercent)
	}
	c.keyspaceBytes, c.slotBytes = c.keyspaceBytes*keptPercent/100, slices.Clone(c.slotBytes)
	for number := range c.slotBytes {
		c.slotBytes[number] *= float64(keptPercent) / 100
	}
	return c, keptPercent < 100
}

// usageIn also reads a report without Usage, whose figure has a meaning only in the report's own epoch.
func (t *Topology) usageIn(r *Report) (usage Usage, current bool) {
	switch {
	case r.Usage != Usage{} || r.MaxBytes == 0:
		return r.Usage, true
	case r.Epoch != t.Epoch:
		return Usage{LimitBytes: r.MaxBytes}, false
	}
	return Usage{KeyspaceBytes: r.DataBytes * slot.Count / int64(max(t.HostedMax(), 1)), LimitBytes: r.MaxBytes}, true
}

// KnowsMemory reports whether the nodes have said all that placement needs to know of their memory.
func (s *Status) KnowsMemory() bool {
	c := s.capacity()
	return c.unknown == "" && c.joining == nil
}

// A room is a capacity under one topology.
type room struct {
	capacity
	fullest, forced int // slots
	rounding        int // by how many slots two nodes with equally many even shards may differ
	// tightest is the limit with the least space for data among the nodes that hold data, and leastSize their lowest limit.size.
	tightest  limit
	leastSize int64
}

func (c capacity) under(t *Topology) room {
	r := room{capacity: c, forced: t.ForcedSlots, rounding: t.Meta(), leastSize: math.MaxInt64}
	if len(c.limits) == 0 {
		return r
	}
	if r.fullest = t.HostedMax(); t.Site.ID != 0 {
		r.rounding = max(r.rounding, slot.PartitionSlots)
	}
	for _, n := range t.Nodes {
		if l, limited := c.limits[n.ID]; limited && t.heldBy(n.ID) > 0 {
			r.tightest, r.leastSize = r.tightestWith(n.ID), min(r.leastSize, l.size())
		}
	}
	return r
}

// tightestWith is tightest once a node holds data too. It is the zero limit if none of these nodes has one.
func (r *room) tightestWith(id string) limit {
	if l, limited := r.limits[id]; limited && (r.tightest.id == "" || l.dataBytes() <= r.tightest.dataBytes()) {
		return l
	}
	return r.tightest
}

// bytesAt is the data of the fullest node, once some node holds so many slots.
func (r *room) bytesAt(slots int) int64 {
	return int64(float64(r.keyspaceBytes) * float64(max(slots, r.fullest)) / slot.Count)
}

// takes applies the rule to a node that is to get more slots.
func (r *room) takes(t *Topology, id string, more, percent int) bool {
	l := r.tightestWith(id)
	if slices.Contains(r.joining, id) {
		return false
	} else if l.id == "" || more == 0 {
		return true
	}
	slots := t.heldBy(id) + more
	return slots <= r.forced || slots <= r.fullest+r.rounding && cmp.Or(r.limits[id].size(), math.MaxInt64) >= r.leastSize ||
		r.unknown == "" && r.bytesAt(slots) <= l.dataBytes()/100*int64(percent)
}

// withoutRoomFor returns a node that has no room for the slots of a Move that has not begun, or "".
func (r *room) withoutRoomFor(t *Topology, m Move) string {
	for _, id := range t.Groups[m.To].Replicas {
		if !t.Groups[m.From].Hosts(id) && !r.takes(t, id, m.Slots.Len(), repairPercentMax) {
			return id
		}
	}
	return ""
}

// heldBy is the part of all keys that a node holds, in slots, with retiring replicas and slots that move.
func (t *Topology) heldBy(id string) (slots int) {
	for number := range t.Meta() {
		if t.Groups[number].Hosts(id) {
			slots += t.MemoryWeight(number)
		}
	}
	return slots
}

// HeldMax is HostedMax with retiring replicas and slots that move.
func (t *Topology) HeldMax() (most int) {
	for _, n := range t.Nodes {
		most = max(most, t.heldBy(n.ID))
	}
	return most
}
