package object

import (
	"encoding/binary"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

const (
	scoreBytes = 8
	// memberItem is the length of an item of the tree by member.
	memberItem = 4 + scoreBytes
)

// The items of the two trees.
var (
	zsetByScore = itemFormat{scoredLen, func(p []byte) Key {
		var scratch [20]byte
		member, _ := Unpack(p[scoreBytes:])
		return Key{scoredBits(p), prefixOf(member.Bytes(scratch[:0]))}
	}}
	zsetByMember = itemFormat{func([]byte) int { return memberItem }, memberKey}
)

// scoredBits are the ordered bits of the score of the item by score at the start of p.
func scoredBits(p []byte) uint64 { return binary.LittleEndian.Uint64(p) }

func scoredLen(p []byte) int { return scoreBytes + packedLen(p[scoreBytes:]) }

// scoredAt reads the item by score at the start of p.
func scoredAt(p []byte) (member Element, score float64, size int) {
	member, size = Unpack(p[scoreBytes:])
	return member, scoreOfBits(scoredBits(p)), scoreBytes + size
}

// prefixOf are the first bytes of a text as a number with the same order.
func prefixOf(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.BigEndian.Uint64(text)
	}
	var padded [8]byte
	copy(padded[:], text)
	return binary.BigEndian.Uint64(padded[:])
}

// memberKey is the key of the item by member at the start of p.
func memberKey(p []byte) Key {
	return Key{uint64(binary.LittleEndian.Uint32(p)), binary.LittleEndian.Uint64(p[4:])}
}

func putMember(p []byte, hash uint32, bits uint64) {
	binary.LittleEndian.PutUint32(p, hash)
	binary.LittleEndian.PutUint64(p[4:], bits)
}

// A scoredPlace is where a member stands in the tree by score, or belongs; of one
// that was looked for, also where its item by member is, or belongs if lone says so:
// if no other member has its hash.
type scoredPlace struct {
	bits            uint64
	leaf            Cursor
	at, size, index int

	hash    uint32
	entry   Cursor
	entryAt int
	lone    bool
}

func (p *scoredPlace) score() float64 { return scoreOfBits(p.bits) }

// find finds a member. The cursors of p know their trees: if find set those, the view would escape to the heap.
func (z *ZSetView) find(p *scoredPlace, text []byte) (ok bool) {
	if p.hash = memberHash(text); z.byMember.Len() == 0 {
		return false
	}
	e := ElementOf(text)
	p.entry.seekHash(uint64(p.hash))
	leaf := z.byMember.Leaf(p.entry.Leaf())
	p.entryAt, p.lone = searchMember(leaf, Key{Hi: uint64(p.hash)}), true
	for ; ; p.entryAt += memberItem {
		if p.entryAt == len(leaf) {
			next := p.entry
			if !next.Next() || next.Key().Hi != uint64(p.hash) {
				return false
			}
			p.entry.path, p.entryAt, leaf = next.path, 0, z.byMember.Leaf(next.Leaf())
		}
		k := memberKey(leaf[p.entryAt:])
		if k.Hi != uint64(p.hash) {
			return false
		}
		p.lone, p.bits = false, k.Lo
		if p.leaf.seekScored(k.Lo, text, e); z.byScore.changesPaged() && isAbsent(p.leaf.Leaf()) {
			continue // the score of another member with the same hash
		}
		scored := z.byScore.prefetchedLeaf(p.leaf.Leaf())
		if p.at, p.index, ok = findScored(scored, k.Lo, e); ok {
			p.size = scoredLen(scored[p.at:])
			return true
		}
	}
}

// seekScored moves the cursor to the leaf of a member with a score in the tree by score, which is not empty.
func (c *Cursor) seekScored(bits uint64, text []byte, e Element) {
	if c.tree.changesPaged() {
		c.seekAmongResident(Key{bits, prefixOf(text)}, e)
		return
	}
	c.seek(Key{bits, prefixOf(text)}, func(leaf ds.Ref) int { return compareFirst(c.tree.Leaf(leaf), e) })
}

