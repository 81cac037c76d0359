package sketch

import (
	"slices"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// What the commands of Bloom filters and cuckoo filters share. The body of a filter is its layers, one behind the other.
//
// SCANDUMP and LOADCHUNK carry a filter in chunks. The first chunk is the header, at the position 1. The position of any other is 1 plus
// the offset of the chunk's end in the body. No chunk has bytes of two layers.

const (
	headerPosition = 1
	chunkBytesMax  = 16 << 20
	// oldChunkBytesMax is that of early versions of RedisBloom.
	oldChunkBytesMax = 10 << 20

	capacityMax  = 1 << 30
	expansionMax = 1 << 15
)

const (
	errNotFound        resp.Error = "ERR not found"
	errExists          resp.Error = "ERR item exists"
	errBadCapacity     resp.Error = "Bad capacity"
	errUnknownArgument resp.Error = "Unknown argument received"
)

// A span is where a layer lies in the body.
type span struct{ offset, bytes int }

// restOfLayer returns how many bytes there are from an offset to the end of its layer, 0 if no layer has the offset.
func restOfLayer(layers []span, offset int64) int {
	for _, s := range layers {
		if end := int64(s.offset + s.bytes); offset >= 0 && offset < end {
			return int(end - offset)
		}
	}
	return 0
}

// isWholeChunk reports whether SCANDUMP can have returned so many bytes from an offset. A chunk that has lost its end seems to
// begin later, since its position is that of its end. A log or a primary has what was accepted, and is not asked.
func isWholeChunk(layers []span, offset int64, length int) bool {
	rest := restOfLayer(layers, offset)
	return slices.ContainsFunc(layers, func(s span) bool {
		within := int(offset) - s.offset
		return within+rest == s.bytes && rest > 0 && slices.ContainsFunc([]int{chunkBytesMax, oldChunkBytesMax, s.bytes}, func(size int) bool {
			return within%size == 0 && length == min(size, rest)
		})
	})
}

// replyChunk answers SCANDUMP for a position behind the header. It writes nothing and returns false if no chunk is left.
func (v *value) replyChunk(w *resp.Writer, layers []span, position int64) bool {
	length := min(restOfLayer(layers, position-headerPosition), chunkBytesMax)
	if length == 0 {
		return false
	}
	w.Array(2)
	w.Int(position + int64(length))
	w.Bulk(v.body.Append(make([]byte, 0, length), int(position-headerPosition), length))
	return true
}

func replyHeader(w *resp.Writer, header []byte) error {
	w.Array(2)
	w.Int(headerPosition)
	return w.Bulk(header)
}

// loadHeader creates the filter of LOADCHUNK's first chunk.
func (v *value) loadHeader(c *shard.Call, id object.Type, plan planner) error {
	b, err := plan(c.Args, c.Limits())
	if err != nil {
		return err
	}
	return v.create(c, id, b)
}

// isAbsent returns nil unless the command's key exists, whose opening has returned err.
func isAbsent(err error) error {
	switch err {
	case nil:
		return errExists
	case errNotFound:
		return nil
	}
	return err
}

// recordCreation names the effect that creates a filter.
func recordCreation(c *shard.Call, loadChunk string, header []byte) {
	c.Effect([]byte(loadChunk), c.Key(), c.Int(headerPosition), header)
}

// recordItems names the effect of a command that has created its filter, or has refused the last of its items for lack of memory
// or of layers. A follower might have those.
func recordItems(c *shard.Call, items, refused int, created bool) {
	if c.Changed() && (created || refused > 0) && refused < items {
		c.Effect(c.Args[:len(c.Args)-refused]...)
	}
}

// initialOf is the first letter of an option in lower case. Redis tells the options of INSERT by their first letters.
func initialOf(option []byte, at int) byte {
	if at >= len(option) {
		return 0
	}
	return option[at] | ('a' - 'A')
}
