package object

import (
	"slices"

	"hyperkv/shard/ds"
)

// How Marks keep track of absent leaves; paged.go has the idea. An absent leaf is not in Marks.stored, but its segment
// counts as given.

// Absent is how many leaves of the collection are only on disk.
func (m *Marks) Absent() int { return m.absent }

// AbsentBytes is how much memory the absent leaves would take. It is an estimate once some have gone unread.
func (m *Marks) AbsentBytes() int64 {
	if m.absent == 0 {
		return 0
	}
	return max(m.absentBytes, int64(m.absent))
}

// SetAbsentBytes follows LoadPaged, which cannot know that.
func (m *Marks) SetAbsentBytes(bytes int64) { m.absentBytes = bytes }

const (
	// endBytes is about how much stays resident at each end of a tree, where pushes and pops would soon need it again.
	endBytes = 32 << 10
	// absentLeafBytes is what an absent leaf counts for in that.
	absentLeafBytes = 4 << 10
)

// PageOut makes leaves absent that are as they were stored. The backend has to have all that Store has told. PageOut looks
// at about budget leaves from a rank on, and calls left for each that has left memory. It returns the rank to go on
// with, 0 at the end. It is called between commands; past is that of the collection, if it has one.
func (m *Marks) PageOut(h reading, past *Past, rank, budget int, left func(segment uint32, bytes int)) (next int) {
	t := LoadTree(h.Nodes(), h.Root())
	if t.depth == 0 {
		return 0
	}
	t.hold = &audience{past: past}
	rank, end := max(rank, t.endElements(1)), t.count-t.endElements(-1)
	if rank >= end {
		return 0
	}
	c, offset := t.AtRank(rank)
	for rank -= offset; rank < end && budget > 0; budget-- {
		b := c.branch()
		if known, stored := m.residentMark(b.child); stored && !known.changed && known.segment <= absentSegmentMax {
			bytes := t.arena.Occupied(b.child)
			left(known.segment, bytes)
			delete(m.stored, b.child)
			t.FreeLeaf(b.child)
			b.child = absentLeaf(known.segment)
			m.absent, m.absentBytes = m.absent+1, m.AbsentBytes()+int64(bytes)
			budget -= pageOutWork
		}
		rank += int(b.count)
		c.Next()
	}
	if t.Save(h.Root()); rank >= end {
		return 0
	}
	return rank
}

// pageOutWork is how many leaves can be looked at in the time that one takes to leave.
const pageOutWork = 16

func (m *Marks) residentMark(ref ds.Ref) (known mark, stored bool) {
	if !isAbsent(ref) {
		known, stored = m.stored[ref]
	}
	return known, stored
}

// endElements is how many elements stay resident at the front, going by 1, or at the back, going by -1.
func (t *Tree) endElements(by int) (elements int) {
	c := t.First()
	if by < 0 {
		c = t.Last()
	}
	for bytes, more := 0, true; bytes < endBytes && more; more = c.move(t.depth-1, by) {
		bytes, elements = bytes+max(t.occupied(c.Leaf()), absentLeafBytes), elements+c.Count()
	}
	return elements
}

// pageIn notes that an absent leaf is at a place now, and like its segment.
func (m *Marks) pageIn(segment uint32, ref ds.Ref, p part, bytes int) {
	m.stored[ref] = mark{segment: segment, part: p}
	if m.endAbsence(segment, int64(bytes)); m.undo != nil {
		m.undo.pagedIn = append(m.undo.pagedIn, ref)
	}
}

// dropAbsent notes that an absent leaf has gone.
func (m *Marks) dropAbsent(segment uint32) {
	m.gone = append(m.gone, segment)
	m.endAbsence(segment, m.absentBytes/int64(max(m.absent, 1)))
}

func (m *Marks) endAbsence(segment uint32, bytes int64) {
	if m.absent, m.absentBytes = m.absent-1, m.absentBytes-bytes; m.undo != nil {
		m.undo.wereAbsent = append(m.undo.wereAbsent, segment)
	}
}

// A marksUndo is what Marks have to take back when their collection is undone. A resident leaf that comes back needs
// nothing: it is stored anew. But the segment of an absent leaf is all that there is of the leaf.
type marksUndo struct {
	gone        int      // how many segments had gone before
	wereAbsent  []uint32 // segments of leaves that have been paged in or have gone
	pagedIn     []ds.Ref
	absentBytes int64
}

// BeginUndo says that what follows may be undone, until Undo or EndUndo. It reports false if that was said before.
func (m *Marks) BeginUndo() (begun bool) {
	if m.undo != nil {
		return false
	}
	m.undo = &marksUndo{gone: len(m.gone), absentBytes: m.absentBytes}
	return true
}

// EndUndo lets all that has happened stay.
func (m *Marks) EndUndo() { m.undo = nil }

// Undo says that the leaves are absent again that were at BeginUndo.
func (m *Marks) Undo() {
	u := m.undo
	slices.Sort(u.wereAbsent)
	isBack := func(segment uint32) bool {
		_, found := slices.BinarySearch(u.wereAbsent, segment)
		return found
	}
	for _, ref := range u.pagedIn {
		if known, stored := m.stored[ref]; stored && isBack(known.segment) {
			delete(m.stored, ref)
		}
	}
	m.gone = m.gone[:u.gone+len(slices.DeleteFunc(m.gone[u.gone:], isBack))]
	m.absent, m.absentBytes, m.undo = m.absent+len(u.wereAbsent), u.absentBytes, nil
}

// Overlay gives put the segments of a collection, borrowed and the head last, for one who can read the stored value too. A segment is
// nil where the stored one is to be taken, and the others have numbers above those. isCurrent says that this reader finds all that
// Store has told, and not only the absent leaves.
func (m *Marks) Overlay(t Type, h reading, isCurrent bool, put func(segment uint32, bytes []byte)) {
	w := segmentWriter{arena: h.Nodes(), last: m.last, put: put}
	w.stored = func(ref ds.Ref) (segment uint32, ok bool) {
		if isAbsent(ref) {
			segment, ok = segmentOf(ref), true
		} else if known, stored := m.stored[ref]; stored && isCurrent {
			segment, ok = known.segment, !known.changed && known.height == 0 && !known.leaves.nests()
		}
		if ok {
			put(segment, nil)
		}
		return segment, ok
	}
	w.writeHead(t, h)
}
