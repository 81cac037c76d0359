package server

import (
	"cmp"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"

	"hyperkv/engine"
)

const (
	heavyBucketBits = 6
	heavyWays       = 8
)

// heavyKeys finds the keys with the largest sums of weights, in fixed memory and constant time per key.
//
// The hash of a key selects a bucket of heavyWays entries. A key that has an entry adds its weight to the entry's
// credit. Any other key takes over the entry with the lowest credit, and the credit with it, with a probability of
// weight / (credit + weight): the randomized admission of Ben Basat et al., 2017. So the many keys that come once seldom
// displace anything, and a heavy key soon gets in and stays. An entry's sum counts from the moment at which its key
// took the entry: a sum may be too low, and is never too high.
//
// Not safe for concurrent use.
type heavyKeys struct {
	buckets [1 << heavyBucketBits]heavyBucket
	random  rand.PCG
}

type heavyBucket struct {
	hashes  [heavyWays]uint64
	credits [heavyWays]int64 // 0 for a free entry
	entries [heavyWays]struct {
		sum       int64
		name      []byte // cut at engine.TalliedKeyBytesMax
		nameBytes int
	}
}

// add counts a weight, which is positive.
func (h *heavyKeys) add(hash uint64, key []byte, weight int64) {
	b, weakest := &h.buckets[hash>>(64-heavyBucketBits)], 0
	for i := range heavyWays {
		if b.hashes[i] == hash && b.credits[i] > 0 {
			b.credits[i] += weight
			b.entries[i].sum += weight
			return
		}
		if b.credits[i] < b.credits[weakest] {
			weakest = i
		}
	}
	credit := b.credits[weakest] + weight
	if draw, _ := bits.Mul64(h.random.Uint64(), uint64(credit)); draw >= uint64(weight) { // draw is below credit
		return
	}
	b.hashes[weakest], b.credits[weakest] = hash, credit
	e := &b.entries[weakest]
	e.sum, e.nameBytes = weight, len(key)
	e.name = append(e.name[:0], key[:min(len(key), engine.TalliedKeyBytesMax)]...)
}

// A heavyKey is a key with its sum over several tables.
type heavyKey struct {
	name string
	sum  int64
}

// heavySums adds up tables, by the hashes of the keys.
type heavySums map[uint64]heavyKey

// add adds a table, which may be nil.
func (sums heavySums) add(h *heavyKeys) {
	if h == nil {
		return
	}
	for at := range h.buckets {
		b := &h.buckets[at]
		for i := range heavyWays {
			if b.credits[i] == 0 {
				continue
			}
			e := &b.entries[i]
			key, known := sums[b.hashes[i]]
			if !known {
				key.name = string(e.name)
				if cut := e.nameBytes - len(e.name); cut > 0 {
					key.name += fmt.Sprintf("... (%d more bytes)", cut)
				}
			}
			key.sum += e.sum
			sums[b.hashes[i]] = key
		}
	}
}

// top returns at most count keys, the heaviest first.
func (sums heavySums) top(count int) []heavyKey {
	top := make([]heavyKey, 0, count+1)
	for _, key := range sums {
		if len(top) == count && key.sum < top[count-1].sum {
			continue
		}
		at, _ := slices.BinarySearchFunc(top, key, func(a, b heavyKey) int {
			return cmp.Or(cmp.Compare(b.sum, a.sum), cmp.Compare(a.name, b.name))
		})
		top = slices.Insert(top, at, key)
		top = top[:min(len(top), count)]
	}
	return top
}
