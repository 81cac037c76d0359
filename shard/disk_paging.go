package shard

import (
	"bytes"
	"math"

	"hyperkv/internal/accounts"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A collection that is stored in segments can be paged: its nodes are in memory, and some or all of its leaves are only on disk
// (shard/object/paged.go). This file decides when leaves go, disk_pager.go reads them, and disk_portion.go says who may meet such a value.
//
//  1. A stub is loaded without its leaves for a command that has a Portion. A hash, set or sorted set then keeps the leaves that
//     commands use, until it is demoted like any other value.
//  2. A queue, which is a list or stream, keeps only its ends. If it isWorthPaging, its stored leaves are paged out after each
//     checkpoint: if it exceeds half of the limit, if memory is nearly full, or if it has absent leaves already. Otherwise
//     it is like any other value, and its stub is loaded whole. But when memory is nearly full, a push or pop loads only the ends of a
//     small list. Any other command then has the rest prefetched.
//  3. A snapshot copies what the backend lacks of a paged value, and reads the rest from its View.
//
// A paged value keeps its number for as long as it has absent leaves. So whatever gives the value another key has to page
// all leaves in first.
//
// Only a queue on a single server may outgrow memory. Every other value can be made whole at any time, as cluster nodes need
// to move slots, and sites to merge all members.

// A SegmentReader reads one segment of a value, as a Backend and its Views do. Safe for concurrent use.
type SegmentReader interface {
	// ReadSegment may use the memory of an empty buffer.
	ReadSegment(number uint64, segment uint32, buffer []byte) ([]byte, error)
}

// paging is what it takes to read the absent leaves of one value. Owned by the turn, or by the goroutine of a Bench.
type paging struct {
	key    []byte
	number uint64
	marks  *object.Marks
	from   SegmentReader
	cache  *leafCache
	// singleReads counts the leaves that were read one by one, and selections the commands that have selected leaves.
	singleReads, selections int
	// due says that leaves may have been stored or paged in since the last were paged out.
	due bool
	// small says that the value is a queue that has not been worth paging. It can be made whole.
	small bool
	// unreadable says that leaves could not be read when members were due.
	unreadable bool
	// wholeUntil is the keeper's review up to which no leaves are paged out: see keepWhole.
	wholeUntil int
}

// pagedFlag is set in the size that the stub and the directory have of a value with absent leaves, unless it is small. That size may be an
// estimate, so it cannot tell whether the value may be loaded whole. The exact size of a value with trees is even.
const pagedFlag = 1

// nodeParts is the part of a queue that its nodes take at most, unless its leaves are nearly empty. orderedNodeParts is the same
// for the other types, whose leaves are smaller.
const nodeParts, orderedNodeParts = 64, 8

// Pages reports whether lists and streams may be larger than memory. Safe for concurrent use.
func (set *Set) Pages() bool {
	return set.disk.Load() != nil && !set.KeepsLedger()
}

func (set *Set) mayPage(e keyspace.Entry) bool {
	return object.Pageable(e.Type()) && !mustStay(e)
}

// mayOutgrow reports whether a value may be larger than memory, and so is never made whole unless a command insists.
func (set *Set) mayOutgrow(e keyspace.Entry) bool {
	return object.IsQueue(e.Type()) && !mustStay(e) && set.Pages() && !set.isSmallPaged(e)
}

// isSmallPaged reports whether a value is a list that has absent leaves only because it was loaded for its ends.
func (set *Set) isSmallPaged(e keyspace.Entry) bool {
	g := pagingOf(e)
	return g != nil && g.small && !isWorthPaging(wholeBytes(e), set.limit.Load().Bytes)
}

// pageableBytes is the size beyond which a queue is worth paging under any limit. Otherwise each push to one of many queues that
// fill memory together could load a sixteenth of the limit. Smaller lists are often read whole, which is faster without paging.
const pageableBytes = 4 << 20

func isWorthPaging(valueBytes, limit int64) bool {
	return isBulky(valueBytes, limit) || limit > 0 && valueBytes > pageableBytes
}

// shouldPage reports whether a value of so many bytes should be paged, of which memory has yet to take some.
func (set *Set) shouldPage(valueBytes, comingBytes int64) bool {
	limit := set.limit.Load().Bytes
	return isWorthPaging(valueBytes, limit) && (valueBytes > accounts.CommandValues.Of(limit) || set.isNearlyFull(comingBytes))
}

func (set *Set) isNearlyFull(comingBytes int64) bool {
	limit := set.limit.Load().Bytes
	return limit > 0 && set.Used()+comingBytes > limit-accounts.Admission.Of(limit)
}

// smallPagedBytesMin is the size from which the ends of a list are at most half of it.
const smallPagedBytesMin = 2 * wholeBytesMax

// loadsPaged reports whether a stub is to be loaded without its leaves, for a command with a Portion.
func (set *Set) loadsPaged(stub keyspace.Entry, p *Portion) bool {
	if tagOf(stub)&tagParted == 0 || !set.accepts(p, stub) {
		return false
	}
	if !object.IsQueue(stub.Type()) {
		return set.limit.Load().Bytes > 0 // without a limit a value is loaded only once
	}
	size := int64(stub.ValueBytes())
	return size&pagedFlag != 0 || set.shouldPage(size, size) || p != nil && p.Ends && size > smallPagedBytesMin && set.isNearlyFull(size)
}

// bytesToLoad is about how much more memory a value that is OnDisk is going to take, whole or without its leaves.
func bytesToLoad(e keyspace.Entry, paged bool) int64 {
	switch bytes := int64(e.ValueBytes()); {
	case !e.IsStub():
		return wholeBytes(e) - bytes
	case !paged:
		return bytes
	case object.IsQueue(e.Type()):
		return bytes/nodeParts + wholeBytesMax
	default:
		return bytes / orderedNodeParts
	}
}

// pagingOf returns that of a value in memory that has absent leaves, and otherwise nil.
func pagingOf(e keyspace.Entry) *paging {
	stored, tagged := e.DB().Owner().(*diskDatabase)
	if !tagged || len(stored.pageable) == 0 || tagOf(e)&tagParted == 0 {
		return nil
	}
	if g := stored.pageable[tagOf(e).address().Number]; g != nil && g.marks.Absent() > 0 {
		return g
	}
	return nil
}

// leafBytes is about how large an absent leaf is.
func (g *paging) leafBytes() int64 {
	return max(g.marks.AbsentBytes()/int64(max(g.marks.Absent(), 1)), 1)
}

// wholeBytes is keyspace.Entry.ValueBytes with the leaves that are absent.
func wholeBytes(e keyspace.Entry) int64 {
	switch g := pagingOf(e); {
	case g == nil:
		return int64(e.ValueBytes())
	case g.small:
		return (int64(e.ValueBytes()) + g.marks.AbsentBytes()) &^ pagedFlag
	default:
		return (int64(e.ValueBytes()) + g.marks.AbsentBytes()) | pagedFlag
	}
}

const errOversizePaged resp.Error = "OOM the part of the list or stream that has to stay in memory would grow beyond half of max_memory"

// absentLeafBytes is what an absent leaf takes at most in a node, which may be half empty.
const absentLeafBytes = 64

// unpageableBytes is about how much of a list or stream has to stay in memory: its nodes, and the groups of a stream.
func unpageableBytes(e keyspace.Entry) int {
	if e.IsStub() {
		return e.ValueBytes() / nodeParts
	}
	bytes := e.ValueBytes() - e.TreeBytes()
	if g := pagingOf(e); g != nil {
		bytes += g.marks.Absent() * absentLeafBytes
	}
	return bytes
}

// absentBytes is about how much of the database's values in memory is only on disk.
func (d *diskDatabase) absentBytes() (n int64) {
	for _, g := range d.pageable {
		n += g.marks.AbsentBytes()
	}
	return n
}

// notePageable gives a parted collection a paging, if it needs one. storedBytes is its whole size.
func (s *Shard) notePageable(e keyspace.Entry, number uint64, p *parts) {
	if p.paging == nil {
		if p.marks.Absent() == 0 && !(s.set.pagesOut(e) && isWorthPaging(p.storedBytes, s.set.limit.Load().Bytes)) {
			return
		}
		p.paging = &paging{key: bytes.Clone(e.Key()), number: number, marks: p.marks, from: s.set.Backend(), cache: &s.disk.leaves}
		p.marks.SetAbsentBytes(p.storedBytes - int64(e.ValueBytes()))
		diskOf(e.DB()).setParts(number, p)
	}
	p.paging.small = p.paging.small && !isWorthPaging(p.storedBytes, s.set.limit.Load().Bytes)
	if p.paging.due = s.set.pagesOut(e); p.marks.Absent() > 0 {
		s.disk.counts.hasPaged.Store(true)
	}
}

// pagesOut reports whether step 2 is for a value of this kind.
func (set *Set) pagesOut(e keyspace.Entry) bool { return object.IsQueue(e.Type()) && set.mayPage(e) }

// pageOutLeaves is how many leaves one slice looks at, which takes about 0.1 ms.
const pageOutLeaves = 8192

// pageOut is step 2. The caller holds no turn, and no checkpoint is being taken.
func (s *Shard) pageOut() {
	var due []*paging
	s.Do(func() {
		for number := range s.existing.all {
			for _, g := range diskOf(s.databases[number]).pageable {
				if g.due {
					due = append(due, g)
				}
			}
		}
	})
	for _, g := range due {
		for rank, more := 0, true; more; more = rank != 0 {
			s.Do(func() { rank = s.pageOutSlice(g, rank) })
		}
	}
}

// findPageable returns the key of a paging. It does not exist if the value has gone, or left memory.
func (s *Shard) findPageable(g *paging) (database int, e keyspace.Entry) {
	for number, db := range s.AllDatabases {
		if diskOf(db).pageable[g.number] == g {
			return number, db.Find(Hash(g.key), g.key)
		}
	}
	return 0, keyspace.Entry{}
}

// pageOutSlice pages out some leaves from a rank on, and returns the next rank, 0 at the end.
func (s *Shard) pageOutSlice(g *paging, rank int) (next int) {
	database, e := s.findPageable(g)
	if !e.Exists() || !object.HasTrees(e.Type(), e.Encoding()) || !s.shouldPageOut(g, e) {
		return 0
	}
	db := e.DB()
	var past *object.Past
	if s.cut != nil { // whose View lacks the leaves that were stored since the cut began
		if place, ours := s.cut.place(db); ours {
			s.cut.takeNow(s, s.cut.left[place].number, e)
			past = s.cut.past(db, g.key)
		}
	}
	g.small = false
	g.cache.endCommand() // of a loader, so that nothing is pinned
	v, before := db.Value(0, e), db.Bytes()
	s.disk.counts.hasPaged.Store(true)
	next = g.marks.PageOut(&v, past, rank, pageOutLeaves, func(segment uint32, _ int) {
		g.cache.forget(leafKey{g, segment}) // what was read when the segment was last absent is out of date
		s.disk.counts.pagedOut.Add(1)
	})
	g.due = next != 0
	s.disk.moved -= before - db.Bytes()
	s.touch(database)
	s.publishFootprint()
	return next
}

func (s *Shard) shouldPageOut(g *paging, e keyspace.Entry) bool {
	if diskOf(e.DB()).parts[g.number].takenBy > s.set.disk.Load().written.Load() || s.transferOf(e.DB(), g.key) != nil {
		return false
	}
	if s.disk.reviews < g.wholeUntil || !s.set.pagesOut(e) || !s.set.mayOutgrow(e) && s.disk.pinned[e.Hash()] > 0 { // a lease may be reading it whole
		return false
	}
	if g.marks.Absent() > 0 {
		return isWorthPaging(wholeBytes(e), s.set.limit.Load().Bytes)
	}
	return s.set.shouldPage(int64(e.ValueBytes()), 0)
}

// keepWhole leaves a queue its leaves for a while. A site that sends or takes one in pieces needs all of it for each piece.
func (s *Shard) keepWhole(e keyspace.Entry) {
	if p := diskOf(e.DB()).partsOf(tagOf(e)); p != nil && p.paging != nil {
		p.paging.wholeUntil = s.disk.reviews + 2*idleReviews
	}
}

// pageInAll makes all leaves of a collection resident, or ends the command, which has changed nothing yet.
func (v *Collection) pageInAll() {
	g, s, e := v.paging, v.shard, v.Entry()
	if g == nil || g.marks.Absent() == 0 {
		return
	}
	if limit := s.set.limit.Load().Bytes; wholeBytes(e) > accounts.CommandValues.Of(limit) && v.call.mayRefuseReads() {
		panic(refusedRead{errNeedsWhole})
	}
	s.takeIfDue(e)
	s.takeForCut(e)
	g.due = true
	s.pageIn(v.database, v.hash, e, func() { g.marks.PageInAll(v.Type(), v) })
}

// A keptPaging is a pageable value that a script has touched.
type keptPaging struct {
	of    *diskDatabase
	parts *parts
}

// keepPaging is called before a value changes or goes in a way that may be undone. Its absent leaves would come back with
// it, and they are nothing without its Marks.
func (s *Shard) keepPaging(e keyspace.Entry) {
	stored := diskOf(e.DB())
	if p := stored.partsOf(tagOf(e)); p != nil && p.paging != nil && p.marks.BeginUndo() {
		s.undo.pagings = append(s.undo.pagings, keptPaging{stored, p})
	}
}

// undoPagings gives pageable values their Marks back.
func (s *Shard) undoPagings() {
	for _, k := range s.undo.pagings {
		k.parts.marks.Undo()
		k.of.setParts(k.parts.paging.number, k.parts)
	}
}

// stubOf is StubOf for a value that is OnDisk, and for one who is going to read all of it from a backend or view that has the
// checkpoints up to a number. That is step 3. A value of any type is Paged if it has more than bytesMax.
func (set *Set) stubOf(e keyspace.Entry, written uint64, bytesMax int64, shelve func(chunk []byte) ReadChunk) Stub {
	stub, g := StubOf(e), pagingOf(e)
	isLarge := stub.Parted && wholeBytes(e) > bytesMax
	isPagedQueue := set.mayOutgrow(e) || object.IsQueue(e.Type()) && set.mayPage(e)
	if g == nil {
		stub.Paged = isLarge || stub.Parted && isPagedQueue && (stub.WasPaged() || isWorthPaging(int64(stub.Bytes), set.limit.Load().Bytes))
		return stub
	}
	stub.Paged = isLarge || set.mayOutgrow(e) || isPagedQueue && g.marks.AbsentBytes() > int64(e.ValueBytes())
	stub.Bytes, stub.shelf = int(wholeBytes(e)), newShelf(e, g, diskOf(e.DB()).parts[g.number].takenBy <= written, stub.Paged, shelve)
	return stub
}

// snapshotBytesMax is the largest value that a snapshot reads whole. Each shard may hold one, in three forms.
func (set *Set) snapshotBytesMax() int64 {
	const bytesMin = 1 << 20
	if limit := set.limit.Load().Bytes; limit > 0 {
		return max(accounts.BulkyValue.Of(limit)/int64(len(set.Shards)), bytesMin)
	}
	return math.MaxInt64
}

// WasPaged reports whether a queue had absent leaves when it was stored, and so may be larger than memory.
func (s *Stub) WasPaged() bool { return s.Parted && object.IsQueue(s.Type) && s.Bytes&pagedFlag != 0 }

// readPaged reads a collection without its leaves, but for the ends of a queue.
func readPaged(from SegmentReader, number uint64, t object.Type) (value Segments, err error) {
	if value.Head, err = from.ReadSegment(number, 0, nil); err != nil {
		return value, err
	}
	encoding, _, body, err := parseHead(t, value.Head)
	if err != nil {
		return value, err
	}
	value.paged = true
	value.Rest, err = object.ReadForPaging(t, encoding, body, func(segment uint32) ([]byte, error) { return from.ReadSegment(number, segment, nil) })
	return value, err
}

// ShowPaged is Show for a collection that is Paged. The leaves are read while visit runs, which ends at one that cannot be.
func (b *Bench) ShowPaged(stub *Stub, from SegmentReader, visit func(e keyspace.Entry, v *Collection)) error {
	if stub.shelf != nil {
		from = shelfReader{stub.shelf, from}
	}
	value, err := readPaged(from, stub.Number, stub.Type)
	if err != nil {
		return err
	}
	return b.show(stub, value, from, visit)
}
