package slot

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
)

// A Range is the slots from First to Last, both included.
type Range struct {
	First int `json:"first"`
	Last  int `json:"last"`
}

// ParseRange reads "7" or "100-199".
func ParseRange(text string) (Range, error) {
	from, to, two := strings.Cut(text, "-")
	if !two {
		to = from
	}
	first, err1 := strconv.Atoi(strings.TrimSpace(from))
	last, err2 := strconv.Atoi(strings.TrimSpace(to))
	if r := (Range{first, last}); err1 == nil && err2 == nil && r.Valid() {
		return r, nil
	}
	return Range{}, fmt.Errorf("want a slot or a range within 0-%d, not %.40q", Count-1, text)
}

// Valid says that it has slots, and only such as there are.
func (r Range) Valid() bool { return 0 <= r.First && r.First <= r.Last && r.Last < Count }

// Has says whether a slot is in it.
func (r Range) Has(slot int) bool { return r.First <= slot && slot <= r.Last }

// Len is how many slots it has.
func (r Range) Len() int { return r.Last - r.First + 1 }

func (r Range) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// ShardsMax is how many shards a cluster can have.
const ShardsMax = 64

// A Table says which shard has each slot. Immutable once published.
type Table [Count]uint8

// Give gives slots to a shard.
func (t *Table) Give(r Range, shard int) {
	for n := r.First; n <= r.Last; n++ {
		t[n] = uint8(shard)
	}
}

// Runs are the longest ranges that belong to one shard each, in their order, with that shard.
func (t *Table) Runs() iter.Seq2[Range, int] {
	return func(yield func(Range, int) bool) {
		first := 0
		for n := range Count {
			if n+1 == Count || t[n+1] != t[n] {
				if !yield(Range{first, n}, int(t[n])) {
					return
				}
				first = n + 1
			}
		}
	}
}

// WholePartitions is the range with all slots of the partitions that it touches.
func (r Range) WholePartitions() Range {
	return Range{First: r.First / PartitionSlots * PartitionSlots, Last: r.Last/PartitionSlots*PartitionSlots + PartitionSlots - 1}
}

// RangesOf returns the longest ranges of slots that have a property.
func RangesOf(has func(at int) bool) (ranges []Range) {
	for at := range Count {
		switch last := len(ranges) - 1; {
		case !has(at):
		case last >= 0 && ranges[last].Last == at-1:
			ranges[last].Last = at
		default:
			ranges = append(ranges, Range{First: at, Last: at})
		}
	}
	return ranges
}
