package inverted

import (
	"encoding/binary"
	"math"

	"hyperkv/shard/ds"
)

// A posting says how often a term stands in one field of one document. The postings of a term are ordered by document and field,
// and lie in runs: some blocks, and then the tail, which is part of the term itself.
//
//	Part.blocks ──► block │ block │ …        term: head │ text │ tail
//
// New documents have the highest numbers as a rule, so indexing finds a word and appends its posting in one object.
//
// A posting is coded as the uvarint of its document's distance from the one before, which is 0 at the start of a run, and one byte:
// 16 × field + count. A field or count of 15 says that its uvarint follows.
//
// Invariant: no block is empty, and a term with a block has a tail.
type posting struct {
	document uint32
	// field counts only the text fields of the index, and is 0 for a tag.
	field uint32
	count uint32
}

func (a posting) precedes(b posting) bool {
	return a.document < b.document || a.document == b.document && a.field < b.field
}

// keyIn returns the pair that orders a posting among the blocks of all terms.
func (a posting) keyIn(term uint32) pair { return pair{uint64(term)<<32 | uint64(a.document), a.field} }

func (b *branch) term() uint32 { return uint32(b.high >> 32) }

const (
	runBytesMax     = leafBytes - 8
	postingBytesMax = 1 + 3*binary.MaxVarintLen32
	// runPostingsMax is how many postings of the shortest code a run holds.
	runPostingsMax = runBytesMax / 2
	nibbleMax      = 15
)

// A runSpace holds a run and one more posting.
type runSpace [runBytesMax + postingBytesMax]byte

type block struct {
	kind   objectKind
	length uint8
	term   uint32
	body   [runBytesMax]byte
}

func (p *Part) blockAt(ref ds.Ref) *block { return (*block)(p.arena.Slot(ref)) }

func (b *block) run() []byte    { return b.body[:b.length] }
func (b *block) set(run []byte) { b.length = uint8(copy(b.body[:], run)) }

func appendPosting(dst []byte, last uint32, a posting) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(a.document-last)), byte(min(a.field, nibbleMax)<<4|min(a.count, nibbleMax)))
	if a.field >= nibbleMax {
		dst = binary.AppendUvarint(dst, uint64(a.field))
	}
	if a.count >= nibbleMax {
		dst = binary.AppendUvarint(dst, uint64(a.count))
	}
	return dst
}

// nextPosting decodes the posting at a position, and returns the position behind it.
func nextPosting(run []byte, at int, last uint32) (a posting, _ int) {
	n, at := uvarintAt(run, at)
	a = posting{last + uint32(n), uint32(run[at] >> 4), uint32(run[at] & nibbleMax)}
	if at++; a.field == nibbleMax {
		n, at = uvarintAt(run, at)
		a.field = uint32(n)
	}
	if a.count == nibbleMax {
		n, at = uvarintAt(run, at)
		a.count = uint32(n)
	}
	return a, at
}

func firstPosting(run []byte) posting {
	first, _ := nextPosting(run, 0, 0)
	return first
}

// lastDocument returns 0 for an empty run.
func lastDocument(run []byte) uint32 {
	var a posting
	for at := 0; at < len(run); {
		a, at = nextPosting(run, at, a.document)
	}
	return a.document
}

// appendRest appends the postings of a run from a position on. oldLast is the document before them there, and newLast that in dst.
func appendRest(dst []byte, newLast uint32, run []byte, at int, oldLast uint32) []byte {
	if at == len(run) {
		return dst
	}
	first, end := nextPosting(run, at, oldLast)
	return append(appendPosting(dst, newLast, first), run[end:]...)
}

// appendChanged appends a run in which a posting is added or replaced, or removed if its count is 0.
func appendChanged(dst, run []byte, change posting) []byte {
	at, rest, last, beforeRest := 0, 0, uint32(0), uint32(0)
	for at < len(run) {
		a, end := nextPosting(run, at, last)
		if change.precedes(a) {
			break
		}
		if rest, beforeRest = end, a.document; !a.precedes(change) {
			break
		}
		at, last = end, a.document
	}
	if dst = append(dst, run[:at]...); change.count > 0 {
		dst, last = appendPosting(dst, last, change), change.document
	}
	return appendRest(dst, last, run, rest, beforeRest)
}

// cutRun divides a run that is too long. The front has at most so many bytes, and the rest is appended to dst.
func cutRun(dst, run []byte, frontBytes int) (front, rest []byte) {
	for at, last := 0, uint32(0); ; {
		a, end := nextPosting(run, at, last)
		if end > frontBytes {
			return run[:at], appendRest(dst, 0, run, at, last)
		}
		at, last = end, a.document
	}
}

