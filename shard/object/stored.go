package object

import (
	"encoding/binary"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// A collection that has trees is stored as it is in memory, so that it is the same when it is
// loaded: one segment for its root, the head, and one for each node and each leaf. Where memory has
// a place in the arena, a segment has the number of another.
//
//	segment: length 4 │ number 4 │ kind 1 │ room 2 │ body      the length is that of all of it
//
//	head:    version 1 │ type 1 │ encoding 1 │ root            number 0
//	node:    (key's Hi, key's Lo, number, elements) × entries  uvarints; room in entries
//	leaf:    its bytes                                         room in bytes; 0 for a large one
//
//	state of a tree, in a root or a leaf: number 4 │ depth 4 │ elements 8 │ zero 8
//
// An index within a leaf (nested.go) is stored as an empty tree, and built anew on loading.
// No order depends on a seed, but that by hash depends on ds.Hash.
//
// This is a format on disk, and with it the layout of all roots and leaves that it holds. What is
// in testdata/stored has to load for ever: another layout needs another storedVersion, and a way to
// read the old one.
const (
	storedVersion = 1

	segmentNumberAt = 4
	segmentKindAt   = 8
	segmentRoomAt   = 9
	segmentHeader   = 11

	headNumber = 0
	headKind   = 0xff
)

// A part says what a node or a leaf is to its tree. That stays the same for as long as it is there.
type part struct {
	leaves leafKind
	height uint8 // levels above the leaves
}

// below is what a node leads to.
func (p part) below() part { return part{p.leaves, p.height - 1} }

// kind is the part as a segment has it.
func (p part) kind() byte { return byte(p.leaves)<<4 | p.height }

// isLeafKind reports whether the kind of a segment has the height 0.
func isLeafKind(kind byte) bool { return kind&15 == 0 }

// AppendWhole appends a collection that has trees as one record, which is all its segments.
func AppendWhole(dst []byte, t Type, h reading) []byte {
	w := segmentWriter{arena: h.Nodes(), out: dst}
	w.writeHead(t, h)
	return w.out
}

// A segmentWriter makes segments, each after those that it refers to.
type segmentWriter struct {
	arena *ds.Arena
	out   []byte

	// With marks, only what has no segment yet is written, and otherwise all that is in memory. Each segment is handed
	// to put, or stays in out if that is nil.
	marks *Marks
	put   func(segment uint32, bytes []byte)
	last  uint32 // the last number that was given, without marks
	// owes says that plain leaves are left to Marks.StoreOwed.
	owes bool
	// stored, if set, returns the segment of a leaf that is not to be written.
	stored func(ref ds.Ref) (segment uint32, ok bool)
}

// writeHead writes the root, and what it leads to that has no segment.
func (w *segmentWriter) writeHead(t Type, h reading) {
	root, count := h.Root(), treesOf(t, h.Encoding())
	invariant.Assert(count > 0, "a value without trees is stored in segments")
	var tops [treesMax]uint32
	for i := range count {
		tops[i] = w.top(root[i*TreeStateBytes:], leavesOf(t, i))
	}
	begin := w.begin(headNumber, headKind, 0)
	w.out = append(w.out, storedVersion, byte(t), byte(h.Encoding()))
	storeStates(w.append(root), tops[:count])
	w.end(begin)
}

// top is the segment of the top node of a tree, 0 for an empty one.
func (w *segmentWriter) top(state []byte, leaves leafKind) uint32 {
	t := LoadTree(w.arena, state)
	if t.depth == 0 {
		return 0
	}
	return w.segment(t.root, part{leaves, uint8(t.depth)})
}

// segment is the number of the segment of a node or leaf, which is written if there is none.
func (w *segmentWriter) segment(ref ds.Ref, p part) (number uint32) {
	if w.stored != nil {
		if number, ok := w.stored(ref); ok {
			return number
		}
	}
	if isAbsent(ref) {
		invariant.Assert(w.put != nil && (w.marks == nil || w.marks.absent > 0), "absent leaves are stored without their Marks")
		return segmentOf(ref)
	}
	if w.marks == nil {
		w.last++
		number = w.last
	} else if known, ok := w.marks.stored[ref]; ok {
		return known.segment
	} else {
		number = w.marks.add(ref, p)
	}
	if w.owes && p.height == 0 && !p.leaves.nests() {
		w.marks.owe(ref, number, p)
	} else {
		w.write(number, ref, p)
	}
	return number
}

func (w *segmentWriter) write(number uint32, ref ds.Ref, p part) {
	if p.height > 0 {
		w.writeNode(number, node{w.arena.Slot(ref)}, p)
	} else {
		w.writeLeaf(number, ref, p)
	}
}

func (w *segmentWriter) writeNode(number uint32, n node, p part) {
	var children [fanMax]uint32
	for i, b := range n.all() {
		children[i] = w.segment(b.child, p.below())
	}
	begin := w.begin(number, p.kind(), n.room())
	for i, b := range n.all() {
		for _, field := range [...]uint64{b.key.Hi, b.key.Lo, uint64(children[i]), uint64(b.count)} {
			w.out = binary.AppendUvarint(w.out, field)
		}
	}
	w.end(begin)
}

func (w *segmentWriter) writeLeaf(number uint32, ref ds.Ref, p part) {
	leaf, inner := leafBytes(w.arena, nil, ref), p.leaves.inner()
	var tops [innerTreesMax]uint32
	owes := w.owes
	w.owes = false
	for i, leaves := range inner {
		tops[i] = w.top(leaf[i*TreeStateBytes:], leaves)
	}
	w.owes = owes
	room := 0
	if !ds.IsLarge(ref) {
		room = w.arena.Room(ref)
	}
	begin := w.begin(number, p.kind(), room)
	stored := w.append(leaf)
	storeStates(stored, tops[:len(inner)])
	clear(p.leaves.indexState(stored))
	if p.leaves == listLeaves && plainSize(stored) == 0 {
		clear(stored[listLeafHeader:listFirst(stored)]) // it has what was there before, maybe of another key
	}
	w.end(begin)
}

// storeStates gives the states that a copy of a root or leaf begins with their stored form.
func storeStates(states []byte, tops []uint32) {
	for i, top := range tops {
		state := states[i*TreeStateBytes:]
		t := LoadTree(nil, state)
		t.root, t.bytes = ds.Ref(top), 0
		t.Save(state)
	}
}

// begin writes the header of a segment, and returns where that is, for end.
func (w *segmentWriter) begin(number uint32, kind byte, room int) (at int) {
	var header [segmentHeader]byte
	binary.LittleEndian.PutUint32(header[segmentNumberAt:], number)
	header[segmentKindAt] = kind
	binary.LittleEndian.PutUint16(header[segmentRoomAt:], uint16(room))
	w.append(header[:])
	return len(w.out) - segmentHeader
}

// append adds bytes to the segment, and returns their copy.
func (w *segmentWriter) append(p []byte) []byte {
	w.out = append(w.out, p...)
	return w.out[len(w.out)-len(p):]
}

func (w *segmentWriter) end(begin int) {
	segment := w.out[begin:]
	binary.LittleEndian.PutUint32(segment, uint32(len(segment)))
	if w.put != nil {
		w.put(binary.LittleEndian.Uint32(segment[segmentNumberAt:]), segment)
		w.out = w.out[:0]
	}
}
