package object

import (
	"slices"

	"hyperkv/shard/ds"
)

// Marks say which segment each node and leaf of a large collection is stored as, and which have
// changed since, so that only these are stored again. stored.go has the format.
//
//	root ──► node ──► leaf, leaf, leaf      the collection
//	  ┊        ┊       ┊     ┊
//	  0        1       2     3 changed      its segments; the last leaf is new
//
// A node or leaf keeps its segment for as long as it is there, wherever it is moved to. So a leaf
// that changes where it is costs no more than itself.
//
// Invariant: what is in stored is part of the collection, and is like its segment or in changed. What
// is not in stored hangs on the root or on something that has changed. It holds for the reason for
// which that of a Twin does: a collection that is marked tells its Hold of each node and leaf that it
// is about to change, to free, or has made. As for a Twin, a leaf that is only read after the first
// change of a command counts as changed.
//
// The zero Marks are those of a collection of which nothing is stored. Owned by the shard's turn.
type Marks struct {
	stored  map[ds.Ref]mark
	changed []ds.Ref // some may have gone or moved since
	gone    []uint32 // segments that are stored, and are of nothing any more

	// Numbers are given again, so that they never run out.
	last   uint32      // none above it was given
	unused []numberRun // below it

	absent      int // leaves; see pageout.go
	absentBytes int64
	undo        *marksUndo // nil unless absent leaves may come back

	owed *owedLeaves // nil unless leaves have yet to be stored; see owed.go
}

// A mark is what is known of a node or leaf that is stored.
type mark struct {
	segment uint32
	part
	changed, owed bool
}

// A numberRun is the numbers from one to another, both included.
type numberRun struct{ first, last uint32 }

// NewMarks are the Marks of a collection of which nothing is stored.
func NewMarks() *Marks { return new(Marks) }

// marksOf are the Marks of a collection that was loaded, but for the segments of its absent leaves.
func marksOf(all []loaded, absent []uint32) (*Marks, error) {
	m := &Marks{stored: make(map[ds.Ref]mark, len(all)), absent: len(absent)}
	numbers := slices.Grow(absent, len(all))
	for _, l := range all {
		m.stored[l.ref], numbers = l.mark, append(numbers, l.segment)
	}
	slices.Sort(numbers)
	for _, number := range numbers {
		if number == m.last {
			return nil, damaged(number, "is referred to twice")
		}
		if number > m.last+1 {
			m.unused = append(m.unused, numberRun{m.last + 1, number - 1})
		}
		m.last = number
	}
	return m, nil
}

// Mark makes the collection of this Hold tell its Marks what it changes; nil ends that. It has to
// be so from each first change on.
func (h *Hold) Mark(m *Marks) { h.tell(h.twin, m) }

// A StoredHome is the Home of a collection that may be on disk as well.
type StoredHome interface {
	Home
	// Outdate is called before something is written that is no change, of which Change is not told:
	// when a consumer was seen or active. It returns the Marks of the collection, nil if it has none.
	Outdate() *Marks
}

// Store tells all that differs from what it has told before, or from what was loaded: it calls put
// with each segment that is new or has changed, and always with the head, and drop with each that has
// gone. No segment is named twice. The bytes are borrowed until put returns. It is called between
// commands.
func (m *Marks) Store(t Type, h reading, put func(segment uint32, bytes []byte), drop func(segment uint32)) {
	w := segmentWriter{arena: h.Nodes(), marks: m, put: put}
	for _, ref := range m.changed {
		if known := m.stored[ref]; known.changed {
			known.changed = false
			m.stored[ref] = known
			w.write(known.segment, ref, known.part)
		}
	}
	w.writeHead(t, h)
	slices.Sort(m.gone)
	for _, segment := range m.gone {
		drop(segment)
		m.release(segment)
	}
	m.changed, m.gone = nil, nil
}

// add gives a node or leaf a segment, which is about to be written.
func (m *Marks) add(ref ds.Ref, p part) (segment uint32) {
	if m.stored == nil {
		m.stored = make(map[ds.Ref]mark)
	}
	segment = m.number()
	m.stored[ref] = mark{segment: segment, part: p}
	return segment
}

// number is that of no node or leaf: first those of what has gone, which then need not be dropped.
func (m *Marks) number() (segment uint32) {
	if last := len(m.gone) - 1; last >= 0 {
		segment, m.gone = m.gone[last], m.gone[:last]
		return segment
	}
	if last := len(m.unused) - 1; last >= 0 {
		run := &m.unused[last]
		if segment = run.first; segment == run.last {
			m.unused = m.unused[:last]
		}
		run.first++
		return segment
	}
	m.last++
	return m.last
}

// release notes that a segment was dropped.
func (m *Marks) release(segment uint32) {
	if last := len(m.unused) - 1; last >= 0 && m.unused[last].last+1 == segment {
		m.unused[last].last = segment
		return
	}
	m.unused = append(m.unused, numberRun{segment, segment})
}

// touch notes that a node or leaf is about to change.
func (m *Marks) touch(ref ds.Ref) {
	if known, ok := m.stored[ref]; ok && !known.changed {
		m.storeIfOwed(ref, &known)
		known.changed = true
		m.stored[ref] = known
		m.changed = append(m.changed, ref)
	}
}

// drop notes that what was at a place has gone, or is something else by now.
func (m *Marks) drop(ref ds.Ref) {
	if isAbsent(ref) {
		m.dropAbsent(segmentOf(ref))
	} else if known, ok := m.stored[ref]; ok {
		m.storeIfOwed(ref, &known)
		delete(m.stored, ref)
		m.gone = append(m.gone, known.segment)
	}
}

// move notes that a node or leaf is at another place, and otherwise the same.
func (m *Marks) move(from, to ds.Ref) {
	if known, ok := m.stored[from]; ok {
		delete(m.stored, from)
		m.stored[to] = known
		if known.changed {
			m.changed = append(m.changed, to)
		} else if known.owed {
			m.owed.refs = append(m.owed.refs, to)
		}
	}
}

// lose notes that a collection has lost trees at once. That cannot wait: their places are about to be
// given to others.
func (m *Marks) lose(r *Remains) {
	if len(m.stored)+m.absent == 0 {
		return
	}
	for i := range r.count {
		m.dropTree(&r.trees[i], r.leaves[i])
	}
}

func (m *Marks) dropTree(t *Tree, leaves leafKind) {
	if t.depth > 0 {
		m.dropBelow(t, t.root, part{leaves, uint8(t.depth)})
	}
}

func (m *Marks) dropBelow(t *Tree, ref ds.Ref, p part) {
	m.drop(ref)
	if p.height > 0 {
		for _, b := range t.node(ref).all() {
			m.dropBelow(t, b.child, p.below())
		}
		return
	}
	for i, leaves := range p.leaves.inner() {
		inner := LoadTree(t.arena, leafBytes(t.arena, nil, ref)[i*TreeStateBytes:])
		m.dropTree(&inner, leaves)
	}
}
