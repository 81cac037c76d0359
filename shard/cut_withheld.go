package shard

import (
	"slices"
	"sync/atomic"

	"hyperkv/internal/clock"
)

// A large value whose key is evicted stays in memory until the cut has taken it. Like a flushed database, it does not count towards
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
