package shard

import (
	"math"
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/shard/evict"
)

// A Limit says how much memory a set may use, and which keys make room. Immutable once it is set.
//
// Whoever is about to write makes room first. Each shard publishes a threshold, a rank below which it has
// many keys; the lowest is common to all. A shard evicts its own keys as long as they rank no higher:
//
//	over the limit ──► own victim within the common threshold? ──► evict it
//	                     no: the shard of that threshold is idle? ──► borrow its turn, evict there
//	                           no: call its keeper; beyond a little grace evict the own worst, as much as was added
//
// So the worst keys of all go, and nobody waits for a turn. Most writes go by cached sizes and thresholds: see limitView.
type Limit struct {
	Bytes      int64 // that Used may be; 0: nothing is evicted
	Background int64 // down to which keepers evict
	Rules      *evict.Rules
	Batch      int   // keys of one step
	Nanos      int64 // how long a write works on an excess that no write has caused
	Lazy       bool  // the effect is UNLINK and not DEL
	MaxMemory  int64 // the setting, also where nothing is evicted
	OtherSites int64 // whose writes are merged whatever a quota says
}

const (
	// graceParts is the part of the limit by which it may be exceeded while the worst keys are on a
	// busy shard, and by which Background is before a keeper is called.
	graceParts = 256
	// aheadParts is the part of it that a step may free beyond what is needed.
	aheadParts = 8192
	// nanosPerByte is how long a write goes on making room for each byte that those before it have added:
	// several times what that takes with the smallest keys, so that writers cannot outrun eviction.
	nanosPerByte = 64
)

// SetLimit puts a limit into force. Safe for concurrent use.
func (set *Set) SetLimit(l Limit) {
	if was := set.limit.Swap(&l); was.Rules != l.Rules || was.Bytes == 0 {
		for _, s := range set.Shards {
			s.eviction.threshold.Store(askFirst)
		}
	}
}

// Evicts says that there is a limit for which keys are evicted. Safe for concurrent use.
func (set *Set) Evicts() bool { return set.limit.Load().Bytes > 0 }

// EvictionThreshold returns above which Used keys are evicted, and how much of Used is not data. Both are 0 unless the set
// Evicts. Safe for concurrent use.
func (set *Set) EvictionThreshold() (bytes, otherBytes int64) {
	l := set.limit.Load()
	if l.Bytes == 0 {
		return 0, 0
	}
	return l.Background, set.otherBytes()
}

// mayEvict says that room may be made at this moment. With a Backend that is demotion, which loses nothing.
func (set *Set) mayEvict() bool { return set.disk.Load() != nil || set.mayDeleteKeys() }

// mayDeleteKeys is false while a replica, a paused or a loading server has to keep all keys.
func (set *Set) mayDeleteKeys() bool {
	if set.hooks.MayEvict != nil {
		return set.hooks.MayEvict()
	}
	return set.ExpiryHeld.Load() == 0
}

// evicts says that the shard makes room by itself. Safe for concurrent use.
func (s *Shard) evicts() bool { return !s.role.follows.Load() || s.set.disk.Load() != nil }

// Exhausted says that the limit is exceeded and that eviction cannot help it. Safe for concurrent use.
func (set *Set) Exhausted() bool {
	l := set.limit.Load()
	// The sizes of all shards are read last: in a cache the first shard has something to evict.
	if l.Bytes == 0 || set.otherBytes() <= l.Bytes && slices.ContainsFunc(set.Shards, (*Shard).hasVictims) ||
		set.Used() <= l.Bytes || !set.mayEvict() {
		return false
	}
	if set.disk.Load() != nil && set.demotionMakesRoom(l.Bytes) {
		return false
	}
	set.exhaustions.Add(1)
	return true
}

// hasVictims reports whether the shard may have something to evict. Safe for concurrent use.
func (s *Shard) hasVictims() bool { return s.eviction.threshold.Load() < evict.NoRank && s.evicts() }

// poorest implements budget, for the Limit.
func (set *Set) poorest(but *Shard) (poorest *Shard, threshold int64) {
	threshold = evict.NoRank
	for _, s := range set.Shards {
		if t := s.eviction.threshold.Load(); t < threshold && s != but && s.evicts() {
			poorest, threshold = s, t
		}
	}
	return poorest, threshold
}

// MakeRoom evicts until memory is within the limit, before a command or a unit that may need more.
// Inside a unit it does nothing. False means that the command is to be refused.
func (c *Call) MakeRoom() bool {
	l := c.set.limit.Load()
	return l.Bytes|l.MaxMemory == 0 || c.makeRoom(l)
}

