package tiering

import (
	"errors"
	"time"

	"hyperkv/internal/diskspace"
	"hyperkv/persist/backend"
)

// The reserve that a backend needs on its volume. A cache goes on writing when another program has filled the volume, so it needs more.
const reserveBytes, cacheReserveBytes = 32 << 20, 128 << 20

// reviewAccount enters the backend in the account of its volume, and also returns the size of its files. It needs mu.
func (s *Store) reviewAccount() (b diskspace.Balance, fileBytes int64) {
	if s.accounted = time.Now(); s.name == backend.External { // whose files are elsewhere
		return diskspace.Balance{FreeBytes: diskspace.Unlimited}, 0
	}
	use := diskspace.Use{FileBytes: s.backend.Stats().DiskBytes, ReserveBytes: reserveBytes}
	if s.cache != nil {
		use.ReserveBytes = cacheReserveBytes
	}
	return s.engine.Volumes.Of(s.dir).Review(diskspace.Backend, use), use.FileBytes
}

// limitBatch gives a batch the limit of the volume, unless the volume is roomy or another limit comes first. Near the limit it has the
// next checkpoint flushed, so that the AOF is dropped. It reports whether the limit keeps room for a snapshot. It needs mu.
func (s *Store) limitBatch(batch *backend.Batch) (forSnapshot bool) {
	b, fileBytes := s.reviewAccount()
	if batch.DiskBytes = 0; !b.Tight() || s.cache.makesRoom() {
		return false
	}
	if b.NearsFileLimit(fileBytes) {
		s.flushDue.Store(true)
	}
	if limit, setting := b.FileLimit(fileBytes), s.engine.Params.Int("storage_max_disk"); setting == 0 || setting > limit {
		batch.DiskBytes = limit
	}
	return batch.DiskBytes != 0 && b.ClaimBytes > 0
}

// applyWithRoom makes room for a batch that does not fit, except at a limit that is there to let a snapshot finish.
func (s *Store) applyWithRoom(b *backend.Batch, forSnapshot bool) error {
	if forSnapshot && !b.Beyond {
		s.engine.Shards.LongAhead()
		return s.applyNext(b)
	}
	return s.withRoom(func() error { return s.applyNext(b) })
}

// withRoom calls write, and again if giving up snapshots or releasing the volume's reserve may have made room.
func (s *Store) withRoom(write func() error) error {
	s.engine.Shards.LongAhead()
	err := write()
	if errors.Is(err, backend.ErrFull) && s.giveUpViews() {
		err = write()
	}
	if diskspace.Exhausted(err) && s.name != backend.External && s.engine.Volumes.Of(s.dir).ReleaseBulk() {
		s.log.Warn("the disk of the storage backend is full: its reserve is released")
		err = write()
	}
	return err
}
