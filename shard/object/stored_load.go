package object

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
)

// LoadWhole builds the trees of a record of AppendWhole in an arena, and returns the root that leads
// to them. After an error nothing of it is left in the arena.
func LoadWhole(t Type, e Encoding, record []byte, to *ds.Arena) (root []byte, err error) {
	l := loader{arena: to, left: make(map[uint32][]byte)}
	for len(record) > 0 {
		if len(record) < segmentHeader {
			return nil, errors.New("the record ends within the header of a segment")
		}
		length, number := int(binary.LittleEndian.Uint32(record)), binary.LittleEndian.Uint32(record[segmentNumberAt:])
		if length < segmentHeader || length > len(record) {
			return nil, damaged(number, "does not fit the record")
		}
		if l.left[number] != nil {
			return nil, damaged(number, "is in the record twice")
		}
		l.left[number], record = record[:length], record[length:]
	}
	return l.load(t, e)
}

// Load is LoadWhole for the head and the other segments that Marks.Store has left. Those come in any order, and each is borrowed
// until the next. It also returns their Marks, with nothing changed.
func Load(t Type, e Encoding, head []byte, rest iter.Seq2[uint32, []byte], to *ds.Arena) (root []byte, m *Marks, err error) {
	l := loader{arena: to, left: map[uint32][]byte{headNumber: head}, placed: map[uint32]placedLeaf{}}
	for number, segment := range rest {
		if err := l.place(number, segment); err != nil {
			l.free()
			return nil, nil, err
		}
	}
	l.made = make([]loaded, 0, len(l.left)+len(l.placed))
	return l.loadMarked(t, e)
}

// A placedLeaf is in the arena before its node is known.
type placedLeaf struct {
	ref  ds.Ref
	kind byte
}

// place copies a leaf to the arena, and keeps any other segment.
func (l *loader) place(number uint32, segment []byte) error {
	if len(segment) < segmentHeader || !isLeafKind(segment[segmentKindAt]) {
		l.left[number] = bytes.Clone(segment)
		return nil
	}
	kind := segment[segmentKindAt]
	room, body, err := openSegment(segment, number, kind)
	if err != nil {
		return err
	}
	spare, err := leafSpare(number, opaqueLeaves, room, body, 0)
	if err != nil {
		return err
	}
	t := Tree{arena: l.arena}
	ref := t.NewLeaf(len(body), spare)
	longcopy.Copy(t.Leaf(ref), body)
	l.placed[number] = placedLeaf{ref, kind}
	return nil
}

// absentTrees is how many trees of a type may be loaded without their leaves. A type that is not Pageable can then only be saved.
func absentTrees(t Type) int {
	return cmp.Or(layouts[t%typesMax].pagedTrees, layouts[t%typesMax].Trees)
}

// LoadPaged is Load for segments that it only reads, with the head. The leaves of absentTrees are absent unless they are given.
func LoadPaged(t Type, e Encoding, segments map[uint32][]byte, to *ds.Arena) (root []byte, m *Marks, err error) {
	l := loader{arena: to, left: maps.Clone(segments), made: make([]loaded, 0, len(segments)), pagedTrees: absentTrees(t)}
	return l.loadMarked(t, e)
}

// ReadForPaging reads the segments that LoadPaged needs beside the head: all but the leaves of the paged trees, and of a
// queue the leaves at its two ends.
func ReadForPaging(t Type, e Encoding, head []byte, read func(segment uint32) ([]byte, error)) (map[uint32][]byte, error) {
	if !IsQueue(t) {
		return readForPaging(t, e, head, 0, read)
	}
	return readForPaging(t, e, head, endBytes, read)
}

func readForPaging(t Type, e Encoding, head []byte, eachEndBytes int, read func(segment uint32) ([]byte, error)) (map[uint32][]byte, error) {
	var scratch ds.Arena
	defer scratch.Close()
	segments := map[uint32][]byte{}
	l := loader{arena: &scratch, left: map[uint32][]byte{headNumber: head}, pagedTrees: absentTrees(t)}
	l.read = func(number uint32) (segment []byte, err error) {
		if _, twice := segments[number]; twice || number == headNumber {
			return nil, damaged(number, "is referred to twice")
		}
		segment, err = read(number)
		segments[number] = segment
		return segment, err
	}
	_, err := l.head(t, e)
	for range 2 { // the front, and then the back
		for bytes := 0; bytes < eachEndBytes && len(l.absent) > 0 && err == nil; l.absent = l.absent[1:] {
			var leaf []byte
			leaf, err = l.read(l.absent[0])
			bytes += max(len(leaf), absentLeafBytes)
		}
		slices.Reverse(l.absent)
	}
	return segments, err
}

func (l *loader) loadMarked(t Type, e Encoding) (root []byte, m *Marks, err error) {
	if root, err = l.load(t, e); err != nil {
		return nil, nil, err
	}
	if m, err = marksOf(l.made, l.absent); err != nil {
		remains, _ := Release(t, e, root, l.arena)
		remains.Free(math.MaxInt)
		return nil, nil, err
	}
	return root, m, nil
}

