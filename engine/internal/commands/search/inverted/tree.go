package inverted

import (
	"encoding/binary"
	"math"
	"math/bits"

	"hyperkv/internal/prefetch"
	"hyperkv/shard/ds"
)

// A pair is an item of a tree: a hash, a value or a ticket, and the number of a document or term.
type pair struct {
	high uint64
	low  uint32
}

func (p pair) less(q pair) bool { return p.high < q.high || p.high == q.high && p.low < q.low }

// A tree is an ordered set of pairs.
//
//	chunks ──► branch │ branch │ …      in the Go heap, without pointers: about a tenth of the tree
//	              └──► leaf: kind 1 │ length 1 │ tree 2 │ pair │ pair │ …
//
// A pair is coded by its difference from the pair before it. With the same high, that is the uvarint 2 × (low - last low).
// Otherwise it is the uvarints 2 × low + 1 and high - last high. So documents with one value take a byte each.
//
// Invariant: no leaf is empty, and the first pair of a leaf is at least its branch's and below the next branch's.
type tree struct {
	branches
	arena  *ds.Arena
	number uint16
	count  int
	// recent is where prefetch has looked, and may be stale.
	recent spot
}

const (
	leafBytes     = 256
	leafBodyBytes = leafBytes - 4
	// pairBytesMax is the longest code of a pair.
	pairBytesMax = binary.MaxVarintLen32 + binary.MaxVarintLen64
)

type leaf struct {
	kind   objectKind
	length uint8
	tree   uint16
	body   [leafBodyBytes]byte
}

func (t *tree) leafAt(ref ds.Ref) *leaf { return (*leaf)(t.arena.Slot(ref)) }

func (l *leaf) pairs() []byte { return l.body[:l.length] }

func appendPair(dst []byte, last, p pair) []byte {
	if p.high == last.high {
		return binary.AppendUvarint(dst, uint64(p.low-last.low)<<1)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.low)<<1|1), p.high-last.high)
}

// nextPair decodes the pair at a position, and returns the position behind it.
func nextPair(body []byte, at int, last pair) (pair, int) {
	if c := body[at]; c&0x81 == 0 {
		return pair{last.high, last.low + uint32(c>>1)}, at + 1
	}
	return nextLongPair(body, at, last)
}

func nextLongPair(body []byte, at int, last pair) (pair, int) {
	code, at := longUvarintAt(body, at)
	if code&1 == 0 {
		return pair{last.high, last.low + uint32(code>>1)}, at
	}
	step, at := longUvarintAt(body, at)
	return pair{last.high + step, uint32(code >> 1)}, at
}

// uvarintAt reads a uvarint that this package has written, and returns the position behind it.
func uvarintAt(b []byte, at int) (n uint64, _ int) {
	for shift := 0; ; shift += 7 {
		c := b[at]
		if at, n = at+1, n|uint64(c&0x7f)<<(shift&63); c < 0x80 {
			return n, at
		}
	}
}

// longUvarintAt is uvarintAt for numbers whose lengths the processor cannot predict. It reads 8 bytes at once if the capacity has them.
func longUvarintAt(b []byte, at int) (n uint64, _ int) {
	if at+8 > cap(b) {
		return uvarintAt(b, at)
	}
	n = binary.LittleEndian.Uint64(b[at : at+8])
	ends := ^n & 0x8080808080808080
	if ends == 0 {
		return uvarintAt(b, at)
	}
	n &= ends ^ (ends - 1)
	n = n&0x007f007f007f007f | n&0x7f007f007f007f00>>1
	n = n&0x00003fff00003fff | n&0x3fff00003fff0000>>2
	return n&0x0fffffff | n&0x0fffffff00000000>>4, at + bits.TrailingZeros64(ends)/8 + 1
}

// locate finds the first pair of a leaf that is not below p. That pair lies from at up to end, behind the pair last. If there is
// none, at and end are the leaf's length.
func locate(body []byte, p pair) (last, found pair, at, end int) {
	for ; at < len(body); last, at = found, end {
		if found, end = nextPair(body, at, last); !found.less(p) {
			return last, found, at, end
		}
	}
	return last, last, at, at
}

