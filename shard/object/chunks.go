package object

import (
	"unsafe"

	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
)

// Chunks hold the segments of a value between its reading and its loading, outside the Go heap. The zero Chunks are empty. Owned by
// one goroutine at a time.
type Chunks struct {
	arena ds.Arena
	all   []chunk
	room  []byte // the rest of the last one
}

type chunk struct {
	ref      ds.Ref
	bytes    int
	segments []uint32
}

// chunkBytes is as much as an arena gives back at once, without leaving that to another goroutine.
const chunkBytes = 127 << 10

// Add returns the copy of a segment.
func (c *Chunks) Add(segment uint32, bytes []byte) []byte {
	if len(c.all) == 0 || len(bytes) > len(c.room) {
		size := max(len(bytes), chunkBytes)
		ref := c.arena.Alloc(size)
		c.all, c.room = append(c.all, chunk{ref: ref, bytes: size}), unsafe.Slice((*byte)(c.arena.At(ref)), size)
	}
	last, copied := &c.all[len(c.all)-1], c.room[:len(bytes):len(bytes)]
	longcopy.Copy(copied, bytes)
	last.segments, c.room = append(last.segments, segment), c.room[len(bytes):]
	return copied
}

// Drain yields the numbers of the segments in the order of Add. Each copy lasts only until the next number. Close has to follow.
func (c *Chunks) Drain(yield func(segment uint32) bool) {
	for _, next := range c.all {
		for _, segment := range next.segments {
			if !yield(segment) {
				return
			}
		}
		c.arena.Free(next.ref, next.bytes)
	}
}

// Close frees all copies, and leaves the Chunks empty.
func (c *Chunks) Close() {
	c.arena.Close()
	c.all, c.room = nil, nil
}
