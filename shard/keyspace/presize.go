package keyspace

import (
	"sort"
	"unsafe"

	"hyperkv/shard/ds"
)

// An index that grows key by key moves each entry several times, and reads each record again for a split. Whoever knows
// how many keys are coming can have the segments made at once as they will be in the end.

// presizedKeysMin is from how many keys on that is worth while.
const presizedKeysMin = 4 << 10

// Presize makes the index of an empty database ready for so many keys, in one long step. Trim has to follow when they
// have come.
func (d *DB) Presize(keys int) {
	if x := &d.index; len(x.directory) == 0 && keys >= presizedKeysMin {
		d.Expect(keys)
		x.directory, x.shift = ds.NewWords(1), 32
		x.presize(keys, 0, 0)
	}
}

// presize makes the segments of a place. Those before it are there.
func (x *index) presize(keys int, place uint32, depth int) {
	width := uint32(1) << (prefixBits - depth)
	share := int(float64(keys) * float64(hashesBefore(place+width)-hashesBefore(place)) / (1 << 32))
	if share*100 <= bucketsMax*slotsPerBucket*presizedPercent || depth == x.depthMax() {
		x.install(x.build(nil, place, depth, sizeFor(share*fillPercent(bucketsMax)/presizedPercent)))
		return
	}
	if depth == x.directoryDepth() {
		for x.double(); x.former != nil; {
			x.carry()
		}
	}
	x.presize(keys, place, depth+1)
	x.presize(keys, place+width/2, depth+1)
}

// presizedPercent is how full a segment is to be with its share of the keys. Some get more, and grow as usual.
const presizedPercent = 92

// hashesBefore is how many of the 2³² upper halves of a hash belong before a place.
func hashesBefore(place uint32) int {
	return sort.Search(1<<32, func(u int) bool { return spread(uint64(u)<<32)>>(32-prefixBits) >= uint64(place) })
}

// PrefetchDirectory asks for the word that PrefetchInsert is going to read.
func (d *DB) PrefetchDirectory(hash uint64) {
	if x := &d.index; len(x.directory) > 0 {
		ds.Prefetch(unsafe.Pointer(&x.directory[spread(hash)>>(x.shift&63)]), 1)
	}
}

// PrefetchInsert is PrefetchBucket for a key that is new, and so will be counted in the header of its segment.
func (d *DB) PrefetchInsert(hash uint64) {
	if x := &d.index; len(x.directory) > 0 {
		s := x.at(hash)
		ds.Prefetch(unsafe.Pointer(s.header()), 1)
		ds.Prefetch(unsafe.Pointer(s.bucket(s.home(hash&tagMask))), 1)
	}
}

// Trim gives back what Presize has taken for keys that have not come, in one long step.
func (d *DB) Trim() {
	x := &d.index
	for place := uint64(0); place < 1<<prefixBits && len(x.directory) > 0; {
		s, segments := x.atPlace(place), x.segments
		next := uint64(s.header().place>>depthBits) + 1<<(prefixBits-s.depth())
		if x.reduce(s, &d.records); x.segments == segments { // or else what the merge has made may merge again
			place = next
		}
	}
	d.settle()
}
