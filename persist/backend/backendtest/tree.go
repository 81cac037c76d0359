package backendtest

import (
	"hash/maphash"

	"hyperkv/persist/backend"
)

// A tree is the records of a table, as a treap; nil is the empty one. A change copies the path to its record, so a
// view costs nothing. Immutable once published.
type tree struct {
	key         backend.Key
	record      []byte
	priority    uint64 // no lower than that of left and right
	left, right *tree
}

var prioritySeed = maphash.MakeSeed()

// with returns the tree in which k has this record.
func (t *tree) with(k backend.Key, record []byte) *tree {
	below, above := t.around(k, k)
	return join(join(below, &tree{key: k, record: record, priority: maphash.Comparable(prioritySeed, k)}), above)
}

// without returns the tree that has nothing from first to last.
func (t *tree) without(first, last backend.Key) *tree { return join(t.around(first, last)) }

// around returns the records below first, and those above last.
func (t *tree) around(first, last backend.Key) (below, above *tree) {
	if t == nil {
		return nil, nil
	}
	top := *t
	switch {
	case t.key.Compare(first) < 0:
		top.right, above = t.right.around(first, last)
		return &top, above
	case t.key.Compare(last) > 0:
		below, top.left = t.left.around(first, last)
		return below, &top
	}
	below, _ = t.left.around(first, last)
	_, above = t.right.around(first, last)
	return below, above
}

// join makes one tree of two, of which the first has the lower keys.
func join(below, above *tree) *tree {
	switch {
	case below == nil:
		return above
	case above == nil:
		return below
	case below.priority > above.priority:
		top := *below
		top.right = join(below.right, above)
		return &top
	}
	top := *above
	top.left = join(below, above.left)
	return &top
}

// walk shows the records from a key on, and says whether visit wants more.
func (t *tree) walk(from backend.Key, visit func(backend.Key, []byte) bool) bool {
	if t == nil {
		return true
	}
	if t.key.Compare(from) >= 0 && !(t.left.walk(from, visit) && visit(t.key, t.record)) {
		return false
	}
	return t.right.walk(from, visit)
}

// get returns the record of a key.
func (t *tree) get(k backend.Key) (record []byte, found bool) {
	t.walk(k, func(first backend.Key, r []byte) bool {
		if first == k {
			record, found = r, true
		}
		return false
	})
	return record, found
}
