package shard

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A checkpoint is a cut of the keys that have changed since the last one. As for a snapshot, each shard takes its part
// in slices, and a key that is about to change is taken before. Owned by the turn.
type checkpoint struct {
	sink CheckpointSink
	left []dueDatabase
	// The numbers from next up to last are the shard's to give.
	next, last uint64
	// freedBytes is about how much of the backend's values the checkpoint drops.
	freedBytes int64

	// ahead are the values that owe segments, and forcedBytes is what was handed over outside AheadSlice; see disk_ahead.go.
	ahead        []*aheadValue
	forcedBytes  int64
	inAheadSlice bool
}

// A dueDatabase has names as diskDatabase.listed has them.
type dueDatabase struct {
	db    *keyspace.DB
	names []byte
	count uint64 // of them, at first
	list  tag    // of the keys that are still to be taken
}

// A CheckpointSink takes what a shard has for the backend, under its turn. What it is shown is borrowed.
type CheckpointSink interface {
	// Key is the record of a key in the directory.
	Key(*StoredKey)
	// Segment is one of a value, in parts; 0 is its head.
	Segment(number uint64, segment uint32, parts ...[]byte)
	DropSegment(number uint64, segment uint32)
	// Drop removes a key and its value.
	Drop(Address)
	// BeginAhead names a new value whose segments may be written before the rest of the checkpoint.
	BeginAhead(number uint64, t object.Type)
	// SegmentAhead is Segment for such a value. It waits for the backend if too much is unwritten.
	SegmentAhead(number uint64, segment uint32, bytes []byte)
	// Freed says, at the end, about how large the values and segments were that the sink had to drop.
	Freed(bytes int64)
}

// A StoredKey is what the directory of a backend has of a key.
type StoredKey struct {
	Address
	// Identity is that of its database.
	Identity uint64
	Name     []byte
	Type     object.Type
	Deadline int64
	// Size is keyspace.Entry.ValueBytes, with absent leaves. Of a string that IsInt it is the value, which has no segments.
	Size  int64
	IsInt bool
	// Stays says that the record is not enough to make a stub: the name is too long for one, or members of the value expire.
	Stays bool
	// MemberDeadline is not in the directory. Whoever enters a key that Stays without its value takes it from MemberDeadlineIn.
	MemberDeadline int64
}

// A Checkpoint is what is known of one at its cut.
type Checkpoint struct {
	// Databases are their numbers by their identities. What the backend has under others belongs to none.
	Databases map[uint64]int
	// Shards says in a cluster to which shard each belongs, because the name of a key does not while slots move.
	Shards map[uint64]int
	// LastNumber is the last that was given.
	LastNumber uint64
	// Keys counts those of the ledger too.
	Keys uint64

	bytes, held int64
}

