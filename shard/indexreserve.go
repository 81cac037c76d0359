package shard

import (
	"slices"
	"sync"

	"hyperkv/shard/evict"
)

// After a start, the keys are there before their indexes. Writes must not take the memory that the indexes had, or the indexes could
// never be built again. So each Indexer says how much its restored indexes still expect, and writes that add data wait while that
// would not fit. They are not refused, because the figure is an estimate, which is high at first.

// An indexReserve is the memory that restored indexes still expect. Safe for concurrent use.
type indexReserve struct {
	mu         sync.Mutex // guards what follows
	byDatabase map[int]int64
	total      int64
}

// add returns the total before and after the change.
func (r *indexReserve) add(database int, change int64) (before, after int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byDatabase == nil {
		r.byDatabase = map[int]int64{}
	}
	r.byDatabase[database] += change
	r.total += change
	return r.total - change, r.total
}

func (r *indexReserve) of(database int) (own, total int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byDatabase[database], r.total
}

// ExpectIndexBytes changes how much more memory the indexes of a database expect. Safe for concurrent use.
func (set *Set) ExpectIndexBytes(database int, change int64) {
	switch before, after := set.indexReserve.add(database, change); {
	case before == 0 && after > 0:
		set.indexBacklogs.Add(1)
	case before > 0 && after == 0:
		set.indexBacklogs.Add(-1)
	}
	if change < 0 && !set.IndexesNeedTheRoom(database) && set.hooks.IndexCaughtUp != nil {
		set.hooks.IndexCaughtUp()
	}
}

// IndexesNeedTheRoom reports whether a write that adds to a database has to wait for restored indexes. It never has to where any key
// can be evicted or demoted for them. Safe for concurrent use.
func (set *Set) IndexesNeedTheRoom(database int) bool {
	own, total := set.indexReserve.of(database)
	l := set.limit.Load()
	if total == 0 || set.disk.Load() != nil || l.Rules != nil && l.Rules.Order != evict.None && !l.Rules.Volatile {
		return false
	}
	return l.MaxMemory > 0 && set.Used()+total > l.MaxMemory || own > 0 && slices.ContainsFunc(set.quotasOf(database), func(q *Quota) bool {
		used, limit := q.Usage()
		return used+own > limit
	})
}
