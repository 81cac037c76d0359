package shard

import (
	"iter"
	"runtime"
	"slices"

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
