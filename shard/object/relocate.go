package object

import "hyperkv/shard/ds"

// A Relocation moves the nodes and leaves of one collection out of the slabs that their arena
// vacates, step by step. The collection may change between two steps; what is missed then stays
// where it is. It must have no Past and no Twin, which know leaves by their places.
type Relocation struct {
	tree int // which one is at work
	rank int // of the element to go on with
}

// groupsBytesMax is up to which size the groups of a stream are moved. Their leaves refer to each
// other, so they are copied in one step.
const groupsBytesMax = 256 << 10

// Step looks at about budget leaves, and returns what is left of the budget. When the collection
// is done, the Relocation is ready for the next.
func (r *Relocation) Step(t Type, e Encoding, root []byte, nodes *ds.Arena, budget int) (left int, done bool) {
	for ; r.tree < treesOf(t, e); r.tree, r.rank = r.tree+1, 0 {
		state := root[r.tree*TreeStateBytes:]
		tree := LoadTree(nodes, state)
		if t == Stream && r.tree == streamTrees-1 {
			budget -= relocateGroups(&tree, root)
			continue
		}
		for r.rank < tree.count {
			if budget <= 0 {
				return 0, false
			}
			c, offset := tree.AtRank(r.rank)
			leaves, elements := c.relocate()
			tree.Save(state)
			budget, r.rank = budget-leaves, r.rank-offset+elements
		}
	}
	*r = Relocation{}
	return budget, true
}

// relocate moves the nodes on the cursor's path, and the leaves from the cursor's to the end of
// their node. It returns how many leaves those are, and how many elements they have.
func (c *Cursor) relocate() (leaves, elements int) {
	t := c.tree
	for level := range t.depth {
		if ref := c.path[level].node; t.arena.Leaving(ref) {
			c.replace(level, t.arena.Relocate(ref, nodeBytes(t.node(ref).room())))
		}
	}
	last := c.path[t.depth-1]
	branches := t.node(last.node).all()[last.index:]
	for i := range branches {
		b := &branches[i]
		if t.arena.Leaving(b.child) {
			b.child = t.arena.Relocate(b.child, t.arena.Room(b.child))
		}
		elements += int(b.count)
	}
	return len(branches), elements
}

// relocateGroups replaces the groups of a stream by a copy, and returns about how many leaves that were.
func relocateGroups(groups *Tree, root []byte) (leaves int) {
	if groups.depth == 0 || groups.bytes+groupsBytes(groups) > groupsBytesMax {
		return groups.count
	}
	copyTree(Stream, streamTrees-1, root, groups.arena, groups.arena)
	return groupsBytesMax - freeGroups(groups, groupsBytesMax) // a leaf has more than one byte
}
