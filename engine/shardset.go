package engine

import (
	"math/bits"

	"hyperkv/shard"
)

// A shardSet is a bitset of shard indexes. Sets that are combined have the same length.
type shardSet []uint64

// shardSetWords is the length of a set that can hold so many shards.
func shardSetWords(shards int) int { return (shards + 63) / 64 }

func (s shardSet) add(index int) { s[index>>6] |= 1 << (index & 63) }

// addAll adds the shards of another set.
func (s shardSet) addAll(other shardSet) {
	for i, word := range other {
		s[i] |= word
	}
}

// covers reports whether s has all shards of another set.
func (s shardSet) covers(other shardSet) bool {
	for i, word := range other {
		if word&^s[i] != 0 {
			return false
		}
	}
	return true
}

func (s shardSet) count() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// each yields the indexes in ascending order.
func (s shardSet) each(yield func(index int) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(i<<6 + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// appendTo appends the shards in ascending order.
func (s shardSet) appendTo(list []*shard.Shard, set *shard.Set) []*shard.Shard {
	for index := range s.each {
		list = append(list, set.Shards[index])
	}
	return list
}
