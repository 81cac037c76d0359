package shard

import "hyperkv/shard/evict"

// After a start, the keys are there before their indexes. Writes must not take the memory that the indexes had, or the indexes could
// never be built again. So each Indexer says how much its indexes still expect, and writes that add data wait while that would not
// fit. They are not refused, because the figure is an estimate, which is high at first.

// ExpectIndexBytes changes how much more memory the indexes of a start expect. Safe for concurrent use.
func (s *Shard) ExpectIndexBytes(change int64) {
	set := s.set
	s.indexing.expectedBytes.Add(change)
	switch after := set.expectedIndexBytes.Add(change); {
	case after == change:
		set.indexBacklogs.Add(1)
		set.tellIndexBacklog(false)
	case after == 0:
		set.indexBacklogs.Add(-1)
		set.tellIndexBacklog(false)
	}
	if change < 0 && !set.IndexesNeedTheRoom() {
		set.tellIndexBacklog(true)
	}
}

// IndexesNeedTheRoom reports whether a write that adds data has to wait. It never has to where any key can be evicted or demoted
// for the indexes. Safe for concurrent use.
func (set *Set) IndexesNeedTheRoom() bool {
	expected, l := set.expectedIndexBytes.Load(), set.limit.Load()
	if expected == 0 || l.MaxMemory == 0 || set.disk.Load() != nil || l.Rules.Order != evict.None && !l.Rules.Volatile {
		return false
	}
	return set.Used()+expected > l.MaxMemory || set.limitsByShare() && set.expectedByShare() > float64(l.MaxMemory-set.otherBytes())
}

// expectedByShare is UsedByShare once the indexes are built. The node's other shards may still be loading, and expect nothing yet.
func (set *Set) expectedByShare() float64 {
	var bytes, weight int64
	for _, s := range set.Shards {
		if own := s.role.weight.Load(); own > 0 && !s.Follows() {
			bytes, weight = bytes+s.DataBytes()+s.indexing.expectedBytes.Load(), weight+own
		}
	}
	return float64(bytes) * float64(max(set.Hosted.Load(), weight)) / float64(max(weight, 1))
}

// LoadsWhile says when the shard's copy in a cluster is being loaded from its snapshot and log. Safe for concurrent use.
func (s *Shard) LoadsWhile(isLoading func() bool) { s.indexing.isLoading.Store(&isLoading) }

// IsLoadingCopy asks the function of LoadsWhile. Safe for concurrent use.
func (s *Shard) IsLoadingCopy() bool {
	isLoading := s.indexing.isLoading.Load()
	return isLoading != nil && (*isLoading)()
}

// ResumeIndexing follows the load of a copy, so that its indexes expect their memory before the first write. Owned by the turn.
func (s *Shard) ResumeIndexing() {
	if x := s.indexing.indexer; x != nil && x.Work(0) {
		s.CallIndexer()
	}
}

// RoomForIndexesOfStart is RoomForIndexes for what a start builds. No quota stops that, as none stops the keys: an index that had its
// room may need more with another number of shards.
func (s *Shard) RoomForIndexesOfStart() (hasRoom, makesRoom bool) {
	return s.roomForIndexes(0, nil, s.sitesToHold())
}
