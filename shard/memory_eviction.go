package shard

import (
	"math"
	"sync/atomic"
	"time"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/shard/evict"
)

// eviction is a shard's part in keeping the Limit, and the job in which its keeper does it. Owned by the
// turn but for its atomics.
type eviction struct {
	Node
	chooser *evict.Chooser
	freed   int64 // bytes, ever
	paidFor int64 // the bytes of the footprint for which room has been made
	ceiling int64 // below so many of them, writes of this turn need not look at other shards
	stuck   int64 // bytes of free slots that the last compaction has left
	view    limitView
	// evictedHere and evictedAll are how many keys were evicted when the keeper last looked.
	evictedHere, evictedAll uint64
	effect                  [1]effect.Effect
	effectArgs              [2][]byte

	// threshold is that of the chooser, or askFirst.
	threshold atomic.Int64
	// needed is what the shard adds to Set.Used beside its data, resident what to Set.Resident.
	needed, resident atomic.Int64
	trace            atomic.Pointer[evict.Trace] // nil until keys are evicted
	// pinned says that the shard has keys, and that the policy may evict none of them.
	pinned atomic.Bool
	// wanted says that the keeper is to run a slice, posted that one is in the mailbox or running.
	wanted, posted atomic.Bool
}

// askFirst is the threshold of a shard that has not ranked its keys, or can free memory without losing any.
const askFirst = math.MinInt64

// chooser is the shard's chooser for the rules in force.
func (s *Shard) chooser(rules *evict.Rules) *evict.Chooser {
	if s.eviction.chooser.Rules() != rules {
		s.eviction.chooser.Close()
		s.newChooser(rules)
	}
	return s.eviction.chooser
}

func (s *Shard) newChooser(rules *evict.Rules) {
	s.eviction.chooser = evict.NewChooser(rules, s.databases, len(s.set.Shards), s.random)
	s.eviction.chooser.Existing = s.existing.all
	s.eviction.threshold.Store(askFirst)
}

// evictable is how many keys may be evicted for a limit, as of the last measure.
func (s *Shard) evictable(l *Limit) int64 {
	switch {
	case l.Bytes == 0:
		return 0
	case s.disk != nil && s.isBarren():
		return 0
	case s.disk != nil:
		return s.footprint.keys - s.footprint.stubs
	case l.Rules.Volatile:
		return s.footprint.volatile
	}
	return s.footprint.keys
}

// publishEviction shows others what follows from the footprint.
func (s *Shard) publishEviction() {
	x, l := &s.eviction, s.set.limit.Load()
	if l.Bytes == 0 {
		x.paidFor = s.footprint.bytes
		if x.needed.Load() == 0 {
			return
		}
	}
	keys, chooser := s.evictable(l), s.chooser(l.Rules)
	chooser.Fit(keys, s.footprint.bytes, false)
	needed, taken := chooser.Bytes(keys, s.footprint.bytes)
	storeChanged(&x.needed, needed+s.reservedBytes(keys)-min(s.withheldBytes()+s.exemptBytes(), s.footprint.bytes)) // its database may have been flushed
	storeChanged(&x.resident, taken+s.looseBytes())
	if pinned := keys == 0 && s.footprint.keys > 0 && s.footprint.sweeping == 0 && l.Rules.Volatile; pinned != x.pinned.Load() {
		x.pinned.Store(pinned)
	}
	if keys > 0 && x.threshold.Load() == evict.NoRank || s.footprint.sweeping > 0 {
		storeChanged(&x.threshold, askFirst)
	}
}

// step implements budget, for the Limit.
func (set *Set) step(s *Shard, l *Limit, most, excess int64) bool {
	return s.evictStep(most, l, l.stepAgainst(excess))
}

// stepAgainst is how many bytes one step against an excess frees. A step is small: others may be at the same excess.
func (l *Limit) stepAgainst(excess int64) int64 {
	return min(excess+l.Bytes/aheadParts, l.Bytes/graceParts+1)
}

