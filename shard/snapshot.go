package shard

import (
	"bytes"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A cut is the dataset of a moment, taken key by key while commands go on: the way
// in which snapshots are made without a copy of the process. It begins on all shards at
// one moment, under all their turns; then each shard takes its part in slices, and a
// key that is about to change is taken before (Shard.apply). So every key is taken
// once, as it was at that moment. What is large is taken over several slices, and what a
// change is about to touch of it is kept before: see snapshot_large.go. Owned by the shard's turn.
type cut struct {
	taker Taker
	left  []cutDatabase // those that have not come to their end; the first is at work
	large []*cutLarge   // values that are being taken, one after the other
	named map[cutName]*cutLarge

	written     uint64          // setDisk.written when it began, and so before the snapshot's View was opened
	withheld    int64           // about how many bytes of large values it has whose keys were evicted or demoted
	allWithheld *withheldValues // the Set's; see snapshot_spill.go
	evicted     int64           // bytes of other values that eviction has made it take since the last slice

	flushed int64 // bytes of the databases that are gone; see snapshot_spill.go
	spilled int64 // bytes that the taker has spilled to get rid of those
}

// cutDatabase is a database as it was called when the cut began. It may be called
// otherwise by now, or be flushed: then it is the cut's to close.
type cutDatabase struct {
	number int
	db     *keyspace.DB
	cursor uint64
	met    [][]byte // names that the scan has left for takeLarge
	all    bool     // the scan has come round
	gone   bool
	bytes  int64 // its part of cut.flushed
}

// A Taker is a snapshot writer: it receives each key as the key was when the cut began. Its methods are called under the turn
// of the shard that it was made for, and must not block.
type Taker interface {
	// Take takes a key, which is borrowed as everything of a database; v is its value if
	// it is a collection. Keys and members whose time has come may be among what is taken.
	Take(database int, e keyspace.Entry, v *Collection)
	// TakeStub takes a key whose value is on disk, at least in part, and was when the cut began.
	// Before it, Shelve is given the parts of that value that only memory has, which are borrowed.
	TakeStub(database int, stub Stub)
	Shelve(chunk []byte) ReadChunk
	// Large says that a collection is better taken in parts. Begin puts one behind the values
	// that have been begun, and BeginText a string. Continue goes on with the first of them for
	// about so many nanoseconds, and tells whether there is more of it. Halt is called where it
	// may pause, whenever a Past is read.
	Large(v *Collection) bool
	Begin(database int, e keyspace.Entry, past *object.Past)
	BeginText(database int, e keyspace.Entry, text *keyspace.Text)
	Continue(nanos int64) (more bool)
	Halt()
	// Prefer moves one of the values that have been begun, counted from 0, right behind the first.
	Prefer(index int)
	// Hold says that so many bytes more are kept in memory for strings that were begun and
	// have no key any more; fewer if below 0.
	Hold(bytes int)
	// Full says that it has taken enough for now. A key that changes has to be taken
	// all the same.
	Full() bool
	// Spill calls slice, and writes what that takes to a temporary file. It returns how many bytes those were, or false
	// without a call if there is no such file or no room in it.
	Spill(slice func()) (bytes int64, can bool)
	// Overrun says that the cut holds more memory than it may. The Taker has to call AbandonCut.
	Overrun()
	// Abandon says that nothing more will come, and that what was taken is not wanted.
	Abandon()
}

// BeginCut begins a cut on all shards of the call, each with its own Taker. There must
// be no other. Each shard's TakeSlice is to be called until it has come to its end.
func (c *Call) BeginCut(taker func(shard int) Taker) { c.beginCut(taker, false) }

// BeginCutWithLedger is BeginCut for what is to be loaded by the same site.
func (c *Call) BeginCutWithLedger(taker func(shard int) Taker) { c.beginCut(taker, true) }

func (c *Call) beginCut(taker func(shard int) Taker, withLedger bool) {
	c.set.withheld.largestBytes.Store(0)
	for _, s := range c.shards {
		invariant.Assert(s.cut == nil, "a cut begins while another is taken")
		s.cut = &cut{taker: taker(s.Index), allWithheld: &s.set.withheld, named: make(map[cutName]*cutLarge)}
		if s.disk != nil {
			s.cut.written = s.set.disk.Load().written.Load()
		}
		for number, db := range s.AllDatabases {
			if db.Len() > 0 && (withLedger || number < LedgerFirst) {
				db.BeginCut()
				s.cut.left = append(s.cut.left, cutDatabase{number: number, db: db})
			}
		}
		s.listen(listenSnapshot, true)
	}
}

// cutScans is how many steps of a scan lie between two looks at the clock.
const cutScans = 4

// TakeSlice takes keys of the cut for about so many nanoseconds, a few in any case, or
// until the Taker is full, and tells whether there are more. Owned by the turn.
func (s *Shard) TakeSlice(nanos int64) (more bool) {
	c := s.cut
	if c == nil {
		return false
	}
	s.set.LongAhead()
	c.evicted = 0
	end := clock.Monotonic() + nanos
	for len(c.left) > 0 {
		if s.takeDatabase(nanos <= 0, end) {
			return true
		}
	}
	s.cut = nil
	s.listen(listenSnapshot, false)
	return false
}

// takeDatabase takes keys of the first database that is left, until the end of the slice, and tells whether that database has
// more. With singly the clock is read after each step of the scan.
func (s *Shard) takeDatabase(singly bool, end int64) (more bool) {
	c := s.cut
	at := &c.left[0]
	if at.gone && c.taker == Taker(nobody{}) { // no later cut looks at the marks of its keys
		at.all, at.met = true, nil
	}
	for !at.all {
		if s.takeLarge(at, end) {
			return true
		}
		for scans := 0; scans < cutScans && !at.all && len(at.met) == 0; scans++ {
			at.cursor = at.db.Scan(at.cursor, func(e keyspace.Entry) { s.meet(at, e) })
			at.all = at.cursor == 0
			if singly || c.taker.Full() {
				break
			}
		}
		if !at.all && (clock.Monotonic() > end || c.taker.Full()) {
			return true
		}
	}
	if s.takeLarge(at, end) {
		return true
	}
	if at.gone {
		s.closeFlushed(at)
	}
	c.left = c.left[1:]
	return false
}

// meet takes what a scan has met, or leaves it for takeLarge.
func (s *Shard) meet(at *cutDatabase, e keyspace.Entry) {
	switch {
	case !at.db.Pending(e):
	case s.isLarge(at.number, e), s.cut.taker.Full(): // one bucket may have a dozen values that are nearly large
		at.met = append(at.met, bytes.Clone(e.Key()))
	default:
		s.take(at.number, e)
	}
}

// AbandonCut lets nobody take what is left of the cut. TakeSlice has to come to its end
// all the same. Owned by the turn.
func (s *Shard) AbandonCut() {
	if s.cut != nil {
		s.cut.taker.Abandon()
		s.cut.taker = nobody{}
	}
}

// nobody takes what is not wanted any more.
type nobody struct{}

func (nobody) Take(int, keyspace.Entry, *Collection)         {}
func (nobody) TakeStub(int, Stub)                            {}
func (nobody) Shelve([]byte) ReadChunk                       { return nil }
func (nobody) Prefer(int)                                    {}
func (nobody) Large(*Collection) bool                        { return false }
func (nobody) Begin(int, keyspace.Entry, *object.Past)       {}
func (nobody) BeginText(int, keyspace.Entry, *keyspace.Text) {}
func (nobody) Continue(int64) bool                           { return false }
func (nobody) Hold(int)                                      {}
func (nobody) Halt()                                         {}
func (nobody) Full() bool                                    { return false }
func (nobody) Spill(slice func()) (int64, bool)              { slice(); return 0, true }
func (nobody) Overrun()                                      {}
func (nobody) Abandon()                                      {}

// take takes an entry if it is of the cut and was not taken.
func (s *Shard) take(number int, e keyspace.Entry) {
	if !e.DB().Take(e) {
		return
	}
	if OnDisk(e) {
		stub := s.set.stubOf(e, s.cut.written, s.set.snapshotBytesMax(), s.cut.taker.Shelve)
		s.cut.taker.TakeStub(number, stub)
		return
	}
	if e.IsString() {
		s.cut.taker.Take(number, e, nil)
		return
	}
	v := s.collectionOf(number, e)
	s.cut.taker.Take(number, e, &v)
}

// takeForCut takes a key that is about to be loaded, or is paged, and so is not large in memory.
func (s *Shard) takeForCut(e keyspace.Entry) {
	if s.cut == nil {
		return
	}
	if place, ours := s.cut.place(e.DB()); ours {
		s.take(s.cut.left[place].number, e)
	}
}

// leaveToCut is called before a value is demoted, and returns the entry that the key has then. A large value that the snapshot's
// View has is taken later, from its stub, which therefore stays pending. Any other value is treated like one that is evicted.
func (s *Shard) leaveToCut(hash uint64, e keyspace.Entry) (_ keyspace.Entry, staysPending bool) {
	c := s.cut
	if c == nil {
		return e, false
	}
	place, ours := c.place(e.DB())
	if !ours {
		return e, false
	}
	number := c.left[place].number
	if e.DB().Pending(e) && isWrittenBy(e, c.written) && s.isLarge(number, e) {
		return e, true
	}
	if l := c.takeNow(s, number, e); l != nil {
		e = c.hold(l, e, &notice{hash: hash, op: opDelete, evicts: true})
	}
	return e, false
}

// collectionOf is the collection of an entry, for one who only reads.
func (s *Shard) collectionOf(number int, e keyspace.Entry) Collection {
	key := e.Key()
	hash := Hash(key)
	v := Collection{Value: e.DB().Value(hash, e), shard: s, database: number, hash: hash, key: key}
	v.attachPaging()
	return v
}

// snapshotListener is the copy-on-write of a cut: it takes what is about to change, or keeps it if it is large. It is
// active while the shard has a cut.
type snapshotListener struct{}

func (snapshotListener) beforeChange(s *Shard, n *notice) {
	c := s.cut
	place, ours := c.place(n.db)
	if !ours {
		return
	}
	if e := n.current(); e.Exists() {
		if l := c.takeNow(s, c.left[place].number, e); l != nil {
			s.keepLarge(l)
			n.moved(c.hold(l, e, n))
		}
	}
	from := n.text // of another database only if its shard has no cut
	if n.op == opMoveValue {
		from = n.from.Entry()
	}
	if from.Exists() && from.DB() == n.db {
		if l := c.takeNow(s, c.left[place].number, from); l != nil {
			s.keepLarge(l)
			c.rename(l, n.key)
		}
	}
}

func (snapshotListener) beforeMove(*Shard, *notice) {} // beforeChange of the new key follows the value there

func (snapshotListener) beforeEdit(s *Shard, v *Collection) {
	v.Hold().Keep(s.cut.past(v.Entry().DB(), v.key))
}

// A cut holds its databases whatever their numbers become, and takes over one that is emptied: see discard.
func (snapshotListener) beforeFlush(*Shard, *Call, int)     {}
func (snapshotListener) beforeSwap(*Shard, *Call, int, int) {}

// takeNow takes an entry. If its value is large and not taken yet, it is only begun, if it
// was not, and returned.
func (c *cut) takeNow(s *Shard, number int, e keyspace.Entry) *cutLarge {
	switch {
	case !e.DB().Pending(e):
		if len(c.named) == 0 {
			return nil
		}
		return c.named[cutName{e.DB(), string(e.Key())}]
	case s.isLarge(number, e):
		return c.begin(s, number, e)
	}
	s.take(number, e)
	return nil
}

// place is where a database stands among those that are left.
func (c *cut) place(db *keyspace.DB) (int, bool) {
	for i := range c.left {
		if c.left[i].db == db {
			return i, true
		}
	}
	return 0, false
}