// BeginCheckpoint begins one on all shards, each with its own sink. Each shard's CheckpointSlice, and then its AheadSlice, is to be called
// until it has come to its end. One that does not commit is for room only: it leaves alone what the last that did has
// stored, so that a start finds that.
func (c *Call) BeginCheckpoint(commits bool, sink func(shard int) CheckpointSink) Checkpoint {
	d, cut := c.set.disk.Load(), Checkpoint{Databases: map[uint64]int{}}
	if c.set.slotsMove() {
		cut.Shards = map[uint64]int{}
	}
	mayChange := func(number uint64) bool { return commits || number > d.committed }
	var begun []*checkpoint
	d.batchedBytes.Store(0)
	for _, s := range c.shards {
		invariant.Assert(s.disk.checkpoint == nil, "a checkpoint begins while another is taken")
		p := &checkpoint{sink: sink(s.Index), freedBytes: s.disk.freedBytes}
		s.disk.freedBytes = 0
		s.forgetPageCopies()
		s.disk.dropped = slices.DeleteFunc(s.disk.dropped, func(a Address) bool {
			if mayChange(a.Number) {
				p.sink.Drop(a)
			}
			return mayChange(a.Number)
		})
		if len(s.disk.dropped) == 0 {
			s.disk.dropped = nil
		}
		for number, db := range s.AllDatabases {
			stored := diskOf(db)
			if len(stored.identities) == 0 {
				d.lastNumber++
				stored.identities = []uint64{d.lastNumber}
			}
			cut.Keys += uint64(db.Len())
			for _, identity := range stored.identities {
				if cut.Databases[identity] = number; cut.Shards != nil {
					cut.Shards[identity] = s.Index
				}
			}
			if mayChange(stored.identities[0]) {
				p.left = append(p.left, dueDatabase{db, stored.listed, stored.listedCount, stored.list})
				stored.listed, stored.listedCount, stored.list = nil, 0, stored.list^tagLists
			}
		}
		s.measure()
		s.disk.noteDeferred(commits)
		d.takenBytes.Add(s.disk.changedBytes) // before the shard gives them up: see demotionMakesRoom
		d.takenHeld.Add(s.disk.heldBytes)
		cut.bytes, s.disk.changedBytes = cut.bytes+s.disk.changedBytes, 0
		cut.held, s.disk.heldBytes = cut.held+s.disk.heldBytes, 0
		s.publishDisk()
		s.disk.checkpoint, begun = p, append(begun, p)
	}
	for _, p := range begun {
		p.next = d.lastNumber + 1
		for _, due := range p.left {
			d.lastNumber += due.count
		}
		d.lastNumber++
		p.last = d.lastNumber
	}
	if cut.LastNumber = d.lastNumber; commits {
		d.committed = d.lastNumber
	}
	return cut
}

// noteDeferred is called before a checkpoint takes over the shard's counts of what has changed.
func (d *shardDisk) noteDeferred(commits bool) {
	d.deferredBytes, d.deferredHeld = d.deferredBytes+d.changedBytes, d.deferredHeld+d.heldBytes
	if commits {
		d.deferredBytes, d.deferredHeld = 0, 0
	}
}

// CountDeferred says that checkpoints commit again. What the checkpoints for room may have left alone counts as changed
// once more, so a checkpoint becomes due, and writers wait for it if memory is short. Until now it could not count:
// writers would have waited for checkpoints that free nothing. The caller holds no turn.
func (set *Set) CountDeferred() {
	for _, s := range set.Shards {
		s.Do(func() {
			d := s.disk
			d.changedBytes, d.heldBytes = d.changedBytes+d.deferredBytes, d.heldBytes+d.deferredHeld
			d.deferredBytes, d.deferredHeld = 0, 0
			s.publishDisk()
		})
	}
}

// CheckpointWritten says that the backend has all of some checkpoints, in their order. The caller holds no turn.
func (set *Set) CheckpointWritten(cuts ...Checkpoint) {
	d := set.disk.Load()
	d.written.Store(cuts[len(cuts)-1].LastNumber)
	for _, s := range set.Shards {
		s.pageOut()
		s.Do(s.publishFootprint) // there is more to demote
	}
	for _, cut := range cuts {
		d.takenBytes.Add(-cut.bytes)
		d.takenHeld.Add(-cut.held)
	}
}

// CheckpointSlice takes keys for about so many nanoseconds, and tells whether there are more. Owned by the turn.
func (s *Shard) CheckpointSlice(nanos int64) (more bool) {
	p := s.disk.checkpoint
	for end, taken := clock.Monotonic()+nanos, 0; len(p.left) > 0; p.left = p.left[1:] {
		for due := &p.left[0]; len(due.names) > 0; s.takeNext(due) {
			if taken++; taken%cutScans == 0 && clock.Monotonic() > end {
				return true
			}
		}
	}
	p.sink.Freed(p.freedBytes)
	return false
}

func (s *Shard) takeNext(due *dueDatabase) {
	length, at := binary.Uvarint(due.names)
	name := due.names[at : at+int(length)]
	if e := due.db.Find(Hash(name), name); e.Exists() {
		s.takeIfDue(e)
	}
	due.names = due.names[at+int(length):]
}

