package object

import (
	"math"

	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
)

// A Twin is a copy of a large collection, in another arena or the same, that is made over many
// slices while the collection goes on changing. It has a double for each node and each leaf:
//
//	root ──► node ──► leaf, leaf, leaf …      the collection
//	           ┊       ┊     ┊
//	         node ──► leaf, leaf              the twin, as far as it has come
//
// What changes after it was doubled is written again, at the latest when the twin is finished. So
// the last step, which nobody may see half done, is as short as the changes since the slice before.
//
// Invariant: a double is like what it is of, or that is in stale or in round. It holds because a
// collection that is followed tells its Hold of each node and leaf that it is about to change, to
// free, or has made. A double has the same room, so it can be written where it is.
//
// A tree with inner trees is left for the last step. Owned by the turns of both shards, and between
// slices by that of the collection.
type Twin struct {
	kind     Type
	encoding Encoding
	from     *ds.Arena
	trees    [treesMax]Tree // of the twin: where they are, and how many bytes they have
	count    int            // of trees that are doubled

	doubles map[ds.Ref]double // by what they are of
	stale   []ds.Ref          // what has changed since it was doubled
	lost    []double          // of what is gone
	spoilt  bool

	left       int // of the budget of a slice
	copied     int // bytes
	copiedMost int // after which the rest is left for the last step

	// A round writes what had changed when it began.
	round  []ds.Ref
	rounds int
}

// A double is a copy of a node or of a leaf.
type double struct {
	ref    ds.Ref
	height uint8 // levels above the leaves
	tree   uint8
	stale  bool
}

const (
	// An object costs as much as copying so many bytes, and so does looking up an entry of a node.
	objectWork, entryWork = 256, 64
	// twinLosses is how many bytes a collection may lose at once before beginning anew is simpler.
	twinLosses = 1 << 20
	// twinRounds is how often what has changed is written before the rest is left for the last step.
	// There is a rest only if the collection changes about as fast as it is copied.
	twinRounds = 8
	// twinCopies is how many times as much is copied as the collection had at first before the rest is
	// left for the last step. There is a rest only if it grows about as fast as it is copied.
	twinCopies = 8
)

// NewTwin begins a copy of the collection at h whose nodes are to be in another arena. Until it is
// finished or given up, the Hold of h has to follow it from each first change on.
func NewTwin(t Type, h reading, to *ds.Arena) *Twin {
	w := &Twin{kind: t, encoding: h.Encoding(), from: h.Nodes(), doubles: make(map[ds.Ref]double)}
	w.count = treesOf(t, w.encoding)
	if w.count > 0 && leavesOf(t, w.count-1).nests() {
		w.count--
	}
	for i := range w.trees {
		w.trees[i].arena = to
	}
	w.copiedMost = twinCopies * NodeBytes(t, w.encoding, h.Root(), w.from)
	return w
}

// Fits says that the twin can still become a copy of what is at h.
func (w *Twin) Fits(t Type, e Encoding) bool { return !w.spoilt && w.kind == t && w.encoding == e }

// Objects is how many nodes and leaves the twin has in its arena.
func (w *Twin) Objects() int { return len(w.doubles) + len(w.lost) }

// Bytes is what they occupy.
func (w *Twin) Bytes() (sum int) {
	for i := range w.trees {
		sum += w.trees[i].bytes
	}
	return sum
}

// Copy goes on with the copy until about so many bytes were copied, and tells whether there is
// more to do, besides what changes from now on. root is that of the collection.
func (w *Twin) Copy(root []byte, budget int) (more bool) {
	w.left = budget
	w.forget()
	if w.copied >= w.copiedMost {
		return false
	}
	for i := range w.count {
		t := LoadTree(w.from, root[i*TreeStateBytes:])
		if t.depth > 0 && !w.double(t.root, t.depth, i) {
			return true
		}
	}
	for w.left > 0 {
		if len(w.round) == 0 {
			if len(w.stale) == 0 || w.rounds == twinRounds {
				return false
			}
			w.round, w.stale = w.stale, w.round
			w.rounds++
		}
		w.refresh(&w.round)
	}
	return true
}

// refresh writes what has changed, as far as the budget goes.
func (w *Twin) refresh(changed *[]ds.Ref) {
	for len(*changed) > 0 && w.left > 0 {
		last := len(*changed) - 1
		ref := (*changed)[last]
		if d := w.doubles[ref]; d.stale { // it may be gone
			if !w.doubleBelow(ref, int(d.height), int(d.tree)) {
				return
			}
			d.stale = false
			w.doubles[ref] = d
			w.write(ref, d)
		}
		*changed = (*changed)[:last]
	}
}

// double makes the double of a node or leaf if there is none yet, after those of all that is below.
// It is false if the budget did not go so far.
func (w *Twin) double(ref ds.Ref, height, tree int) (done bool) {
	if _, known := w.doubles[ref]; known {
		return true
	}
	if w.left <= 0 || !w.doubleBelow(ref, height, tree) {
		return false
	}
	t, d := &w.trees[tree], double{height: uint8(height), tree: uint8(tree)}
	if height > 0 {
		d.ref = t.newNode(node{w.from.Slot(ref)}.room())
	} else {
		used, spare := len(leafBytes(w.from, nil, ref)), 0
		if !ds.IsLarge(ref) {
			spare = w.from.Room(ref) - leafHeader - used
		}
		d.ref = t.NewLeaf(used, spare)
	}
	w.doubles[ref] = d
	w.write(ref, d)
	return true
}

