package shard

import (
	"iter"
	"runtime"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
)

// Memory is reclaimed in one way, whichever budget is exceeded:
//
//  1. Each shard has a threshold in the budget, a rank below which it has many keys. A shard reclaims only up to the lowest
//     threshold of the others, so the worst keys of all go first.
//  2. A step frees what deleted collections have left. Only if there is nothing of that, it evicts or demotes a batch of victims.
//  3. The victim's database is weighed before and after, and the difference pays the debt.

// A budget is a bound that shards keep together: the Limit, a Quota, or the size of a cache on disk.
type budget interface {
	// poorest returns the shard with the lowest threshold, but for one. It is nil if no such shard has anything to reclaim.
	poorest(but *Shard) (poorest *Shard, threshold int64)
	// step calls reclaim against an excess, with victims that rank no higher than most, and reports whether there was anything.
	// The caller holds the shard's turn.
	step(s *Shard, l *Limit, most, excess int64) (done bool)
}

// reclaimShare takes one step up to the threshold of the other shards.
func (s *Shard) reclaimShare(b budget, l *Limit, excess int64) (done bool) {
	_, threshold := b.poorest(s)
	return b.step(s, l, threshold, excess)
}

// reclaimBeside takes one step for a caller who holds the turns of some shards, and so must not wait. It reports whether another
// step is worth trying. If the worst keys are on a busy shard, it returns that shard.
func reclaimBeside(held []*Shard, b budget, l *Limit, excess int64) (again bool, busy *Shard) {
	for _, s := range held {
		if s.reclaimShare(b, l, excess) {
			return true, nil
		}
	}
	switch poorest, _ := b.poorest(nil); {
	case poorest == nil:
		return false, nil
	case slices.Contains(held, poorest): // it has become so meanwhile
	case poorest.borrowBeside(held):
		poorest.reclaimShare(b, l, excess)
		poorest.tightenForWrite(l, l.Nanos)
		poorest.giveBackBeside(held)
	default:
		return false, poorest
	}
	return true, nil
}

// reclaimWaiting takes steps for a caller who holds no turn, until there is no excess or so many steps in a row have found nothing.
// A shard is asked again after such a step, because its next survey looks at other keys.
func (set *Set) reclaimWaiting(b budget, fruitlessMax int64, excess func(*Limit) int64) {
	for fruitless := int64(0); fruitless < fruitlessMax; {
		l := set.limit.Load()
		bytes := excess(l)
		poorest, _ := b.poorest(nil)
		if bytes <= 0 || poorest == nil {
			return
		}
		start := clock.Monotonic()
		poorest.visit(func() {
			if fruitless++; poorest.reclaimShare(b, l, bytes) {
				fruitless = 0
			}
			poorest.tightenForWrite(l, l.Nanos)
		})
		if clock.Monotonic()-start >= upkeepSliceNanos {
			runtime.Gosched()
		}
	}
}

// A weight is what data takes in memory. With a Backend it is also what the data takes on disk, and what its keys and indexes take
// in memory. As a debt, it is how much of each is to be freed.
type weight struct{ memoryBytes, diskBytes, keyBytes int64 }

func (w weight) plus(x weight) weight {
	return weight{w.memoryBytes + x.memoryBytes, w.diskBytes + x.diskBytes, w.keyBytes + x.keyBytes}
}

func (w weight) minus(x weight) weight {
	return w.plus(weight{-x.memoryBytes, -x.diskBytes, -x.keyBytes})
}

func (w weight) largest() int64 { return max(w.memoryBytes, w.diskBytes, w.keyBytes) }

// A claim is what a budget asks of one step.
type claim struct {
	chooser *evict.Chooser
	// databases are those of a Quota, or nil for all.
	databases []int
	most      int64
	demotes   bool
	debt      weight

	// The step sweeps, or counts its victims and notes the access word of the last. freed is by how much the footprint has shrunk.
	swept      bool
	victims    int
	lastAccess uint32
	freed      int64
}

// threshold is that of the shard after the step.
func (c *claim) threshold() int64 {
	if c.swept {
		return askFirst
	}
	return c.chooser.Threshold()
}

// reclaim is steps 2 and 3, and reports whether there was anything. With a nil chooser it takes no victims. The shard has been
// measured. The caller publishes its threshold, and then calls endReclaim.
func (s *Shard) reclaim(c *claim, l *Limit) (done bool) {
	start, before := clock.Monotonic(), s.footprint.bytes
	if c.swept = s.footprint.sweeping > 0 && s.sweepFor(c); !c.swept && c.chooser != nil {
		s.takeVictims(c, l)
	}
	s.RefreshIndexes() // so that the victims' part of the indexes counts as freed
	s.measure()
	c.freed = before - s.footprint.bytes
	s.stats.evictedNanos += uint64(clock.Monotonic() - start)
	return c.swept || c.victims > 0
}