// blockOf returns the block of a term in which a posting belongs. It reports false if the posting belongs in the tail.
func (p *Part) blockOf(t term, a posting) (s spot, exists bool) {
	if !t.hasBlocks() || !a.precedes(firstPosting(t.tail())) {
		return s, false
	}
	if s = p.blocks.spotOf(a.keyIn(t.number())); p.blocks.branchAt(s).term() != t.number() {
		s, _ = p.blocks.after(s)
	}
	return s, true
}

// setPosting adds or replaces a posting, or removes it if its count is 0. The term may move.
func (p *Part) setPosting(t term, a posting) {
	tail := t.tail()
	if a.count > 0 && (len(tail) == 0 || a.document > t.lastDocument()) {
		p.appendLast(t, a)
		return
	}
	var space, restSpace runSpace
	if s, inBlock := p.blockOf(t, a); inBlock {
		p.changeBlock(t, s, a)
		return
	}
	switch tail = appendChanged(space[:0], tail, a); {
	case len(tail) > runBytesMax:
		var front []byte
		front, tail = cutRun(restSpace[:0], tail, runBytesMax-postingBytesMax)
		p.addBlock(t, front)
	case len(tail) == 0 && t.hasBlocks():
		s := p.blocks.spotOf(posting{document: math.MaxUint32}.keyIn(t.number()))
		tail = append(tail, p.blockAt(p.blocks.branchAt(s).leaf).run()...)
		p.dropBlock(t, s)
	}
	p.setTail(t, tail, lastDocument(tail))
}

// appendLast is setPosting for a document behind all that the term has. It decodes nothing.
func (p *Part) appendLast(t term, a posting) {
	var code [postingBytesMax]byte
	switch tail, added := t.tail(), appendPosting(code[:0], t.lastDocument(), a); {
	case len(tail)+len(added) > runBytesMax:
		p.addBlock(t, tail)
		p.setTail(t, appendPosting(code[:0], 0, a), a.document)
	case len(tail)+len(added) > cap(tail):
		var space runSpace
		p.setTail(t, append(append(space[:0], tail...), added...), a.document)
	default:
		t.noteTail(len(append(tail, added...)), a.document)
		p.tailBytes += int64(len(added))
	}
}

func (p *Part) changeBlock(t term, s spot, a posting) {
	var space, restSpace runSpace
	branch := p.blocks.branchAt(s)
	if key := a.keyIn(t.number()); key.less(branch.first()) {
		branch.high, branch.low = key.high, key.low
	}
	b := p.blockAt(branch.leaf)
	run := appendChanged(space[:0], b.run(), a)
	if len(run) > runBytesMax {
		front, rest := cutRun(restSpace[:0], run, runBytesMax/2)
		b.set(front)
		p.addBlock(t, rest)
		return
	}
	if b.set(run); len(run) == 0 {
		p.dropBlock(t, s)
	} else if next, exists := p.blocks.after(s); len(run) < runBytesMax/3 && exists && p.blocks.branchAt(next).term() == t.number() {
		if other := p.blockAt(p.blocks.branchAt(next).leaf).run(); len(run)+len(other) <= runBytesMax-2*postingBytesMax {
			b.set(appendRest(run, lastDocument(run), other, 0, 0))
			p.dropBlock(t, next)
		}
	}
}

func (p *Part) addBlock(t term, run []byte) {
	ref := p.arena.Alloc(leafBytes)
	b := p.blockAt(ref)
	b.kind, b.term = blockObject, t.number()
	b.set(run)
	p.blocks.add(firstPosting(run).keyIn(b.term), ref)
	t.setHasBlocks(true)
}

func (p *Part) dropBlock(t term, s spot) {
	p.blocks.drop(&p.arena, s)
	last := posting{document: math.MaxUint32}.keyIn(t.number())
	t.setHasBlocks(p.blocks.leaves > 0 && p.blocks.branchAt(p.blocks.spotOf(last)).term() == t.number())
}

// relocateBlock gives a block another slot of the arena.
func (p *Part) relocateBlock(ref ds.Ref) {
	b := p.blockAt(ref)
	s := p.blocks.spotOf(firstPosting(b.run()).keyIn(b.term))
	p.blocks.branchAt(s).leaf = p.arena.Relocate(ref, leafBytes)
}

// runAt returns the run of a term in which a posting belongs, and unless that is the tail, where the next run begins.
func (p *Part) runAt(t term, a posting) (run []byte, next posting, hasNext bool) {
	s, inBlock := p.blockOf(t, a)
	if !inBlock {
		return t.tail(), next, false
	}
	next = firstPosting(t.tail())
	if after, exists := p.blocks.after(s); exists && p.blocks.branchAt(after).term() == t.number() {
		next = posting{document: uint32(p.blocks.branchAt(after).high), field: p.blocks.branchAt(after).low}
	}
	return p.blockAt(p.blocks.branchAt(s).leaf).run(), next, true
}
