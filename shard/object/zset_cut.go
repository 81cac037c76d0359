package object

const (
	// reindexShare is which part of a large sorted set has to go at once for the tree
	// by member to be made anew: that reads all of it, in its order, where each member
	// that is looked for costs as much as that does for a hundred.
	reindexShare = 64
	// restShare is which part may stay for those that stay to be looked at instead.
	restShare = 16
)

// removeFew removes a number of members from a rank on, each from the tree by member.
func (z *ZSetView) removeFew(from, left int) {
	var scratch [20]byte
	for left > 0 {
		c, offset := z.byScore.AtRank(from)
		leaf := z.byScore.Leaf(c.Leaf())
		at := 0
		for range offset {
			at += scoredLen(leaf[at:])
		}
		end, count := at, min(left, c.Count()-offset)
		for range count {
			member, size := Unpack(leaf[end+scoreBytes:])
			z.byMember.forget(memberHash(member.Bytes(scratch[:0])), scoredBits(leaf[end:]))
			end += scoreBytes + size
		}
		z.byScore.removeItems(&c, at, end-at, count, &zsetByScore)
		left -= count
	}
	z.save()
}

// removeMany removes the members with the ranks from one up to another, that one
// excluded: whole nodes from the tree by score, and in one passage from that by member.
func (z *ZSetView) removeMany(from, to int) {
	stay := z.Len() - (to - from)
	few := stay < z.Len()/restShare
	if !few {
		z.forgetRange(from, to)
	}
	gone := z.byScore.removeRange(from, to, &zsetByScore)
	if few {
		gone = append(gone, z.byMember)
		z.byMember = Tree{arena: z.byMember.arena, hold: z.byMember.hold}
		entries := make([]zsetEntry, 0, stay)
		z.eachHash(0, stay, func(hash uint32, bits uint64) {
			entries = append(entries, zsetEntry{bits: bits, hash: hash})
		})
		z.index(&ZSetBuilder{entries: entries})
	}
	z.save()
	leave(z.home, gone...)
}

// eachHash visits the hashes and scores of the members from one rank up to another.
func (z *ZSetView) eachHash(from, to int, visit func(hash uint32, bits uint64)) {
	var scratch [20]byte
	z.Range(from, to-1, false, func(member Element, score float64) bool {
		visit(memberHash(member.Bytes(scratch[:0])), orderedBits(score))
		return true
	})
}

// forgetRange removes the members from one rank up to another from the tree by member.
//
// Nearly always the score tells which these are. Only of those that share the first or
// the last score with members that stay does one have to know the hashes.
func (z *ZSetView) forgetRange(from, to int) {
	low, high := z.bitsAt(from), z.bitsAt(to-1)
	lowEnd, highBegin := z.before(scoreOfBits(low), true), z.before(scoreOfBits(high), false)
	var atLow, atHigh doubtful
	if z.before(scoreOfBits(low), false) < from || low == high && lowEnd > to {
		atLow.collect(z, from, min(lowEnd, to))
	}
	if low != high && z.before(scoreOfBits(high), true) > to {
		atHigh.collect(z, highBegin, to)
	}
	z.byMember.filterItems(func(leaf []byte, _ int) (left, items int) {
		for at := 0; at < len(leaf); at += memberItem {
			k := memberKey(leaf[at:])
			gone := k.Lo >= low && k.Lo <= high
			switch {
			case !gone:
			case k.Lo == low:
				gone = atLow.has(uint32(k.Hi))
			case k.Lo == high:
				gone = atHigh.has(uint32(k.Hi))
			}
			if gone {
				continue
			}
			if left < at {
				copy(leaf[left:left+memberItem], leaf[at:])
			}
			left += memberItem
		}
		return left, left / memberItem
	}, &zsetByMember)
}

// bitsAt are the ordered bits of the score at a rank.
func (z *ZSetView) bitsAt(rank int) (bits uint64) {
	c, offset := z.byScore.AtRank(rank)
	leaf := z.byScore.Leaf(c.Leaf())
	for range offset {
		leaf = leaf[scoredLen(leaf):]
	}
	return scoredBits(leaf)
}

// A doubtful is the hashes of those members with one score that go, if others stay;
// without that, all go.
type doubtful struct {
	some   bool
	hashes []uint32 // in order, less those that were asked for
}

func (d *doubtful) collect(z *ZSetView, from, to int) {
	d.some, d.hashes = true, make([]uint32, 0, to-from)
	z.eachHash(from, to, func(hash uint32, _ uint64) { d.hashes = append(d.hashes, hash) })
	sortByHash(d.hashes, func(hash *uint32) uint32 { return *hash })
}

// has tells whether a member with this hash goes, once for each that does. It is asked
// for hashes in their order.
func (d *doubtful) has(hash uint32) bool {
	if !d.some {
		return true
	}
	for len(d.hashes) > 0 && d.hashes[0] < hash {
		d.hashes = d.hashes[1:]
	}
	if len(d.hashes) == 0 || d.hashes[0] > hash {
		return false
	}
	d.hashes = d.hashes[1:]
	return true
}
