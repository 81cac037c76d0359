package object

import (
	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
)

// An ordered leaf is a leaf of a large hash, set or sorted set: a run of items in the order
// of their tree, with nothing between them.
//
//	item │ item │ item …      up to orderedLeafMax bytes; an item that is longer is alone
//
// How such leaves grow, split, shrink and merge is here, for all of them. What an item is, and
// how one is looked for, is up to the collection: a search that is told by functions how to
// read items calls them for each one that it passes, and then a look-up in a hash takes 6 %
// more instructions.
//
// Leaves of lists are another thing: they are found by position, and have room at both ends.

const (
	// orderedLeafMax is what a leaf with its header can have in the largest of the finest
	// size classes.
	orderedLeafMax    = 512 - leafHeader
	orderedLeafLow    = orderedLeafMax / 4 // a leaf with less is merged if it fits a neighbour
	orderedLeafMerged = orderedLeafMax * 3 / 4
)

// An itemFormat tells how to read the item that p begins with.
type itemFormat struct {
	size func(p []byte) int
	key  func(p []byte) Key // of a leaf that begins with this item
}

// makeRoom makes room for an item at a place in the cursor's leaf, and returns it, to be
// written by the caller. It takes the place of old bytes: none, or those of one item with the
// same key. The cursor is no longer valid; that of an empty tree need not be.
func (t *Tree) makeRoom(c *Cursor, at, old, size int, key Key, f *itemFormat) []byte {
	if t.depth == 0 {
		leaf := t.NewLeaf(size, 0)
		t.Append(leaf, key, 1)
		return t.Leaf(leaf)
	}
	b := c.branch()
	leaf, count := t.Leaf(b.child), int(b.count)
	if old == size {
		return leaf[at : at+size]
	}
	if old == 0 {
		count++
	}
	if len(leaf)-old+size > orderedLeafMax && count > 1 {
		return t.split(c, at, old, size, key, f)
	}
	if at > 0 {
		key = b.key
	}
	ref, room := t.Splice(b.child, at, old, size)
	c.Set(ref, key, count)
	return room
}

// split is makeRoom for a leaf that gets too long.
func (t *Tree) split(c *Cursor, at, old, size int, key Key, f *itemFormat) (room []byte) {
	ref, count := c.Leaf(), c.Count()
	leaf := t.Leaf(ref)
	if old == 0 {
		alone := size > orderedLeafMax || len(leaf) > orderedLeafMax
		switch {
		case at == len(leaf) && (alone || isLast(c)):
			// What comes in order leaves full leaves behind.
			fresh := t.NewLeaf(size, 0)
			c.InsertAfter(fresh, key, 1)
			return t.Leaf(fresh)
		case at == 0 && alone:
			fresh, behind := t.NewLeaf(size, 0), c.Key()
			c.Set(fresh, key, 1)
			c.InsertAfter(ref, behind, count)
			return t.Leaf(fresh)
		}
		count++
	}
	// All parts are made anew, without room to spare: the old leaf has much more than they need.
	placed := 0
	add := func(before []byte, size int, behind []byte, items int) {
		if items == 0 {
			return
		}
		fresh := t.NewLeaf(len(before)+size+len(behind), 0)
		leaf := t.Leaf(fresh)
		longcopy.Copy(leaf[longcopy.Copy(leaf, before)+size:], behind)
		begin := key
		if len(before) > 0 {
			begin = f.key(leaf)
		}
		if size > 0 {
			room = leaf[len(before) : len(before)+size]
		}
		if placed == 0 {
			c.Set(fresh, begin, items)
		} else {
			c.InsertAfter(fresh, begin, items)
		}
		placed += items
	}
	before, behind := leaf[:at], leaf[at+old:]
	switch cut, items := f.middle(before, size, behind); {
	case max(cut, at+size+len(behind)-cut) > orderedLeafMax: // two leaves are not enough
		add(before, 0, nil, f.count(before))
		add(nil, size, nil, 1)
		add(behind, 0, nil, count-placed)
	case cut <= at:
		add(before[:cut], 0, nil, items)
		add(before[cut:], size, behind, count-items)
	default:
		cut -= at + size
		add(before, size, behind[:cut], items)
		add(behind[cut:], 0, nil, count-items)
	}
	t.FreeLeaf(ref)
	return room
}

