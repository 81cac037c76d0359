package object

import "hyperkv/shard/ds"

// A Relocation moves the nodes and leaves of one collection out of the slabs that their arena
// vacates, step by step. The collection may change between two steps; what is missed then stays
// where it is. It must have no Past and no Twin, which know leaves by their places.
type Relocation struct {
	tree  int    // which one is at work
	rank  int    // of the element to go on with
	marks *Marks // for the next step
}

// Mark makes the next Step tell Marks what it moves; nil is none. It has to come before each Step for
// a collection that has some.
func (r *Relocation) Mark(m *Marks) { r.marks = m }

// nestedBytesMax is up to which size a tree with inner trees is moved. Their leaves refer to each
// other, so they are moved in one step.
const nestedBytesMax = 256 << 10

// Step looks at about budget leaves, and returns what is left of the budget. When the collection
// is done, the Relocation is ready for the next.
func (r *Relocation) Step(t Type, e Encoding, root []byte, nodes *ds.Arena, budget int) (left int, done bool) {
	marks := r.marks
	r.marks = nil
	for ; r.tree < treesOf(t, e); r.tree, r.rank = r.tree+1, 0 {
		state := root[r.tree*TreeStateBytes:]
		tree := LoadTree(nodes, state)
		if leaves := leavesOf(t, r.tree); leaves.nests() {
			if tree.bytesNested(leaves) > nestedBytesMax {
				budget -= tree.count
			} else {
				budget -= tree.relocateNested(leaves, marks)
				tree.Save(state)
			}
			continue
		}
		for r.rank < tree.count {
			if budget <= 0 {
				return 0, false
			}
			c, offset := tree.AtRank(r.rank)
			leaves, elements := c.relocate(marks)
			tree.Save(state)
			budget, r.rank = budget-leaves, r.rank-offset+elements
		}
	}
	*r = Relocation{}
	return budget, true
}

// relocate moves the nodes on the cursor's path, and the leaves from the cursor's to the end of
// their node. It returns how many leaves those are, and how many elements they have.
func (c *Cursor) relocate(m *Marks) (leaves, elements int) {
	t := c.tree
	for level := range t.depth {
		if ref := c.path[level].node; t.arena.Leaving(ref) {
			c.replace(level, t.relocated(ref, nodeBytes(t.node(ref).room()), m))
		}
	}
	last := c.path[t.depth-1]
	branches := t.node(last.node).all()[last.index:]
	for i := range branches {
		b := &branches[i]
		if !isAbsent(b.child) && t.arena.Leaving(b.child) {
			b.child = t.relocated(b.child, t.arena.Room(b.child), m)
		}
		elements += int(b.count)
	}
	return len(branches), elements
}

// relocated is where a node or leaf of so many bytes is moved to.
func (t *Tree) relocated(ref ds.Ref, bytes int, m *Marks) ds.Ref {
	to := t.arena.Relocate(ref, bytes)
	if m != nil {
		m.move(ref, to)
	}
	return to
}

// relocate moves all of a tree, and returns how many leaves it has.
func (t *Tree) relocate(m *Marks) (leaves int) {
	for rank := 0; rank < t.count; {
		c, _ := t.AtRank(rank)
		n, elements := c.relocate(m)
		leaves, rank = leaves+n, rank+elements
	}
	return leaves
}
