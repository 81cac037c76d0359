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
	starts          []int32 // of the buckets of sortFrom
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

// sorted returns the members of a packed set in the order of their hashes.
func (r *mergeRoom) sorted(source *mergeSource) []hashedMember {
	first := len(r.items)
	var digits [20]byte
	source.each(func(e Element) bool {
		r.items = append(r.items, hashedMember{e, memberHash(e.Bytes(digits[:]))})
		return true
	})
	return r.sortFrom(first)
}

// sortFrom sorts the last items, and returns them. Hashes are spread evenly, so most members are alone in the bucket of their
// highest bits, and need no comparison.
func (r *mergeRoom) sortFrom(first int) []hashedMember {
	items := r.items[first:]
	bucketBits := bits.Len(uint(len(items))) + 1
	starts, unsorted := append(r.starts[:0], make([]int32, 1<<bucketBits)...), append(r.unsorted[:0], items...)
	bucket := func(hash uint32) uint64 { return uint64(hash) << bucketBits >> 32 }
	for i := range items {
		starts[bucket(items[i].hash)]++
	}
	var before int32
	for i, count := range starts {
		starts[i], before = before, before+count
	}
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
