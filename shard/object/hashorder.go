package object

import (
	"math/bits"
	"slices"
)

const (
	radixBits = 11
	// insertionMax is how many items in any order are sorted by insertion.
	insertionMax = 24
)

// sortByHash puts items in the order of their hashes; those with equal ones stay in the
// order that they have.
func sortByHash[T any](items []T, hash func(*T) uint32) { sortByHashWith(items, nil, hash) }

// sortByHashWith is sortByHash that allocates nothing if scratch is as long as items.
func sortByHashWith[T any](items, scratch []T, hash func(*T) uint32) {
	if len(items) <= insertionMax {
		insertByHash(items, hash)
		return
	}
	from, to := items, slices.Grow(scratch[:0], len(items))[:len(items)]
	if len(items) <= 2<<radixBits && spreadByHash(to, from, hash) {
		insertByHash(items[:copy(items, to)], hash)
		return
	}
	for shift := 0; shift < 32; shift += radixBits {
		var places [1 << radixBits]int
		for i := range from {
			places[hash(&from[i])>>shift&(1<<radixBits-1)]++
		}
		at := 0
		for i, n := range places {
			places[i] = at
			at += n
		}
		for i := range from {
			p := &places[hash(&from[i])>>shift&(1<<radixBits-1)]
			to[*p] = from[i]
			*p++
		}
		from, to = to, from
	}
	copy(items, from) // three passes end in the other half
}

// spreadByHash copies items in the order of the highest bits of their hashes, which nearly sorts them. It gives up if more
// than insertionMax items share those bits.
func spreadByHash[T any](to, from []T, hash func(*T) uint32) (done bool) {
	var space [1 << radixBits]uint16
	highest := min(bits.Len(uint(len(from))), radixBits)
	places, shift := space[:1<<highest], 32-highest
	for i := range from {
		places[hash(&from[i])>>shift]++
	}
	var at uint16
	for i, n := range places {
		if n > insertionMax {
			return false
		}
		places[i], at = at, at+n
	}
	for i := range from {
		p := &places[hash(&from[i])>>shift]
		to[*p] = from[i]
		*p++
	}
	return true
}

// insertByHash is an insertion sort.
func insertByHash[T any](items []T, hash func(*T) uint32) {
	for i := 1; i < len(items); i++ {
		for at, own := i, hash(&items[i]); at > 0 && hash(&items[at-1]) > own; at-- {
			items[at], items[at-1] = items[at-1], items[at]
		}
	}
}

// eachEqual visits those items of a slice in the order of hashes that share theirs with others.
func eachEqual[T any](items []T, hash func(*T) uint32, visit func(same []T)) {
	for i := 0; i < len(items); {
		end := i + 1
		for end < len(items) && hash(&items[end]) == hash(&items[i]) {
			end++
		}
		if end > i+1 {
			visit(items[i:end])
		}
		i = end
	}
}