// A loader builds trees from segments. It checks all that holds them together, but not the elements
// in their leaves.
type loader struct {
	arena *ds.Arena
	// left has the segments that nothing has referred to yet. Each is taken once, so neither a cycle nor
	// a leaf with two nodes is loaded.
	left map[uint32][]byte
	// placed is like left, for leaves that are in the arena already.
	placed map[uint32]placedLeaf
	made   []loaded

	// read, if set, is asked for the segments that are not in left.
	read func(segment uint32) ([]byte, error)
	// pagedTrees is how many trees, from that at work on, may have absent leaves. absent has their segments, in order.
	pagedTrees int
	absent     []uint32
}

// A loaded is a node or leaf that a loader has made.
type loaded struct {
	ref ds.Ref
	mark
}

func damaged(segment uint32, how string) error { return fmt.Errorf("segment %d %s", segment, how) }

func (l *loader) load(t Type, e Encoding) (root []byte, err error) {
	if root, err = l.head(t, e); err == nil && t == Stream {
		l.dropStrays()
	}
	if err == nil && len(l.left)+len(l.placed) > 0 {
		err = damaged(slices.Min(slices.AppendSeq(slices.Collect(maps.Keys(l.left)), maps.Keys(l.placed))), "belongs to no tree")
	}
	if err != nil {
		l.free()
		return nil, err
	}
	for i := range treesOf(t, e) {
		tree := LoadTree(l.arena, root[i*TreeStateBytes:])
		tree.buildIndexes(leavesOf(t, i))
	}
	return root, nil
}

// free frees all that was made.
func (l *loader) free() {
	t := Tree{arena: l.arena}
	for _, leaf := range l.placed {
		t.FreeLeaf(leaf.ref)
	}
	for _, made := range l.made {
		if made.height > 0 {
			t.freeNode(made.ref)
		} else {
			t.FreeLeaf(made.ref)
		}
	}
}

// take finds a segment, which has to be of a kind.
func (l *loader) take(number uint32, kind byte) (room int, body []byte, err error) {
	segment, ok := l.left[number]
	switch {
	case ok:
		delete(l.left, number)
	case l.placed[number].ref != 0:
		return 0, nil, damaged(number, "belongs elsewhere")
	case l.read == nil:
		return 0, nil, damaged(number, "is missing, or referred to twice")
	default:
		if segment, err = l.read(number); err != nil {
			return 0, nil, err
		}
	}
	return openSegment(segment, number, kind)
}

// openSegment takes a segment apart, which has to have a number and a kind.
func openSegment(segment []byte, number uint32, kind byte) (room int, body []byte, err error) {
	switch {
	case len(segment) < segmentHeader || int(binary.LittleEndian.Uint32(segment)) != len(segment):
		return 0, nil, damaged(number, "has another length than it says")
	case binary.LittleEndian.Uint32(segment[segmentNumberAt:]) != number || segment[segmentKindAt] != kind:
		return 0, nil, damaged(number, "belongs elsewhere")
	}
	return int(binary.LittleEndian.Uint16(segment[segmentRoomAt:])), segment[segmentHeader:], nil
}

// head loads the root and all that it leads to.
func (l *loader) head(t Type, e Encoding) (root []byte, err error) {
	if root, err = l.storedRoot(t, e); err != nil {
		return nil, err
	}
	root = bytes.Clone(root)
	for i := range treesOf(t, e) {
		if err := l.tree(headNumber, root[i*TreeStateBytes:], leavesOf(t, i)); err != nil {
			return nil, err
		}
		l.pagedTrees--
	}
	return root, nil
}

// StoredLen is how many members a collection with trees has, according to its head segment. Members that have expired
// are included.
func StoredLen(t Type, e Encoding, head []byte) (int, error) {
	l := loader{left: map[uint32][]byte{headNumber: head}}
	root, err := l.storedRoot(t, e)
	if err != nil {
		return 0, err
	}
	if l := t.Layout(); l.lenInHeader {
		return l.headerLen(root), nil
	}
	return LoadTree(nil, root).count, nil // the first tree has all members
}

// storedRoot is the root as the head has it, borrowed.
func (l *loader) storedRoot(t Type, e Encoding) (root []byte, err error) {
	_, body, err := l.take(headNumber, headKind)
	if err != nil {
		return nil, err
	}
	if len(body) > 0 && body[0] != storedVersion {
		return nil, fmt.Errorf("the collection is stored in version %d of the format, not in %d", body[0], storedVersion)
	}
	count := treesOf(t, e)
	root, ok := bytes.CutPrefix(body, []byte{storedVersion, byte(t), byte(e)})
	if !ok || t.Layout() == nil || count == 0 || !layouts[t].fitsRoot(len(root)) {
		return nil, damaged(headNumber, fmt.Sprintf("is not the head of a %v with the encoding %v", t, e))
	}
	return root, nil
}

// tree loads the tree of a stored state, which is from a segment, and makes the state lead to it.
func (l *loader) tree(segment uint32, state []byte, leaves leafKind) error {
	t := LoadTree(l.arena, state)
	if t.depth > levelsMax || t.bytes != 0 || t.depth == 0 && (t.root != 0 || t.count != 0) {
		return damaged(segment, "has an impossible tree")
	}
	if t.depth == 0 {
		return nil
	}
	top, err := l.node(&t, uint32(t.root), part{leaves, uint8(t.depth)}, t.count)
	if err != nil {
		return err
	}
	t.root = top
	t.Save(state)
	return nil
}

