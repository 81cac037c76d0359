package object

import (
	"bytes"

	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
)

// A Past is a collection as it was at one moment, for one who reads it over many slices
// while it goes on changing. The root and the nodes are copies, which are a thousandth of
// it. Leaves are shared until the collection is about to change them:
//
//	root ──► nodes ──► leaf, leaf, leaf …      the collection
//	                    ▲     │ kept before a change
//	                    │     ▼
//	root ──► nodes ─────┴──► leaf              the Past
//
// Invariant: each leaf of that moment is as it was, or there is a copy of it in kept. It
// holds because a tree that has a Hold meets its leaves in one place, Tree.Leaf, and gives
// them back in one, Tree.FreeLeaf; and because no tree changes a leaf before Home.Change,
// which is where its home gets the Hold.
//
// A Past is the Home of a view for reading. The view is halted where it looks at its next
// leaf, and nowhere else: it has borrowed nothing from the others then. Owned by the shard's
// turn.
type Past struct {
	root     []byte
	encoding Encoding
	deadline int64
	arena    *ds.Arena
	reading  Hold
	halt     func()

	kept    map[ds.Ref]ds.Ref // copies, by what they are of; 0 of a leaf that is younger
	nodes   []ds.Ref          // copies of nodes
	nesting Tree              // the copy of the tree whose leaves have inner trees, if there is one
	bytes   int               // of the other trees that are read
	lost    []Remains         // that the collection has not any more
	closed  bool
}

// A Hold tells the trees of a collection that somebody reads it as it was, copies it, has stored
// it, or may want it back. A home has one, which holds nothing most of the time.
type Hold struct {
	audience
	index audience // of the trees that a Past does not read
}

// An audience is who wants to know of the changes of a tree.
type audience struct {
	past     *Past
	twin     *Twin
	marks    *Marks
	followed bool // there is a twin, or there are marks: one question for the paths that have neither
	reader   bool
	undo     bool  // the arena may be undone
	paged    bool  // some leaves are absent
	pager    Pager // of those, for Tree.Leaf in a hash, set or sorted set
}

// tell says who follows the changes of all trees.
func (h *Hold) tell(w *Twin, m *Marks) {
	for _, a := range [...]*audience{&h.audience, &h.index} {
		a.twin, a.marks, a.followed = w, m, w != nil || m != nil
	}
}

// touch tells those who follow that a node or leaf is about to change.
func (h *audience) touch(ref ds.Ref) {
	if h.twin != nil {
		h.twin.touch(ref)
	}
	if h.marks != nil {
		h.marks.touch(ref)
	}
}

// drop tells those who follow that there is something new at a place, or nothing any more. It is kept
// apart so that Tree.drop is inlined.
//
//go:noinline
func (h *audience) drop(ref ds.Ref) {
	if h.twin != nil {
		h.twin.drop(ref)
	}
	if h.marks != nil {
		h.marks.drop(ref)
	}
}

// Keep makes the collection of this Hold keep what a Past shares with it; nil ends that.
func (h *Hold) Keep(p *Past) { h.past = p }

// leaf is what a tree finds where it looks for a leaf.
func (h *audience) leaf(arena *ds.Arena, ref ds.Ref) ds.Ref {
	p := h.past
	if !h.reader {
		invariant.Assert(!isAbsent(ref), "a change meets a leaf that was not paged in")
		if h.undo {
			keepLeaf(arena, ref)
		}
		if h.followed {
			h.touch(ref)
		}
		if p != nil {
			p.keep(ref)
		}
		return ref
	}
	if p.halt != nil {
		p.halt()
	}
	if copy := p.kept[ref]; copy != 0 {
		return copy
	}
	return ref
}

// leave takes over what a collection has lost at once, as long as somebody reads it.
func (h *Hold) leave(r Remains) bool {
	if h.twin != nil {
		h.twin.lose(&r)
	}
	if h.marks != nil {
		h.marks.lose(&r)
	}
	if h.past == nil || h.past.closed {
		return false
	}
	h.past.lost = append(h.past.lost, r)
	return true
}

// keep makes a copy of a leaf that is about to change or to go.
func (p *Past) keep(ref ds.Ref) {
	if p.closed {
		return
	}
	if _, known := p.kept[ref]; known {
		return
	}
	undo := p.arena.SuspendUndo() // the copy stays
	from := leafBytes(p.arena, nil, ref)
	copied := Tree{arena: p.arena}
	fresh := copied.NewLeaf(len(from), 0)
	longcopy.Copy(copied.Leaf(fresh), from)
	p.kept[ref] = fresh
	p.arena.ResumeUndo(undo)
}

// pass notes a leaf that was not there at that moment.
func (p *Past) pass(ref ds.Ref) {
	if _, known := p.kept[ref]; !known && !p.closed {
		p.kept[ref] = 0
	}
}

