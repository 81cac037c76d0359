package shard

import "sync/atomic"

// role is a shard's part in a cluster. Written under the turn.
type role struct {
	// follows says that another node decides when its keys go. Anybody may read it.
	follows atomic.Bool
	// weight is the part of all keys that the shard holds, in the unit of Set.Hosted. Anybody may read it.
	weight atomic.Int64
	// strays says that it may have keys of slots that are not its own, which are on their way.
	strays bool
}

// routeBySlot makes the set that of a cluster which has not said yet who leads what.
func (set *Set) routeBySlot() {
	set.Router.layout = new(atomic.Pointer[Layout])
	set.Router.SetLayout(&Layout{Partitioned: true})
	for _, s := range set.Shards {
		s.role.follows.Store(true)
		s.role.weight.Store(1)
	}
}

// SetLeading says whether the shard expires and evicts keys itself. Owned by the turn.
func (s *Shard) SetLeading(leads bool) {
	s.role.follows.Store(!leads)
	s.expiry.arm(s, s.set.Now())
	s.eviction.threshold.Store(askFirst)
}

// SetWeight says which part of all keys the shard holds, in the unit of Set.Hosted; at first 1. Safe for concurrent use.
func (s *Shard) SetWeight(weight int) { s.role.weight.Store(int64(weight)) }

// HideStrays says whether there may be keys of other shards' slots, which no walk shows then. Owned by the turn.
func (s *Shard) HideStrays(on bool) { s.role.strays = on }

// hides says that a key is a stray for a call. The primary sees all that it has put there.
func (s *Shard) hides(c *Call, key []byte) bool {
	return s.role.strays && !c.repeats() && s.set.Of(key, 0) != s
}

// DataBytes is the size of the shard's keys, with the values that are only on disk. Safe for concurrent use.
func (s *Shard) DataBytes() int64 {
	return s.footprint.publicBytes.Load() + s.footprint.publicStubBytes.Load()
}

// UsedByShare is usedByShare, and whether that is what counts towards the limit on memory. Safe for concurrent use.
func (set *Set) UsedByShare() (bytes int64, counts bool) {
	return set.usedByShare(), set.limitsByShare()
}

// usedByShare is what the data would occupy if all slots of the fullest node were as full as those that this
// one leads. So each leader keeps its shards to their share of a limit, and all replicas fit everywhere. Values on
// the disk of a storage backend count too, for the sake of nodes that have none.
func (set *Set) usedByShare() int64 {
	var bytes, led int64
	for _, s := range set.Shards {
		if weight := s.role.weight.Load(); weight > 0 && !s.role.follows.Load() {
			bytes += s.DataBytes() + s.eviction.needed.Load()
			led += weight
		}
	}
	return (bytes - set.Passing()) * max(set.Hosted.Load(), led) / max(led, 1)
}
