package object

import (
	"cmp"
	"slices"

	"hyperkv/shard/ds"
)

// A leaf may begin with the states of further trees, its inner trees. The groups of a stream do:
//
//	groups ──► leaf of a group ─┬─► pending entries
//	                            ├─► consumers by name ──► leaf of a consumer ──► its pending entries
//	                            └─► consumers by number ──────┘                  (an index)
//
// An index is one more tree over the leaves of the last inner tree. It is rebuilt whenever those leaves are copied
// or loaded. It owns its nodes, and the leaves of a claim queue (stream_queue.go), which a rebuilt index lacks.
//
// The table leafLayouts describes this, and the functions below follow the table wherever a whole tree is measured,
// freed, copied or moved. stored.go and marks.go follow it too.

// A leafKind says what has to be known of the leaves of a tree to copy and store them. The numbers are part of the
// format on disk.
type leafKind uint8

const (
	opaqueLeaves   leafKind = iota // nothing
	listLeaves                     // they may have a gap before their entries
	groupLeaves                    // they begin with the states of trees
	consumerLeaves                 // and so do these
	summaryLeaves                  // they describe the elements of another tree, and count those
)

// A leafLayout describes the leaves of one kind.
type leafLayout struct {
	// inner has the kind of leaves of each inner tree, in the order of their states.
	inner []leafKind
	// indexKey is the key of a leaf in the index, whose state follows those of the inner trees; nil without an index.
	indexKey func(leaf []byte) Key
	// bytesMin is the least length of a leaf that has inner trees. Such a leaf is one element.
	bytesMin int
}

var leafLayouts = [...]leafLayout{
	groupLeaves:    {inner: []leafKind{opaqueLeaves, consumerLeaves}, indexKey: numberKey, bytesMin: groupNameAt},
	consumerLeaves: {inner: []leafKind{opaqueLeaves}, bytesMin: consumerNameAt},
	summaryLeaves:  {},
}

// innerTreesMax bounds the inner trees of a leaf.
const innerTreesMax = 2

func (k leafKind) inner() []leafKind { return leafLayouts[k].inner }

// nests reports whether leaves of this kind have inner trees.
func (k leafKind) nests() bool { return len(k.inner()) > 0 }

// indexState is the state of the index within a leaf, nil if leaves of this kind have none.
func (k leafKind) indexState(leaf []byte) []byte {
	if leafLayouts[k].indexKey == nil {
		return nil
	}
	return leaf[len(k.inner())*TreeStateBytes:][:TreeStateBytes]
}

// indexed is the inner tree of a leaf whose leaves the index has too.
func (k leafKind) indexed(arena *ds.Arena, leaf []byte) Tree {
	return LoadTree(arena, leaf[(len(k.inner())-1)*TreeStateBytes:])
}

// eachNesting calls f with each leaf of the tree, if its leaves have inner trees.
func (t *Tree) eachNesting(k leafKind, f func(leaf []byte)) {
	if k.nests() {
		eachLeaf(t, func(ref ds.Ref) { f(t.Leaf(ref)) })
	}
}

// bytesNested is what the tree occupies together with its inner trees.
func (t *Tree) bytesNested(k leafKind) int {
	var inner Tree // not within the loop, where the recursion would move it to the heap
	bytes := t.bytes
	t.eachNesting(k, func(leaf []byte) {
		for i, leaves := range k.inner() {
			inner = LoadTree(t.arena, leaf[i*TreeStateBytes:])
			bytes += inner.bytesNested(leaves)
		}
		if state := k.indexState(leaf); state != nil {
			bytes += TreeBytes(state)
		}
	})
	return bytes
}

// freeNested frees up to budget leaves of the tree and of its inner trees, and returns the rest of the budget. It is
// for a tree that nobody uses any more.
func (t *Tree) freeNested(k leafKind, budget int) int {
	if !k.nests() {
		return t.freeSome(budget)
	}
	var inner Tree
	for t.depth > 0 && budget > 0 {
		c := t.Last()
		keepLeaf(t.arena, c.Leaf()) // a tree that is freed has no Hold
		leaf := t.Leaf(c.Leaf())
		if state := k.indexState(leaf); state != nil {
			index := LoadTree(t.arena, state)
			for ; index.depth > 0 && budget > 0; budget-- {
				last := index.Last()
				if last.Key().Hi >= queueHead {
					index.FreeLeaf(last.Leaf())
				}
				last.Remove()
			}
			index.Save(state)
		}
		for i, leaves := range k.inner() {
			state := leaf[i*TreeStateBytes:]
			inner = LoadTree(t.arena, state)
			budget = inner.freeNested(leaves, budget)
			inner.Save(state)
		}
		if budget > 0 { // so all of the leaf's trees are gone
			t.FreeSome(1)
			budget--
		}
	}
	return budget
}

