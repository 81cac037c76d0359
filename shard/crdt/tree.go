package crdt

import "hash/maphash"

// A node is the root of an immutable treap; nil is the empty one. A change copies the path to its key, so a state
// that was handed out shares all else with later ones.
//
// Priorities are hashes of the keys, so equal trees have equal shapes, and nobody who chooses keys can make one deep.
type node[V Value[V]] struct {
	key         string
	value       V
	priority    uint64
	left, right *node[V]
	size        int // nodes, this one included
	existing    int // those of them whose values exist
}

var prioritySeed = maphash.MakeSeed()

// over is a copy of the node with other children.
func (n node[V]) over(left, right *node[V]) *node[V] {
	if n.left, n.right, n.size, n.existing = left, right, 1, 0; n.value.Exists() {
		n.existing = 1
	}
	for _, child := range [...]*node[V]{left, right} {
		if child != nil {
			n.size, n.existing = n.size+child.size, n.existing+child.existing
		}
	}
	return &n
}

func (n *node[V]) find(key string) *node[V] {
	for n != nil && n.key != key {
		if key < n.key {
			n = n.left
		} else {
			n = n.right
		}
	}
	return n
}

// at is the node with so many before it.
func (n *node[V]) at(index int) *node[V] {
	before := 0
	if n.left != nil {
		before = n.left.size
	}
	switch {
	case index < before:
		return n.left.at(index)
	case index > before:
		return n.right.at(index - before - 1)
	}
	return n
}

func (n *node[V]) with(key string, value V) *node[V] {
	switch {
	case n == nil:
		return node[V]{key: key, value: value, priority: maphash.String(prioritySeed, key)}.over(nil, nil)
	case key < n.key:
		left := n.left.with(key, value)
		if left.priority > n.priority {
			return left.over(left.left, n.over(left.right, n.right))
		}
		return n.over(left, n.right)
	case key > n.key:
		right := n.right.with(key, value)
		if right.priority > n.priority {
			return right.over(n.over(n.left, right.left), right.right)
		}
		return n.over(n.left, right)
	}
	return node[V]{key: key, value: value, priority: n.priority}.over(n.left, n.right)
}

func (n *node[V]) without(key string) *node[V] {
	switch {
	case n == nil:
		return nil
	case key < n.key:
		return n.over(n.left.without(key), n.right)
	case key > n.key:
		return n.over(n.left, n.right.without(key))
	}
	return n.left.followedBy(n.right)
}

// followedBy joins a tree with one that has greater keys.
func (n *node[V]) followedBy(right *node[V]) *node[V] {
	switch {
	case n == nil:
		return right
	case right == nil:
		return n
	case n.priority > right.priority:
		return n.over(n.left, n.right.followedBy(right))
	}
	return right.over(n.followedBy(right.left), right.right)
}

// mapped has what f makes of each value, unless that is zero.
func (n *node[V]) mapped(f func(key string, value V) V) *node[V] {
	if n == nil {
		return nil
	}
	left, value, right := n.left.mapped(f), f(n.key, n.value), n.right.mapped(f)
	if value.IsZero() {
		return left.followedBy(right)
	}
	return node[V]{key: n.key, value: value, priority: n.priority}.over(left, right)
}

// all yields keys and values in the order of the keys.
func (n *node[V]) all(yield func(string, V) bool) { n.walk(yield) }

func (n *node[V]) walk(yield func(string, V) bool) (more bool) {
	return n == nil || n.left.walk(yield) && yield(n.key, n.value) && n.right.walk(yield)
}
