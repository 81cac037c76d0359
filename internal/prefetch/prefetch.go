// Package prefetch asks the processor for cache lines before they are needed.
package prefetch

import "unsafe"

// aheadBytes covers the next few records of a usual size.
const aheadBytes = 256

// Next asks for the start of room, which the caller will write next. The processor foresees the writes to one buffer
// that is filled in order, but not the writes to the buffers of many shards in turn.
func Next(room []byte) {
	if len(room) >= aheadBytes {
		Lines(unsafe.Pointer(&room[0]), aheadBytes)
	}
}
