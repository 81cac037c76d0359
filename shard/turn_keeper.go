package shard

import (
	"runtime"
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
)

// keeper is the goroutine of one shard. It takes the turn like everyone else,
// for what no event loop should do: deadlines, long commands, eviction, compaction, and
// whatever a loop left in the mailbox because it had run enough.
type keeper struct {
	wake    chan struct{}
	stopped chan struct{}
}

func (k *keeper) init() {
	k.wake = make(chan struct{}, 1)
	k.stopped = make(chan struct{})
}

// wakeKeeper makes the keeper look at the mailbox and at its timer. Any
// goroutine may call it; it never blocks.
func (s *Shard) wakeKeeper() {
	select {
	case s.keeper.wake <- struct{}{}:
	default:
	}
}

// ClockChanged tells everybody who waits for a time that the clock was set. Any
// goroutine may call it.
func (set *Set) ClockChanged() {
	for _, s := range set.Shards {
		s.wakeKeeper()
	}
}

// upkeepEvery is the default of Options.UpkeepInterval.
const upkeepEvery = 100 * time.Millisecond

// keep is the keeper's life.
func (s *Shard) keep() {
	defer close(s.keeper.stopped)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	tick := clock.NewTicker(s.set.upkeepInterval)
	defer tick.Stop()
	for {
		if armed := s.expiry.armed.Load(); armed == never {
			timer.Stop()
		} else if wait := armed - s.set.Now(); wait > 0 {
			timer.Reset(min(time.Duration(wait)*time.Millisecond, s.set.expiryInterval))
		} else {
			s.postExpiry()
			giveWay() // there may be more to do at once
		}
		select {
		case <-s.keeper.wake:
			s.sweepMailbox()
			s.eviction.post(s)
			s.indexing.post(s)
			if s.upkeep.rounds.Load() > 0 {
				giveWay()
				s.upkeep.post(s)
			}
		case <-timer.C:
			s.postExpiry()
		case <-tick.C:
			s.upkeep.tick(s)
		case <-s.set.closed:
			return
		}
	}
}

// giveWay lets others run between two slices of the keeper's work: an event loop whose
// client has spoken meanwhile waits for a processor, and would until the scheduler's
// next round of preemption.
func giveWay() { runtime.Gosched() }

// postExpiry runs a slice of expiry now, or leaves it in the mailbox of a busy
// shard; RunOn wakes the keeper again in both cases.
func (s *Shard) postExpiry() {
	if s.expiry.armed.Load() > s.set.Now() || !s.expiry.posted.CompareAndSwap(false, true) {
		return
	}
	s.Post(&s.expiry.Node, &s.expiry)
}

// sweepMailbox runs the mailbox up to its second long job, if nobody else has the turn.
// Whoever has it looks at the mailbox before or after, and hands what is long over
// to the keeper again.
func (s *Shard) sweepMailbox() {
	if !s.takeTurn() {
		return
	}
	var left rechecks
	if result := s.drain(&left, true); result != granted {
		s.leave(result, &left)
	}
	left.run()
}

const (
	// compactRecords is how many records one step of compaction moves at most.
	compactRecords = 32
	// sweepLeaves is how many leaves of deleted collections one step frees.
	sweepLeaves = 64
	// upkeepSliceNanos is how long one slice of upkeep holds the turn.
	upkeepSliceNanos = 200_000
	// upkeepRounds is how many slices one tick may run.
	upkeepRounds = 20
	// upkeepRotation is how many databases a tick visits in rotation, though their size has not changed.
	upkeepRotation = 16
)

// upkeep gives back what keys and watches have left behind, in slices. On a busy
// shard a slice waits in the mailbox like everything else, so that memory comes
// back under load as well. Owned by the turn but for its atomics.
type upkeep struct {
	Node
	// posted says that a slice is in the mailbox or running.
	posted atomic.Bool
	// rounds is how many more slices this tick may run; 0 when there is nothing
	// left to do.
	rounds atomic.Int32

	due     databaseSet // to be visited
	next    int         // the number from which the next visit is chosen
	rotated int         // the number from which the rotation goes on
}

// tick begins a round of upkeep. Called by the keeper.
func (u *upkeep) tick(s *Shard) {
	u.rounds.Store(upkeepRounds)
	u.post(s)
}