// doubleBelow is double for what a node leads to.
func (w *Twin) doubleBelow(ref ds.Ref, height, tree int) (done bool) {
	if height > 0 {
		for _, b := range (node{w.from.Slot(ref)}).all() {
			if !w.double(b.child, height-1, tree) {
				return false
			}
		}
	}
	return true
}

// write makes a double like what it is of. All that is below has doubles.
func (w *Twin) write(ref ds.Ref, d double) {
	t := &w.trees[d.tree]
	if d.height == 0 {
		from := leafBytes(w.from, nil, ref)
		if had := t.arena.Room(d.ref); leafHeader+len(from) > had {
			before := t.arena.Occupied(d.ref)
			grown := t.arena.Resize(d.ref, had, leafHeader+len(from))
			invariant.Assert(grown, "a leaf has more room than its double")
			t.bytes += t.arena.Occupied(d.ref) - before
		}
		t.setUsed(d.ref, len(from))
		longcopy.Copy(t.Leaf(d.ref), from)
		w.left -= objectWork + len(from)
		w.copied += len(from)
		return
	}
	from, to := node{w.from.Slot(ref)}, t.node(d.ref)
	to.setCount(from.count())
	for i, b := range from.all() {
		b.child = w.doubles[b.child].ref
		*to.entry(i) = b
	}
	w.left -= objectWork + entryWork*from.count()
	w.copied += nodeBytes(from.count())
}

// Finish makes the root of a copy, which has been copied byte by byte, lead to the twin, which is
// used up.
func (w *Twin) Finish(root []byte) {
	w.left = math.MaxInt
	w.forget()
	for i := range w.count {
		old, t := LoadTree(w.from, root[i*TreeStateBytes:]), &w.trees[i]
		t.depth, t.count = old.depth, old.count
		if t.depth > 0 {
			w.double(old.root, t.depth, i)
			t.root = w.doubles[old.root].ref
		}
	}
	w.refresh(&w.round)
	w.refresh(&w.stale)
	for i := range w.count {
		w.trees[i].Save(root[i*TreeStateBytes:])
	}
	for i := w.count; i < treesOf(w.kind, w.encoding); i++ {
		copyTree(root[i*TreeStateBytes:], leavesOf(w.kind, i), w.trees[0].arena, w.from)
	}
	w.doubles, w.trees = nil, [treesMax]Tree{}
}

// forget frees the doubles of what is gone.
func (w *Twin) forget() {
	for _, d := range w.lost {
		w.free(d)
	}
	w.lost = w.lost[:0]
}

func (w *Twin) free(d double) {
	if t := &w.trees[d.tree]; d.height > 0 {
		t.freeNode(d.ref)
	} else {
		t.FreeLeaf(d.ref)
	}
	w.left -= objectWork
}

// Free frees a part of a twin that is given up, and tells whether there is more.
func (w *Twin) Free(budget int) (more bool) {
	w.spoilt, w.left = true, budget
	w.forget()
	for ref, d := range w.doubles {
		if w.left <= 0 {
			return true
		}
		w.free(d)
		delete(w.doubles, ref)
	}
	return false
}

// touch notes that a node or leaf is about to change.
func (w *Twin) touch(ref ds.Ref) {
	if d, known := w.doubles[ref]; known && !d.stale && !w.spoilt {
		d.stale = true
		w.doubles[ref] = d
		w.stale = append(w.stale, ref)
	}
}

// drop notes that what was at a place has gone, or is something else by now.
func (w *Twin) drop(ref ds.Ref) {
	if d, known := w.doubles[ref]; known && !w.spoilt {
		delete(w.doubles, ref)
		w.lost = append(w.lost, d)
	}
}

// lose notes that a collection has lost trees at once.
func (w *Twin) lose(r *Remains) {
	for i := range r.trees[:r.count] {
		if r.leaves[i].nests() {
			continue // it has no doubles
		}
		t := &r.trees[i]
		if t.bytes > twinLosses {
			w.spoilt = true
			return
		}
		if t.depth > 0 {
			w.dropBelow(t, t.root, t.depth)
		}
	}
}

func (w *Twin) dropBelow(t *Tree, ref ds.Ref, height int) {
	if height > 0 {
		for _, b := range t.node(ref).all() {
			w.dropBelow(t, b.child, height-1)
		}
	}
	w.drop(ref)
}

// Follow makes the collection of this Hold tell a Twin what it changes.
func (h *Hold) Follow(w *Twin) { h.tell(w, h.marks) }

// followed says that a Twin or Marks want to know what happens to the tree.
func (t *Tree) followed() bool { return t.hold != nil && t.hold.followed }

// touch says that a node is about to change.
func (t *Tree) touch(ref ds.Ref) {
	if t.hold != nil && t.hold.followed || t.arena.Undoing() {
		t.touchNode(ref)
	}
}

// touchNode is the uncommon part of touch, kept apart so that touch is inlined.
//
//go:noinline
func (t *Tree) touchNode(ref ds.Ref) {
	t.arena.Keep(ref, nodeBytes(t.node(ref).count()))
	if t.followed() {
		t.hold.touch(ref)
	}
}

// drop says that there is something new at a place in the arena, or nothing any more.
func (t *Tree) drop(ref ds.Ref) {
	if t.followed() {
		t.hold.drop(ref)
	}
}

// touch says that the nodes on the cursor's way are about to change.
func (c *Cursor) touch() {
	if c.tree.followed() || c.tree.arena.Undoing() {
		c.touchPath()
	}
}

func (c *Cursor) touchPath() {
	for _, s := range c.path[:c.tree.depth] {
		c.tree.touchNode(s.node)
	}
}
