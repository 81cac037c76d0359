package snapshot

import (
	"slices"

	"hyperkv/shard"
)

// Shelve implements shard.Taker. The bytes wait like an old value, but until their stub has been written.
func (t *taker) Shelve(chunk []byte) shard.ReadChunk {
	s, p := t.spill, piece{}
	if extent, isGone := t.makeRoom(chunk, int64(len(chunk))); isGone {
		p.extent = extent
	} else {
		p.refused = slices.Clone(chunk)
		s.queuedBytes.Add(int64(len(chunk)))
	}
	t.shelved = append(t.shelved, p)
	return func() ([]byte, error) {
		switch {
		case p.refused != nil:
			return p.refused, nil
		case p.extent.Bytes == 0:
			return nil, ErrTooFar
		}
		return s.file.Read(p.extent)
	}
}

// release gives back the room of a stub that has been written.
func (s *spill) release(written *stub) {
	for _, p := range written.shelved {
		if s.queuedBytes.Add(-int64(len(p.refused))); p.extent.Bytes > 0 {
			s.file.Drop(p.extent)
		}
	}
	*written = stub{}
}