// copyTree makes a state, which was copied byte by byte, lead to a copy of its tree and of the inner trees.
func copyTree(state []byte, k leafKind, to, from *ds.Arena) {
	old, fresh := LoadTree(from, state), Tree{arena: to}
	fresh.CopyFrom(&old)
	fresh.Save(state)
	fresh.eachNesting(k, func(leaf []byte) {
		for i, leaves := range k.inner() {
			copyTree(leaf[i*TreeStateBytes:], leaves, to, from)
		}
		k.buildIndex(to, leaf)
	})
}

// buildIndexes gives each leaf of a tree that was loaded, and of its inner trees, its index.
func (t *Tree) buildIndexes(k leafKind) {
	if !k.nests() {
		return
	}
	var inner Tree
	t.eachNesting(k, func(leaf []byte) {
		for i, leaves := range k.inner() {
			inner = LoadTree(t.arena, leaf[i*TreeStateBytes:])
			inner.buildIndexes(leaves)
		}
		k.buildIndex(t.arena, leaf)
	})
}

// buildIndex gives a leaf a new index, if its kind has one. The state that it replaces belongs to another leaf, or is empty.
func (k leafKind) buildIndex(arena *ds.Arena, leaf []byte) {
	state := k.indexState(leaf)
	if state == nil {
		return
	}
	indexed := k.indexed(arena, leaf)
	all := make([]branch, 0, indexed.count)
	eachLeaf(&indexed, func(ref ds.Ref) {
		all = append(all, branch{key: leafLayouts[k].indexKey(indexed.Leaf(ref)), child: ref})
	})
	slices.SortFunc(all, func(a, b branch) int { return cmp.Or(cmp.Compare(a.key.Hi, b.key.Hi), cmp.Compare(a.key.Lo, b.key.Lo)) })
	index := Tree{arena: arena}
	for _, b := range all {
		index.Append(b.child, b.key, 1)
	}
	index.Save(state)
}

// relocateNested moves all of the tree and of its inner trees in one step, and returns how many leaves they have.
func (t *Tree) relocateNested(k leafKind, m *Marks) (leaves int) {
	var inner Tree
	leaves = t.relocate(m)
	t.eachNesting(k, func(leaf []byte) {
		for i, kind := range k.inner() {
			state := leaf[i*TreeStateBytes:]
			inner = LoadTree(t.arena, state)
			leaves += inner.relocateNested(kind, m)
			inner.Save(state)
		}
		if state := k.indexState(leaf); state != nil {
			index, indexed := LoadTree(t.arena, state), k.indexed(t.arena, leaf)
			eachLeaf(&indexed, func(ref ds.Ref) {
				c := index.Seek(leafLayouts[k].indexKey(indexed.Leaf(ref)), nil)
				c.branch().child = ref
			})
			index.relocate(nil) // the indexed leaves have moved, and the rest is not stored
			index.Save(state)
		}
	})
	return leaves
}

// copyNesting returns the Past's copy of a tree whose leaves have inner trees. The copy has leaves of its own, whose
// inner trees are as copyNodes makes them. A reader goes without the index, and without trees that lie deeper.
func (p *Past) copyNesting(t *Tree, k leafKind) Tree {
	fresh := Tree{arena: p.arena}
	fresh.CopyFrom(t)
	fresh.eachNesting(k, func(leaf []byte) {
		for i := range k.inner() {
			state := leaf[i*TreeStateBytes:]
			inner := LoadTree(p.arena, state)
			inner = p.copyNodes(&inner)
			inner.Save(state)
		}
		clear(k.indexState(leaf))
	})
	return fresh
}

// eachLeaf calls f with the leaves of a tree.
func eachLeaf(t *Tree, f func(ref ds.Ref)) {
	if t.depth == 0 {
		return
	}
	for c := t.First(); ; {
		f(c.Leaf())
		if !c.Next() {
			return
		}
	}
}