// prefetch asks the processor for the leaf in which a pair belongs, and spares the next change of that pair the search.
func (t *tree) prefetch(p pair) {
	if t.count > 0 {
		t.recent = t.spotOf(p)
		prefetch.Lines(t.arena.Slot(t.branchAt(t.recent).leaf), leafBytes)
	}
}

// spotNear is spotOf that first tries the recent spot.
func (t *tree) spotNear(p pair) spot {
	if s := t.recent; s.chunk < len(t.chunks) && s.index+1 < len(t.chunks[s.chunk]) {
		if chunk := t.chunks[s.chunk]; !p.less(chunk[s.index].first()) && p.less(chunk[s.index+1].first()) {
			return s
		}
	}
	return t.spotOf(p)
}

// insert reports false if the tree has the pair already.
func (t *tree) insert(p pair) bool {
	var space [leafBodyBytes + 2*pairBytesMax]byte
	if t.count == 0 {
		t.addLeaf(p, appendPair(space[:0], pair{}, p))
		t.count = 1
		return true
	}
	s := t.spotNear(p)
	b := t.branchAt(s)
	l := t.leafAt(b.leaf)
	last, next, at, end := locate(l.pairs(), p)
	if end > at && next == p {
		return false
	}
	if t.count++; p.less(b.first()) {
		b.high, b.low = p.high, p.low
	}
	tail := appendPair(space[:0], last, p)
	if end > at {
		tail = append(appendPair(tail, p, next), l.pairs()[end:]...)
	}
	if at+len(tail) <= leafBodyBytes {
		l.length = uint8(at + copy(l.body[at:], tail))
		return true
	}
	keep := leafBodyBytes / 2
	if end == at { // pairs often arrive in their order
		keep = leafBodyBytes * 7 / 8
	}
	var whole [leafBodyBytes + 2*pairBytesMax]byte
	t.split(s, append(append(whole[:0], l.body[:at]...), tail...), keep)
	return true
}

// split divides a body that is too long between its leaf, which keeps about so many bytes, and a new leaf.
func (t *tree) split(s spot, body []byte, keep int) {
	at := 0
	first, end := nextPair(body, 0, pair{})
	for end <= keep {
		at = end
		first, end = nextPair(body, at, first)
	}
	l := t.leafAt(t.branchAt(s).leaf)
	l.length = uint8(copy(l.body[:], body[:at]))
	var space [leafBodyBytes]byte
	t.addLeaf(first, append(appendPair(space[:0], pair{}, first), body[end:]...))
}

func (t *tree) addLeaf(first pair, body []byte) {
	ref := t.arena.Alloc(leafBytes)
	l := t.leafAt(ref)
	l.kind, l.tree, l.length = leafObject, t.number, uint8(copy(l.body[:], body))
	t.add(first, ref)
}

// remove reports false if the tree lacks the pair.
func (t *tree) remove(p pair) bool {
	if t.count == 0 {
		return false
	}
	s := t.spotNear(p)
	l := t.leafAt(t.branchAt(s).leaf)
	body := l.pairs()
	last, found, at, end := locate(body, p)
	if end == at || found != p {
		return false
	}
	if t.count--; end < len(body) { // the next pair's code is no longer than the two codes that it replaces
		next, behind := nextPair(body, end, p)
		at = len(appendPair(body[:at], last, next))
		at += copy(body[at:], body[behind:])
	}
	if l.length = uint8(at); at == 0 {
		t.drop(t.arena, s)
	} else if at < leafBodyBytes/3 && len(t.chunks[s.chunk]) > 1 {
		t.merge(spot{s.chunk, min(s.index, len(t.chunks[s.chunk])-2)})
	}
	return true
}