// reading is the part of a Home that changes nothing.
type reading interface {
	Encoding() Encoding
	Root() []byte
	Nodes() *ds.Arena
	MemberDeadline() int64
}

// NewPast is the collection of a type at h as it is. From the next change on, the Hold of h has
// to keep it. halt is called before each leaf that is looked at; meanwhile the collection may
// change.
func NewPast(h reading, t Type, halt func()) *Past {
	p := &Past{
		root: bytes.Clone(h.Root()), encoding: h.Encoding(), deadline: h.MemberDeadline(), arena: h.Nodes(),
		halt: halt, kept: make(map[ds.Ref]ds.Ref),
	}
	p.reading = Hold{audience: audience{past: p, reader: true}}
	undo := p.arena.SuspendUndo()
	defer p.arena.ResumeUndo(undo)
	for i := range treesOf(t, p.encoding) {
		state := p.root[i*TreeStateBytes:]
		tree := LoadTree(p.arena, state)
		switch leaves := leavesOf(t, i); {
		case i >= layouts[t].SnapshotTrees:
			clear(state[:TreeStateBytes]) // it is for finding members, or deadlines, and goes on changing
		case leaves.nests():
			p.nesting = p.copyNesting(&tree, leaves)
			p.nesting.Save(state)
		default:
			tree = p.copyNodes(&tree)
			tree.Save(state)
			p.bytes += tree.bytes
		}
	}
	return p
}

// copyNodes is a tree with nodes of its own and the leaves of another.
func (p *Past) copyNodes(t *Tree) Tree {
	fresh := *t
	if t.depth > 0 {
		fresh.root = p.copyNode(t, t.root, 1)
	}
	return fresh
}

func (p *Past) copyNode(t *Tree, ref ds.Ref, level int) ds.Ref {
	from := t.node(ref)
	count := from.count()
	fresh := Tree{arena: p.arena}
	copied := fresh.newNode(count)
	p.nodes = append(p.nodes, copied)
	to := fresh.node(copied)
	to.setCount(count)
	copy(to.all(), from.all())
	if level < t.depth {
		for i := range to.all() {
			b := to.entry(i)
			b.child = p.copyNode(t, b.child, level+1)
		}
	}
	return copied
}

// Bytes is about how long its elements are together.
func (p *Past) Bytes() int {
	if p.IsPacked() {
		return len(p.root)
	}
	return p.bytes
}

// IsPacked says that all of the collection is in its root, so that there is no leaf before
// which to halt, and nothing that could change.
func (p *Past) IsPacked() bool { return len(p.nodes) == 0 && p.nesting.depth == 0 }

// Free frees up to budget leaves and nodes of a Past that nobody reads any more, and tells
// whether there are more.
func (p *Past) Free(budget int) (more bool) {
	p.closed = true
	t := Tree{arena: p.arena}
	for ; budget > 0 && len(p.nodes) > 0; budget-- {
		last := len(p.nodes) - 1
		t.freeNode(p.nodes[last])
		p.nodes = p.nodes[:last]
	}
	for ref, copied := range p.kept {
		if budget <= 0 {
			return true
		}
		if copied != 0 {
			t.FreeLeaf(copied)
			budget--
		}
		delete(p.kept, ref)
	}
	for ; budget > 0 && p.nesting.depth > 0; budget-- {
		p.nesting.FreeSome(1)
	}
	return len(p.nodes) > 0 || p.nesting.depth > 0
}

// Lost is what the collection has lost meanwhile, which is the caller's to free.
func (p *Past) Lost() []Remains { return p.lost }

// Unlose says that the collection has all back but the first n of what it had lost.
func (p *Past) Unlose(n int) { p.lost = p.lost[:n] }

// Encoding implements Home, as do the others that change nothing.
func (p *Past) Encoding() Encoding { return p.encoding }

// Root is the copy.
func (p *Past) Root() []byte { return p.root }

// Nodes is the collection's arena.
func (p *Past) Nodes() *ds.Arena { return p.arena }

// Hold lets views read what was kept.
func (p *Past) Hold() *Hold { return &p.reading }

// MemberDeadline is that of then.
func (p *Past) MemberDeadline() int64 { return p.deadline }

// Change is not for a Past, as little as the others that follow.
func (p *Past) Change() MemberObserver { p.refuse(); return nil }

// SetEncoding is not for a Past.
func (p *Past) SetEncoding(Encoding) { p.refuse() }

// SetMemberDeadline is not for a Past.
func (p *Past) SetMemberDeadline(int64) { p.refuse() }

// Resize is not for a Past.
func (p *Past) Resize(int) []byte { p.refuse(); return nil }

func (p *Past) refuse() { invariant.Assert(false, "the past is changed") }