// evictStep reclaims about so many bytes for the Limit, and reports whether there was anything. It is a unit.
func (s *Shard) evictStep(most int64, l *Limit, bytes int64) (done bool) {
	s.measure()
	c := claim{most: most, demotes: s.disk != nil, debt: weight{memoryBytes: bytes}}
	var written uint64
	if c.demotes {
		written = s.set.disk.Load().written.Load()
	}
	if s.footprint.sweeping == 0 && s.evicts() && (!c.demotes || s.beginDemotion(l)) {
		c.chooser = s.chooser(l.Rules)
		c.chooser.Fit(s.evictable(l), s.footprint.bytes, true)
	}
	done = s.reclaim(&c, l)
	s.eviction.freed += c.freed
	switch {
	case c.chooser == nil:
	case c.demotes && c.chooser.Barren():
		s.disk.barrenAt = written + 1
		storeChanged(&s.eviction.threshold, evict.NoRank)
	default:
		storeChanged(&s.eviction.threshold, c.chooser.Threshold())
	}
	if c.victims > 0 && !c.demotes {
		storeChanged(&s.set.victimIdle, l.Rules.Idle(c.lastAccess, s.set.Now()))
		if trace := s.eviction.trace.Load(); trace == nil || !trace.Suits(s.footprint.keys) {
			s.eviction.trace.Store(evict.NewTrace(s.footprint.keys))
		}
	}
	s.endReclaim()
	return done
}

// A key that a cut has not taken stays in memory for it when it is evicted. That is not counted, or eviction
// would go on until all such keys are gone. It is bounded instead: by accounts.WithheldValues, of which each
// shard has its share, or by so many bytes. Where no other keys are left to go, snapshot_spill.go bounds it.
const cutBehindBytesMin = 1 << 20

func (s *Shard) withheldBytes() int64 {
	if s.cut == nil {
		return 0
	}
	return s.cut.withheld
}

func (s *Shard) cutIsBehind(l *Limit) bool {
	return s.cut != nil && (s.set.withheld.bytes.Load() > withheldBytesMax(l)/2 ||
		s.cut.withheld+s.cut.evicted > max(accounts.WithheldValues.Of(l.Bytes)/int64(len(s.set.Shards)), cutBehindBytesMin))
}

// evict removes a key.
func (s *Shard) evict(v evict.Victim, l *Limit) {
	key, db := v.Entry.Key(), v.Entry.DB()
	if cut := s.cut; cut != nil && db.Pending(v.Entry) {
		defer func(had int64) { cut.evicted += had - db.Bytes() }(db.Bytes())
	}
	if x := &s.eviction; s.set.effects != nil {
		x.effectArgs = [2][]byte{effectDelete, key}
		if l.Lazy {
			x.effectArgs[0] = effectUnlink
		}
		if x.effect[0] = (effect.Effect{Database: v.Database, Args: x.effectArgs[:]}); s.ledger.scribe != nil {
			s.Note(v.Database, x.effectArgs[:]...)
		} else {
			s.set.effects(s.set.Shards[s.Index:s.Index+1], x.effect[:])
		}
		x.effectArgs[1] = nil
	}
	s.event(nil, v.Database, EventEvicted, "evicted", key)
	s.apply(v.Database, v.Hash, &mutation{op: opDelete, evicts: true, key: key, entry: v.Entry}, 0)
	s.stats.evicted++
	s.ledger.room.evictionsToCutOff--
}

// call has the keeper run a slice. Any goroutine may call it.
func (x *eviction) call(s *Shard) {
	if !x.wanted.Load() && !x.wanted.Swap(true) {
		s.wakeKeeper()
	}
}

// post runs a slice now if one is wanted, or leaves it in the mailbox of a busy shard. Called by the
// keeper.
func (x *eviction) post(s *Shard) {
	if x.wanted.Load() && x.posted.CompareAndSwap(false, true) {
		giveWay()
		s.Post(&x.Node, x)
	}
}

// longExcessBytes is from which excess on the keeper is worth a processor of its own.
const longExcessBytes = 8 << 20

