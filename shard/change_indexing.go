package shard

import (
	"sync/atomic"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
)

// An Indexer keeps indexes that are derived from the keys of one shard. No log, snapshot or undo covers them: the Indexer is told
// which keys may have changed, and looks at what those have now. Its methods run under the turn, and change no key.
type Indexer interface {
	// Covers reports whether any index may have a key.
	Covers(database int, key []byte) bool
	// Refresh says that the value of a key may have changed. isEvicted demands that a key's memory is freed at once.
	Refresh(database int, key []byte, isEvicted bool)
	// Rebuild says that all keys of a database may have changed.
	Rebuild(database int)
	// EndUnit follows the last Refresh or Rebuild of a unit.
	EndUnit()
	// Work goes on with what is left to do, up to a reading of the monotonic clock. It reports whether it wants another slice at
	// once. Otherwise it is called after Shard.CallIndexer, and with each tick of upkeep while it observes.
	Work(end int64) (more bool)
	// Close is called when the set is closed.
	Close()
}

// indexing is a shard's Indexer, and the job in which its keeper gives it slices. Owned by the turn but for its atomics.
type indexing struct {
	Node
	indexer Indexer // immutable once the set is used
	// bytes is the memory of the indexes, by database; nil until there is any.
	bytes []int64
	// toldMoment and toldChanges are how far RefreshIndexes has come in the unit.
	toldMoment, toldChanges int
	// wanted says that the keeper is to run a slice, posted that one is in the mailbox or running.
	wanted, posted atomic.Bool
	// longBacklogs counts the indexes for which writers wait.
	longBacklogs atomic.Int32
	// loads counts the calls of ExcuseIndexBacklogs.
	loads atomic.Int64
	// See the reserve below.
	expectedBytes atomic.Int64
	isLoading     atomic.Pointer[func() bool]
}

// SetIndexer is called once, before the set is used.
func (s *Shard) SetIndexer(x Indexer) { s.indexing.indexer = x }

// Indexer is nil unless one was set. Safe for concurrent use.
func (s *Shard) Indexer() Indexer { return s.indexing.indexer }

// ObserveForIndexer says whether the Indexer has any index, and hears of changes. Unlike an Observer it may begin in the middle of
// a unit, since a new index looks at all keys. Owned by the turn.
func (s *Shard) ObserveForIndexer(active bool) {
	if s.indexing.toldMoment, s.indexing.toldChanges = 0, 0; active {
		s.observing |= observeIndexer
	}
	s.setObserving(observeIndexer, active)
}

// CallIndexer has the keeper call Indexer.Work. Safe for concurrent use.
func (s *Shard) CallIndexer() {
	if x := &s.indexing; !x.wanted.Load() && !x.wanted.Swap(true) {
		s.wakeKeeper()
	}
}

// NoteIndexBacklog says that the backlog of one of the shard's indexes has become long, or has ceased to be. The keeper works a long
// backlog off, and writers wait meanwhile. Owned by the turn.
func (s *Shard) NoteIndexBacklog(isLong bool) {
	change := int32(-1)
	if isLong {
		change = 1
	}
	s.indexing.longBacklogs.Add(change)
	s.set.indexBacklogs.Add(change)
	s.set.tellIndexBacklog(!isLong)
}

func (set *Set) tellIndexBacklog(hasEased bool) {
	if set.hooks.IndexBacklog != nil {
		set.hooks.IndexBacklog(hasEased)
	}
}

// ExcuseIndexBacklogs follows a load of data, which does not wait for indexes since no key is served meanwhile. Later writers do
// not wait for all of what the load has left on some shards' backlogs. Safe for concurrent use.
func (set *Set) ExcuseIndexBacklogs(shards ...*Shard) {
	for _, s := range shards {
		if s.indexing.longBacklogs.Load() > 0 {
			s.indexing.loads.Add(1)
		}
		if s.indexing.indexer != nil {
			s.CallIndexer()
		}
	}
}

// IndexLoads changes with each ExcuseIndexBacklogs that concerns the shard.
func (s *Shard) IndexLoads() int64 { return s.indexing.loads.Load() }

