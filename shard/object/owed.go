package object

import "hyperkv/shard/ds"

// A collection can be stored over many turns, without a copy of it, while it goes on changing:
//
//  1. StoreNodes numbers all segments, and stores the head and the nodes. The leaves are owed.
//  2. StoreOwed stores some owed leaves at a time.
//  3. An owed leaf that is about to change or to go is stored first: copy-on-write.
//
// So all segments are as the collection was at step 1. Leaves with inner trees, and the leaves of those, are never owed.

// owedLeaves are those of one collection. Owned by the shard's turn.
type owedLeaves struct {
	writer segmentWriter
	refs   []ds.Ref // some may have been stored or moved since
}

// StoreNodes is Store for the zero Marks, as step 1. It calls put before it returns, and putLeaf later, with each owed leaf. Until
// StoreOwed has reported the end, the collection must keep these Marks and must not be freed, and Store must not be called.
func (m *Marks) StoreNodes(t Type, h reading, put, putLeaf func(segment uint32, bytes []byte)) {
	m.owed = &owedLeaves{writer: segmentWriter{arena: h.Nodes(), put: putLeaf}}
	w := segmentWriter{arena: h.Nodes(), marks: m, put: put, owes: true}
	w.writeHead(t, h)
}

// owe notes that a leaf, which has just got its segment, is stored later.
func (m *Marks) owe(ref ds.Ref, segment uint32, p part) {
	m.stored[ref] = mark{segment: segment, part: p, owed: true}
	m.owed.refs = append(m.owed.refs, ref)
}

// StoreOwed is step 2 for about so many bytes, and reports whether more leaves are owed.
func (m *Marks) StoreOwed(bytes int) (more bool) {
	o := m.owed
	for ; bytes > 0 && len(o.refs) > 0; o.refs = o.refs[1:] {
		if ref, known := o.refs[0], m.stored[o.refs[0]]; known.owed {
			bytes -= o.writer.arena.Occupied(ref)
			m.storeIfOwed(ref, &known)
			m.stored[ref] = known
		}
	}
	if len(o.refs) == 0 {
		m.owed = nil
	}
	return m.owed != nil
}

// storeIfOwed is step 3. The caller keeps or deletes the mark.
func (m *Marks) storeIfOwed(ref ds.Ref, known *mark) {
	if known.owed {
		known.owed = false
		m.owed.writer.writeLeaf(known.segment, ref, known.part)
	}
}

// UnchangedPart is about which part of the collection that was last stored is still the same, from 0 to 1.
func (m *Marks) UnchangedPart() float64 {
	unchanged := len(m.stored)
	for _, ref := range m.changed {
		if m.stored[ref].changed {
			unchanged--
		}
	}
	return float64(max(unchanged, 0)) / float64(max(len(m.stored)+len(m.gone), 1))
}
