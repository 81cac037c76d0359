package object

import (
	"math"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// Sever takes the leaves with the elements from one rank up to another, that one
// excluded, out of the tree. Both have to be where a leaf begins, or the end. Nodes
// that have nothing else go as they are, with all that is below them, so that it takes
// a few steps whatever is taken out; but the nodes are read, to measure it.
//
// What is gone is returned as trees that nobody uses any more, for leave, and with it
// how many leaves they have.
func (t *Tree) Sever(from, to int) (gone []Tree, leaves int) {
	invariant.Assert(from >= 0 && from <= to && to <= t.count, "more is taken out of a tree than there is")
	if from == to {
		return nil, 0
	}
	if from == 0 && to == t.count {
		gone = append(gone, *t)
		*t = Tree{arena: t.arena, hold: t.hold}
		_, leaves = gone[0].measure(gone[0].root, 0)
		return gone, leaves
	}
	gone = t.sever(nil, t.root, 0, from, to)
	for i := range gone {
		g := &gone[i]
		bytes, n := g.measure(g.root, 0)
		// The node at the top is new, and was never counted.
		t.bytes -= bytes - t.arena.Occupied(g.root)
		g.bytes = bytes
		t.count -= g.count
		leaves += n
	}
	t.mend(from)
	return gone, leaves
}

// sever is Sever below a node at a level, which keeps some of its elements.
func (t *Tree) sever(gone []Tree, parent ds.Ref, level, from, to int) []Tree {
	t.touch(parent)
	n := t.node(parent)
	all := n.all()
	first, last, elements := 0, 0, 0 // entries that go whole
	begin := 0
	for i := range all {
		b := &all[i]
		end := begin + int(b.count)
		low, high := max(from, begin), min(to, end)
		switch {
		case low >= high:
		case low == begin && high == end:
			if first == last {
				first = i
			}
			last = i + 1
			elements += int(b.count)
		default:
			invariant.Assert(level < t.depth-1, "a tree is cut within a leaf")
			gone = t.sever(gone, b.child, level+1, low-begin, high-begin)
			b.count -= uint32(high - low)
			b.key = t.node(b.child).entry(0).key
		}
		begin = end
	}
	if first == last {
		return gone
	}
	own := Tree{arena: t.arena, depth: t.depth - level, count: elements}
	own.root = own.newNode(last - first)
	top := t.node(own.root)
	top.setCount(last - first)
	copy(top.all(), all[first:last])
	n.setCount(first + copy(all[first:], all[last:]))
	return append(gone, own)
}

// measure is what a node at a level occupies with all below it, and how many leaves
// there are.
func (t *Tree) measure(ref ds.Ref, level int) (bytes, leaves int) {
	bytes = t.arena.Occupied(ref)
	all := t.node(ref).all()
	if level == t.depth-1 {
		for i := range all {
			bytes += t.occupied(all[i].child)
		}
		return bytes, len(all)
	}
	for i := range all {
		below, n := t.measure(all[i].child, level+1)
		bytes += below
		leaves += n
	}
	return bytes, leaves
}

// mend joins nodes that have few entries left on either side of a rank.
func (t *Tree) mend(rank int) {
	t.lower()
	for _, at := range [2]int{rank - 1, rank} {
		for level := t.depth - 1; level > 0 && at >= 0 && at < t.count; level-- {
			c, _ := t.AtRank(at)
			if level < t.depth && t.node(c.path[level].node).count() < fanLow {
				c.merge(level)
			}
		}
	}
}

// lower takes away nodes at the top that lead to one other only.
func (t *Tree) lower() {
	for t.depth > 1 && t.node(t.root).count() == 1 {
		old := t.root
		t.root = t.node(old).entry(0).child
		t.depth--
		t.freeNode(old)
	}
}

// freeNodes frees the nodes of another tree, whose leaves are now in this one.
func (t *Tree) freeNodes(old *Tree, ref ds.Ref, level int) {
	if level == old.depth {
		return
	}
	for _, b := range t.node(ref).all() {
		t.freeNodes(old, b.child, level+1)
	}
	t.freeNode(ref)
}

// A sweepingHome is a Home that frees by and by what a collection has lost at once.
type sweepingHome interface{ Leave(r Remains) }

// leave frees trees that a collection has lost, or leaves them to its home.
func leave(h Home, gone ...Tree) {
	for _, t := range gone {
		leaveRemains(h, Remains{trees: [treesMax]Tree{t}, count: 1})
	}
}

func leaveRemains(h Home, r Remains) {
	for i := range r.trees {
		r.trees[i].hold = nil // it is that of another collection when they are freed
	}
	if hold := h.Hold(); hold != nil && hold.leave(r) {
		return
	}
	budget := leaveLeaves
	sweeping, ok := h.(sweepingHome)
	if !ok {
		budget = math.MaxInt
	}
	if r.Free(budget) {
		sweeping.Leave(r)
	}
}

// leaveLeaves is how much of each tree is freed with the command.
const leaveLeaves = 16
