package tiering

import "hyperkv/persist/backend"

// A deletion needs room before it frees any: in the AOF, for the pages that LMDB copies, and for the files that RocksDB rewrites. So
// a backend leaves this part of the space that it could take, up to headroomBytesMax, and then counts as full.
const headroomParts, headroomBytesMax = 3, 64 << 20

// roomyBytes of free space hold the AOF between two flushes of the backend.
const roomyBytes = 1 << 30

// A reserver is an Anchor that needs free space to shorten its log.
type reserver interface {
	// ReservedBytes is how much it needs on the file system of a folder.
	ReservedBytes(dir string) int64
}

// unreservedDisk is measureDisk without the space that the anchor needs. It needs mu.
func (s *Store) unreservedDisk() (freeBytes, totalBytes int64) {
	freeBytes, totalBytes = s.measureDisk()
	if r, reserves := s.anchor.(reserver); reserves {
		freeBytes -= r.ReservedBytes(s.dir)
	}
	return freeBytes, totalBytes
}

// volumeLimit returns how large the disk lets the files become, or 0 if the disk is roomy or another limit comes first. Near the
// limit it has the next checkpoint flushed, so that the AOF is dropped. It needs mu.
func (s *Store) volumeLimit() int64 {
	free, _ := s.unreservedDisk()
	if free > roomyBytes || s.cache.makesRoom() {
		return 0
	}
	room := s.backend.Stats().DiskBytes + free
	headroom := min(room/headroomParts, headroomBytesMax)
	if free < 2*room/headroomParts {
		s.flushDue.Store(true)
	}
	if setting := s.engine.Params.Int("storage_max_disk"); setting > 0 && setting <= room-headroom {
		return 0
	}
	return max(room-headroom, 1)
}

// applyWithRoom gives up snapshots for a batch that does not fit. It spares those of a reserver at the volumeLimit, which is there
// to let them finish.
func (s *Store) applyWithRoom(b *backend.Batch) error {
	if _, reserves := s.anchor.(reserver); reserves && b.DiskBytes != 0 && !b.Beyond {
		s.engine.Shards.LongAhead()
		return s.backend.Apply(b)
	}
	return s.withRoom(func() error { return s.backend.Apply(b) })
}
