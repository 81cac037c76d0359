package random_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hyperkv/engine/internal/commands/random"
	"hyperkv/shard"
)

// call lets run have a shard.
func call(t *testing.T, run func(c *shard.Call)) {
	t.Helper()
	set := shard.NewSet(shard.Options{Shards: 1, Databases: 1, Seed: 1, Inline: true})
	defer set.Close()
	for !set.EnterAll(set.Shards) { // a turn may be with a keeper for a moment
		time.Sleep(time.Millisecond)
	}
	defer set.ExitAll(set.Shards)
	c := set.Shards[0].Call()
	c.Bind(set, set.Shards...)
	run(c)
}

// Every rank, and every pair of ranks, is chosen equally often.
func TestRanksAreFair(t *testing.T) {
	f := func(c *shard.Call, count, size, rounds int) {
		t.Helper()
		single := make([]int, size)
		pairs := map[[2]int]int{}
		for range rounds {
			ranks := random.Ranks(c, count, size)
			if len(ranks) != count || !slices.IsSorted(ranks) || len(slices.Compact(slices.Clone(ranks))) != count {
				t.Fatalf("%d of %d: %v", count, size, ranks)
			}
			for i, a := range ranks {
				single[a]++
				for _, b := range ranks[:i] {
					pairs[[2]int{b, a}]++
				}
			}
		}
		near := func(what string, got, want int) {
			if got < want*9/10 || got > want*11/10 {
				t.Errorf("%d of %d: %s %d times, want about %d", count, size, what, got, want)
			}
		}
		for rank, n := range single {
			near(fmt.Sprint(rank), n, rounds*count/size)
		}
		for pair, n := range pairs {
			if want := rounds * count * (count - 1) / (size * (size - 1)); want > 2000 {
				near(fmt.Sprint(pair), n, want)
			}
		}
	}
	call(t, func(c *shard.Call) {
		for count := 1; count <= 7; count++ {
			f(c, count, 7, 21000)
		}
		f(c, 2, 4*random.Sparse, 400_000) // few are chosen in another way
	})
}

func TestRanksOfMany(t *testing.T) {
	call(t, func(c *shard.Call) {
		const size = 10_000
		for _, count := range []int{0, 1, size/random.Sparse - 1, size / random.Sparse, size/random.Sparse + 1, size / 2, size - 1, size} {
			ranks := random.Ranks(c, count, size)
			if len(ranks) != count || !slices.IsSorted(ranks) || len(slices.Compact(slices.Clone(ranks))) != count ||
				count > 0 && (ranks[0] < 0 || ranks[count-1] >= size) {
				t.Errorf("%d of %d: %d ranks", count, size, len(ranks))
			}
		}
	})
}
