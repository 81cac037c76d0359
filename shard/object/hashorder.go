package object

import "slices"

const (
	radixBits  = 11
	radixWorth = 256 // fewer are sorted as usual
)

// sortByHash puts items in the order of their hashes; those with equal ones stay in the
// order that they have.
func sortByHash[T any](items []T, hash func(*T) uint32) { sortByHashWith(items, nil, hash) }

// sortByHashWith is sortByHash that allocates nothing if scratch is as long as items.
func sortByHashWith[T any](items, scratch []T, hash func(*T) uint32) {
	if len(items) < radixWorth {
		slices.SortStableFunc(items, func(a, b T) int { return int(int64(hash(&a)) - int64(hash(&b))) })
		return
	}
	from, to := items, slices.Grow(scratch[:0], len(items))[:len(items)]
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