// takeAllOf takes at once what is due of a database.
func (s *Shard) takeAllOf(db *keyspace.DB) {
	if due := s.disk.checkpoint.find(db); due != nil {
		for len(due.names) > 0 {
			s.takeNext(due)
		}
	}
	s.finishAheadOf(db)
}

// find is nil if the checkpoint is, or has nothing to take of a database.
func (p *checkpoint) find(db *keyspace.DB) *dueDatabase {
	for i := 0; p != nil && i < len(p.left); i++ {
		if p.left[i].db == db {
			return &p.left[i]
		}
	}
	return nil
}

// takeIfDue takes a key if the checkpoint waits for it. Entries stay valid.
func (s *Shard) takeIfDue(e keyspace.Entry) {
	p := s.disk.checkpoint
	if due := p.find(e.DB()); due == nil || tagOf(e)&due.list == 0 {
		return
	}
	t, stored := tagOf(e), diskOf(e.DB())
	if t&tagChanged != 0 {
		t = t.at(s.storeValue(e, p))
	}
	e.SetTag(uint64(t &^ (tagLists | tagChanged)))
	key := StoredKey{Address: t.address(), Identity: stored.identities[0], Name: e.Key(), Type: e.Type(), Deadline: e.Deadline()}
	key.Stays = mustStay(e) || e.MemberDeadline() != 0
	if key.Size, key.IsInt = e.Int(); !key.IsInt {
		key.Size = wholeBytes(e)
	}
	p.sink.Key(&key)
}

// mustStay says that there can be no stub of a key, because its name is too long.
func mustStay(e keyspace.Entry) bool { return len(e.Key()) > keyspace.StubKeyBytesMax }

// ResumeCheckpoints tells a set without keys which is the last checkpoint that its backend has, and the highest number
// there. The call has all shards.
func (c *Call) ResumeCheckpoints(last Checkpoint, highest uint64) {
	d := c.set.disk.Load()
	d.committed, d.lastNumber = last.LastNumber, max(last.LastNumber, highest)
	d.written.Store(d.lastNumber)
	for identity, number := range last.Databases {
		for _, s := range c.shards {
			if last.Shards == nil || last.Shards[identity] == s.Index {
				stored := diskOf(s.databaseForWrite(number))
				stored.identities = append(stored.identities, identity)
			}
		}
	}
}

// PresizeStored says that EnterStored is going to bring about so many keys of a database, and TrimStored that no more
// will come. Owned by the turn.
func (s *Shard) PresizeStored(database, keys int) {
	s.resizeIndex(database, func(db *keyspace.DB) { db.Presize(keys) })
}

// TrimStored has to follow PresizeStored. Owned by the turn.
func (s *Shard) TrimStored(database int) { s.resizeIndex(database, (*keyspace.DB).Trim) }

func (s *Shard) resizeIndex(database int, resize func(*keyspace.DB)) {
	db := s.databaseForWrite(database)
	before := db.Bytes()
	resize(db)
	s.disk.moved += db.Bytes() - before
	s.touch(database)
}

// PrefetchStored asks for what EnterStored will touch for a key that comes soon, and for one that comes later, as a
// rule in the same database. Owned by the turn.
func (s *Shard) PrefetchStored(database int, soonHash, laterHash uint64) {
	db := s.databaseForWrite(database)
	db.PrefetchDirectory(laterHash)
	db.PrefetchInsert(soonHash)
}

// EnterStored makes a key of the directory one of a database. One that is the ledger's, or whose name is too long for a
// stub, has to be given its value. Only the Indexer hears of it. Owned by the turn.
func (s *Shard) EnterStored(database int, hash uint64, k *StoredKey, value Segments, now int64) (err error) {
	db, access := s.databaseForWrite(database), s.set.Rules().Word(now)
	var e keyspace.Entry
	had, before := db.Len(), db.Bytes()
	if k.IsInt {
		e = db.PutInt(hash, k.Name, k.Size, k.Deadline, access)
	} else {
		e = db.PutExpiringStub(hash, k.Name, k.Type, int(k.Size), k.Deadline, k.MemberDeadline, access)
	}
	if db.Len() == had {
		return errTwice
	}
	e.SetTag(uint64(tag(0).at(k.Address)))
	s.disk.moved += db.Bytes() - before
	if k.Deadline != 0 {
		s.expiry.arm(s, k.Deadline)
	}
	if k.MemberDeadline != 0 {
		s.expiry.arm(s, k.MemberDeadline)
	}
	if s.touch(database); value.Head != nil {
		_, err = s.load(database, hash, e, value)
	}
	if s.observing&observeIndexer != 0 && database < LedgerFirst {
		s.indexing.indexer.Refresh(database, k.Name, false)
		s.indexing.indexer.EndUnit()
	}
	return err
}

