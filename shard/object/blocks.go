package object

import (
	"unsafe"

	"hyperkv/internal/invariant"
)

// Blocks is an array of bytes with random access, in a tree. It is for a type that is declared outside this package.
//
//	node ──► node ──► block 0, block 1 … block 41
//	  └────► node ──► block 42, the last block
//
// Invariant: every leaf but the last has blockBytes, and every node but the last of its level is full. That holds because the tree
// changes only at its end. So a block is found by division, without a search.
//
// The tree's elements are words of BlockWordBytes. The array is a whole number of words, and no word lies in two blocks.
//
// Reading tells nobody, also after Home.Change. So a snapshot, an undo or a checkpoint copies only the blocks that are written.
// Owned by the shard's turn.
type Blocks struct{ tree Tree }

const (
	// BlockWordBytes is the size of a word.
	BlockWordBytes = 16
	// blockBytes and a leaf's header fill a slot of blockSlotBytes.
	blockSlotBytes = 4 << 10
	blockBytes     = blockSlotBytes - BlockWordBytes
	// blocksBytesMax is what four levels of nodes hold.
	blocksBytesMax = fanMax * fanMax * fanMax * fanMax * blockBytes
)

// OpenBlocks returns one of the trees of the collection at h as Blocks.
func OpenBlocks(h Home, t Type, tree int) Blocks { return Blocks{OpenTree(h, t, tree)} }

// BlocksBytes is at least the memory that Blocks of a length occupy.
func BlocksBytes(length int) int {
	return length + length/64 + min(length, blockSlotBytes) + nodeBytes(1)
}

// Len is the length in bytes.
func (b *Blocks) Len() int { return b.tree.count * BlockWordBytes }

// locate returns the entry of the block with an offset, and the offset within that block.
func (b *Blocks) locate(offset int) (block *branch, within int) {
	t := &b.tree
	invariant.Assert(uint(offset) < uint(t.count)*BlockWordBytes, "an offset beyond the blocks")
	number, ref := uint(offset)/blockBytes, t.root
	switch t.depth {
	case 4:
		ref = t.node(ref).entry(int(number / (fanMax * fanMax * fanMax))).child
		fallthrough
	case 3:
		ref = t.node(ref).entry(int(number / (fanMax * fanMax) % fanMax)).child
		fallthrough
	case 2:
		ref = t.node(ref).entry(int(number / fanMax % fanMax)).child
	}
	return t.node(ref).entry(int(number % fanMax)), offset - int(number)*blockBytes
}

// From returns the bytes from an offset to the end of its block, for reading. They are borrowed until the next change, and in a
// Past until the next call.
func (b *Blocks) From(offset int) []byte {
	block, within := b.locate(offset)
	if hold := b.tree.hold; hold != nil && (hold.reader || hold.paged) {
		return b.tree.Leaf(block.child)[within:]
	}
	// The length comes from the node, because the leaf's own would cost a cache miss.
	return unsafe.Slice((*byte)(unsafe.Add(b.tree.arena.Slot(block.child), leafHeader+within)), int(block.count)*BlockWordBytes-within)
}

// WritableFrom is From for a caller that has called Home.Change, and is going to write.
func (b *Blocks) WritableFrom(offset int) []byte {
	if !b.tree.hold.watchesLeaves() {
		return b.From(offset)
	}
	block, within := b.locate(offset)
	return b.tree.Leaf(block.child)[within:]
}

// A Bit names one bit of Blocks. Bit 0 is the lowest bit of the first byte.
type Bit struct {
	Number uint64
	// at is the bit's byte, once HasBits has located it.
	at *byte
}

// HasBits reports whether the bits are all set, and locates them for SetBits. It is not for a Past.
func (b *Blocks) HasBits(bits []Bit) bool {
	invariant.Assert(b.tree.hold == nil || !b.tree.hold.reader, "bits of a past")
	for i := range bits {
		block, within := b.locate(int(bits[i].Number / 8))
		bits[i].at = (*byte)(unsafe.Add(b.tree.arena.Slot(block.child), leafHeader+within))
	}
	// A short loop without a branch lets the cache misses overlap.
	all := byte(1)
	for _, bit := range bits {
		all &= *bit.at >> (bit.Number % 8)
	}
	return all != 0
}

// SetBits sets bits that HasBits has located since the last Resize. The caller has called Home.Change.
func (b *Blocks) SetBits(bits []Bit) {
	for _, bit := range bits {
		if b.tree.hold.watchesLeaves() {
			bit.at = &b.WritableFrom(int(bit.Number / 8))[0]
		}
		*bit.at |= 1 << (bit.Number % 8)
	}
}

// Pieces yields a range of bytes block by block. Each piece is borrowed until the next.
func (b *Blocks) Pieces(offset, length int) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for end := offset + length; offset < end; {
			piece := b.From(offset)
			piece = piece[:min(len(piece), end-offset)]
			if offset += len(piece); !yield(piece) {
				return
			}
		}
	}
}

// Append appends a range of bytes to dst.
func (b *Blocks) Append(dst []byte, offset, length int) []byte {
	for piece := range b.Pieces(offset, length) {
		dst = append(dst, piece...)
	}
	return dst
}

// Write copies bytes to an offset. The caller has called Home.Change.
func (b *Blocks) Write(offset int, p []byte) {
	for len(p) > 0 {
		n := copy(b.WritableFrom(offset), p)
		offset, p = offset+n, p[n:]
	}
}

// Resize changes the length, which is rounded up to whole words. New bytes are zero. The caller has called Home.Change, and
// calls Save afterwards.
func (b *Blocks) Resize(length int) {
	invariant.Assert(length >= 0 && length <= blocksBytesMax, "blocks of an impossible length")
	length += -length & (BlockWordBytes - 1)
	t := &b.tree
	for b.Len() != length {
		last := t.Last()
		had := 0
		if last.Valid() {
			had = last.Count() * BlockWordBytes
		}
		switch wanted := min(had+length-b.Len(), blockBytes); {
		case wanted <= 0:
			t.FreeLeaf(last.Leaf())
			last.Remove()
		case had == 0 || wanted == had:
			n := min(length-b.Len(), blockBytes)
			leaf := t.NewLeaf(n, 0)
			clear(t.Leaf(leaf))
			t.Append(leaf, Key{}, n/BlockWordBytes)
		default:
			b.resizeLast(&last, had, wanted)
		}
	}
}

// resizeLast does not use Splice for a leaf that moves, because the spare room of Splice would make a full block outgrow its slot.
func (b *Blocks) resizeLast(last *Cursor, had, wanted int) {
	t, leaf := &b.tree, last.Leaf()
	if room := t.arena.Room(leaf); leafHeader+wanted <= room && 2*(leafHeader+wanted) >= room {
		var fresh []byte
		leaf, fresh = t.Splice(leaf, min(had, wanted), max(had-wanted, 0), max(wanted-had, 0))
		clear(fresh)
	} else {
		moved := t.NewLeaf(wanted, min(wanted/4, blockBytes-wanted))
		bytes := t.Leaf(moved)
		clear(bytes[copy(bytes, t.Leaf(leaf)):])
		t.FreeLeaf(leaf)
		leaf = moved
	}
	last.Set(leaf, Key{}, wanted/BlockWordBytes)
}

// Save writes the state of the tree to its record.
func (b *Blocks) Save(state []byte) { b.tree.Save(state) }