// compareFirst compares the first member of a leaf by score with another.
func compareFirst(leaf []byte, e Element) int {
	first, _ := Unpack(leaf[scoreBytes:])
	return first.Compare(e)
}

// prefetchedLeaf is Leaf for a search, which would otherwise wait for one cache line after the other.
func (t *Tree) prefetchedLeaf(ref ds.Ref) []byte {
	if !isAbsent(ref) {
		ds.Prefetch(t.arena.At(ref), leafHeader+orderedLeafMax)
	}
	return t.Leaf(ref)
}

// findScored is searchScored for a member that is wanted only if it is there. Among equal scores that saves comparing texts.
func findScored(leaf []byte, bits uint64, e Element) (at, index int, found bool) {
	var space [9]byte
	wanted, tail := e.PackedSize(), e.borrowed()
	if e.isInt || len(tail) == 0 {
		tail = e.AppendPacked(space[:0])
	}
	// Neighbours differ most in the last byte of a text, and in the lowest of an integer.
	probeAt, probe := wanted-1, tail[len(tail)-1]
	if e.isInt && wanted > 1 {
		probeAt, probe = 1, tail[1]
	}
	for ; at < len(leaf); index++ {
		member := leaf[at+scoreBytes:]
		size := packedLen(member)
		if size == wanted && member[probeAt] == probe && scoredBits(leaf[at:]) == bits && e.PackedIs(member) {
			return at, index, true
		}
		at += scoreBytes + size
	}
	return at, index, false
}

// searchScored returns the place and the number of the first item of a leaf that is not before a member with a score, and
// whether that item is the member.
func searchScored(leaf []byte, bits uint64, e Element) (at, index int, found bool) {
	for ; at < len(leaf); index++ {
		item := leaf[at:]
		if other := scoredBits(item); other > bits {
			break
		} else if other == bits {
			member, _ := Unpack(item[scoreBytes:])
			if order := member.Compare(e); order >= 0 {
				return at, index, order == 0
			}
		}
		at += scoreBytes + packedLen(item[scoreBytes:])
	}
	return at, index, false
}

// seekScore finds the first member whose score is not below the given one: its
// leaf, and its place and its number there, which are the end of the leaf when
// that member is in the next one or nowhere. The tree by score is not empty.
func (z *ZSetView) seekScore(bits uint64) (c Cursor, at, index int) {
	c = z.byScore.Seek(Key{Hi: bits}, func(ds.Ref) int { return 1 })
	leaf := z.byScore.prefetchedLeaf(c.Leaf())
	for at < len(leaf) && scoredBits(leaf[at:]) < bits {
		at += scoredLen(leaf[at:])
		index++
	}
	return c, at, index
}

// add is Add to a large sorted set.
func (z *ZSetView) add(member []byte, score float64) (was float64, existed bool) {
	var p scoredPlace
	p.leaf.tree, p.entry.tree = &z.byScore, &z.byMember
	existed = z.find(&p, member)
	if existed {
		was = p.score()
	}
	z.put(&p, existed, member, score)
	return was, existed
}

// put gives a score to a member for which find has just looked.
func (z *ZSetView) put(p *scoredPlace, existed bool, member []byte, score float64) {
	bits, e := orderedBits(score), ElementOf(member)
	if existed {
		if p.bits == bits {
			return
		}
		z.change(Changes, e, p.score())
		if !z.byMember.rescore(p, bits) {
			z.byMember.removeItems(&p.entry, p.entryAt, memberItem, 1, &zsetByMember)
			z.byMember.remember(p.hash, bits)
		}
		if z.byScore.shift(p, bits, e) {
			z.save()
			return
		}
		z.byScore.removeItems(&p.leaf, p.at, p.size, 1, &zsetByScore)
	} else {
		z.change(Comes, e, 0)
		if p.lone {
			z.byMember.rememberAt(&p.entry, p.entryAt, p.hash, bits)
		} else {
			z.byMember.remember(p.hash, bits)
		}
	}
	to, at := &p.leaf, 0
	if z.byScore.Len() > 0 {
		to.seekScored(bits, member, e)
		at, _, _ = searchScored(z.byScore.prefetchedLeaf(to.Leaf()), bits, e)
	}
	item := z.byScore.makeRoom(to, at, 0, scoreBytes+e.PackedSize(), Key{bits, prefixOf(member)}, &zsetByScore)
	binary.LittleEndian.PutUint64(item, bits)
	e.Pack(item[scoreBytes:])
	z.save()
}