// middle is the border between items that is next to the middle of a run, of which one with a
// size is not written yet, and how many items there are before it: at least one.
func (f *itemFormat) middle(before []byte, size int, behind []byte) (cut, items int) {
	half := (len(before) + size + len(behind)) / 2
	for cut < half {
		next := size
		if cut < len(before) {
			next = f.size(before[cut:])
		} else if cut > len(before) {
			next = f.size(behind[cut-len(before)-size:])
		}
		if items > 0 && cut+next-half > half-cut {
			break
		}
		cut += next
		items++
	}
	return cut, items
}

// count is how many items a run has.
func (f *itemFormat) count(run []byte) (items int) {
	for len(run) > 0 {
		run = run[f.size(run):]
		items++
	}
	return items
}

// isLast tells whether the cursor is at the last leaf.
func isLast(c *Cursor) bool {
	next := *c
	return !next.Next()
}

// removeItems takes a number of items out of the cursor's leaf, which is merged with a
// neighbour when little is left. The cursor is no longer valid.
func (t *Tree) removeItems(c *Cursor, at, size, count int, f *itemFormat) {
	if count == c.Count() {
		t.FreeLeaf(c.Leaf())
		c.Remove()
		return
	}
	if left := t.shorten(c, at, size, count, f); left < orderedLeafLow {
		t.mergeSmall(c)
	}
}

// shorten is removeItems for a leaf that keeps others, and is not merged: the cursor
// stays valid. It returns how many bytes are left.
func (t *Tree) shorten(c *Cursor, at, size, count int, f *itemFormat) (left int) {
	b := c.branch()
	ref, _ := t.Splice(b.child, at, size, 0)
	key, leaf := b.key, t.Leaf(ref)
	if at == 0 {
		key = f.key(leaf)
	}
	c.Set(ref, key, int(b.count)-count)
	return len(leaf)
}

// mergeSmall merges the cursor's leaf with a neighbour if little is left of it. The
// cursor is no longer valid.
func (t *Tree) mergeSmall(c *Cursor) {
	if left, right, ok := t.mergeable(c); ok {
		t.mergeLeaves(&left, &right)
	}
}

// mergeable is the cursor's leaf and the neighbour that it is to be merged with, if little
// is left of it and there is such a neighbour in memory.
func (t *Tree) mergeable(c *Cursor) (left, right Cursor, ok bool) {
	size := len(t.Leaf(c.Leaf()))
	if size >= orderedLeafLow {
		return left, right, false
	}
	if right = *c; right.Next() && !isAbsent(right.Leaf()) && size+len(t.Leaf(right.Leaf())) <= orderedLeafMerged {
		return *c, right, true
	}
	left, right = *c, *c
	ok = left.Prev() && !isAbsent(left.Leaf()) && size+len(t.Leaf(left.Leaf())) <= orderedLeafMerged
	return left, right, ok
}

// mergeLeaves moves the items of a leaf to the end of the leaf before it.
func (t *Tree) mergeLeaves(left, right *Cursor) {
	from := right.Leaf()
	used, size := len(t.Leaf(left.Leaf())), len(t.Leaf(from))
	leaf, gap := t.Splice(left.Leaf(), used, 0, size)
	longcopy.Copy(gap, t.Leaf(from))
	left.Set(leaf, left.Key(), left.Count()+right.Count())
	t.FreeLeaf(from)
	right.Remove()
}

