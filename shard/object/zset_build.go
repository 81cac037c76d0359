package object

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"hyperkv/internal/longcopy"
)

// A ZSetBuilder collects the members of a sorted set that is then made as a
// whole, without a search for each. It has copies of what it is given, so what
// that came from may change or go meanwhile.
type ZSetBuilder struct {
	entries []zsetEntry
	members []byte // packed
	longest int
	// disorder says that the entries are not known to be in order.
	disorder bool
	// table finds entries by hash, if Merge is used: their numbers from 1 on, 0 for
	// an empty place. Its length is a power of two, at least twice that of entries.
	table []uint32
	// byHash says that the entries are in the order of their hashes.
	byHash  bool
	scratch []zsetEntry // for sorting by hash
	root    []byte
}

var idleZSetBuilders = sync.Pool{New: func() any { return new(ZSetBuilder) }}

// BorrowZSetBuilder returns an empty builder with the memory of an earlier one. Release gives it back.
func BorrowZSetBuilder() *ZSetBuilder { return idleZSetBuilders.Get().(*ZSetBuilder) }

// Release ends the use of a borrowed builder, and of all that it has returned.
func (b *ZSetBuilder) Release() {
	b.Reset()
	idleZSetBuilders.Put(b)
}

// An empty builder keeps the memory for so many entries and bytes of members at most.
const builderEntriesKept, builderBytesKept = 4 << 10, 128 << 10

// Reset empties the builder.
func (b *ZSetBuilder) Reset() {
	if cap(b.entries) > builderEntriesKept || cap(b.members) > builderBytesKept {
		*b = ZSetBuilder{}
	}
	*b = ZSetBuilder{entries: b.entries[:0], members: b.members[:0], table: b.table[:0], scratch: b.scratch, root: b.root}
}

type zsetEntry struct {
	bits   uint64
	member int // where in members
	hash   uint32
}

// Len is how many members there are.
func (b *ZSetBuilder) Len() int { return len(b.entries) }

// Bytes is about how much memory a sorted set of them takes.
func (b *ZSetBuilder) Bytes() int { return len(b.members) + len(b.entries)*(2*scoreBytes+memberItem) }

// Add adds a member that is not there yet. A builder that is given its members in
// order need not sort them.
func (b *ZSetBuilder) Add(member Element, score float64) {
	var scratch [20]byte
	b.add(member, score+0, memberHash(member.Bytes(scratch[:0])))
}

func (b *ZSetBuilder) add(member Element, score float64, hash uint32) {
	e := zsetEntry{bits: orderedBits(score), member: len(b.members), hash: hash}
	if size := member.PackedSize(); size > cap(b.members)-len(b.members) {
		b.members = longcopy.Grow(b.members, size+min(len(b.members), builderStepBytesMax))
	}
	b.members = member.AppendPacked(b.members)
	b.longest = max(b.longest, member.Len())
	b.entries, b.byHash = append(b.entries, e), false
	if n := len(b.entries); !b.disorder && n > 1 && b.compare(b.entries[n-2], e) > 0 {
		b.disorder = true
	}
}

// builderStepBytesMax is up to which size the members' memory doubles. In steps of a quarter, each byte is copied four times.
const builderStepBytesMax = 32 << 20

// Reserve makes room for merging so many members into an empty builder, which saves growing step by step.
func (b *ZSetBuilder) Reserve(members int) {
	b.entries = slices.Grow(b.entries, members)
	b.rehash(2*members + 1)
}

// Merge adds a member, or, if it is there, makes its score what combine makes of
// both.
func (b *ZSetBuilder) Merge(member Element, score float64, combine func(was, score float64) float64) {
	if 2*len(b.entries) >= len(b.table) {
		b.rehash(max(64, 4*len(b.entries)))
	}
	var scratch [20]byte
	hash := memberHash(member.Bytes(scratch[:0]))
	mask := uint32(len(b.table) - 1)
	place := hash >> 1 & mask // the lowest bit of a hash is 0
	for ; b.table[place] != 0; place = (place + 1) & mask {
		e := &b.entries[b.table[place]-1]
		if e.hash == hash && member.PackedIs(b.members[e.member:]) {
			e.bits = orderedBits(combine(scoreOfBits(e.bits), score) + 0)
			b.disorder = true
			return
		}
	}
	b.add(member, score+0, hash)
	b.table[place] = uint32(len(b.entries))
}