// node loads a node of a tree with all that is below it, which are so many elements.
func (l *loader) node(t *Tree, number uint32, p part, elements int) (ds.Ref, error) {
	room, body, err := l.take(number, p.kind())
	if err != nil {
		return 0, err
	}
	if room > fanMax || len(body) == 0 {
		return 0, damaged(number, "is a node of an impossible size")
	}
	ref := t.newNode(room)
	l.made = append(l.made, loaded{ref, mark{segment: number, part: p}})
	n := t.node(ref)
	for i := 0; len(body) > 0; i++ {
		b, child, size := readBranch(body)
		if size == 0 || i == room || i > 0 && b.key.Less(n.entry(i-1).key) {
			return 0, damaged(number, "has an impossible entry")
		}
		if b.child, err = l.child(t, child, p.below(), &b); err != nil {
			return 0, err
		}
		n.setCount(i + 1)
		*n.entry(i) = b
		body, elements = body[size:], elements-int(b.count)
	}
	if elements != 0 {
		return 0, damaged(number, "has another number of elements than is counted above it")
	}
	return ref, nil
}

// readBranch reads the stored entry of a node that p begins with; its size is 0 if there is none.
func readBranch(p []byte) (b branch, child uint32, size int) {
	var hi, lo, number, count uint64
	for _, field := range [...]*uint64{&hi, &lo, &number, &count} {
		value, n := binary.Uvarint(p[size:])
		if n <= 0 {
			return b, 0, 0
		}
		*field, size = value, size+n
	}
	if number > math.MaxUint32 || count == 0 || count > math.MaxUint32 {
		return b, 0, 0
	}
	return branch{key: Key{hi, lo}, count: uint32(count)}, uint32(number), size
}

// child loads what an entry of a node leads to.
func (l *loader) child(t *Tree, number uint32, p part, b *branch) (ds.Ref, error) {
	if p.height == 0 {
		if _, given := l.left[number]; l.pagedTrees > 0 && !given && number <= absentSegmentMax {
			l.absent = append(l.absent, number)
			return absentLeaf(number), nil
		}
		return l.leaf(t, number, p, int(b.count))
	}
	ref, err := l.node(t, number, p, int(b.count))
	if err == nil && t.node(ref).entry(0).key != b.key {
		err = damaged(number, "begins with another key than is noted above it")
	}
	return ref, err
}

// leafSpare checks the size of a stored leaf of so many elements, and returns how much room it had to spare.
func leafSpare(number uint32, kind leafKind, room int, body []byte, elements int) (spare int, err error) {
	if room > 0 {
		spare = room - leafHeader - len(body)
	}
	if spare < 0 || room > ds.SlotBytesMax || !kind.allows(body, elements) {
		return 0, damaged(number, "is a leaf of an impossible size")
	}
	return spare, nil
}

// takeLeaf makes a leaf of so many elements part of a tree.
func (l *loader) takeLeaf(t *Tree, number uint32, p part, elements int) (ds.Ref, error) {
	if placed, ok := l.placed[number]; ok && placed.kind == p.kind() {
		if _, err := leafSpare(number, p.leaves, 0, t.Leaf(placed.ref), elements); err != nil {
			return 0, err
		}
		delete(l.placed, number)
		t.bytes += l.arena.Occupied(placed.ref)
		return placed.ref, nil
	}
	room, body, err := l.take(number, p.kind())
	if err != nil {
		return 0, err
	}
	spare, err := leafSpare(number, p.leaves, room, body, elements)
	if err != nil {
		return 0, err
	}
	ref := t.NewLeaf(len(body), spare)
	copy(t.Leaf(ref), body)
	return ref, nil
}

// leaf loads a leaf of so many elements, and the trees that it has.
func (l *loader) leaf(t *Tree, number uint32, p part, elements int) (ds.Ref, error) {
	ref, err := l.takeLeaf(t, number, p, elements)
	if err != nil {
		return 0, err
	}
	l.made = append(l.made, loaded{ref, mark{segment: number, part: p}})
	leaf := t.Leaf(ref)
	for i, leaves := range p.leaves.inner() {
		if err := l.tree(number, leaf[i*TreeStateBytes:], leaves); err != nil {
			return 0, err
		}
	}
	return ref, nil
}

// allows tells whether a leaf of this kind is long enough for its header and so many elements.
func (k leafKind) allows(leaf []byte, elements int) bool {
	switch {
	case k == listLeaves:
		if len(leaf) < listLeafHeader+elements {
			return false
		}
		return plainSize(leaf) > 0 || listFirst(leaf) >= listLeafHeader && listFirst(leaf)+elements <= len(leaf)
	case k == summaryLeaves:
		return len(leaf) > 0
	case k.nests():
		return elements == 1 && len(leaf) >= leafLayouts[k].bytesMin
	}
	return len(leaf) >= elements
}
