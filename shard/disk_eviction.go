package shard

import (
	"slices"

	"hyperkv/internal/accounts"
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

// storedKeyBytes is about what a backend needs for a key beside its value and beside what its stub takes in memory.
const storedKeyBytes = 40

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
// size of the live data then. A node of a cluster evicts only from the shards that it leads, never below their share. One goroutine
// at a time calls it, which holds no turn.
func (set *Set) EvictKeys(budgetBytes int64) (liveBytes int64) {
	var led, all weight
	var ledWeight int64
	for _, s := range set.Shards {
		size := s.weighCache()
		if all = all.plus(size); !s.role.follows.Load() {
			led, ledWeight = led.plus(size), ledWeight+s.role.weight.Load()
		}
	}
	if !set.hasKeysToEvict() {
		return all.diskBytes
	}
	share := func(bytes int64) int64 {
		if hosted := set.Hosted.Load(); set.Router.Clustered() && hosted > ledWeight {
			return int64(float64(bytes) * float64(ledWeight) / float64(hosted))
		}
		return bytes
	}
	// excessOver is what the led shards have beyond their share of a bound, as far as the fullest node needs the room.
	excessOver := func(bound, ledBytes, allBytes int64) int64 {
		fullest := allBytes + int64(float64(allBytes)*float64(set.surplus.Load())/float64(all.diskBytes+1))
		return min(ledBytes-share(bound), fullest-bound+accounts.LeaderReserve.Of(bound))
	}
	var debt weight
	if budgetBytes > 0 {
		debt.diskBytes = excessOver(budgetBytes, led.diskBytes, all.diskBytes)
	}
	if limit := set.limit.Load().Bytes; limit > 0 {
		pending, _ := set.transientBytes()
		keptBytes, valueBytes := accounts.KeptKeys.Of(limit), accounts.HotValues.Of(limit)
		debt.keyBytes = excessOver(max(limit-valueBytes-(set.otherBytes()-pending), keptBytes), led.keyBytes, all.keyBytes)
		if excess := set.undemotableExcess(limit); excess > 0 {
			debt.memoryBytes = min(share(excess+valueBytes/2), led.memoryBytes-share(keptBytes))
		}
	}
	return all.diskBytes - set.payDebt(debt).diskBytes
}

// storedWeight weighs a database of a shard with a Backend, without its indexes.
func storedWeight(db *keyspace.DB) weight {
	bytes := db.Bytes()
	return weight{bytes, bytes + db.StubBytes() + diskOf(db).absentBytes() + int64(db.Len())*storedKeyBytes, db.KeyBytes()}
}

// weighCache weighs the clients' databases. It first frees what deleted collections have left, which would count as live data. The
// caller holds no turn.
func (s *Shard) weighCache() (size weight) {
	for sweeping := true; sweeping; {
		s.visit(func() {
			if sweeping = s.sweepFor(&claim{}); sweeping {
				s.publishFootprint()
				return
			}
			for number := range s.existing.all {
				size = size.plus(storedWeight(s.databases[number])).plus(weight{keyBytes: s.indexBytes(number)})
			}
			withheld := min(s.withheldBytes(), size.memoryBytes)
			size = size.minus(weight{memoryBytes: withheld, diskBytes: withheld})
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

// payDebt evicts the worst keys of all shards, and returns what that has freed.
func (set *Set) payDebt(debt weight) (paid weight) {
	if debt.largest() <= 0 {
		return paid
	}
	set.LongAhead()
	b := &cacheBudget{set, debt, slices.Repeat([]int64{askFirst}, len(set.Shards))}
	set.reclaimWaiting(b, 4*int64(len(set.Shards)), func(*Limit) int64 { return b.debt.largest() })
	return debt.minus(b.debt)
}

// A cacheBudget is the budget of one call of EvictKeys.
type cacheBudget struct {
	set        *Set
	debt       weight
	thresholds []int64 // by the index of the shard
}

func (b *cacheBudget) poorest(but *Shard) (poorest *Shard, threshold int64) {
	threshold = evict.NoRank
	for i, s := range b.set.Shards {
		if b.thresholds[i] < threshold && s != but {
			poorest, threshold = s, b.thresholds[i]
		}
	}
	return poorest, threshold
}

// step goes on for a slice of time, because writers wait for the whole debt.
func (b *cacheBudget) step(s *Shard, l *Limit, most, _ int64) (done bool) {
	d, rules := s.disk, s.set.disk.Load().keyRules.Load()
	if rules == nil || s.role.follows.Load() || !s.set.mayDeleteKeys() {
		b.thresholds[s.Index] = evict.NoRank
		return false
	}
	if d.keyChooser == nil || d.keyChooser.Rules() != rules {
		d.keyChooser = s.newPartChooser(rules, s.existing.all)
	}
	s.measure()
	for more, end := true, clock.Monotonic()+upkeepSliceNanos; more; {
		c := claim{chooser: d.keyChooser, most: most, debt: b.debt}
		found := s.reclaim(&c, l)
		done, b.debt, b.thresholds[s.Index] = done || found, c.debt, c.threshold()
		if s.footprint.sweeping > 0 { // what the victim has left is freed after its unit, and before any other key goes
			b.thresholds[s.Index] = askFirst
			break
		}
		more = found && b.debt.largest() > 0 && clock.Monotonic() < end
	}
	s.endReclaim()
	return done
}