// enlarge makes a packed sorted set a large one.
func (z *ZSetView) enlarge() {
	var b ZSetBuilder
	z.eachPacked(func(member Element, score float64) bool {
		b.Add(member, score)
		return true
	})
	z.home.SetEncoding(Skiplist)
	clear(z.home.Resize(2 * TreeStateBytes))
	*z = ZSetOf(z.home, z.limits)
	z.fill(&b)
}

// searchMember is the place of the first item by member that is not before key.
func searchMember(leaf []byte, key Key) int {
	at := 0
	for n := len(leaf) / memberItem; n > 0; n /= 2 {
		at += (n - n/2) * memberItem & memberKey(leaf[at+n/2*memberItem:]).lessMask(key)
	}
	return at
}

// remember adds an item to the tree by member.
func (t *Tree) remember(hash uint32, bits uint64) {
	var c Cursor
	at := 0
	if key := (Key{uint64(hash), bits}); t.Len() > 0 {
		c = t.Seek(key, nil)
		at = searchMember(t.Leaf(c.Leaf()), key)
	}
	t.rememberAt(&c, at, hash, bits)
}

// rememberAt is remember where the place of the item is known.
func (t *Tree) rememberAt(c *Cursor, at int, hash uint32, bits uint64) {
	putMember(t.makeRoom(c, at, 0, memberItem, Key{uint64(hash), bits}, &zsetByMember), hash, bits)
}

// forget removes an item, which is there, from the tree by member.
func (t *Tree) forget(hash uint32, bits uint64) {
	key := Key{uint64(hash), bits}
	c := Cursor{tree: t}
	c.seekHash(key.Hi)
	leaf := t.prefetchedLeaf(c.Leaf())
	at := searchMember(leaf, key)
	for at == len(leaf) { // others with the hash come before
		more := c.Next()
		invariant.Assert(more, "a member's score is not in the tree by member")
		leaf = t.Leaf(c.Leaf())
		at = searchMember(leaf, key)
	}
	t.removeItems(&c, at, memberItem, 1, &zsetByMember)
}

// rescore changes the score of a found member's item in the tree by member where
// it stands, if its neighbours show that it may stay there.
func (t *Tree) rescore(p *scoredPlace, bits uint64) bool {
	leaf, at := t.Leaf(p.entry.Leaf()), p.entryAt
	if at == 0 || at+memberItem == len(leaf) {
		return false
	}
	hash := uint64(p.hash)
	if memberKey(leaf[at-memberItem:]).Hi == hash || memberKey(leaf[at+memberItem:]).Hi == hash {
		return false
	}
	putMember(leaf[at:], p.hash, bits)
	return true
}

// shift changes the score of a found member in the tree by score, if it keeps its
// leaf and neither is at an end of that nor comes to be there.
func (t *Tree) shift(p *scoredPlace, bits uint64, e Element) bool {
	leaf := t.Leaf(p.leaf.Leaf())
	end := p.at + p.size
	if p.at == 0 || end == len(leaf) {
		return false
	}
	to := 0
	if bits > p.bits {
		to, _, _ = searchScored(leaf[end:], bits, e)
		to += end
	} else {
		to, _, _ = searchScored(leaf[:p.at], bits, e)
	}
	if to == 0 || to == len(leaf) {
		return false
	}
	var space [orderedLeafMax]byte
	item := space[:copy(space[:], leaf[p.at:end])]
	binary.LittleEndian.PutUint64(item, bits)
	if to > p.at {
		copy(leaf[p.at:], leaf[end:to])
		to -= len(item)
	} else {
		copy(leaf[to+len(item):], leaf[to:p.at])
	}
	copy(leaf[to:], item)
	return true
}