// A copy-on-write B-tree such as LMDB needs memory for each page that a checkpoint changes: two pages for a small value
// that is replaced, one in the directory and one among the values. New keys are appended, and cost only their size.
//
// So each shard estimates which pages its changes touch, and counts each page once towards the next checkpoint. Records are
// ordered by number, so keys with close numbers share a page, and a hot set of keys costs few pages however often it changes.

const (
	// A page needs about so many bytes for a key beside its name, and for a value beside its bytes.
	keyRecordBytes, valueRecordBytes = 48, 32
)

// A page is a range of numbers whose records probably share a page of the backend.
type page struct {
	index       uint64 // the numbers, without their lowest shift bits
	shift       uint32
	isDirectory bool
}

// pageOf assumes that the neighbours of a record are as large as the record.
func pageOf(number uint64, recordBytes, pageBytes int64, isDirectory bool) page {
	shift := uint32(bits.Len64(uint64(max(pageBytes/recordBytes, 1))) - 1)
	return page{number >> shift, shift, isDirectory}
}

// CountPageCopies says that the Backend copies each page of so many bytes in which a checkpoint replaces or drops a record.
// Under a memory limit, checkpoints then come often enough to bound those copies. Safe for concurrent use.
func (set *Set) CountPageCopies(pageBytes int64) { set.disk.Load().pageBytes.Store(pageBytes) }

// CopiesTooManyPages reports whether the next checkpoint has as many pages to copy as it has memory for. Then deletions and expiry
// wait for it too, although they add no value. Safe for concurrent use.
func (set *Set) CopiesTooManyPages() bool {
	d, limit := set.disk.Load(), set.limit.Load().Bytes
	return d != nil && limit > 0 && d.copiedBytes.Load() > accounts.PageCopies.Of(limit)
}

// notePageCopies is called before a key changes.
func (s *Shard) notePageCopies(e keyspace.Entry, op op) {
	t, pageBytes := tagOf(e), s.set.disk.Load().pageBytes.Load()
	if pageBytes == 0 || t&tagNumber == 0 || t&tagChanged != 0 { // an earlier change has counted the pages
		return
	}
	limit := s.set.limit.Load().Bytes
	if limit == 0 {
		return
	}
	d, number := s.disk, t.address().Number
	if d.copiedPages == nil {
		d.copiedPages = map[page]struct{}{}
	}
	before := len(d.copiedPages)
	d.copiedPages[pageOf(number, int64(len(e.Key()))+keyRecordBytes, pageBytes, true)] = struct{}{}
	if _, isInt := e.Int(); !isInt && op != opDeadline { // the directory has integers and deadlines
		d.copiedPages[pageOf(number, int64(e.ValueBytes())+valueRecordBytes, pageBytes, false)] = struct{}{}
	}
	if copiedBytes := int64(len(d.copiedPages)-before) * pageBytes; copiedBytes > 0 {
		s.set.disk.Load().copiedBytes.Add(copiedBytes)
		// The copies are scaled, so that their bound weighs as much as the changed bytes at which writers wait.
		d.changedBytes += copiedBytes * 2 * s.set.changedMax() / accounts.PageCopies.Of(limit)
	}
}

// forgetPageCopies is called when a checkpoint begins.
func (s *Shard) forgetPageCopies() {
	d := s.set.disk.Load()
	d.copiedBytes.Add(-int64(len(s.disk.copiedPages)) * d.pageBytes.Load())
	s.disk.copiedPages = nil
}
