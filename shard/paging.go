package shard

import (
	"bytes"
	"maps"
	"slices"

	"hyperkv/internal/accounts"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A list or stream that isWorthPaging can be paged: its nodes and its ends stay in memory, and the leaves between are only on disk
// (shard/object/paged.go). So it may be larger than the limit. This file decides when leaves go, and pager.go reads them.
//
//  1. Such a list or stream gets a paging when a checkpoint takes it, or when it is loaded.
//  2. After each checkpoint its stored leaves are paged out, if it exceeds half of the limit, if memory is nearly full,
//     or if it has absent leaves already. Until then it is like any other value.
//  3. A paged value that is idle is demoted like any other. Its stub is loaded without the leaves, and so is that of a
//     value which step 2 would page at once.
//  4. A snapshot copies what memory has of a paged value, and reads the rest from its View.
//
// A paged value keeps its number for as long as it has absent leaves. So whatever gives the value another key has to page
// all leaves in first.
//
// Cluster nodes and sites page nothing: they move and merge whole values.

// A SegmentReader is a Backend, or a View of it, that can read one segment of a value. Safe for concurrent use.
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
	// leafBytes is about how large an absent leaf is.
	leafBytes int64
	// due says that leaves may have been stored or paged in since the last were paged out.
	due bool
}

// pagedFlag is set in the size that the stub and the directory have of a value with absent leaves. That size is an
// estimate, so it cannot tell whether the value may be loaded whole. The exact size of a value with trees is even.
const pagedFlag = 1

// nodeParts is the part of a paged value that its nodes take at most, unless its leaves are nearly empty.
const nodeParts = 64

// Pages reports whether lists and streams may be larger than memory. Safe for concurrent use.
func (set *Set) Pages() bool {
	d := set.disk.Load()
	return d != nil && d.segments != nil && !set.KeepsLedger()
}

func (set *Set) mayPage(e keyspace.Entry) bool {
	return object.Pageable(e.Type()) && !mustStay(e) && set.Pages()
}

// pageableBytes is the size beyond which a value is worth paging under any limit. Otherwise each push to one of many queues that
// fill memory together could load a sixteenth of the limit. Smaller lists are often read whole, which is faster without paging.
const pageableBytes = 4 << 20

func isWorthPaging(valueBytes, limit int64) bool {
	return isBulky(valueBytes, limit) || limit > 0 && valueBytes > pageableBytes
}

// shouldPage reports whether a value of so many bytes should be paged, of which memory has yet to take some.
func (set *Set) shouldPage(valueBytes, comingBytes int64) bool {
	limit := set.limit.Load().Bytes
	return isWorthPaging(valueBytes, limit) && (valueBytes > accounts.CommandValues.Of(limit) || set.Used()+comingBytes > limit-accounts.Admission.Of(limit))
}

// loadsPaged reports whether a stub is to be loaded without its leaves.
func (set *Set) loadsPaged(stub keyspace.Entry) bool {
	if tagOf(stub)&tagParted == 0 || !set.mayPage(stub) {
		return false
	}
	size := int64(stub.ValueBytes())
	return size&pagedFlag != 0 || set.shouldPage(size, size)
}

// bytesToLoad is about how much memory the value of a stub is going to take.
func bytesToLoad(stub keyspace.Entry, paged bool) int64 {
	if paged {
		return int64(stub.ValueBytes())/nodeParts + wholeBytesMax
	}
	return int64(stub.ValueBytes())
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

func (g *paging) absentBytes() int64 { return int64(g.marks.Absent()) * g.leafBytes }

// wholeBytes is keyspace.Entry.ValueBytes with the leaves that are absent.
func wholeBytes(e keyspace.Entry) int64 {
	if g := pagingOf(e); g != nil {
		return (int64(e.ValueBytes()) + g.absentBytes()) | pagedFlag
	}
	return int64(e.ValueBytes())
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
		n += g.absentBytes()
	}
	return n
}

