package shard

import (
	"encoding/binary"
	"slices"
	"sync"

	"hyperkv/shard/keyspace"
)

// A shelf has the segments of a paged value that a backend or its view lacks, for one who reads the value without the turn. Those may
// be half of memory, so they are packed into chunks, which a snapshot can spill. Safe for concurrent use once it is filled.
type shelf struct {
	places map[uint32]shelfPlace // by segment; 0 is the head
	chunks []ReadChunk
	// stored are the value's other segments, unless it is read in parts.
	stored []uint32

	mu        sync.Mutex // guards the chunk that was last read
	last      int
	lastBytes []byte
}

type shelfPlace struct{ chunk, from, to int }

// A ReadChunk returns the bytes that were given to Taker.Shelve. The caller does not change them.
type ReadChunk func() ([]byte, error)

// shelfChunkBytes is the length at which a chunk ends.
const shelfChunkBytes = 64 << 10

func shelveInMemory(chunk []byte) ReadChunk {
	kept := slices.Clone(chunk)
	return func() ([]byte, error) { return kept, nil }
}

// newShelf copies what the reader is going to lack. See object.Marks.Overlay for isCurrent.
func newShelf(e keyspace.Entry, g *paging, isCurrent, inParts bool, shelve func(chunk []byte) ReadChunk) *shelf {
	f, v := &shelf{places: map[uint32]shelfPlace{}, last: -1}, e.DB().Value(0, e)
	var chunk []byte
	g.marks.Overlay(v.Type(), &v, isCurrent, func(segment uint32, bytes []byte) {
		if bytes == nil {
			if !inParts {
				f.stored = append(f.stored, segment)
			}
			return
		}
		from := len(chunk)
		if segment == 0 {
			chunk = binary.AppendUvarint(append(chunk, byte(e.Encoding())), uint64(e.MemberDeadline()))
		}
		chunk = append(chunk, bytes...)
		f.places[segment] = shelfPlace{len(f.chunks), from, len(chunk)}
		if len(chunk) >= shelfChunkBytes || segment == 0 { // the head comes last
			f.chunks, chunk = append(f.chunks, shelve(chunk)), chunk[:0]
		}
	})
	return f
}

func (f *shelf) read(at shelfPlace) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at.chunk != f.last {
		bytes, err := f.chunks[at.chunk]()
		if err != nil {
			return nil, err
		}
		f.last, f.lastBytes = at.chunk, bytes
	}
	return f.lastBytes[at.from:at.to:at.to], nil
}

// over returns all segments of the value, of which stored is an earlier state.
func (f *shelf) over(stored Segments) (whole Segments, err error) {
	whole.Rest = make(map[uint32][]byte, len(f.places)+len(f.stored))
	for _, segment := range f.stored {
		whole.Rest[segment] = stored.Rest[segment]
	}
	chunks := make([][]byte, len(f.chunks))
	for i, read := range f.chunks {
		if chunks[i], err = read(); err != nil {
			return Segments{}, err
		}
	}
	for segment, at := range f.places {
		whole.Rest[segment] = chunks[at.chunk][at.from:at.to:at.to]
	}
	whole.Head = whole.Rest[0]
	delete(whole.Rest, 0)
	return whole, nil
}

// A shelfReader is the SegmentReader of one value.
type shelfReader struct {
	shelf  *shelf
	stored SegmentReader
}

func (r shelfReader) ReadSegment(number uint64, segment uint32, buffer []byte) ([]byte, error) {
	at, isShelved := r.shelf.places[segment]
	if !isShelved {
		return r.stored.ReadSegment(number, segment, buffer)
	}
	bytes, err := r.shelf.read(at)
	return append(buffer, bytes...), err
}
