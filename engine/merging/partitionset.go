package merging

import (
	"math/bits"

	"hyperkv/internal/slot"
	"hyperkv/shard"
)

// A PartitionSet is some partitions.
type PartitionSet [slot.Partitions / 8]byte

// PartitionsOf are those that the router gives to a shard.
func PartitionsOf(s *shard.Shard) (set PartitionSet) {
	for number := range slot.Partitions {
		if s.Set().Router.IndexOfPartition(number) == s.Index {
			set.Add(number)
		}
	}
	return set
}

// Add adds one.
func (s *PartitionSet) Add(number int) { s[number/8] |= 1 << (number % 8) }

// Remove removes one.
func (s *PartitionSet) Remove(number int) { s[number/8] &^= 1 << (number % 8) }

// Has says whether one is in it.
func (s *PartitionSet) Has(number int) bool { return s[number/8]&(1<<(number%8)) != 0 }

// IsEmpty says that none is.
func (s *PartitionSet) IsEmpty() bool { return *s == PartitionSet{} }

// And is those that are in another too.
func (s PartitionSet) And(other PartitionSet) PartitionSet {
	for i := range s {
		s[i] &= other[i]
	}
	return s
}

// Without is those that are not in another.
func (s PartitionSet) Without(other PartitionSet) PartitionSet {
	for i := range s {
		s[i] &^= other[i]
	}
	return s
}

// Len is how many there are.
func (s *PartitionSet) Len() (n int) {
	for _, eight := range s {
		n += bits.OnesCount8(eight)
	}
	return n
}

// first is the n lowest ones.
func (s PartitionSet) first(n int) (some PartitionSet) {
	for number := range s.All {
		if n--; n >= 0 {
			some.Add(number)
		}
	}
	return some
}

// All yields them in their order.
func (s PartitionSet) All(yield func(int) bool) {
	for i, eight := range s {
		for bit := 0; eight>>bit != 0; bit++ {
			if eight>>bit&1 != 0 && !yield(8*i+bit) {
				return
			}
		}
	}
}
