package shard

import (
	"math"
	"runtime"
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
)

// A Backend may be a cache. Then keys are evicted, by the policy in force, for any of three reasons:
//
//  1. The live data exceeds its budget on the disk. The size of the files is never the reason: LMDB's file does not shrink and
//     RocksDB frees late, so eviction would go on until no key was left.
//  2. The keys and their search indexes leave too little memory for values.
//  3. Memory is above the limit, and demotion finds nothing.
//
// No command evicts. The goroutine that takes the checkpoints evicts before each of them, so a checkpoint brings its own
// deletions. Writers wait for checkpoints, and therefore cannot outrun eviction.

const (
	// storedKeyBytes is about what a backend needs for a key beside its value and beside what its stub takes in memory.
	storedKeyBytes = 40
	// valueParts is the part of the limit that keys leave to values, half of which may have changed.
	valueParts = 8
	// keptKeyParts is the part of the limit that stays with the data whatever clients and the process take. So one large
	// reply does not empty a cache that has taken long to fill.
	keptKeyParts = 4
)

// An evictionDebt is how many bytes are to be freed, for each of the three reasons.
type evictionDebt struct{ diskBytes, keyBytes, memoryBytes int64 }

func (d *evictionDebt) isPaid() bool { return max(d.diskBytes, d.keyBytes, d.memoryBytes) <= 0 }

// SetKeyRules says by which rules EvictKeys chooses; with nil it evicts nothing. The rules must read access words as those of
// the Limit do. Safe for concurrent use.
func (set *Set) SetKeyRules(rules *evict.Rules) {
	if d := set.disk.Load(); d != nil {
		d.keyRules.Store(rules)
	}
}

// hasKeysToEvict reports whether EvictKeys could evict a key now. Safe for concurrent use.
func (set *Set) hasKeysToEvict() bool {
	rules := set.disk.Load().keyRules.Load()
	return rules != nil && set.mayDeleteKeys() && slices.ContainsFunc(set.Shards, func(s *Shard) bool {
		if rules.Volatile {
			return !s.role.follows.Load() && s.disk.counts.volatile.Load() > 0
		}
		return !s.role.follows.Load() && s.disk.counts.keys.Load() > 0
	})
}

// EvictKeys evicts until the live data is within a budget on the disk, 0 for none, and the keys fit into memory. It returns the
// size of the live data then. A node of a cluster evicts only from the shards that it leads, down to their share. One goroutine
// at a time calls it, which holds no turn.
func (set *Set) EvictKeys(budgetBytes int64) (liveBytes int64) {
	var led cacheSize
	var ledWeight int64
	for _, s := range set.Shards {
		size := s.measureCache()
		if liveBytes += size.diskBytes; !s.role.follows.Load() {
			led = cacheSize{led.diskBytes + size.diskBytes, led.keyBytes + size.keyBytes, led.memoryBytes + size.memoryBytes}
			ledWeight += s.role.weight.Load()
		}
	}
	if !set.hasKeysToEvict() {
		return liveBytes
	}
	share := func(bytes int64) int64 {
		if hosted := set.Hosted.Load(); set.Router.Clustered() && hosted > ledWeight {
			return int64(float64(bytes) * float64(ledWeight) / float64(hosted))
		}
		return bytes
	}
	var debt evictionDebt
	if budgetBytes > 0 {
		debt.diskBytes = led.diskBytes - share(budgetBytes)
	}
	if limit := set.limit.Load().Bytes; limit > 0 {
		pending, _ := set.transientBytes()
		keptBytes := limit / keptKeyParts
		debt.keyBytes = led.keyBytes - share(max(limit-limit/valueParts-(set.otherBytes()-pending), keptBytes))
		if excess := set.undemotableExcess(limit); excess > 0 {
			debt.memoryBytes = min(share(excess+limit/valueParts/2), led.memoryBytes-share(keptBytes))
		}
	}
	before := debt.diskBytes
	set.payDebt(&debt)
	return liveBytes - (before - debt.diskBytes)
}

// A cacheSize is what clients' databases take on the disk, for their keys and indexes in memory, and for keys and values in memory.
type cacheSize struct{ diskBytes, keyBytes, memoryBytes int64 }

