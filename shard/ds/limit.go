package ds

import "sync/atomic"

// residentMax is what the process is to stay within, 0 for no limit.
var residentMax atomic.Int64

// Under a limit, one slab is at most this part of it. Every class of every arena may have a slab's worth of free slots that no
// compaction gives back.
const slabsPerLimit = 8192

// ExpectLimit says that the process is to stay within so many resident bytes; 0 is no limit.
// Nothing is refused for it, but less memory is held that has no object.
func ExpectLimit(bytes int64) { residentMax.Store(bytes) }

// WithinLimit is most, or a part of the limit if that is less.
func WithinLimit(most, parts int64) int64 {
	if limit := residentMax.Load(); limit > 0 {
		return min(most, limit/parts)
	}
	return most
}

// keepHoles keeps the system from making huge pages again around a run that was given back, which
// would bring its memory back. The huge pages there are stay. The caller holds the lock.
func (r *region) keepHoles(at, units int) {
	if r.advised {
		r.advised = r.preparing
		adviseSmall(r.base, regionBytes) // all of it, so that it stays one mapping
	}
	for chunk := at / unitsPerChunk; chunk <= (at+units-1)/unitsPerChunk; chunk++ {
		r.prepared &^= 1 << chunk
	}
}