func (c *Call) makeRoom(l *Limit) bool {
	if l.Bytes == 0 {
		c.sweepForWrite(l)
		c.tightenWithoutEviction(l)
		return true
	}
	if c.effects.units > 0 || len(c.shards) > 0 && !c.shards[0].evicts() {
		return true
	}
	roomy := true
	for _, s := range c.shards {
		s.measure()
		s.chooser(l.Rules).Pace(s.arrived(), l.Bytes, c.Clock)
		roomy = roomy && s.footprint.bytes < s.eviction.ceiling
	}
	set := c.set
	if roomy || !set.mayEvict() || set.makeRoomByViews(c.shards, l) {
		return true
	}
	nanos := l.Nanos
	for _, s := range c.shards {
		s.steps.limitReads++
		s.publishFootprint()
		nanos += max(s.addedBytes(), 0) * nanosPerByte
	}
	used := set.UsedAtMost()
	if used > min(l.Bytes, l.Background) {
		used = set.Used()
	}
	exceeded := used > l.Bytes
	if exceeded {
		used = set.evictFor(c.shards, nanos)
	}
	if used > l.Background+l.Bytes/graceParts {
		set.callPoorest()
	}
	// Other shards may write at the same time, and have their shares of what is left.
	room := max((l.Bytes-used)/int64(len(set.Shards)), min(l.Bytes-used, l.Bytes/aheadParts))
	for _, s := range c.shards {
		s.tightenForWrite(l, nanos)
		s.eviction.paidFor = s.footprint.bytes
		s.eviction.ceiling = s.footprint.bytes + room
	}
	set.takeViews(c.shards, l, used, exceeded)
	return used <= l.Bytes || c.Part || c.Client != nil && c.Client.Primary || !set.Exhausted()
}

// RegainRoom is MakeRoom behind the last of several commands, if they have added much: the next write may
// be long in coming.
func (c *Call) RegainRoom() {
	l := c.set.limit.Load()
	if l.Bytes == 0 {
		return
	}
	for _, s := range c.shards {
		if s.measure(); !s.stats.touched.empty() && s.addedBytes() > l.Bytes/graceParts {
			c.makeRoom(l)
			return
		}
	}
}

// MakeRoom is that of a Call for one who holds no turn, and has lowered the limit.
func (set *Set) MakeRoom() {
	if l := set.limit.Load(); l.Bytes > 0 && set.evictFor(nil, l.Nanos) > l.Background {
		set.callPoorest()
	}
}

// evictFor evicts for about so long at most, for one who holds the turns of some shards, and returns
// what is used then.
func (set *Set) evictFor(held []*Shard, nanos int64) (used int64) {
	start := clock.Monotonic()
	for steps := 0; ; steps++ {
		l := set.limit.Load() // anew: the thresholds of others are of the rules in force
		if used = set.Used(); l.Bytes == 0 || !set.mayEvict() {
			return used
		}
		// The first steps may only find out where the worst keys are.
		if used <= l.Bytes || steps > 2*len(set.Shards) && clock.Monotonic()-start > nanos || !set.evictOnce(held, l, used-l.Bytes) {
			set.exceeded.note(used > l.Bytes)
			return used
		}
	}
}

// evictOnce takes one step against an excess, and says whether another is worth trying.
func (set *Set) evictOnce(held []*Shard, l *Limit, excess int64) bool {
	again, busy := reclaimBeside(held, set, l, excess)
	if busy == nil {
		return again
	}
	busy.eviction.call(busy)
	excess -= l.Bytes / graceParts
	return excess > 0 && slices.ContainsFunc(held, func(s *Shard) bool { return s.evictAdded(l, excess) })
}

// evictAdded takes one step against an excess with the shard's own worst keys, whatever their rank. It frees only as much as
// the shard's writes have added: a sudden excess, as from a lowered limit, would otherwise empty the shard. With a
// Backend no key is lost, so there is no such bound.
func (s *Shard) evictAdded(l *Limit, excess int64) bool {
	step := l.stepAgainst(excess)
	if s.disk == nil {
		s.measure()
		step = min(step, s.addedBytes())
	}
	return step > 0 && s.evictStep(math.MaxInt64, l, step)
}

// addedBytes is by how much the footprint has grown since room was last made for it. It is negative if the footprint has shrunk.
func (s *Shard) addedBytes() int64 { return s.footprint.bytes - s.eviction.paidFor }

// callPoorest has the keeper of the worst keys evict.
func (set *Set) callPoorest() {
	if s, _ := set.poorest(nil); s != nil {
		s.eviction.call(s)
	}
}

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