// post runs a slice now, or leaves it in the mailbox of a busy shard.
func (u *upkeep) post(s *Shard) {
	if u.rounds.Load() > 0 && u.posted.CompareAndSwap(false, true) {
		s.Post(&u.Node, u)
	}
}

// RunOn implements Job: one slice.
func (u *upkeep) RunOn(s *Shard) {
	if u.rounds.Load() == upkeepRounds {
		s.forgetBorrowed()
		s.reviewEviction()
		if u.rotate(&s.existing); s.observing&observeIndexer != 0 {
			s.CallIndexer()
		}
	}
	if s.forgetWatches() || s.compact() {
		u.rounds.Add(-1)
	} else {
		u.rounds.Store(0)
	}
	u.posted.Store(false)
	if u.rounds.Load() > 0 {
		s.wakeKeeper()
	}
}

// forgetBorrowed drops what the last commands have borrowed. One stale key would keep the whole buffer in which it lay, which may be
// a long record of the AOF or a client's input, for as long as the shard is idle.
func (s *Shard) forgetBorrowed() {
	c, b := &s.call, &s.call.effects
	s.notice, c.Args, c.collections = notice{}, nil, [collectionsMax]Collection{}
	clear(b.list[len(b.list):cap(b.list)])
	clear(b.args[len(b.args):cap(b.args)])
	clear(b.kept.args[len(b.kept.args):cap(b.kept.args)])
}

// rotate makes the next few databases due. Times to live fall without any change, and memory that a snapshot
// has kept is freed without one.
func (u *upkeep) rotate(existing *databaseSet) {
	for range upkeepRotation {
		if number := existing.nextAround(u.rotated); number >= 0 {
			u.due.add(number)
			u.rotated = number + 1
		}
	}
}

// forgetWatches runs one slice of forgetting what clients have watched that are gone, and
// says whether there is more to do.
func (s *Shard) forgetWatches() (more bool) {
	for start := clock.Monotonic(); s.watched.tidy(); {
		if clock.Monotonic()-start > upkeepSliceNanos {
			return true
		}
	}
	return false
}

// ttlSamples is how many keys one look at the times to live takes in.
const ttlSamples = 16

// sampleTTLs keeps a moving average of how long the keys of a database have
// to live, for INFO.
func (s *Shard) sampleTTLs(number int) {
	db, average := s.databases[number], &s.stats.averageTTL[number]
	if db == nil || db.Volatile() == 0 {
		*average = 0
		return
	}
	now := s.set.Now()
	var sum, count int64
	// Not the generator of the commands, whose numbers a replay must see again.
	db.Sample(uint64(clock.Monotonic())*0x9e3779b97f4a7c15, ttlSamples, func(e keyspace.Entry) {
		if at := e.Deadline(); at > now {
			sum += at - now
			count++
		}
	})
	if count == 0 {
		return
	}
	if *average == 0 {
		*average = sum / count
	} else {
		*average += (sum/count - *average) / 8
	}
	s.stats.touch(number)
}

// compact runs one slice of freeing and compaction, in the databases that are due and in the ledger,
// and says whether there is more to do.
func (s *Shard) compact() (more bool) {
	u, end := &s.upkeep, clock.Monotonic()+upkeepSliceNanos
	for !u.due.empty() {
		number := u.due.nextAround(u.next)
		u.next = number + 1
		s.steps.databases++
		if db := s.databases[number]; db != nil && s.compactDatabase(number, db, end) {
			return true
		}
		s.sampleTTLs(number)
		if u.due.remove(number); !u.due.empty() && clock.Monotonic() > end {
			return true
		}
	}
	for number, db := range s.LedgerDatabases() {
		if s.compactDatabase(number, db, end) {
			return true
		}
	}
	return false
}

// compactDatabase is compact for one database, up to a reading of the clock.
func (s *Shard) compactDatabase(number int, db *keyspace.DB, end int64) (more bool) {
	s.touch(number)
	for db.Sweeping() || db.Compact(compactRecords) {
		if db.Sweeping() {
			s.sweep(db)
		}
		if clock.Monotonic() > end {
			return true
		}
	}
	return false
}

// sweep takes one step in freeing what deleted collections have left.
func (s *Shard) sweep(db *keyspace.DB) {
	pending := db.Unswept()
	db.Sweep(sweepLeaves)
	s.stats.lazyFreed += uint64(pending - db.Unswept())
}
