package shard

import (
	"sync/atomic"

	"hyperkv/internal/accounts"
)

// role is a shard's part in a cluster. Written under the turn.
type role struct {
	// follows says that another node decides when its keys go. Anybody may read it.
	follows atomic.Bool
	// weight is the part of all keys that the shard holds, in the unit of Set.Hosted. Anybody may read it.
	weight atomic.Int64
	// strays says that it may have keys of slots that are not its own, which are on their way.
	strays bool
	// unserved, unless nil, reports whether a key is one that the shard must neither expire nor evict.
	unserved func(key []byte) bool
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

// SpareUnserved has the shard neither expire nor evict the keys that a function chooses; nil for none. Owned by the turn.
func (s *Shard) SpareUnserved(unserved func(key []byte) bool) { s.role.unserved = unserved }

// hides says that a key is a stray for a call. The primary sees all that it has put there.
func (s *Shard) hides(c *Call, key []byte) bool {
	return s.role.strays && !c.repeats() && s.set.Of(key, 0) != s
}

// DataBytes is the size of the shard's keys, with the values that are only on disk. Safe for concurrent use.
func (s *Shard) DataBytes() int64 {
	return s.footprint.publicBytes.Load() + s.footprint.publicStubBytes.Load()
}

// SetSurplus says how much more data than this node the fullest node holds, or is about to, among those with a replica of a shard
// that this node leads. Safe for concurrent use.
func (set *Set) SetSurplus(bytes int64) { set.surplus.Store(bytes) }

// UsedByShare is what the data would occupy if all slots of the fullest node were as full as those that this one leads, and whether
// this node limits its shards for the sake of their replicas. Safe for concurrent use.
func (set *Set) UsedByShare() (bytes int64, counts bool) {
	return set.holdings().byShare, set.limitsByShare()
}

// holdings is the data of a node. Values on the disk of a storage backend count too, for the sake of nodes that have none.
type holdings struct {
	leads                  bool
	led, byShare, followed int64
	// pinned is the part of followed that no leader can evict.
	pinned int64
}

func (set *Set) holdings() (h holdings) {
	var ledWeight int64
	for _, s := range set.Shards {
		switch weight, bytes := s.role.weight.Load(), s.DataBytes()+s.eviction.needed.Load(); {
		case weight == 0:
		case !s.role.follows.Load():
			h.led, ledWeight = h.led+bytes, ledWeight+weight
		case s.eviction.pinned.Load():
			h.followed, h.pinned = h.followed+bytes, h.pinned+bytes
		default:
			h.followed += bytes
		}
	}
	h.leads, h.led = ledWeight > 0, h.led-set.Passing()
	h.byShare = h.led * max(set.Hosted.Load(), ledWeight) / max(ledWeight, 1)
	return h
}

// usedByLeader is the data that counts on a node of a cluster. Followers never evict, so leaders see to it that all replicas fit:
//
//  1. While all nodes have room, a leader may exceed the share of its slots.
//  2. When a node is nearly full, the leaders above their shares evict or refuse. No other leader evicts for their excess, however
//     late they are.
//  3. Data that its own leader cannot evict takes room from the others. The second copy of data that moves does not.
func (set *Set) usedByLeader() int64 {
	h := set.holdings()
	if !h.leads {
		return 0
	}
	fullest := h.led + h.followed + set.surplus.Load()
	var kept int64
	if l := set.limit.Load(); l.Bytes == 0 {
		kept = fullest
	} else if l.Rules.Volatile {
		kept = h.led + h.pinned
	}
	if hosted, moving := set.Hosted.Load(), set.Moving.Load(); moving > 0 {
		kept = kept * hosted / (hosted + moving)
	}
	return max(accounts.CountedByLeader(h.byShare, fullest), kept)
}

// Follows reports whether the shard is a follower's copy in a cluster. Safe for concurrent use.
func (s *Shard) Follows() bool { return s.role.follows.Load() }
