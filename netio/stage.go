package netio

import (
	"slices"
	"sync"

	"hyperkv/internal/longcopy"
)

// stage is a queue of bytes in chunks: what a slow reader has not taken and gnet
// should not look at yet. Owned by its Conn.
//
// Invariant: bytes is the sum of the chunks' lengths, and no chunk is empty.
type stage struct {
	chunks [][]byte
	head   int // chunks before it were popped
	bytes  int
}

const chunkBytes = 64 << 10

var chunkPool = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// A chunk with another capacity than chunkBytes is part of a frozen buffer: it is never written, and not of the pool.
const frozenChunkBytes = chunkBytes / 2

// add appends a copy of p, or p itself if p never changes.
func (s *stage) add(p []byte) {
	s.bytes += len(p)
	if len(p) > longcopy.ChunkBytes && longcopy.IsFrozen(p) {
		s.chunks = slices.AppendSeq(s.chunks, slices.Chunk(p, frozenChunkBytes))
		return
	}
	for len(p) > 0 {
		last := len(s.chunks) - 1
		if last < s.head || len(s.chunks[last]) == cap(s.chunks[last]) {
			s.chunks = append(s.chunks, chunkPool.Get().(*[chunkBytes]byte)[:0])
			last++
		}
		chunk := s.chunks[last]
		n := min(chunkBytes-len(chunk), len(p))
		s.chunks[last] = append(chunk, p[:n]...)
		p = p[n:]
	}
}

// front is the oldest chunk.
func (s *stage) front() []byte { return s.chunks[s.head] }

// pop frees the oldest chunk.
func (s *stage) pop() {
	chunk := s.chunks[s.head]
	s.bytes -= len(chunk)
	s.chunks[s.head] = nil
	s.head++
	if cap(chunk) == chunkBytes {
		chunkPool.Put((*[chunkBytes]byte)(chunk[:chunkBytes]))
	}
	switch {
	case s.head == len(s.chunks):
		s.chunks, s.head = nil, 0 // an idle connection keeps nothing
	case s.head >= 64 && s.head > len(s.chunks)/2:
		n := copy(s.chunks, s.chunks[s.head:])
		clear(s.chunks[n:])
		s.chunks, s.head = s.chunks[:n], 0
	}
}

// discard takes away the first n bytes of the oldest chunk.
func (s *stage) discard(n int) {
	chunk := s.front()
	if n == len(chunk) {
		s.pop()
		return
	}
	if cap(chunk) == chunkBytes {
		s.chunks[s.head] = chunk[:copy(chunk, chunk[n:])] // the pool needs it from its beginning
	} else {
		s.chunks[s.head] = chunk[n:]
	}
	s.bytes -= n
}

// prepend takes the chunks of front and puts them before its own.
func (s *stage) prepend(front stage) {
	s.chunks, s.head = append(front.chunks[front.head:], s.chunks[s.head:]...), 0
	s.bytes += front.bytes
}

// drop frees everything.
func (s *stage) drop() {
	for s.bytes > 0 {
		s.pop()
	}
}
