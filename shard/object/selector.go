package object

import (
	"math"
	"slices"

	"hyperkv/shard/ds"
)

// A Selector pages in the leaves of a hash, set or sorted set that a command is going to use. That is no change of the
// collection, and may end at any leaf. Views of the collection are to be opened afterwards.
//
// A command can read a leaf that was not selected: Tree.Leaf asks the Pager. But from its first change on, a command must
// meet resident leaves only. These rules make sure of that:
//
//  1. Change selects every leaf that may have a member. If the member may be the first of its leaf, Change also selects the
//     leaves on both sides, because a later search ends in one of them once the leaf begins elsewhere or has gone.
//  2. No leaf is merged with an absent one.
//  3. A search among equal keys passes over absent leaves (seekAmongResident).
//  4. In a hash or set, Change also selects the member's place among the deadlines, by rule 1. A new deadline needs Deadline.
//
// Owned by the shard's turn.
type Selector struct {
	home  PagedHome
	marks *Marks
	dict  dict     // of a hash or set
	zset  ZSetView // of a sorted set
	// elements is the first tree, and hashed the tree that is ordered by the hashes of members.
	elements, hashed *Tree
	all              bool
}

// Unread is the panic of a Pager that does not wait for the disk. A Selector goes on with the steps that do not depend on
// the leaf.
type Unread struct{}

const (
	// fewLeaves may always be read one by one. Of more, a 1/wholeShare of the absent leaves costs about as much as all of them
	// in a row.
	fewLeaves  = 64
	wholeShare = 4
)

// Select lets choose page in leaves of a hash, set or sorted set. It reports whether the command needs so many that the
// caller is to page in all.
func (m *Marks) Select(t Type, h PagedHome, choose func(*Selector)) (all bool) {
	s := &Selector{home: h, marks: m}
	if t == ZSet {
		s.zset = ZSetOf(h, nil)
		s.elements, s.hashed = &s.zset.byScore, &s.zset.byMember
	} else {
		s.dict.load(h, t == Hash)
		s.elements, s.hashed = &s.dict.members, &s.dict.members
	}
	s.try(func() { choose(s) })
	return s.all
}

// try runs a step, which ends at a leaf that is Unread.
func (s *Selector) try(step func()) {
	defer func() {
		if thrown := recover(); thrown != nil && thrown != (Unread{}) {
			panic(thrown)
		}
	}()
	if !s.all {
		step()
	}
}

// expect is told about how many leaves the command needs.
func (s *Selector) expect(leaves int) {
	s.all = s.all || leaves > max(fewLeaves, s.marks.absent/wholeShare)
}

// pageIn reads nothing ahead: leaves are selected anywhere in a tree, so a resident neighbour says nothing about the next.
func (s *Selector) pageIn(c *Cursor) {
	if !c.Valid() || !isAbsent(c.Leaf()) {
		return
	}
	s.try(func() {
		spare, body, _ := c.readAlone(s.home.Pager(), opaqueLeaves, LeafScanned)
		c.install(s.marks, opaqueLeaves, spare, body)
		if root := s.home.Root(); c.tree == s.elements {
			c.tree.Save(root)
		} else {
			c.tree.Save(root[TreeStateBytes:])
		}
	})
}

// Len is how many members the collection has.
func (s *Selector) Len() int { return s.elements.count }

// ZSet is a view for reading, if the collection is a sorted set.
func (s *Selector) ZSet() *ZSetView { return &s.zset }

// All says that the command needs all leaves.
func (s *Selector) All() { s.all = true }

// Random selects nothing for a command that is going to draw so many members, unless those are many.
func (s *Selector) Random(count int64) { s.all = s.all || count > fewLeaves || count < -fewLeaves }

// Read selects the leaves in which members are looked up. The members are a step apart.
func (s *Selector) Read(members [][]byte, step int) { s.members(members, step, false) }

// Change is Read for members that may be added, changed or removed. A new score in a sorted set also needs Place.
func (s *Selector) Change(members [][]byte, step int) { s.members(members, step, true) }

func (s *Selector) members(members [][]byte, step int, change bool) {
	s.expect(len(members) / step)
	for i := 0; i < len(members); i += step {
		s.try(func() {
			if s.elements != s.hashed {
				s.scored(members[i], change)
			} else if hash := memberHash(members[i]); change {
				s.hash(hash, true)
				if s.dict.deadlines.depth > 0 {
					_, at, _ := s.dict.get(members[i])
					s.deadline(at, hash, true)
				}
			} else {
				c := Cursor{tree: s.hashed}
				s.dict.descend(hash, ElementOf(members[i]), &c)
				s.pageIn(&c)
			}
		})
	}
}

// hash selects the leaves that may have items with a hash.
func (s *Selector) hash(hash uint32, change bool) {
	c := Cursor{tree: s.hashed}
	c.seekHash(uint64(hash))
	for {
		s.pageIn(&c)
		begins := c.Key().Hi == uint64(hash)
		if !c.Next() || c.Key().Hi != uint64(hash) && !(begins && change) {
			return
		}
	}
}

// Deadline selects the leaves in which members of a hash or set, a step apart, are going to have a deadline.
func (s *Selector) Deadline(members [][]byte, step int, at int64) {
	for i := 0; i < len(members); i += step {
		s.deadline(at, memberHash(members[i]), false)
	}
}