// endReclaim ends the unit of a step.
func (s *Shard) endReclaim() {
	x, f := &s.eviction, &s.footprint
	s.publishFootprint()
	x.paidFor = min(x.paidFor, f.bytes)
	unsettled := f.bytes
	if s.settleUnit(); s.ledger.scribe != nil {
		// A site has noted the victims in its ledger. No write has added that, so evictAdded must not evict for it.
		s.measure()
		x.paidFor += f.bytes - unsettled
	}
	serveReady(s.set.Shards[s.Index : s.Index+1])
}

// sweepFor frees a part of what deleted collections have left, and reports whether there was any.
func (s *Shard) sweepFor(c *claim) bool {
	for number, db := range s.AllDatabases {
		if db.Sweeping() && (c.databases == nil || slices.Contains(c.databases, number)) {
			before := s.weighFor(c, db)
			s.sweep(db)
			s.touch(number)
			c.debt = c.debt.minus(before.minus(s.weighFor(c, db)))
			return true
		}
	}
	return false
}

// takeVictims takes one batch at most, and no more once the debt is paid or there is something to sweep.
func (s *Shard) takeVictims(c *claim, l *Limit) {
	now := s.set.Now()
	for n := 0; n < l.Batch && c.debt.largest() > 0; n++ {
		s.prepareSurvey(c.chooser, l, c.demotes)
		v, ok := c.chooser.Take(c.most, now)
		if !ok {
			return
		}
		if c.demotes && !s.mayDemote(v.Database, v.Entry) || !c.demotes && s.sparesFromEviction(v.Database, v.Entry.Key()) { // since the survey
			continue
		}
		c.victims, c.lastAccess = c.victims+1, v.Entry.Access()
		db := v.Entry.DB()
		before := s.weighFor(c, db)
		if c.demotes {
			s.demote(v.Database, v.Hash, v.Entry)
		} else {
			indexShare := s.indexBytes(v.Database) / int64(db.Len()) // which is freed when the step ends
			before = before.plus(weight{memoryBytes: indexShare, keyBytes: indexShare})
			s.evict(v, l)
		}
		if c.debt = c.debt.minus(before.minus(s.weighFor(c, db))); db.Sweeping() {
			return
		}
	}
}

// weighFor weighs a database without its indexes, as far as the claim needs. What a snapshot withholds counts as freed.
func (s *Shard) weighFor(c *claim, db *keyspace.DB) weight {
	withheld := s.withheldBytes()
	if s.disk == nil || c.demotes {
		return weight{memoryBytes: db.Bytes() - withheld}
	}
	return storedWeight(db).minus(weight{memoryBytes: withheld, diskBytes: withheld})
}

// prepareSurvey tells the chooser which keys are not to go.
func (s *Shard) prepareSurvey(chooser *evict.Chooser, l *Limit, demotes bool) {
	chooser.SparePending(s.cutIsBehind(l))
	switch {
	case !demotes && s.ledger.scribe == nil && s.role.unserved == nil:
		chooser.Spared = nil
	case chooser.Spared != nil:
	case demotes:
		chooser.Spared = func(database int, e keyspace.Entry) bool { return !s.mayDemote(database, e) }
	default:
		chooser.Spared = func(database int, e keyspace.Entry) bool {
			return s.sparesFromEviction(database, e.Key()) || s.sparesForLedger(database, e)
		}
	}
}

// newPartChooser makes the chooser of a budget other than the Limit. It has no ghosts, and so needs no Close.
func (s *Shard) newPartChooser(rules *evict.Rules, databases iter.Seq[int]) *evict.Chooser {
	chooser := evict.NewChooser(rules, s.databases, len(s.set.Shards), s.random)
	chooser.Existing, chooser.Forgets = databases, true
	return chooser
}

// An evicted or deleted key leaves a free slot, which only an object of the same size can use. When sizes change,
// such slots are loose memory: under a Limit they are given back as fast as they come. Where nothing is evicted, they may
// take half of the room that the data leaves of max_memory.

// looseBytesMin may be loose on each shard before anybody compacts, however small its part of accounts.LooseSlots.
const looseBytesMin = 128 << 10

// looseBytes is what free slots occupy beyond those that compaction could not give back, as of the last
// measure.
func (s *Shard) looseBytes() int64 {
	s.eviction.stuck = min(s.eviction.stuck, s.footprint.free)
	return s.footprint.free - s.eviction.stuck
}

func (s *Shard) looseMax(l *Limit) int64 {
	most := accounts.LooseSlots.Of(l.Bytes)
	if l.Bytes == 0 {
		most = max(accounts.LooseSlots.Of(l.MaxMemory), (l.MaxMemory-s.set.roughBytes.Load())/2)
	}
	return max(most/int64(len(s.set.Shards)), looseBytesMin)
}

// tightenWithoutEviction is MakeRoom under a max_memory for which nothing is evicted. The gate refuses what does not fit.
func (c *Call) tightenWithoutEviction(l *Limit) {
	for _, s := range c.shards {
		if s.footprint.free > looseBytesMin && c.effects.units == 0 {
			s.tightenForWrite(l, l.Nanos)
		}
	}
}

