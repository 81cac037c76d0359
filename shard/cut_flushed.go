package shard

import (
	"slices"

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
