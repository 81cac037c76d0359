package shard

import (
	"maps"

	"hyperkv/internal/longcopy"
	"hyperkv/shard/object"
)

// A value is read without a turn, and copied into its database under the turn. So that a large value is not in memory twice, its
// segments wait outside the Go heap, in chunks. They are copied in the order in which they were read, and each chunk goes back to the
// system as soon as it is copied.

// scannedBytesMin is the size from which a value is read into chunks.
const scannedBytesMin = 256 << 10

// scanValue is ReadValue into chunks. The caller releases the Segments.
func scanValue(from Backend, number uint64) (Segments, error) {
	value := Segments{Rest: map[uint32][]byte{}, chunks: new(object.Chunks)}
	err := from.ScanValue(number, func(segment uint32, bytes []byte) {
		if segment == 0 {
			value.Head = longcopy.Clone(bytes)
		} else {
			value.Rest[segment] = value.chunks.Add(segment, bytes)
		}
	})
	if err != nil {
		value.release()
		return Segments{}, err
	}
	return value, nil
}

// drain yields the segments of Rest, each borrowed until the next. Segments in chunks are gone afterwards, also for others who
// share them.
func (s Segments) drain(yield func(segment uint32, bytes []byte) bool) {
	if s.chunks == nil {
		maps.All(s.Rest)(yield)
		return
	}
	defer s.release()
	for segment := range s.chunks.Drain {
		if !yield(segment, s.Rest[segment]) {
			return
		}
	}
}

// release gives back the chunks that are left, if there are any.
func (s Segments) release() {
	if s.chunks != nil {
		clear(s.Rest)
		s.chunks.Close()
	}
}