// rehash gives the table room for twice as many entries as there are, or more.
func (b *ZSetBuilder) rehash(room int) {
	size := 64
	for size < room {
		size *= 2
	}
	b.table = append(b.table[:0], make([]uint32, size)...)
	mask := uint32(size - 1)
	for i, e := range b.entries {
		place := e.hash >> 1 & mask
		for b.table[place] != 0 {
			place = (place + 1) & mask
		}
		b.table[place] = uint32(i + 1)
	}
}

func (b *ZSetBuilder) compare(x, y zsetEntry) int {
	if x.bits != y.bits {
		return cmp.Compare(x.bits, y.bits)
	}
	m, _ := Unpack(b.members[x.member:])
	n, _ := Unpack(b.members[y.member:])
	return m.Compare(n)
}

func (b *ZSetBuilder) sort() {
	if b.disorder {
		slices.SortFunc(b.entries, b.compare)
		b.disorder, b.byHash, b.table = false, false, b.table[:0]
	}
}

// Twice tells, once the sorted set is filled, whether a member was added twice; then the set is
// only good for being released.
func (b *ZSetBuilder) Twice() (twice bool) {
	b.sortByHash()
	member := func(e zsetEntry) Element {
		m, _ := Unpack(b.members[e.member:])
		return m
	}
	eachEqual(b.entries, func(e *zsetEntry) uint32 { return e.hash }, func(same []zsetEntry) {
		slices.SortFunc(same, func(x, y zsetEntry) int { return member(x).Compare(member(y)) })
		for i := range same[1:] {
			twice = twice || member(same[i]).Is(member(same[i+1]))
		}
	})
	return twice
}

func (b *ZSetBuilder) sortByHash() {
	if !b.byHash {
		b.scratch = slices.Grow(b.scratch, len(b.entries))
		sortByHashWith(b.entries, b.scratch, func(e *zsetEntry) uint32 { return e.hash })
		b.byHash, b.disorder = true, true
	}
}

// Each visits the members in order.
func (b *ZSetBuilder) Each(visit func(member Element, score float64)) {
	b.sort()
	for _, e := range b.entries {
		member, _ := Unpack(b.members[e.member:])
		visit(member, scoreOfBits(e.bits))
	}
}

// Root is the root of a sorted set with these members, at least one; Fill has to
// follow when it is in place.
func (b *ZSetBuilder) Root(l *Limits) (e Encoding, root []byte) {
	e, root = ZSetFor(l, len(b.entries), b.longest)
	if e == Listpack {
		b.sort()
		root = binary.LittleEndian.AppendUint16(b.root[:0], uint16(len(b.entries)))
		for _, e := range b.entries {
			member := b.members[e.member:]
			root = appendScore(longcopy.Append(root, member[:packedLen(member)]), scoreOfBits(e.bits))
		}
		b.root = root
	}
	return e, root
}

// Fill completes the sorted set whose root is from Root and is now in h. It has
// been created for that: nothing is told to anybody.
func (b *ZSetBuilder) Fill(h Home, l *Limits) {
	if z := ZSetOf(h, l); z.large() {
		z.fill(b)
	}
}

// fill gives the members to a large sorted set that is empty, leaf by full leaf.
func (z *ZSetView) fill(b *ZSetBuilder) {
	b.sort()
	leaves := leafBuilder{tree: &z.byScore, format: &zsetByScore}
	for _, e := range b.entries {
		packed := b.members[e.member:]
		packed = packed[:PackedLen(packed)]
		item := leaves.room(scoreBytes + len(packed))
		binary.LittleEndian.PutUint64(item, e.bits)
		longcopy.Copy(item[scoreBytes:], packed)
	}
	leaves.flush()

	z.index(b)
	z.save()
}

// index fills the empty tree by member with all members, which are in the order of
// their scores, and brings them into another.
func (z *ZSetView) index(b *ZSetBuilder) {
	b.sortByHash()
	leaves := leafBuilder{tree: &z.byMember, format: &zsetByMember}
	for _, e := range b.entries {
		putMember(leaves.room(memberItem), e.hash, e.bits)
	}
	leaves.flush()
}
