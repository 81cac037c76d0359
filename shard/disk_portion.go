package shard

import (
	"hyperkv/internal/accounts"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Portion says which part of a large collection a command uses, so that the other leaves can stay on disk. The command's
// row names it for the prefetch, and the handler opens the collection with the same Portion. Whoever names none gets the
// whole value. Immutable.
type Portion struct {
	// Of is the type that the command works on. Every Portion is enough for a queue, of which no leaf has to be selected.
	Of object.Type
	// OfAny stands for each type instead.
	OfAny bool
	// Select names the leaves for a command's arguments, which may be wrong in any way but their number.
	Select func(s *object.Selector, args [][]byte)
	// Ranged says that few arguments may select many leaves.
	Ranged bool
	// All, if set, reports whether a command goes through a whole queue. That is then prefetched, unless it may outgrow memory.
	All func(args [][]byte) bool
	// Ends says that a command uses only the ends of a list. It is worth paging even a small list for that.
	Ends bool
}

// OfQueues is the Portion of commands that work on paged lists and streams, and need any other value whole.
var OfQueues = &Portion{}

// OfEnds is OfQueues for the row of a command that pushes or pops.
var OfEnds = &Portion{Ends: true}

// Length is the Portion of a command that needs no leaf.
func Length(t object.Type) *Portion {
	return &Portion{Of: t, Select: func(*object.Selector, [][]byte) {}}
}

// MembersRead is the Portion of a command that looks up all its arguments from a position on.
func MembersRead(t object.Type, first int) *Portion {
	return &Portion{Of: t, Select: func(s *object.Selector, args [][]byte) { s.Read(args[first:], 1) }}
}

// MembersChanged is the Portion of a command that may add, change or remove the members from a position on, a step apart.
func MembersChanged(t object.Type, first, step int) *Portion {
	return &Portion{Of: t, Select: func(s *object.Selector, args [][]byte) { s.Change(args[first:], step) }}
}

// Scanned is the Portion of HSCAN and SSCAN.
func Scanned(t object.Type) *Portion {
	return &Portion{Of: t, Ranged: true, Select: func(s *object.Selector, args [][]byte) {
		cursor, ok := ParseCursor(args[2])
		if o, err := ParseScan(args[3:], func([][]byte) (int, error) { return 1, nil }); ok && err == nil {
			s.Scan(cursor, o.Count)
		}
	}}
}

// Drawn is the Portion of a command that draws as many members at random as its second argument says. Their leaves are not known
// beforehand.
func Drawn(t object.Type) *Portion {
	return &Portion{Of: t, Ranged: true, Select: func(s *object.Selector, args [][]byte) {
		if len(args) > 2 {
			count, _ := resp.ParseInt(args[2])
			s.Random(count)
		}
	}}
}

// accepts reports whether a command with a Portion, which may be nil, can be given a value without all its leaves.
func (set *Set) accepts(p *Portion, e keyspace.Entry) bool {
	if set.mayOutgrow(e) {
		return true
	}
	return p != nil && (p.Of == e.Type() || p.OfAny || object.IsQueue(e.Type())) && set.mayPage(e)
}

// suffices is accepts for a prefetch. That also completes a small list, unless the command keeps to its ends.
func (set *Set) suffices(p *Portion, e keyspace.Entry) bool {
	return set.accepts(p, e) && (!set.isSmallPaged(e) || p.Ends)
}

// OnDisk reports whether the disk has to be read for one who needs the whole value of a key.
func OnDisk(e keyspace.Entry) bool { return e.IsStub() || pagingOf(e) != nil }

// WholeBytes is keyspace.Entry.ValueBytes with the leaves that are absent.
func WholeBytes(e keyspace.Entry) int { return int(wholeBytes(e)) }

// ready returns an entry with as much of its value as a command with a Portion needs in order to begin. The shard waits for
// what has not been fetched.
func (s *Shard) ready(database int, hash uint64, e keyspace.Entry, p *Portion) keyspace.Entry {
	if e.IsStub() {
		e = s.loadNow(database, hash, e, s.set.pagedType(e, p))
	}
	if g := pagingOf(e); g != nil && !s.set.accepts(p, e) {
		s.completeNow(database, hash, e, g)
	}
	return e
}

// completeNow pages in all leaves of a value while the shard waits. One read of the whole value is far quicker than a read
// of each leaf.
func (s *Shard) completeNow(database int, hash uint64, e keyspace.Entry, g *paging) {
	value := s.readNow(e, object.None)
	defer value.release()
	s.complete(database, hash, e, g, value)
}

// complete pages in all leaves of a value. No leaf may have been paged out since the read of its segments began.
func (s *Shard) complete(database int, hash uint64, e keyspace.Entry, g *paging, value Segments) {
	s.pageIn(database, hash, e, func() {
		v := s.collectionOf(database, e)
		if err := g.marks.PageInFrom(e.Type(), &v, value.drain); err != nil {
			panic(readFailure{g.key, err})
		}
	})
	g.due = s.set.pagesOut(e)
	s.disk.counts.loaded.Add(1)
}

// pageIn surrounds what makes leaves resident. For all who hear of changes there is none.
func (s *Shard) pageIn(database int, hash uint64, e keyspace.Entry, install func()) {
	db := e.DB()
	if s.undoes() {
		s.takeIfDue(e)
		s.takeForCut(e) // while it is paged: a Past must not share leaves that may be undone
		s.keepPaging(e)
		s.keepKey(db, hash, e.Key(), e)
	}
	before := db.Bytes()
	defer func() { // also after a read has failed
		if grown := db.Bytes() - before; grown != 0 {
			s.disk.moved += grown
			s.touch(database)
		}
	}()
	install()
}

// IsPaged reports whether leaves of the collection are absent.
func (v *Collection) IsPaged() bool { return v.paging != nil }

// Select pages in the leaves that choose names, of a hash, set or sorted set that IsPaged. It is called before the first
// change, and ends the command if a leaf cannot be read. Views of the collection are no longer valid.
func (v *Collection) Select(choose func(*object.Selector)) {
	invariant.Assert(v.changes == 0, "leaves are selected after a change")
	g, s, all := v.paging, v.shard, false
	g.selections++
	s.pageIn(v.database, v.hash, v.Entry(), func() { all = g.marks.Select(v.Type(), v, choose) })
	if all && g.marks.Absent() > 0 {
		s.completeNow(v.database, v.hash, v.Entry(), g)
	}
	if g.marks.Absent() == 0 {
		v.paging, *v.Hold() = nil, object.Hold{}
	}
}

// selectPortion is Select for the running command.
func (v *Collection) selectPortion(p *Portion) {
	if p.Select != nil {
		v.Select(func(s *object.Selector) { p.Select(s, v.call.Args) })
	}
}

// A fetchedHome is a collection whose absent leaves are read from segments that have been fetched, or from the shard's
// leafCache. It never waits for the disk. Owned by the turn.
type fetchedHome struct {
	Collection
	segments map[uint32][]byte
	// unread are the segments that were needed and missing.
	unread []uint32
}

func (h *fetchedHome) Pager() object.Pager { return h }

func (h *fetchedHome) Segment(number uint32, use object.LeafUse) (segment []byte, readsAhead bool) {
	g := h.paging
	if segment, fetched := h.segments[number]; fetched {
		if use != object.LeafScanned { // it stays absent, and the command is going to read it too
			g.cache.add(leafKey{g, number}, segment)
		}
		return segment, false
	}
	if !g.cache.used(leafKey{g, number}) {
		h.unread = append(h.unread, number)
		panic(object.Unread{})
	}
	leaf, _, _ := g.cache.read(g, number)
	return leaf.segment, false
}

func (*fetchedHome) Used(uint32) bool    { return false }
func (*fetchedHome) ReadAhead([]uint32)  {}
func (*fetchedHome) Charge(int)          {}
func (*fetchedHome) Spent() bool         { return false }
func (*fetchedHome) ShortensReply() bool { return false }
func (*fetchedHome) Overdrawn() bool     { return false }
func (h *fetchedHome) Fail(err error)    { panic(readFailure{h.paging.key, err}) }

// What it costs to keep a value paged is counted in leaves of a whole load: a selection costs one, and a single read singleReadCost.
// Less than popularCostMin is not worth a load.
const singleReadCost, popularCostMin = 8, 256

// isPopular reports whether paging has cost as much as to load the rest of a value, and memory has room for that. So a value
// that is in use and fits into memory does not stay paged.
func (set *Set) isPopular(g *paging) bool {
	limit := set.limit.Load().Bytes
	return g.selections+g.singleReads*singleReadCost > max(g.marks.Absent(), popularCostMin) &&
		(limit == 0 || set.Used()+g.marks.AbsentBytes() <= limit-accounts.Admission.Of(limit))
}
