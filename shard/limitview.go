package shard

import "slices"

// A limitView is what a shard has last read of all others, so that its writes need not read them again.
//
//  1. A write without a view reads the sizes and thresholds of all shards, and makes room.
//  2. If memory is within the limit then, the shard keeps a view. It may add its share of the free memory.
//  3. Beyond that share, in a full cache, each write first evicts as many bytes as the shard has added. The
//     victims are the shard's own up to the cached threshold, or else those of the cached poorest shard.
//  4. The view ends when the shard has added or lost roughStep bytes, when all memory has changed by roughStep
//     for each shard, when the cached thresholds yield no victim, when a write is refused, with another Limit,
//     and at the keeper's regular review.
//
// So views hide a few times roughStep for each shard. They are used only where the limit's grace covers
// roughStep for each shard. Owned by the turn.
type limitView struct {
	limit       *Limit // nil: there is no view
	exhaustions uint64 // Set.exhaustions at the time
	roughUsed   int64  // Set.roughUsed at the time
	arrived     int64  // Shard.arrived at the time
	covered     int64  // up to which Shard.arrived there is room

	// full says that a write has found the limit exceeded, and that little has been free since. It outlasts the view.
	full             bool
	threshold        int64  // the lowest of the other shards
	poorest          *Shard // the other shard with the lowest threshold of all, if there is one
	poorestThreshold int64  // the lowest of all shards but poorest
}

// arrived is the bytes that the shard holds or has evicted, as of the last measure.
func (s *Shard) arrived() int64 { return s.footprint.bytes + s.eviction.freed }

// viewSlack is roughStep for each shard.
func (set *Set) viewSlack() int64 { return int64(len(set.Shards)) * roughStep }

// takeViews gives the held shards views, after a write has made room and found so many bytes used. exceeded says
// that the write had to evict.
func (set *Set) takeViews(held []*Shard, l *Limit, used int64, exceeded bool) {
	// With a Backend, room also depends on checkpoints and on values that are being loaded.
	usable := used <= l.Bytes && set.viewSlack() <= l.Bytes/graceParts && set.disk.Load() == nil
	free := l.Bytes - used
	var poorest *Shard
	var lowest, second int64
	known := false
	for _, s := range held {
		v := &s.eviction.view
		*v = limitView{full: (v.full || exceeded) && free < set.viewSlack()}
		if !usable {
			continue
		}
		v.limit, v.exhaustions, v.roughUsed = l, set.exhaustions.Load(), set.roughUsed()
		v.arrived, v.covered = s.arrived(), s.arrived()+free/int64(len(set.Shards))
		if !v.full {
			continue
		}
		if !known {
			poorest, lowest = set.poorest(nil)
			_, second = set.poorest(poorest)
			known = true
		}
		if v.threshold = second; poorest != s {
			v.threshold, v.poorest, v.poorestThreshold = lowest, poorest, second
		}
	}
}

// makeRoomByViews makes room on the held shards, which have been measured, and reports whether their views were
// enough for that.
func (set *Set) makeRoomByViews(held []*Shard, l *Limit) bool {
	for _, s := range held {
		v := &s.eviction.view
		if v.limit != l || !within(s.arrived()-v.arrived, roughStep) ||
			!within(set.roughUsed()-v.roughUsed, set.viewSlack()) || v.exhaustions != set.exhaustions.Load() {
			return false
		}
	}
	for _, s := range held {
		v := &s.eviction.view
		for s.arrived() > v.covered {
			freed := s.evictByView(held, l, s.arrived()-v.covered)
			if freed <= 0 {
				return false
			}
			v.covered += freed
		}
		s.tightenForWrite(l, l.Nanos)
		s.eviction.paidFor = s.footprint.bytes
		s.eviction.ceiling = s.footprint.bytes + min(v.covered, v.arrived+roughStep) - s.arrived()
	}
	return true
}

func within(difference, bound int64) bool { return -bound < difference && difference < bound }

// evictByView takes one step against so many bytes that the shard has added, and returns how many are made up for.
func (s *Shard) evictByView(held []*Shard, l *Limit, added int64) (freed int64) {
	v := &s.eviction.view
	if !v.full {
		return 0
	}
	freed = s.freeUpTo(v.threshold, l, added)
	switch poorest := v.poorest; {
	case freed > 0 || poorest == nil:
	case slices.Contains(held, poorest):
		freed = poorest.freeUpTo(v.poorestThreshold, l, added)
	case poorest.borrowBeside(held):
		freed = poorest.freeUpTo(v.poorestThreshold, l, added)
		poorest.tightenForWrite(l, l.Nanos)
		poorest.giveBackBeside(held)
	default: // within the limit's grace
		poorest.eviction.call(poorest)
		freed = added
	}
	return freed
}

// freeUpTo takes one step, and returns by how much that has lowered Set.Used.
func (s *Shard) freeUpTo(most int64, l *Limit, excess int64) int64 {
	s.publishFootprint()
	before := s.footprint.bytes + s.eviction.needed.Load()
	s.set.step(s, l, most, excess)
	return before - s.footprint.bytes - s.eviction.needed.Load()
}
