package random

import (
	"math/bits"
	"slices"

	"hyperkv/shard"
)

// Below is a random number from 0 to n-1, each exactly as likely as any other.
func Below(c *shard.Call, n int) int {
	high, low := bits.Mul64(c.Random(), uint64(n))
	if low < uint64(n) {
		for uneven := -uint64(n) % uint64(n); low < uneven; {
			high, low = bits.Mul64(c.Random(), uint64(n))
		}
	}
	return int(high)
}

// sparse says which part of all ranks is few: so few are drawn and sorted, while more are
// marked in a bit for each rank, which takes no more memory then.
const sparse = 64

// Ranks chooses count of the ranks below size. They ascend, and each combination is as likely
// as any other.
func Ranks(c *shard.Call, count, size int) []int {
	ranks := make([]int, 0, count)
	if count == size {
		for rank := range size {
			ranks = append(ranks, rank)
		}
		return ranks
	}
	if count < size/sparse {
		for len(ranks) < count { // more than once if some were drawn twice
			for range count - len(ranks) {
				ranks = append(ranks, Below(c, size))
			}
			slices.Sort(ranks)
			ranks = slices.Compact(ranks)
		}
		return ranks
	}
	// Floyd's method: each round allows one more rank, and takes that one if it draws one
	// that it has.
	chosen := make([]uint64, (size+63)/64)
	for last := size - count; last < size; last++ {
		rank := Below(c, last+1)
		if chosen[rank/64]>>(rank%64)&1 != 0 {
			rank = last
		}
		chosen[rank/64] |= 1 << (rank % 64)
	}
	for i, word := range chosen {
		for ; word != 0; word &= word - 1 {
			ranks = append(ranks, 64*i+bits.TrailingZeros64(word))
		}
	}
	return ranks
}
