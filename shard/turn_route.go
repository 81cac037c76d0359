package shard

import (
	"sync/atomic"

	"hyperkv/internal/slot"
	"hyperkv/shard/keyspace"
)

// Hash is the hash under which a database files key.
func Hash(key []byte) uint64 { return keyspace.Hash(key) }

// A Router says which of a number of shards has a key: the only place that knows. It is a
// value; logs and snapshots that were written with another number of shards have their own.
type Router struct {
	shards int
	// byPartition keeps the keys of a partition together, as sites need it.
	byPartition bool
	layout      *atomic.Pointer[Layout] // nil outside a cluster
}

// A Layout is how a cluster has divided its keys. Immutable once published.
type Layout struct {
	Slots slot.Table
	// Partitioned says that each shard is a group of its own, so that no command spans two. Otherwise all are
	// group 0.
	Partitioned bool
	// Handovers counts how often slots have changed their shard.
	Handovers uint64
}

// GroupOf is the group that has a slot.
func (l *Layout) GroupOf(slot int) int {
	if l.Partitioned {
		return int(l.Slots[slot])
	}
	return 0
}

// RouterOf is the Router of so many shards.
func RouterOf(shards int) Router { return Router{shards: shards} }

// StoredRouter is that of so many shards as a log or a snapshot describes them.
func StoredRouter(shards int, byPartition bool) Router {
	return Router{shards: shards, byPartition: byPartition}
}

// Shards is how many there are.
func (r Router) Shards() int { return r.shards }

// ByPartition says that it is the router of a site.
func (r Router) ByPartition() bool { return r.byPartition }

// Like says that a shard of another router has the keys that the shard of its number has here, as far as anybody
// can tell: a cluster's layout is not stored with its data.
func (r Router) Like(other Router) bool {
	return r.shards == other.shards && (r.byPartition == other.byPartition || r.Clustered())
}

// IndexOf is the number of the shard that has a key, given its Hash. Outside clusters and sites it goes by the upper
// bits of the lower word of the hash, or of that of the key's {tag}; the index of a database goes by others.
func (r Router) IndexOf(key []byte, hash uint64) int {
	if r.layout != nil {
		return int(r.Layout().Slots[slot.Of(key)])
	}
	if r.byPartition {
		return r.IndexOfPartition(slot.PartitionOf(key))
	}
	if tag := slot.Tag(key); tag != nil {
		hash = keyspace.Hash(tag)
	}
	return int(uint64(uint32(hash)) * uint64(r.shards) >> 32)
}

// IndexOfPartition is the number of the shard of a site that has a partition.
func (r Router) IndexOfPartition(partition int) int {
	if r.layout != nil {
		return int(r.Layout().Slots[partition*slot.PartitionSlots])
	}
	return partition * r.shards / slot.Partitions
}

// Layout is that of a cluster's router.
func (r Router) Layout() *Layout { return r.layout.Load() }

// SetLayout changes it. No command of a client may be under way on the slots that get another shard.
func (r Router) SetLayout(l *Layout) { r.layout.Store(l) }

// Clustered says that it is the router of a cluster.
func (r Router) Clustered() bool { return r.layout != nil }

// Partitioned says that it is that of a cluster whose Layout is.
func (r Router) Partitioned() bool { return r.layout != nil && r.Layout().Partitioned }
