package shard

import (
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
)

// Flush empties one database of the call's shards. The memory goes back at
// once, or, with async, on another goroutine: a detached database is nobody's.
func (c *Call) Flush(database int, async bool) {
	for _, s := range c.shards {
		s.flush(c, database, async)
	}
}

// FlushAll empties all databases of the call's shards, as Flush does.
func (c *Call) FlushAll(async bool) {
	for number := range c.Databases() {
		c.Flush(number, async)
	}
}

// quickFlushBytes is how much an event loop may flush by itself.
const quickFlushBytes = 64 << 10

// FlushIsQuick reports whether the databases from one number up to another are small on the call's shards.
func (c *Call) FlushIsQuick(from, to int) bool {
	var bytes int64
	for _, s := range c.shards {
		for _, db := range s.databases[from:to] {
			if db != nil {
				bytes += db.Bytes()
			}
		}
	}
	return bytes <= quickFlushBytes && c.set.disk.Load() == nil && !c.set.KeepsLedger() // which may have far more
}

func (s *Shard) flush(c *Call, database int, async bool) {
	for l := range s.activeListeners {
		l.beforeFlush(s, c, database)
	}
	db := s.databases[database]
	if db == nil {
		return
	}
	s.set.epoch.Add(1)
	c.changes += db.Len()
	c.counted += db.Len()
	s.stats.dirty += uint64(db.Len())
	s.stats.touch(database)
	s.setDatabase(database, nil)
	if !s.keepEmptied(db, async) {
		s.discard(db, async)
	}
}

// discard gives back the memory of a database that was emptied.
func (s *Shard) discard(db *keyspace.DB, async bool) {
	switch {
	case s.cut != nil && s.keepFlushed(db):
	case async:
		go db.Close()
	default:
		db.Close()
	}
}

// SwapDB exchanges two databases on the call's shards.
func (c *Call) SwapDB(a, b int) {
	c.changes++
	c.CountChanges(1)
	if a == b {
		return
	}
	for _, s := range c.shards {
		s.swap(c, a, b)
	}
	now := clock.Monotonic()
	c.set.swappedAt[a].Store(now)
	c.set.swappedAt[b].Store(now)
}

const errSwapped resp.Error = "ERR SWAPDB has exchanged the database since the job began"

// CheckPin returns an error if SWAPDB has exchanged a database since a Client.PinnedAt. The answer holds while the caller has a
// turn. Safe for concurrent use.
func (set *Set) CheckPin(database int, pinnedAt int64) error {
	if pinnedAt != 0 && set.swappedAt[database].Load() > max(pinnedAt, 0) {
		return errSwapped
	}
	return nil
}

func (s *Shard) swap(c *Call, a, b int) {
	for l := range s.activeListeners {
		l.beforeSwap(s, c, a, b)
	}
	s.set.epoch.Add(1)
	one, other := s.databases[a], s.databases[b]
	s.setDatabase(a, other)
	s.setDatabase(b, one)
	s.stats.touch(a)
	s.stats.touch(b)
	s.inheritDatabase(a)
	s.inheritDatabase(b)
}

// DatabaseUsage adds up what the keyspace of the call's shards occupies.
func (c *Call) DatabaseUsage(database int) (sum keyspace.Usage) {
	for _, s := range c.shards {
		db := s.databases[database]
		if db == nil {
			continue
		}
		u := db.Usage()
		sum.Index += u.Index
		sum.Records += u.Records
		sum.Slack += u.Slack
		sum.Large += u.Large
		sum.Nodes += u.Nodes
		sum.Expiry += u.Expiry
		sum.Mapped += u.Mapped
	}
	return sum
}