// merge moves the pairs of the next leaf into a leaf, if they fit.
func (t *tree) merge(s spot) {
	nextSpot := spot{s.chunk, s.index + 1}
	l, next := t.leafAt(t.branchAt(s).leaf), t.leafAt(t.branchAt(nextSpot).leaf)
	if int(l.length)+int(next.length) > leafBodyBytes-2*pairBytesMax {
		return
	}
	first, end := nextPair(next.pairs(), 0, pair{})
	last, _, _, _ := locate(l.pairs(), first)
	l.length = uint8(len(append(appendPair(l.pairs(), last, first), next.pairs()[end:]...)))
	t.drop(t.arena, nextSpot)
}

// relocate gives a leaf another slot of the arena.
func (t *tree) relocate(ref ds.Ref) {
	first, _ := nextPair(t.leafAt(ref).pairs(), 0, pair{})
	t.branchAt(t.spotOf(first)).leaf = t.arena.Relocate(ref, leafBytes)
}

// A cursor is at a pair of a tree, or beyond the last. It is valid until the tree changes.
type cursor struct {
	pair
	tree *tree // nil beyond the last pair
	spot spot
	body []byte
	end  int
}

// seek returns a cursor at the first pair that is not below p.
func (t *tree) seek(p pair) (c cursor) {
	if t.count == 0 {
		return c
	}
	c.tree, c.spot = t, t.spotOf(p)
	c.body = t.leafAt(t.branchAt(c.spot).leaf).pairs()
	var at int
	if _, c.pair, at, c.end = locate(c.body, p); at == c.end {
		c.next()
	}
	return c
}

// upTo reports whether the cursor is at a pair whose high is at most so much.
func (c *cursor) upTo(high uint64) bool { return c.tree != nil && c.high <= high }

func (c *cursor) next() {
	if c.end == len(c.body) {
		var exists bool
		if c.spot, exists = c.tree.after(c.spot); !exists {
			c.tree = nil
			return
		}
		c.body, c.end, c.pair = c.tree.leafAt(c.tree.branchAt(c.spot).leaf).pairs(), 0, pair{}
	}
	c.pair, c.end = nextPair(c.body, c.end, c.pair)
}

// first returns the lowest pair.
func (t *tree) first() (_ pair, exists bool) {
	c := t.seek(pair{})
	return c.pair, c.tree != nil
}

// boundOf returns a high such that about the n lowest pairs, or the n highest, lie between it and that end of the tree.
func (t *tree) boundOf(n int, isHighest bool) (high uint64) {
	for i := 0; i < len(t.chunks) && n > 0; i++ {
		chunk := t.chunks[fromEnd(i, len(t.chunks), isHighest)]
		for j := 0; j < len(chunk) && n > 0; j++ {
			var space [leafBodyBytes]uint64
			highs, body := space[:0], t.leafAt(chunk[fromEnd(j, len(chunk), isHighest)].leaf).pairs()
			for p, at := (pair{}), 0; at < len(body); highs = append(highs, p.high) {
				p, at = nextPair(body, at, p)
			}
			high = highs[fromEnd(min(n, len(highs))-1, len(highs), isHighest)]
			n -= len(highs)
		}
	}
	return high
}

// fromEnd returns the index of an item that is counted from the start or from the end of a list.
func fromEnd(i, length int, isReversed bool) int {
	if isReversed {
		return length - 1 - i
	}
	return i
}

// estimate returns about how many pairs have a high between two bounds, and 0 only if there is none.
func (t *tree) estimate(least, most uint64) (n int) {
	const countedMax = 64
	c := t.seek(pair{high: least})
	for ; c.upTo(most) && n < countedMax; c.next() {
		n++
	}
	if !c.upTo(most) {
		return n
	}
	end := t.spotOf(pair{most, math.MaxUint32})
	leaves := end.index - c.spot.index
	for _, chunk := range t.chunks[c.spot.chunk:end.chunk] {
		leaves += len(chunk)
	}
	if leaves > 1 {
		return n + leaves*t.count/t.leaves
	}
	for ; c.upTo(most); c.next() { // the average leaf says little about parts of one or two leaves
		n++
	}
	return n
}