// LatestDeadline selects the leaf that Deadline needs most often, for a command whose deadline is not known yet.
func (s *Selector) LatestDeadline() { s.deadline(MemberDeadlineMax, math.MaxUint32, false) }

// deadline selects the leaf in which the deadline of a hash is, or would be. at may be 0.
func (s *Selector) deadline(at int64, hash uint32, removes bool) {
	t, due := &s.dict.deadlines, Key{uint64(at), uint64(hash)}
	if at == 0 || t.depth == 0 {
		return
	}
	c := t.Seek(due, nil)
	if s.pageIn(&c); !removes || c.Key() != due {
		return
	}
	if next := c; next.Next() {
		s.pageIn(&next)
	}
	for c.Key() == due && c.Prev() {
		s.pageIn(&c)
	}
}

// Due is Change for the members of a hash or set whose time has come: for the first so many, or with 0 for all.
func (s *Selector) Due(now int64, most int) {
	t := &s.dict.deadlines
	if at := s.dict.earliest(); at == 0 || at > now {
		return
	}
	if most == 0 {
		last := t.Seek(Key{Hi: uint64(now) + 1}, nil)
		s.expect(last.Rank())
		most = t.count
	}
	for c := t.First(); c.Valid() && c.Key().Hi <= uint64(now) && most > 0 && !s.all; c.Next() {
		s.pageIn(&c)
		s.try(func() {
			for item := range slices.Chunk(t.Leaf(c.Leaf())[:min(c.Count(), most)*dueBytes], dueBytes) {
				if due := dueAt(item); due.Hi <= uint64(now) {
					s.hash(uint32(due.Lo), true)
					s.deadline(int64(due.Hi), uint32(due.Lo), true)
				}
			}
		})
		most -= c.Count()
	}
}

// scored selects the leaves of a member in both trees of a sorted set.
func (s *Selector) scored(member []byte, change bool) {
	s.hash(memberHash(member), change)
	var p scoredPlace
	p.leaf.tree, p.entry.tree = s.elements, s.hashed
	if !s.zset.find(&p, member) {
		return
	}
	if s.pageIn(&p.leaf); change && p.index == 0 {
		for _, by := range [...]int{-1, 1} {
			beside := p.leaf
			beside.move(s.elements.depth-1, by)
			s.pageIn(&beside)
		}
	}
}

// Place selects the leaf in which a member of a sorted set will be with a score. With adds, that is added to the member's score.
func (s *Selector) Place(member []byte, score float64, adds bool) {
	s.try(func() {
		if adds {
			was, _ := s.zset.Score(member)
			score += was
		}
		c := Cursor{tree: s.elements}
		c.seekScored(orderedBits(score+0), member, ElementOf(member))
		s.pageIn(&c)
	})
}

// Ranks selects the leaves with the members from one rank to another. Ranks that no member has are left out.
func (s *Selector) Ranks(from, to int) {
	absent := 0
	s.eachLeaf(from, to, func(c *Cursor) {
		if isAbsent(c.Leaf()) {
			absent++
			s.expect(absent)
		}
	})
	s.eachLeaf(from, to, s.pageIn)
}

func (s *Selector) eachLeaf(from, to int, visit func(*Cursor)) {
	if from, to = max(from, 0), min(to, s.Len()-1); from > to {
		return
	}
	c, offset := s.elements.AtRank(from)
	for from -= offset; from <= to && !s.all; c.Next() {
		visit(&c)
		from += c.Count()
	}
}

// Remove is Ranks for members that are removed by their ranks.
func (s *Selector) Remove(from, to int) {
	s.expect(to + 1 - from)
	if s.Ranks(from, to); s.elements != s.hashed {
		s.try(func() { s.zset.eachHash(from, to+1, func(hash uint32, _ uint64) { s.hash(hash, true) }) })
		return
	}
	for rank := max(from, 0); rank <= min(to, s.Len()-1) && s.dict.deadlines.depth > 0 && !s.all; rank++ {
		s.try(func() {
			c, at := s.dict.place(rank)
			it, _ := s.dict.unpack(s.elements.Leaf(c.Leaf())[at:])
			s.deadline(it.deadline, it.hash, true)
		})
	}
}

// Scan selects the leaves of one step of a scan through a hash or set.
func (s *Selector) Scan(cursor uint64, count int) {
	c := s.hashed.Seek(Key{Hi: cursor}, func(ds.Ref) int { return 1 })
	from := c.Rank()
	s.Ranks(from, from+c.Count()+min(count, s.Len()))
}

// changesPaged reports whether the command has begun to change a collection with absent leaves.
func (t *Tree) changesPaged() bool { return t.paged() && t.hold.marks != nil }

// seekAmongResident is seekScored where the leaf that is sought is known to be resident. It reads no other.
func (c *Cursor) seekAmongResident(key Key, member Element) {
	if c.seek(key, nil); c.Key() != key {
		return
	}
	high := c.Rank() + c.Count()
	c.seek(key, func(ds.Ref) int { return 1 })
	for low := c.Rank() + c.Count(); low < high; {
		probe, offset := c.tree.AtRank((low + high) / 2)
		begin := (low+high)/2 - offset
		rank := begin
		for ; rank < high && isAbsent(probe.Leaf()); probe.Next() {
			rank += probe.Count()
		}
		if rank < high && compareFirst(c.tree.Leaf(probe.Leaf()), member) <= 0 {
			c.path, low = probe.path, rank+probe.Count()
		} else {
			high = begin
		}
	}
}
