package evict_test

import (
	"container/list"
	"math/rand/v2"
	"testing"

	"hyperkv/shard/evict"
)

const (
	room = 500
	uses = 100_000
)

// traffic is what change makes of the uses of keys that are more popular the lower their number is.
func traffic(change func(i, key uint32) uint32) []uint32 {
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 1, 20*room)
	all := make([]uint32, uses)
	for i := range all {
		all[i] = change(uint32(i), uint32(zipf.Uint64()))
	}
	return all
}

// exactLRU is evict.Misses for a list of all keys in the order of their use.
func exactLRU(all []uint32) (misses int) {
	order, places := list.New(), map[uint32]*list.Element{}
	for i, key := range all {
		if at := places[key]; at != nil {
			order.MoveToBack(at)
			continue
		}
		if i >= uses/2 {
			misses++
		}
		if places[key] = order.PushBack(key); order.Len() > room {
			delete(places, order.Remove(order.Front()).(uint32))
		}
	}
	return misses
}

func TestMissesAgainstExactLRU(t *testing.T) {
	steady := traffic(func(_, key uint32) uint32 { return key })
	shifting := traffic(func(i, key uint32) uint32 { return i/5000<<20 | key })
	scanned := traffic(func(i, key uint32) uint32 {
		if i%(8*room) < room {
			return 1<<20 + i
		}
		return key
	})
	f := func(policy string, all []uint32, low, high float64) {
		t.Helper()
		got := float64(evict.Misses(settings(policy), room, all, uses/2)) / float64(exactLRU(all))
		if t.Logf("%s: %.3f", policy, got); got < low || got > high {
			t.Errorf("%s has %.3f times the misses, want %v to %v", policy, got, low, high)
		}
	}
	f("allkeys-lru", steady, 0.99, 1.01)
	f("allkeys-random", steady, 1.05, 1.2)
	f("allkeys-lfu", steady, 0, 0.78)
	f("allkeys-arc", steady, 0, 0.84)
	f("allkeys-lfu", scanned, 0, 0.82)
	f("allkeys-arc", scanned, 0, 0.86)
	f("allkeys-lfu", shifting, 0, 1.05)
	f("allkeys-arc", shifting, 0, 1.1)
}
