package shard

import "slices"

// A large collection is freed in the background, some time after its deletion. Where nothing is evicted, a client must not be
// refused for that memory, and must not outrun the keeper either:
//
//  1. Deleted collections count as freed when max_memory or a quota decides on a write.
//  2. A write that passes the limit only for that reason first frees the excess, as far as the shards are free.
//  3. Inside a unit, which keeps the keepers away, deleted collections count until they are freed. A unit may use twice a quota.
//
// With eviction, step 2 of reclaim.go does the same.

// sweptBytesMax is how much one write frees at most, so that the excess over a lowered limit is left to the keepers.
const sweptBytesMax = 64 << 20

// UsedOnceSwept is Used without what deleted collections still occupy. Safe for concurrent use.
func (set *Set) UsedOnceSwept() int64 {
	unswept := set.unsweptBytes.Load() // first, or a sweep between the two reads would count for nothing
	return set.Used() - unswept
}

// sweepForWrite is step 2 for max_memory.
func (c *Call) sweepForWrite(l *Limit) {
	if c.set.unsweptBytes.Load() > 0 && c.set.UsedAtMost() > l.MaxMemory {
		c.sweepDeleted(nil, min(c.set.Used()-l.MaxMemory, sweptBytesMax))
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
