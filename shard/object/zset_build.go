package object

import (
	"cmp"
	"encoding/binary"
	"slices"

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
	twice bool // a member was found to be there twice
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
	b.members = member.AppendPacked(b.members)
	b.longest = max(b.longest, member.Len())
	b.entries = append(b.entries, e)
	if n := len(b.entries); !b.disorder && n > 1 && b.compare(b.entries[n-2], e) > 0 {
		b.disorder = true
	}
}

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
	place := hash & mask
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
	b.table = make([]uint32, size)
	mask := uint32(size - 1)
	for i, e := range b.entries {
		place := e.hash & mask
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
		b.disorder, b.table = false, nil
	}
}

// Twice tells, once the sorted set is filled, whether a member was added twice; then the set is
// only good for being released.
func (b *ZSetBuilder) Twice() bool { return b.twice }

// findTwice looks for a member that is there twice. The entries are in the order of hashes, and
// lose it where these are equal.
func (b *ZSetBuilder) findTwice() {
	member := func(e zsetEntry) Element {
		m, _ := Unpack(b.members[e.member:])
		return m
	}
	eachEqual(b.entries, func(e *zsetEntry) uint32 { return e.hash }, func(same []zsetEntry) {
		slices.SortFunc(same, func(x, y zsetEntry) int { return member(x).Compare(member(y)) })
		for i := range same[1:] {
			b.twice = b.twice || member(same[i]).Is(member(same[i+1]))
		}
	})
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
		binary.LittleEndian.PutUint16(root, uint16(len(b.entries)))
		b.Each(func(member Element, score float64) {
			root = appendScore(member.AppendPacked(root), score)
		})
	}
	return e, root
}

// Fill completes the sorted set whose root is from Root and is now in h. It has
// been created for that: nothing is told to anybody.
func (b *ZSetBuilder) Fill(h Home, l *Limits) {
	if z := ZSetOf(h, l); z.large() {
		z.fill(b)
	} else {
		sortByHash(b.entries, func(e *zsetEntry) uint32 { return e.hash })
		b.disorder = true
	}
	b.findTwice()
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

	z.index(b.entries)
	b.disorder = true
	z.save()
}

// index fills the empty tree by member with all members, which are in the order of
// their scores, and brings them into another.
func (z *ZSetView) index(entries []zsetEntry) {
	sortByHash(entries, func(e *zsetEntry) uint32 { return e.hash })
	leaves := leafBuilder{tree: &z.byMember, format: &zsetByMember}
	for _, e := range entries {
		putMember(leaves.room(memberItem), e.hash, e.bits)
	}
	leaves.flush()
}
