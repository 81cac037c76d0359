package object

import "slices"

// An exact trim may change more leaves of a paged stream than memory holds. So it writes changed leaves back while it runs, and they
// are absent again.
//
// They get segment numbers above all that the value has ever had, so the last checkpoint stays whole. The next one stores the nodes
// that refer to them, and drops the old segments. After a crash in between, the new segments are strays above the value's highest
// number: a load ignores them, and they are overwritten or dropped with the value.

// A LeafWriter is a Pager that can store leaves between checkpoints.
type LeafWriter interface {
	// WriteBytes is about how much to write at a time.
	WriteBytes() int
	// Write stores segments under consecutive numbers from first on, and reports whether the backend has them.
	Write(first uint32, segments [][]byte) bool
}

// A writeBack is the state of one trim.
type writeBack struct {
	to LeafWriter // nil if changed leaves stay in memory
	// The blocks from an ID on have not been written, and had so many bytes.
	from  StreamID
	bytes int
}

// passed is told of a block of so many bytes that the trim is done with, and of the ID at which the trim goes on.
func (w *writeBack) passed(s *StreamView, bytes int, next StreamID) {
	if w.bytes += bytes; w.to == nil || w.bytes < w.to.WriteBytes() {
		return
	}
	if !s.entries.writeBack(w.to, w.from.key(), next.key()) {
		w.to = nil
	}
	s.save()
	w.from, w.bytes = next, 0
}

// writeBack makes the changed leaves absent that have keys in a range, but for the last leaf. It reports whether it could.
func (t *Tree) writeBack(to LeafWriter, from, before Key) bool {
	m := t.hold.marks
	if m == nil || t.depth == 0 { // nothing has changed yet
		return true
	}
	if t.arena.Undoing() { // which keeps the leaves anyway
		return false
	}
	var leaves []Cursor
	var segments [][]byte
	w := segmentWriter{arena: t.arena, put: func(_ uint32, bytes []byte) { segments = append(segments, slices.Clone(bytes)) }}
	for next := t.Seek(from, nil); ; {
		c := next
		if !next.Next() || !c.Key().Less(before) {
			break
		}
		if known, stored := m.stored[c.Leaf()]; !isAbsent(c.Leaf()) && (!stored || known.changed) {
			leaves = append(leaves, c)
			w.writeLeaf(m.last+uint32(len(leaves)), c.Leaf(), part{})
		}
	}
	if len(leaves) > int(absentSegmentMax)-int(m.last) || len(leaves) > 0 && !to.Write(m.last+1, segments) {
		return false
	}
	for _, c := range leaves {
		m.last++
		m.absent, m.absentBytes = m.absent+1, m.AbsentBytes()+int64(t.arena.Occupied(c.Leaf()))
		c.touch()
		t.FreeLeaf(c.Leaf())
		c.branch().child = absentLeaf(m.last)
	}
	return true
}

// dropStrays frees the leaves that nothing refers to and that writeBack may have left.
func (l *loader) dropStrays() {
	highest, t := uint32(0), Tree{arena: l.arena}
	for _, made := range l.made {
		highest = max(highest, made.segment)
	}
	for number, leaf := range l.placed {
		if number > highest {
			t.FreeLeaf(leaf.ref)
			delete(l.placed, number)
		}
	}
}
