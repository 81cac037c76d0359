package object

import (
	"math/bits"
	"slices"
	"sync"
)

// A mergeRoom is the memory of one walk of a SetMerge, which would cost more to allocate than small sets cost to merge.
type mergeRoom struct {
	cursors         []setCursor
	items, unsorted []hashedMember
	starts          []int32 // of the buckets of sorted
}

var mergeRooms = sync.Pool{New: func() any { return new(mergeRoom) }}

// mergeRoomMax is how many cursors and items a mergeRoom may have to be kept.
const mergeRoomMax = 2048

func (r *mergeRoom) release() {
	if cap(r.cursors)+cap(r.items) > mergeRoomMax {
		return
	}
	clear(r.cursors) // the memory of the sets is only borrowed
	clear(r.items)
	r.cursors, r.items = r.cursors[:0], r.items[:0]
	mergeRooms.Put(r)
}

// sorted returns the members of a packed set in the order of their hashes. Hashes are spread evenly, so most members are alone
// in the bucket of their highest bits, and need no comparison.
func (r *mergeRoom) sorted(source *mergeSource) []hashedMember {
	bucketBits := bits.Len(uint(source.size)) + 1
	starts, unsorted := append(r.starts[:0], make([]int32, 1<<bucketBits)...), r.unsorted[:0]
	bucket := func(hash uint32) uint64 { return uint64(hash) << bucketBits >> 32 }
	var digits [20]byte
	source.each(func(e Element) bool {
		hash := memberHash(e.Bytes(digits[:]))
		unsorted = append(unsorted, hashedMember{e, hash})
		starts[bucket(hash)]++
		return true
	})
	var before int32
	for i, count := range starts {
		starts[i], before = before, before+count
	}
	first := len(r.items)
	r.items = slices.Grow(r.items, len(unsorted))[:first+len(unsorted)]
	items := r.items[first:]
	for _, m := range unsorted {
		items[starts[bucket(m.hash)]] = m
		starts[bucket(m.hash)]++
	}
	for from := 0; from < len(items); {
		end := int(starts[bucket(items[from].hash)])
		if end-from > 1 {
			slices.SortFunc(items[from:end], hashedMember.compare)
		}
		from = end
	}
	clear(unsorted)
	r.starts, r.unsorted = starts, unsorted
	return items
}
