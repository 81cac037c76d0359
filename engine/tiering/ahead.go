package tiering

import (
	"sync"

	"hyperkv/internal/accounts"
	"hyperkv/persist/backend"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// An aheadWriter writes the segments that go ahead of a checkpoint's batch (shard/disk_ahead.go), in batches of their own.
//
// Each such value begins with a record in the directory that belongs to no database. The checkpoint's batch replaces that record. After
// a crash in between, a start finds the previous checkpoint, and the sweeper drops the record with its segments.
//
// The checkpoint's goroutine writes between two slices. A shard writes under its turn only if it has outrun that goroutine, as when
// the key is deleted. Safe for concurrent use.
type aheadWriter struct {
	store *Store
	// bytesMax is how much may wait before a shard writes.
	bytesMax int

	writing sync.Mutex // held while a batch is written; its holder acts for the holder of Store.mu

	mu      sync.Mutex // guards what follows
	waiting sink
	// failed says that the backend has refused a batch. All that follows waits for the checkpoint's batch, which finds out why.
	failed bool
}

const (
	// A batch is written when one of aheadBatchParts of bytesMax is waiting, or aheadBatchBytesMax.
	aheadBatchParts, aheadBatchBytesMax = 4, 16 << 20
	// noIdentity is that of no database.
	noIdentity = 0
)

func (s *Store) newAheadWriter() *aheadWriter {
	return &aheadWriter{store: s, bytesMax: int(accounts.BatchedValues.Of(s.engine.Params.Int("maxmemory")))}
}

// BeginAhead implements shard.CheckpointSink.
func (w *aheadWriter) BeginAhead(number uint64, t object.Type) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting.Key(&shard.StoredKey{Address: shard.Address{Number: number, Parted: true}, Identity: noIdentity, Type: t})
}

// SegmentAhead implements shard.CheckpointSink.
func (w *aheadWriter) SegmentAhead(number uint64, segment uint32, bytes []byte) {
	w.mu.Lock()
	w.waiting.Segment(number, segment, bytes)
	w.mu.Unlock()
	w.writeFrom(w.bytesMax)
}

// writeIfDue is called between two slices.
func (w *aheadWriter) writeIfDue() { w.writeFrom(min(w.bytesMax/aheadBatchParts, aheadBatchBytesMax)) }

// writeFrom writes what is waiting, if that is at least so many bytes.
func (w *aheadWriter) writeFrom(bytes int) {
	if !w.isDue(bytes) {
		return
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if !w.isDue(bytes) {
		return
	}
	batch := w.take()
	if w.store.apply(&batch) == nil {
		batch.Recycle()
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	batch.Append(&w.waiting.batch)
	w.waiting.batch, w.failed = batch, true
}

func (w *aheadWriter) isDue(bytes int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.failed && w.waiting.batch.Bytes() >= max(bytes, 1)
}

// take returns what is waiting, which is the caller's to write.
func (w *aheadWriter) take() (batch backend.Batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	batch, w.waiting.batch = w.waiting.batch, backend.Batch{}
	return batch
}

// A shardSink is the shard.CheckpointSink of one shard.
type shardSink struct {
	sink
	*aheadWriter
}