// notePageable is step 1, for a parted collection. storedBytes is its whole size.
func (s *Shard) notePageable(e keyspace.Entry, number uint64, p *parts) {
	if p.paging == nil {
		if !s.set.mayPage(e) || p.marks.Absent() == 0 && !isWorthPaging(p.storedBytes, s.set.limit.Load().Bytes) {
			return
		}
		p.paging = &paging{key: bytes.Clone(e.Key()), number: number, marks: p.marks, from: s.set.disk.Load().segments, cache: &s.disk.leaves}
		p.paging.estimateLeaves(p.storedBytes - int64(e.ValueBytes()))
		diskOf(e.DB()).setParts(number, p)
	}
	p.paging.due = true
}

// estimateLeaves is told about how large all absent leaves are together.
func (g *paging) estimateLeaves(absentBytes int64) {
	g.leafBytes = max(absentBytes/int64(max(g.marks.Absent(), 1)), 1)
}

// pageOutLeaves is how many leaves one slice looks at, which takes about 0.1 ms.
const pageOutLeaves = 8192

// pageOut is step 2. The caller holds no turn, and no checkpoint is being taken.
func (s *Shard) pageOut() {
	var due []*paging
	s.Do(func() {
		for _, db := range s.AllDatabases {
			due = slices.AppendSeq(due, maps.Values(diskOf(db).pageable))
		}
		due = slices.DeleteFunc(due, func(g *paging) bool { return !g.due })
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
	g.cache.endCommand() // of a loader, so that nothing is pinned
	v, before, absentBytes := db.Value(0, e), db.Bytes(), g.absentBytes()
	next = g.marks.PageOut(&v, past, rank, pageOutLeaves, func(segment uint32, bytes int) {
		absentBytes += int64(bytes)
		g.cache.forget(leafKey{g, segment}) // what was read when the segment was last absent is out of date
		s.disk.counts.pagedOut.Add(1)
	})
	g.estimateLeaves(absentBytes)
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
	if g.marks.Absent() > 0 {
		return isWorthPaging(wholeBytes(e), s.set.limit.Load().Bytes)
	}
	return s.set.shouldPage(int64(e.ValueBytes()), 0)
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
	s.takeForCut(e) // while it is paged: a Past must not share leaves that may be undone
	if s.undoes() {
		s.keepPaging(e)
		s.keepKey(e.DB(), v.hash, v.key, e)
	}
	g.due = true
	s.touch(v.database)
	g.marks.PageInAll(v.Type(), v)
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

// pagedStubOf is step 4.
func pagedStubOf(e keyspace.Entry, g *paging) Stub {
	stub, v := StubOf(e), e.DB().Value(0, e)
	rest := g.marks.Resident(v.Type(), &v)
	head := append([]byte{byte(e.Encoding()), 0}, rest[0]...) // no member of a pageable type expires
	delete(rest, 0)
	stub.Bytes, stub.Paged, stub.resident = int(wholeBytes(e)), true, &Segments{Head: head, Rest: rest}
	return stub
}

// stubOf is StubOf for one who is going to read all of the value.
func (set *Set) stubOf(e keyspace.Entry) Stub {
	stub := StubOf(e)
	stub.Paged = stub.Parted && set.mayPage(e) && (stub.WasPaged() || isWorthPaging(int64(stub.Bytes), set.limit.Load().Bytes))
	return stub
}

// WasPaged reports whether the value had absent leaves when it was stored, and so may be larger than memory.
func (s *Stub) WasPaged() bool { return s.Parted && object.Pageable(s.Type) && s.Bytes&pagedFlag != 0 }

// readPaged reads a list or stream without the leaves between its ends.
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

// ShowPaged is Show for a stub that is Paged. The leaves are read while visit runs, which ends at one that cannot be.
func (b *Bench) ShowPaged(stub *Stub, from SegmentReader, visit func(e keyspace.Entry, v *Collection)) (err error) {
	var value Segments
	if stub.resident != nil {
		value = *stub.resident
		value.paged = true
	} else if value, err = readPaged(from, stub.Number, stub.Type); err != nil {
		return err
	}
	return b.show(stub, value, from, visit)
}