// tightenForWrite calls the keeper if much is loose, and compacts for about so long if it does not keep up.
func (s *Shard) tightenForWrite(l *Limit, nanos int64) {
	if l.Bytes|l.MaxMemory == 0 {
		return
	}
	loose, most := s.looseBytes(), s.looseMax(l)
	if loose > most {
		s.eviction.call(s)
	}
	if loose > accounts.LooseSlotsTimes*most {
		s.tighten(l, accounts.LooseSlotsTimes*most, clock.Monotonic()+nanos)
	}
}

// tighten compacts until no more than so many bytes are loose, and says whether it had to stop before, at
// the given reading of the clock.
func (s *Shard) tighten(l *Limit, loose, end int64) (more bool) {
	defer s.publishFootprint()
	// A snapshot and a Transfer know the leaves of a collection by their places.
	shared := len(s.transfers) > 0 || s.cut != nil && len(s.cut.large) > 0
	for number, db := range s.AllDatabases {
		gainMin := int64(float64(s.looseMax(l)) / 2 * float64(db.Bytes()) / float64(s.footprint.bytes+1))
		s.touch(number)
		for s.looseBytes() > loose && (db.Tighten(compactRecords) || !shared && db.TightenNodes(compactRecords, gainMin)) {
			if s.measure(); clock.Monotonic() > end {
				return true
			}
		}
	}
	if s.measure(); s.looseBytes() > loose && !shared {
		s.eviction.stuck = s.footprint.free
	}
	return false
}

// A large collection is freed in the background, some time after its deletion. Where nothing is evicted, a client must not be
// refused for that memory, and must not outrun the keeper either:
//
//  1. Deleted collections count as freed when max_memory or a quota decides on a write.
//  2. A write that passes the limit only for that reason first frees the excess, as far as the shards are free. Free slots count here:
//     compaction cannot move what is deleted, so collections that share slabs keep all of those until the last is freed.
//  3. Inside a unit, which keeps the keepers away, deleted collections count until they are freed. A unit may use twice a quota.
//
// With eviction, step 2 of reclaiming does the same.

// sweptBytesMax is how much one write frees at most, so that the excess over a lowered limit is left to the keepers.
const sweptBytesMax = 64 << 20

// UsedOnceSwept is Used without what deleted collections still occupy. Safe for concurrent use.
func (set *Set) UsedOnceSwept() int64 {
	unswept := set.unsweptBytes.Load() // first, or a sweep between the two reads would count for nothing
	return set.Used() - unswept
}

// sweepForWrite is step 2 for max_memory.
func (c *Call) sweepForWrite(l *Limit) {
	if c.set.unsweptBytes.Load() <= 0 {
		return
	}
	most := l.MaxMemory
	for _, s := range c.set.Shards {
		most -= s.balances.public[accounts.FreeSlots].Load()
	}
	if c.set.UsedAtMost() > most {
		c.sweepDeleted(nil, min(c.set.Used()-most, sweptBytesMax))
	}
}

// fitsOnceSwept is all steps for a quota that is exceeded by so many bytes.
func (c *Call) fitsOnceSwept(q *Quota, excess int64) bool {
	if q.unswept.Load() > 0 {
		c.sweepDeleted(q.Databases, min(excess, sweptBytesMax))
	}
	if c.effects.units > 0 {
		return q.excess(c.shards) <= q.limit()
	}
	unswept := q.unswept.Load()
	return q.excess(c.shards) <= unswept
}

// sweepDeleted frees so many bytes of the deleted collections of some databases, or of all for nil. It passes over a shard that is
// busy, or whose changes may be undone.
func (c *Call) sweepDeleted(databases []int, bytes int64) {
	due := claim{databases: databases, demotes: true, debt: weight{memoryBytes: bytes}} // demotes: only memory is weighed
	for _, s := range c.set.Shards {
		if due.debt.memoryBytes <= 0 || c.unsweptBytesOf(s, databases) == 0 {
			continue
		}
		isHeld := slices.Contains(c.shards, s)
		if !isHeld && !s.borrowBeside(c.shards) {
			continue
		}
		for swept := !s.undoes(); swept && due.debt.memoryBytes > 0; {
			swept = s.sweepFor(&due)
		}
		if s.publishFootprint(); !isHeld {
			s.giveBackBeside(c.shards)
		}
	}
}

// unsweptBytes is what deleted collections still occupy in some databases, or in all for nil.
func (c *Call) unsweptBytes(databases []int) (bytes int64) {
	for _, s := range c.set.Shards {
		bytes += c.unsweptBytesOf(s, databases)
	}
	return bytes
}

func (c *Call) unsweptBytesOf(s *Shard, databases []int) (bytes int64) {
	isHeld := slices.Contains(c.shards, s) || s.bundledWith(c.shards) // then more may be deleted than is published
	for _, number := range s.stats.public.usedDatabases() {
		switch {
		case databases != nil && !slices.Contains(databases, number):
		case !isHeld:
			bytes += s.stats.public.databases[number].unsweptBytes.Load()
		case s.databases[number] != nil:
			bytes += s.databases[number].UnsweptBytes()
		}
	}
	return bytes
}