// measureCache first frees what deleted collections have left, which would count as live data. The caller holds no turn.
func (s *Shard) measureCache() (size cacheSize) {
	for sweeping := true; sweeping; {
		s.visit(func() {
			if s.measure(); s.footprint.sweeping > 0 {
				s.sweepOnce()
				s.publishFootprint()
				return
			}
			sweeping = false
			for number := range s.existing.all {
				db := s.databases[number]
				size.diskBytes += db.StubBytes() + diskOf(db).absentBytes() + int64(db.Len())*storedKeyBytes
				size.keyBytes, size.memoryBytes = size.keyBytes+db.KeyBytes()+s.indexBytes(number), size.memoryBytes+db.Bytes()
			}
			size.memoryBytes = max(size.memoryBytes-s.withheldBytes(), 0)
			size.diskBytes += size.memoryBytes
		})
	}
	return size
}

// undemotableExcess demotes what it can, and returns by how much memory would exceed the limit even after a checkpoint.
func (set *Set) undemotableExcess(limit int64) int64 {
	excess := func() int64 {
		_, transient := set.transientBytes() // before and after the total: see demotionMakesRoom
		used := set.Used()
		_, transientAfter := set.transientBytes()
		return used - max(transient, transientAfter) - limit
	}
	before := excess()
	if before <= 0 {
		return 0
	}
	return min(before-set.demoteFor(before), excess())
}

// payDebt evicts the worst keys of all shards. As for a Limit, the shard with the lowest threshold evicts up to the next lowest.
func (set *Set) payDebt(debt *evictionDebt) {
	if debt.isPaid() {
		return
	}
	set.LongAhead()
	thresholds := slices.Repeat([]int64{askFirst}, len(set.Shards))
	// A shard is asked again after a step without a victim, because its next survey looks at other keys.
	for fruitless := 0; !debt.isPaid() && fruitless < 4*len(thresholds); runtime.Gosched() {
		poorest := slices.Index(thresholds, slices.Min(thresholds))
		if thresholds[poorest] == evict.NoRank {
			return
		}
		thresholds[poorest] = math.MaxInt64
		s, most, done := set.Shards[poorest], slices.Min(thresholds), false
		s.visit(func() { thresholds[poorest], done = s.evictForDebt(debt, most) })
		if fruitless++; done {
			fruitless = 0
		}
	}
}

// evictForDebt evicts, for one slice of time at most, keys that rank no higher than most. It returns the shard's threshold.
func (s *Shard) evictForDebt(debt *evictionDebt, most int64) (threshold int64, done bool) {
	d, l, rules := s.disk, s.set.limit.Load(), s.set.disk.Load().keyRules.Load()
	if rules == nil || s.role.follows.Load() || !s.set.mayDeleteKeys() {
		return evict.NoRank, false
	}
	if d.keyChooser == nil || d.keyChooser.Rules() != rules {
		d.keyChooser = evict.NewChooser(rules, s.databases, len(s.set.Shards), s.random)
		d.keyChooser.Existing, d.keyChooser.Forgets = s.existing.all, true
	}
	if d.keyChooser.Spared = nil; s.role.strays {
		d.keyChooser.Spared = func(_ int, e keyspace.Entry) bool { return s.spares(e.Key()) }
	}
	start, now := clock.Monotonic(), s.set.Now()
	for !debt.isPaid() && (!done || clock.Monotonic()-start < upkeepSliceNanos) {
		d.keyChooser.SparePending(s.cutIsBehind(l))
		v, ok := d.keyChooser.Take(most, now)
		if !ok || s.spares(v.Entry.Key()) {
			break
		}
		keyBytes, valueBytes := v.Entry.KeyBytes(), int64(v.Entry.ValueBytes())
		debt.diskBytes, debt.keyBytes = debt.diskBytes-keyBytes-wholeBytes(v.Entry)-storedKeyBytes, debt.keyBytes-keyBytes
		indexShare := s.indexBytes(v.Database) / int64(v.Entry.DB().Len()) // which is freed when the unit ends
		debt.keyBytes, debt.memoryBytes = debt.keyBytes-indexShare, debt.memoryBytes-indexShare
		if debt.memoryBytes -= keyBytes; !v.Entry.IsStub() {
			debt.memoryBytes -= valueBytes
		}
		s.evict(v, l)
		done = true
	}
	s.RefreshIndexes()
	s.publishFootprint()
	s.stats.evictedNanos += uint64(clock.Monotonic() - start)
	s.settleUnit()
	serveReady(s.set.Shards[s.Index : s.Index+1])
	return d.keyChooser.Threshold(), done
}
