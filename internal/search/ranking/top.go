package ranking

import "slices"

// A Top keeps the items that come first in an order. Adding takes logarithmic time, so it may happen under a shard's turn.
type Top[T any] struct {
	size    int
	compare func(a, b T) int
	// heap has the item that comes last at its root.
	heap []T
}

// New makes a Top of so many items at most.
func New[T any](size int, compare func(a, b T) int) *Top[T] {
	return &Top[T]{size: size, compare: compare}
}

// Admits reports whether Add would keep an item.
func (t *Top[T]) Admits(item T) bool {
	return len(t.heap) < t.size || t.size > 0 && t.compare(item, t.heap[0]) < 0
}

// Last returns the item that would have to go for another, and reports false while there is room.
func (t *Top[T]) Last() (last T, isFull bool) {
	if len(t.heap) < max(t.size, 1) {
		return last, false
	}
	return t.heap[0], true
}

// Add takes an item that Admits allows, and returns the item that has to go for it, if one has.
func (t *Top[T]) Add(item T) (dropped T, hasDropped bool) {
	at := len(t.heap)
	if at < t.size {
		for t.heap = append(t.heap, item); at > 0 && t.compare(t.heap[(at-1)/2], item) < 0; at = (at - 1) / 2 {
			t.heap[at] = t.heap[(at-1)/2]
		}
		t.heap[at] = item
		return dropped, false
	}
	dropped = t.heap[0]
	t.replaceRoot(item)
	return dropped, true
}

// Len returns how many items are kept.
func (t *Top[T]) Len() int { return len(t.heap) }

// Shrink drops the item that comes last, and keeps no more items than are left from now on. There are at least two.
func (t *Top[T]) Shrink() (dropped T) {
	t.size = len(t.heap) - 1
	dropped, item := t.heap[0], t.heap[t.size]
	t.heap = slices.Delete(t.heap, t.size, t.size+1)
	t.replaceRoot(item)
	return dropped
}

func (t *Top[T]) replaceRoot(item T) {
	at := 0
	for child := 1; child < len(t.heap); at, child = child, 2*child+1 {
		if child+1 < len(t.heap) && t.compare(t.heap[child], t.heap[child+1]) < 0 {
			child++
		}
		if t.compare(item, t.heap[child]) >= 0 {
			break
		}
		t.heap[at] = t.heap[child]
	}
	t.heap[at] = item
}

// Sorted returns the items in their order, and leaves the Top empty.
func (t *Top[T]) Sorted() []T {
	items := t.heap
	t.heap = nil
	slices.SortFunc(items, t.compare)
	return items
}