// HasIndexBacklog reports whether writers may have to wait for an index. Safe for concurrent use.
func (set *Set) HasIndexBacklog() bool { return set.indexBacklogs.Load() > 0 }

// HasLongBacklog reports whether writers wait for an index of this shard. Safe for concurrent use.
func (s *Shard) HasLongBacklog() bool { return s.indexing.longBacklogs.Load() > 0 }

// post runs a slice now if one is wanted, or leaves it in the mailbox of a busy shard. Called by the keeper.
func (x *indexing) post(s *Shard) {
	if x.wanted.Load() && x.posted.CompareAndSwap(false, true) {
		giveWay()
		s.Post(&x.Node, x)
	}
}

// RunOn implements Job: one slice.
func (x *indexing) RunOn(s *Shard) {
	x.wanted.Store(false)
	if x.indexer.Work(clock.Monotonic() + upkeepSliceNanos) {
		x.wanted.Store(true)
		s.set.LongAhead()
	}
	if x.posted.Store(false); x.wanted.Load() {
		s.wakeKeeper()
	}
}

// Before implements Observer.
func (*indexing) Before(*Change) {}

// After implements Observer.
func (x *indexing) After(c *Change) {
	if x.tell(c); c.Last() {
		x.toldMoment, x.toldChanges = 0, 0
		x.indexer.EndUnit()
	}
}

func (x *indexing) tell(c *Change) {
	switch {
	case c.All:
		if x.indexer.Rebuild(c.Database); c.Exchanged >= 0 {
			x.indexer.Rebuild(c.Exchanged)
		}
	case c.changesValue:
		x.indexer.Refresh(c.Database, c.Key, c.isEvicted)
	}
}

// RefreshIndexes tells the Indexer what the unit under way has changed so far, as a query inside the unit needs. Owned by the turn.
func (s *Shard) RefreshIndexes() {
	x := &s.indexing
	if s.observing&observeIndexer == 0 {
		return
	}
	for i := range s.unit.changes {
		if c := &s.unit.changes[i]; i >= x.toldChanges || c.moment > x.toldMoment {
			x.tell(c)
		}
	}
	x.toldMoment, x.toldChanges = s.unit.moment, len(s.unit.changes)
}

// AddIndexBytes counts memory of a database's indexes as that of the database: for max_memory, quotas and INFO. Owned by the turn.
func (s *Shard) AddIndexBytes(database int, bytes int64) {
	if s.indexing.bytes == nil {
		s.indexing.bytes = make([]int64, len(s.databases))
	}
	s.indexing.bytes[database] += bytes
	s.balances.indexBytes += bytes
	if s.touch(database); s.disk != nil {
		s.disk.moved += bytes // no checkpoint has to write it
	}
}

func (s *Shard) indexBytes(database int) int64 {
	if s.indexing.bytes == nil {
		return 0
	}
	return s.indexing.bytes[database]
}

// RoomForIndexes reports whether the indexes of a database may take more memory now, and if not, whether eviction or demotion is
// making room. A server that has to keep all values in memory, such as a replica, always has room. Owned by the turn.
func (s *Shard) RoomForIndexes(database int) (hasRoom, makesRoom bool) {
	return s.roomForIndexes(database, accounts.IndexGrace, 1)
}

// RoomForAcceptedDocuments is RoomForIndexes for the documents of writes, or of a follower's copy. Nobody can refuse those any more,
// so a quota gives way further than for a new index.
func (s *Shard) RoomForAcceptedDocuments(database int) (hasRoom, makesRoom bool) {
	return s.roomForIndexes(database, accounts.AcceptedIndexes, s.sitesToHold())
}

// sitesToHold counts the sites whose documents have to fit: each has accepted them under its own limits.
func (s *Shard) sitesToHold() int64 {
	if s.set.disk.Load() != nil { // a Backend keeps max_memory by demoting what is merged
		return 1
	}
	return 1 + s.set.limit.Load().OtherSites
}

