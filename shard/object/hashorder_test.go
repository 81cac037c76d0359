package object

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

// Hashes have no secret, so a client can crowd them. That must not make the sort quadratic.
func TestSortByHash(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, insertionMax, insertionMax + 1, 300, 2 << radixBits, 2<<radixBits + 1, 70_000} {
		for _, mask := range []uint32{0xffffffff, 0xfff00000, 0x0000ffff, 0} {
			items := make([]zsetEntry, n)
			for i := range items {
				items[i] = zsetEntry{member: i, hash: r.Uint32() & mask}
			}
			want := slices.Clone(items)
			slices.SortStableFunc(want, func(a, b zsetEntry) int { return cmp.Compare(a.hash, b.hash) })
			looks := 0
			sortByHash(items, func(e *zsetEntry) uint32 { looks++; return e.hash })
			if !slices.Equal(items, want) || looks > n*insertionMax {
				t.Errorf("%d hashes within %#x: sorted %v, after %d looks", n, mask, slices.Equal(items, want), looks)
			}
		}
	}
}