// RunOn implements Job: one slice.
func (x *eviction) RunOn(s *Shard) {
	x.wanted.Store(false)
	switch l := s.set.limit.Load(); {
	case l.Bytes == 0 || !s.set.mayEvict():
		if l.MaxMemory > 0 && s.tighten(l, s.looseMax(l)/2, clock.Monotonic()+upkeepSliceNanos) {
			x.wanted.Store(true)
		}
	case s.evictSlice(l):
		if s.set.Used()-l.Background > longExcessBytes {
			s.set.LongAhead()
		}
		x.wanted.Store(true)
	}
	if s.evictQuotasSlice() {
		x.wanted.Store(true)
	}
	x.posted.Store(false)
	if x.wanted.Load() {
		s.wakeKeeper()
	}
}

// evictSlice evicts down to the Background, then compacts, and says whether there is more to do here.
func (s *Shard) evictSlice(l *Limit) (more bool) {
	s.publishFootprint()
	for end := clock.Monotonic() + upkeepSliceNanos; clock.Monotonic() < end; {
		used := s.set.Used()
		s.set.exceeded.note(used > l.Bytes)
		if used > l.Background {
			if s.reclaimShare(s.set, l, used-l.Background) {
				continue
			}
			s.set.callPoorest()
		}
		return s.tighten(l, s.looseMax(l)/2, end)
	}
	return true
}

// reviewEviction is the keeper's regular look: memory also grows without writes, and the keys of a shard
// that evicts nothing get other ranks.
func (s *Shard) reviewEviction() {
	x, l := &s.eviction, s.set.limit.Load()
	x.view.limit = nil
	if s.disk != nil {
		s.reviewDisk()
	}
	s.publishFootprint()
	s.shedFlushed()
	s.publishBalances()
	s.reviewQuotas()
	if l.Bytes|l.MaxMemory != 0 && s.looseBytes() > s.looseMax(l) {
		x.call(s)
	}
	if l.Bytes == 0 || !s.set.mayEvict() {
		x.paidFor = s.footprint.bytes
		s.set.exceeded.note(false)
		return
	}
	var all uint64
	for _, other := range s.set.Shards {
		all += other.stats.public.evicted.Load() + other.demoted()
	}
	here := s.stats.evicted + s.demoted()
	if all != x.evictedAll && here == x.evictedHere && s.evicts() && s.evictable(l) > 0 {
		chooser := s.chooser(l.Rules)
		s.prepareSurvey(chooser, l, s.disk != nil)
		chooser.Survey(s.set.Now())
		x.threshold.Store(chooser.Threshold())
	}
	x.evictedHere, x.evictedAll = here, all
	used := s.set.Used()
	s.set.exceeded.note(used > l.Bytes)
	if used > l.Background {
		x.call(s)
	}
}

// exceededTime counts how long memory has stayed above the limit, in nanoseconds. Safe for concurrent use.
type exceededTime struct {
	since atomic.Int64 // a reading of clock.Monotonic; 0 while it is within
	total atomic.Int64
}

func (t *exceededTime) note(exceeded bool) {
	switch since := t.since.Load(); {
	case exceeded && since == 0:
		t.since.CompareAndSwap(0, clock.Monotonic())
	case !exceeded && since != 0 && t.since.CompareAndSwap(since, 0):
		t.total.Add(clock.Monotonic() - since)
	}
}

// Exceeded is for how long memory has been above the limit at present, and in all. Safe for concurrent use.
func (set *Set) Exceeded() (current, total time.Duration) {
	if since := set.exceeded.since.Load(); since != 0 {
		current = time.Duration(clock.Monotonic() - since)
	}
	return current, current + time.Duration(set.exceeded.total.Load())
}

// VictimIdle is for how many seconds the key that was evicted last had not been used. Safe for concurrent use.
func (set *Set) VictimIdle() int64 { return set.victimIdle.Load() }

// Trace is the longest trace of any shard, nil if nothing was evicted. Safe for concurrent use.
func (set *Set) Trace() (longest *evict.Trace) {
	for _, s := range set.Shards {
		if t := s.eviction.trace.Load(); t != nil && (longest == nil || t.Len() > longest.Len()) {
			longest = t
		}
	}
	return longest
}
