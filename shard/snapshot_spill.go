package shard

import (
	"slices"
	"sync/atomic"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
)

// A database that is flushed during a cut stays in memory until the cut has taken its keys. That memory does not count towards
// max_memory: no key is evicted for it, and no write refused. It is shed instead, before new data needs its place:
//
//  1. The cut takes flushed databases first.
//  2. When those and Used together exceed max_memory, each shard spills their keys at the end of its turns, in proportion to the
//     excess. So writers pay, and cannot outrun the cut. All is spilled by the time the excess has reached the snapshot's share.
//  3. A cut that cannot spill is abandoned when the excess passes 1/unspilledParts of max_memory.

const (
	unspilledParts = 16
	// spillSliceNanos is how long keys are taken between two looks at what is still owed.
	spillSliceNanos = 500_000
)

// FlushedBytes is the memory of the flushed databases that a cut still has. Safe for concurrent use.
func (set *Set) FlushedBytes() int64 { return set.flushedBytes.Load() }

// keepFlushed takes over a database that is emptied, if some of it is still to be taken.
func (s *Shard) keepFlushed(db *keyspace.DB) bool {
	c := s.cut
	i, ours := c.place(db)
	if !ours {
		return false
	}
	at := c.left[i]
	at.gone, at.bytes = true, db.Bytes()+db.Free()
	c.left = slices.Insert(slices.Delete(c.left, i, i+1), 0, at)
	c.flushed += at.bytes
	s.set.flushedBytes.Add(at.bytes)
	return true
}

// closeFlushed frees a flushed database whose keys were taken.
func (s *Shard) closeFlushed(at *cutDatabase) {
	go at.db.Close()
	s.cut.flushed, s.cut.spilled = s.cut.flushed-at.bytes, 0
	s.set.flushedBytes.Add(-at.bytes)
}

// shedFlushed is steps 2 and 3.
func (s *Shard) shedFlushed() {
	c, l := s.cut, s.set.limit.Load()
	limit := l.MaxMemory
	if c == nil || c.flushed == 0 || limit == 0 || s.undoes() {
		return
	}
	all, allowed := s.set.FlushedBytes(), accounts.WithheldValues.Of(limit)
	if l.Bytes == 0 {
		allowed = min(accounts.SnapshotQueues.Of(limit), limit/unspilledParts+1) // the share has a floor
	}
	excess := min(max(s.set.Used(), s.set.Bytes())+all-limit, all) // on a node, Used may leave out the shards that it follows
	if all <= allowed || excess <= 0 {
		return
	}
	owed := int64(float64(c.flushed) * float64(excess) / float64(allowed))
	for c.flushed > 0 && (c.spilled < owed || excess >= allowed) {
		s.set.LongAhead()
		before := c.flushed
		bytes, can := c.taker.Spill(func() { s.takeDatabase(false, clock.Monotonic()+spillSliceNanos) })
		switch {
		case can && c.flushed == before:
			c.spilled += bytes
		case can:
			s.shedFlushed() // with the excess that is left
			return
		case excess <= limit/unspilledParts:
			return
		default:
			c.taker.Overrun()
		}
	}
}

// A large value that is evicted or demoted stays in memory until the cut has taken it. Like a flushed database, it does not count towards
// max_memory, and all shards together may hold withheldBytesMax:
//
//  1. The cut takes such values first.
//  2. From half of that amount on, or sooner, eviction prefers keys that the cut has taken: see cutIsBehind.
//  3. Above it, a shard spills its values at the end of its turns. So writers pay, and cannot outrun the cut.
//  4. A cut that cannot spill is abandoned then. The largest value does not count for that, since the first victim of a cut is seldom
//     one that it has taken.

// withheldBytesMax has a floor, because eviction takes a few more victims before all shards have changed their choice.
func withheldBytesMax(l *Limit) int64 { return max(l.MaxMemory/unspilledParts, 8<<20) }

// withheldValues is the sum of those values over all shards, and the largest since the cut began. Safe for concurrent use.
type withheldValues struct{ bytes, largestBytes atomic.Int64 }

// withhold says how many bytes of a value are withheld from now on.
func (c *cut) withhold(l *cutLarge, bytes int64) {
	all, more := c.allWithheld, bytes-l.withheld
	if more == 0 {
		return
	}
	l.withheld, c.withheld = bytes, c.withheld+more
	all.bytes.Add(more)
	all.largestBytes.Store(max(all.largestBytes.Load(), bytes)) // a race only loses one of two values that are both held
}

// prefer has a value taken as soon as the one that is being taken is complete.
func (c *cut) prefer(l *cutLarge) {
	begun := c.large
	if begun[0].taken { // the Taker no longer has it
		begun = begun[1:]
	}
	if i := slices.Index(begun, l); i > 1 {
		copy(begun[2:], begun[1:i])
		begun[1] = l
		c.taker.Prefer(i)
	}
}

// shedWithheld is steps 3 and 4.
func (s *Shard) shedWithheld() {
	c, all, l := s.cut, &s.set.withheld, s.set.limit.Load()
	if c.withheld == 0 || l.MaxMemory == 0 || s.undoes() {
		return
	}
	allowed := withheldBytesMax(l) + max(l.MaxMemory-s.set.Used(), 0) // a quota evicts while memory is free
	for c.withheld > 0 && all.bytes.Load() > allowed {
		s.set.LongAhead()
		if _, can := c.taker.Spill(func() { s.takeDatabase(false, clock.Monotonic()+spillSliceNanos) }); !can {
			if all.bytes.Load()-all.largestBytes.Load() <= allowed {
				return
			}
			c.taker.Overrun()
		}
	}
}
