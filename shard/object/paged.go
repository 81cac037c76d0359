package object

import (
	"iter"
	"maps"
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// A collection that is stored in segments can be paged, if its Layout says so: leaves are then absent from memory. The
// entry of the node has the number of the leaf's segment in the place of a ds.Ref, so an absent leaf costs nothing else.
//
//	root ──► node ──► leaf, #17, #18, #19, leaf      in memory
//	                         ┊    ┊    ┊
//	                         17   18   19            segments on disk
//
// Counts and keys stay in the nodes. So lengths, ranks and IDs are found without the disk, and leaves that are trimmed
// away are never read. A queue, which is a list or stream, works with absent leaves like this:
//
//	read     Cursor.leaf gets the bytes from the home's Pager, and leaves the tree as it is
//	change   Cursor.pageIn makes the leaf resident first
//	fail     a Pager panics if it cannot read. So a command pins the leaves that it needs before its first change
//	leave    Marks.PageOut makes leaves absent that have not changed since they were stored (pageout.go)
//
// Of a hash, set or sorted set, Tree.Leaf reads an absent leaf, and a Selector pages in those that are about to change
// (selector.go). Leaves that were paged in stay until the whole value leaves memory.
//
// Invariant: the backend has the segment of each absent leaf, and no checkpoint writes that segment while the leaf is
// absent. A collection with absent leaves has Marks, has no Twin, and gets no new Past.

// absentFlag is in the place of a leaf that is absent. An arena has far fewer large objects than it would take to set
// both bits.
const absentFlag = ds.Ref(3) << 30

// absentSegmentMax is the highest segment that can be absent.
const absentSegmentMax = uint32(^absentFlag)

func isAbsent(ref ds.Ref) bool { return ref >= absentFlag }

func absentLeaf(segment uint32) ds.Ref { return absentFlag | ds.Ref(segment) }

func segmentOf(absent ds.Ref) uint32 { return uint32(absent &^ absentFlag) }

// Pageable reports whether the values of a type can have absent leaves.
func Pageable(t Type) bool { return layouts[t%typesMax].pagedTrees > 0 }

// IsQueue reports whether a type is Pageable, and needs no Selector.
func IsQueue(t Type) bool { return layouts[t%typesMax].queue }

// A LeafUse says what a command does with an absent leaf.
type LeafUse uint8

const (
	// LeafScanned is a leaf of which the command keeps nothing. It may scan any number of them.
	LeafScanned LeafUse = iota
	// LeafRead is a leaf that may go into the reply, or change. It is pinned until the command ends, and the command is
	// refused if it reads too many.
	LeafRead
	// LeafNeeded is LeafRead for one of the few leaves without which the command could do nothing. It is never refused.
	LeafNeeded
)

// A Pager reads the absent leaves of one collection. Its methods do not return if the command has to end.
type Pager interface {
	// Segment returns a segment, borrowed until the command ends. readsAhead asks for a call of ReadAhead.
	Segment(number uint32, use LeafUse) (segment []byte, readsAhead bool)
	// Used reports whether a segment was asked for lately.
	Used(number uint32) bool
	// ReadAhead says that segments are likely to be asked for next, in this order.
	ReadAhead(numbers []uint32)
	// Charge counts bytes that the command keeps of leaves that it has scanned.
	Charge(bytes int)
	// Spent reports whether a command that can stop early has read enough.
	Spent() bool
	// ShortensReply is Spent for a command that would then answer less than it was asked for.
	ShortensReply() bool
	// Overdrawn reports whether the command would be refused at its next LeafRead. It has to stop before that, if it can.
	Overdrawn() bool
	// Fail says that a segment is not the leaf that it should be.
	Fail(error)
}

// A PagedHome is the Home of a collection that may have absent leaves.
type PagedHome interface {
	Home
	Pager() Pager
}

func pagerOf(h Home) Pager { return h.(PagedHome).Pager() }

// Paged says that the collection of this Hold has absent leaves. Its views pin leaves only then.
func (h *Hold) Paged() { h.paged, h.index.paged = true, true }

// pagedHold gives the Hold of a PagedHome its Pager. The Hold may be nil, and stays so for any other home.
func pagedHold(h Home, hold *Hold) *Hold {
	home, ok := h.(PagedHome)
	if !ok {
		return hold
	}
	if hold == nil {
		hold = h.(interface{ readingHold() *Hold }).readingHold()
	}
	hold.pager, hold.index.pager = home.Pager(), home.Pager()
	return hold
}

// absent returns the bytes of an absent leaf of a hash, set or sorted set, which must not be changed.
func (h *audience) absent(ref ds.Ref) []byte {
	number := segmentOf(ref)
	segment, _ := h.pager.Segment(number, LeafNeeded)
	room, body, err := openSegment(segment, number, part{}.kind())
	if err == nil {
		_, err = leafSpare(number, opaqueLeaves, room, body, 1)
	}
	if err != nil {
		h.pager.Fail(err)
	}
	return body
}

func (t *Tree) paged() bool { return t.hold != nil && t.hold.paged }

// Paged reports whether leaves may be absent, which Bytes leaves out.
func (t *Tree) Paged() bool { return t.paged() }

// occupied is what a leaf takes in the arena.
func (t *Tree) occupied(leaf ds.Ref) int {
	if isAbsent(leaf) {
		return 0
	}
	return t.arena.Occupied(leaf)
}

// leaf returns the bytes of the cursor's leaf, which may be absent. Those of an absent leaf must not be changed.
func (c *Cursor) leaf(h Home, kind leafKind, use LeafUse) []byte {
	if ref := c.Leaf(); !isAbsent(ref) {
		return c.tree.Leaf(ref)
	}
	_, body := c.readAbsent(pagerOf(h), kind, use)
	return body
}

// pin makes sure that the cursor's leaf can be read and changed without the disk until the command ends.
func (c *Cursor) pin(h Home, kind leafKind, use LeafUse) {
	if isAbsent(c.Leaf()) {
		c.readAbsent(pagerOf(h), kind, use)
	}
}

// readAbsent is readAlone for a reader that may go on from leaf to leaf.
func (c *Cursor) readAbsent(p Pager, kind leafKind, use LeafUse) (spare int, body []byte) {
	spare, body, readsAhead := c.readAlone(p, kind, use)
	if readsAhead {
		c.readAhead(p, 1)
		c.readAhead(p, -1)
	}
	return spare, body
}

// readAlone returns the cursor's absent leaf, how much room it had to spare, and whether the Pager would read ahead.
func (c *Cursor) readAlone(p Pager, kind leafKind, use LeafUse) (spare int, body []byte, readsAhead bool) {
	segment, readsAhead := p.Segment(segmentOf(c.Leaf()), use)
	spare, body, err := c.openAbsent(segment, kind)
	if err != nil {
		p.Fail(err)
	}
	return spare, body, readsAhead
}

// openAbsent takes the segment of the cursor's absent leaf apart.
func (c *Cursor) openAbsent(segment []byte, kind leafKind) (spare int, body []byte, err error) {
	number := segmentOf(c.Leaf())
	room, body, err := openSegment(segment, number, part{leaves: kind}.kind())
	if err == nil {
		spare, err = leafSpare(number, kind, room, body, c.Count())
	}
	return spare, body, err
}

// readAheadLeaves is how far a Pager is told to read ahead. It may do less.
const readAheadLeaves = 64

// readAhead tells the Pager of the absent leaves in one direction, if the reader seems to come from the other.
func (c *Cursor) readAhead(p Pager, by int) {
	bottom := c.tree.depth - 1
	if behind := *c; behind.move(bottom, -by) && isAbsent(behind.Leaf()) && !p.Used(segmentOf(behind.Leaf())) {
		return
	}
	ahead := *c
	if !ahead.move(bottom, by) || !isAbsent(ahead.Leaf()) || p.Used(segmentOf(ahead.Leaf())) {
		return
	}
	numbers := make([]uint32, 0, readAheadLeaves)
	for more := true; more && len(numbers) < readAheadLeaves && isAbsent(ahead.Leaf()); more = ahead.move(bottom, by) {
		numbers = append(numbers, segmentOf(ahead.Leaf()))
	}
	p.ReadAhead(numbers)
}

// pageIn makes the cursor's leaf resident, after Home.Change.
func (c *Cursor) pageIn(h Home, kind leafKind) {
	if isAbsent(c.Leaf()) {
		spare, body := c.readAbsent(pagerOf(h), kind, LeafScanned)
		c.install(c.tree.hold.marks, kind, spare, body)
	}
}

// install gives the cursor's absent leaf, which has just been read, a place in the arena. Its node has the same segment as before.
func (c *Cursor) install(m *Marks, kind leafKind, spare int, body []byte) {
	invariant.Assert(m != nil, "a leaf is paged in without Marks")
	t, segment := c.tree, segmentOf(c.Leaf())
	ref := t.NewLeaf(len(body), spare)
	copy(leafBytes(t.arena, nil, ref), body)
	parent := c.path[t.depth-1].node
	t.arena.Keep(parent, nodeBytes(t.node(parent).count()))
	c.branch().child = ref
	m.pageIn(segment, ref, part{leaves: kind}, t.arena.Occupied(ref))
}

// PageInAll makes all leaves of a collection resident. That is no change of the collection, and may end at any leaf.
func (m *Marks) PageInAll(t Type, h PagedHome) {
	for i := range layouts[t].pagedTrees {
		state := h.Root()[i*TreeStateBytes:]
		tree, p := LoadTree(h.Nodes(), state), h.Pager()
		for c := tree.First(); m.absent > 0 && c.Valid(); c.Next() {
			if isAbsent(c.Leaf()) {
				spare, body := c.readAbsent(p, leavesOf(t, i), LeafScanned)
				c.install(m, leavesOf(t, i), spare, body)
				tree.Save(state)
				p.Charge(len(body))
			}
		}
	}
}

// PageInFrom is PageInAll from the segments of the stored value. They come in any order, and each is borrowed until the next.
func (m *Marks) PageInFrom(t Type, h reading, segments iter.Seq2[uint32, []byte]) error {
	type place struct{ tree, rank int }
	places := make(map[uint32]place, m.absent)
	for i := range layouts[t].pagedTrees {
		tree, rank := LoadTree(h.Nodes(), h.Root()[i*TreeStateBytes:]), 0
		for c := tree.First(); c.Valid(); c.Next() {
			if isAbsent(c.Leaf()) {
				places[segmentOf(c.Leaf())] = place{i, rank}
			}
			rank += c.Count()
		}
	}
	for number, segment := range segments {
		at, absent := places[number]
		if !absent {
			continue
		}
		state, kind := h.Root()[at.tree*TreeStateBytes:], leavesOf(t, at.tree)
		tree := LoadTree(h.Nodes(), state)
		c, _ := tree.AtRank(at.rank)
		spare, body, err := c.openAbsent(segment, kind)
		if err != nil {
			return err
		}
		c.install(m, kind, spare, body)
		tree.Save(state)
		delete(places, number)
	}
	if len(places) > 0 {
		return damaged(slices.Min(slices.Collect(maps.Keys(places))), "is missing")
	}
	return nil
}

// ScanAbsent reads each absent leaf of a collection, to find out whether that can be done.
func ScanAbsent(t Type, h PagedHome) {
	for i := range layouts[t].pagedTrees {
		tree := LoadTree(h.Nodes(), h.Root()[i*TreeStateBytes:])
		for c := tree.First(); c.Valid(); c.Next() {
			c.pin(h, leavesOf(t, i), LeafScanned)
		}
	}
}