// roomForIndexes considers no quota if overQuota is nil.
func (s *Shard) roomForIndexes(database int, overQuota *accounts.Share, sites int64) (hasRoom, makesRoom bool) {
	set, follows := s.set, s.role.follows.Load()
	if !set.mayEvict() {
		return true, false
	}
	s.measure() // a query inside a unit indexes many documents before the unit ends
	for _, q := range set.quotasOf(database) {
		if used, limit := q.Usage(); overQuota != nil && used/sites-limit > overQuota.Of(limit) && !follows && set.mayDeleteKeys() && set.IsQuotaExhausted(database) {
			return false, false
		}
	}
	l := set.limit.Load()
	most := l.MaxMemory + accounts.IndexGrace.Of(l.MaxMemory)
	switch {
	case l.MaxMemory == 0:
		return true, false
	case follows && set.limitsByShare(): // Used may not count this shard, whose leader stops within most
		return set.Bytes()/sites <= most+accounts.IndexGrace.Of(l.MaxMemory), false
	case set.UsedAtMost() <= l.MaxMemory:
		return true, false
	case l.Bytes > 0:
		set.callPoorest()
	}
	if set.disk.Load() != nil { // the values that indexing loads can always be demoted, but that frees no index
		_, transient := set.transientBytes()
		most += transient
	}
	if l.Bytes > 0 && !set.Exhausted() {
		return set.Used() <= most, true
	}
	return set.Used()/sites <= most, false
}

// Stored returns what the shard has under a key: also a stub, a key whose time has come, or a stray. Owned by the turn.
func (s *Shard) Stored(database int, key []byte) keyspace.Entry {
	if db := s.databases[database]; db != nil {
		return db.Find(Hash(key), key)
	}
	return keyspace.Entry{}
}

// ScanStored is a step of a scan over all that Stored finds, and returns how many keys that is. Owned by the turn.
func (s *Shard) ScanStored(database int, cursor uint64, visit func(keyspace.Entry)) (next uint64, keys int) {
	if db := s.databases[database]; db != nil {
		return db.Scan(cursor, visit), db.Len()
	}
	return 0, 0
}

// OpenStored opens the collection of an entry for reading. What is OnDisk is loaded while the shard waits, and the error is the IOERR
// reply. Owned by the turn.
func (s *Shard) OpenStored(database int, e keyspace.Entry) (Collection, error) {
	if OnDisk(e) {
		stub := e
		if err := CatchReadFailure(func() error { e = s.ready(database, stub.Hash(), stub, nil); return nil }); err != nil {
			return Collection{}, resp.Error("IOERR " + readFailure{stub.Key(), err}.Error())
		}
	}
	return s.collectionOf(database, e), nil
}

// MayHideKeys reports whether a database may have keys or members that clients must not see at a time: those whose time has come,
// and strays. Owned by the turn.
func (s *Shard) MayHideKeys(database int, now int64) bool {
	db := s.databases[database]
	if db == nil {
		return false
	}
	keysAt, hasKeys := db.NextDeadline()
	membersAt, hasMembers := db.NextMemberDeadline()
	return s.role.strays || hasKeys && keysAt <= now || hasMembers && membersAt <= now
}

// Hides reports whether clients must not see a stored key at a time. Owned by the turn.
func (s *Shard) Hides(e keyspace.Entry, now int64) bool {
	at := e.Deadline()
	return !e.Exists() || at != 0 && at <= now || s.role.strays && s.set.Of(e.Key(), 0) != s
}

// FetchInBackground has the values of some of the shard's keys loaded on another goroutine. use then runs under the turn, again
// and again until it returns false, and the values stay in memory meanwhile. A value that cannot be read stays OnDisk. Nothing
// happens if the set is being closed. Owned by the turn.
func (s *Shard) FetchInBackground(some []Need, use func() (more bool)) {
	s.set.disk.Load().background.start(func() {
		needs := make(Needs, len(s.set.Shards))
		needs[s.Index] = some
		s.set.AwaitRoom()
		lease, _ := s.set.Fetch(needs, false)
		for more := true; more; giveWay() {
			s.Do(func() { more = use() })
		}
		lease.End()
	})
}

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