// removeRange takes the items from one rank up to another out of the tree, whole nodes as
// they are: see Sever.
func (t *Tree) removeRange(from, to int, f *itemFormat) (gone []Tree) {
	// take removes up to n items from an offset of the cursor's leaf on.
	take := func(c *Cursor, offset, n int) int {
		leaf := t.Leaf(c.Leaf())
		at := 0
		for range offset {
			at += f.size(leaf[at:])
		}
		n = min(n, c.Count()-offset)
		end := at
		for range n {
			end += f.size(leaf[end:])
		}
		t.shorten(c, at, end-at, n, f)
		return n
	}
	if c, offset := t.AtRank(from); offset > 0 {
		to -= take(&c, offset, to-from)
	}
	if from < to && to < t.count {
		if c, offset := t.AtRank(to); offset > 0 {
			to -= take(&c, 0, offset)
		}
	}
	gone, _ = t.Sever(from, to)
	for _, at := range [2]int{from, from - 1} {
		if at >= 0 && at < t.count {
			c, _ := t.AtRank(at)
			t.mergeSmall(&c)
		}
	}
	return gone
}

// filterItems goes through all leaves in their order. keep removes items from a leaf, which has
// a number of them, by moving those that stay together at its beginning, and returns how many
// bytes and how many items these are. Small neighbours become one.
func (t *Tree) filterItems(keep func(leaf []byte, count int) (left, items int), f *itemFormat) {
	old := *t
	*t = Tree{arena: old.arena, bytes: old.bytes, hold: old.hold} // its leaves are here, and its nodes to be freed
	var last ds.Ref                                               // not in the tree yet: the next one may join it
	count := 0
	for c := old.First(); c.Valid(); c.Next() {
		ref := c.Leaf()
		leaf := t.Leaf(ref)
		left, items := keep(leaf, c.Count())
		switch {
		case items == 0:
			t.FreeLeaf(ref)
			continue
		case count > 0 && len(t.Leaf(last))+left <= orderedLeafMerged:
			joined, gap := t.Splice(last, len(t.Leaf(last)), 0, left)
			longcopy.Copy(gap, leaf)
			t.FreeLeaf(ref)
			last = joined
			count += items
			continue
		case count > 0:
			t.Append(last, f.key(t.Leaf(last)), count)
		}
		if left < len(leaf) {
			ref, _ = t.Splice(ref, left, len(leaf)-left, 0)
		}
		last, count = ref, items
	}
	if count > 0 {
		t.Append(last, f.key(t.Leaf(last)), count)
	}
	t.freeNodes(&old, old.root, 0)
}

// A leafBuilder adds items that come in order to the end of a tree, which gets full leaves.
// What was added is there after flush.
type leafBuilder struct {
	tree   *Tree
	format *itemFormat
	items  [orderedLeafMax]byte // of the next leaf, unless it is long
	used   int                  // bytes
	count  int                  // items
	long   ds.Ref               // the next leaf, of one item
}

// room is where the next item is to be written.
func (b *leafBuilder) room(size int) []byte {
	if b.count > 0 && b.used+size > len(b.items) {
		b.flush()
	}
	b.used += size
	b.count++
	if size > len(b.items) {
		b.long = b.tree.NewLeaf(size, 0)
		return b.tree.Leaf(b.long)
	}
	return b.items[b.used-size : b.used]
}

func (b *leafBuilder) flush() {
	if b.count == 0 {
		return
	}
	t, leaf := b.tree, b.long
	if leaf == 0 {
		leaf = t.NewLeaf(b.used, 0)
		copy(t.Leaf(leaf), b.items[:])
	}
	t.Append(leaf, b.format.key(t.Leaf(leaf)), b.count)
	b.used, b.count, b.long = 0, 0, 0
}

// check walks the leaves of a tree, passes each item to visit, and panics on a broken
// invariant; for tests.
func (f *itemFormat) check(t *Tree, visit func(p []byte)) {
	t.check(func(ref ds.Ref, key Key, count int) {
		leaf := t.Leaf(ref)
		invariant.Assert(f.key(leaf) == key, "a leaf has another key than its first item")
		invariant.Assert(len(leaf) <= orderedLeafMax || count == 1, "a leaf is too long")
		invariant.Assert(f.count(leaf) == count, "a leaf counts wrongly")
		for ; len(leaf) > 0; leaf = leaf[f.size(leaf):] {
			visit(leaf)
		}
	})
}
