package engine

import (
	"slices"
	"strings"
	"sync/atomic"
)

// A prefixTree maps prefixes to values, and finds those that a name begins with in time that depends on
// the name alone. It is a radix tree of immutable nodes: a change copies the path to its node.
//
//	"" ─┬─ "user:" ●─┬─ "1:" ●        ● has a value
//	    │            └─ "2:" ●
//	    └─ "job:" ●
//
// Readers take no lock. Writers must exclude each other.
type prefixTree[V any] struct {
	root atomic.Pointer[prefixNode[V]]
}

// A prefixNode has a value or at least two children. Immutable once published.
type prefixNode[V any] struct {
	label    string // follows the labels of the nodes above; empty only in the root
	value    *V
	children []*prefixNode[V] // by the first byte of their labels
}

// child returns the position of the child whose label begins with a byte, or where it would be.
func (n *prefixNode[V]) child(first byte) (at int, found bool) {
	return slices.BinarySearchFunc(n.children, first, func(c *prefixNode[V], first byte) int { return int(c.label[0]) - int(first) })
}

// eachPrefixOf visits the values of all prefixes of a name, the shortest first.
func (t *prefixTree[V]) eachPrefixOf(name []byte, visit func(*V)) {
	for n := t.root.Load(); n != nil && len(name) >= len(n.label) && string(name[:len(n.label)]) == n.label; {
		if n.value != nil {
			visit(n.value)
		}
		if name = name[len(n.label):]; len(name) == 0 {
			return
		}
		at, found := n.child(name[0])
		if !found {
			return
		}
		n = n.children[at]
	}
}

// get returns the value of a prefix, nil if there is none.
func (t *prefixTree[V]) get(prefix string) *V {
	for n := t.root.Load(); n != nil && strings.HasPrefix(prefix, n.label); {
		if prefix = prefix[len(n.label):]; prefix == "" {
			return n.value
		}
		at, found := n.child(prefix[0])
		if !found {
			break
		}
		n = n.children[at]
	}
	return nil
}

// set gives a prefix a value, or removes the prefix if the value is nil.
func (t *prefixTree[V]) set(prefix string, value *V) { t.root.Store(t.root.Load().with(prefix, value)) }

// with returns the subtree that takes the place of n after a set; nil is an empty one.
func (n *prefixNode[V]) with(prefix string, value *V) *prefixNode[V] {
	if n == nil {
		return (&prefixNode[V]{label: strings.Clone(prefix), value: value}).reduced()
	}
	shared := 0
	for shared < min(len(prefix), len(n.label)) && prefix[shared] == n.label[shared] {
		shared++
	}
	fresh := *n
	if shared < len(n.label) { // labels are copied, so that a short one does not keep a long one alive
		below := *n
		below.label = strings.Clone(n.label[shared:])
		fresh = prefixNode[V]{label: strings.Clone(prefix[:shared]), children: []*prefixNode[V]{&below}}
	}
	if prefix = prefix[shared:]; prefix == "" {
		fresh.value = value
		return fresh.reduced()
	}
	at, found := fresh.child(prefix[0])
	var child *prefixNode[V]
	before, after := fresh.children[:at], fresh.children[at:]
	if found {
		child, after = after[0], after[1:]
	}
	if child = child.with(prefix, value); child == nil {
		fresh.children = slices.Concat(before, after)
	} else {
		fresh.children = slices.Concat(before, []*prefixNode[V]{child}, after)
	}
	return fresh.reduced()
}

// reduced drops a node without value and children, and merges one without value into its only child.
func (n *prefixNode[V]) reduced() *prefixNode[V] {
	switch {
	case n.value != nil || len(n.children) > 1:
		return n
	case len(n.children) == 0:
		return nil
	}
	merged := *n.children[0]
	merged.label = n.label + merged.label
	return &merged
}
