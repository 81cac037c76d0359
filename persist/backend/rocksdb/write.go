//go:build cgo && unix && rocksdb

package rocksdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"hyperkv/persist/backend"
)

const (
	// changeBytes is about what a change takes beside its record.
	changeBytes = 48
	// spareBytes is what a batch that adds leaves free on the disk, for deletes and the compactions that follow them.
	spareBytes = 4 << 20

	// A flush that RocksDB does not wait for is looked at so often, and fails after so long.
	flushPollInterval, flushTimeMax = 5 * time.Millisecond, time.Minute
)

var progressKey = []byte{progressPrefix}

func (s *store) Apply(b *backend.Batch) error {
	return s.guard.Do(func() error { return s.failure("write to", s.apply(b)) })
}

func (s *store) apply(b *backend.Batch) error {
	if s.options.ReadOnly {
		return errors.New("it is open for reading only")
	}
	if err := s.verify(false); err != nil {
		return err
	}
	batchBytes := int64(b.Bytes() + len(b.Changes())*changeBytes)
	if err := s.checkRoom(b, batchBytes); err != nil {
		s.collector.needRoom()
		return err
	}
	if s.batch == (writeBatch{}) {
		s.batch = newWriteBatch()
	}
	if batchBytes > s.budget.memtableBytes {
		defer s.freeBatch()
	}
	s.batch.clear()
	w := writer{store: s, batch: s.batch, divided: map[number]bool{}}
	if err := w.addSorted(b.Changes()); err != nil {
		return err
	}
	w.batch.put(progressKey, binary.BigEndian.AppendUint64([]byte(s.opening), b.Sequence))
	if err := s.resuming(func() error { return s.db.write(w.batch) }); err != nil {
		return err
	}
	s.locator.forget(b.Changes())
	s.applied.Store(b.Sequence)
	s.collector.wrote(b.FreedBytes() + w.deletes*changeBytes)
	if batchBytes >= s.budget.memtableBytes {
		// RocksDB would notice the full memtable only at the next batch, which is also the one to hear of a failure.
		_ = s.db.flushMemtables(false)
	}
	return nil
}

func (s *store) freeBatch() {
	if s.batch != (writeBatch{}) {
		s.batch.close()
		s.batch = writeBatch{}
	}
}

// resuming runs a write or a flush. RocksDB refuses those, without doing any part, after a background error: then
// resuming tries to end the error, and runs the call again.
func (s *store) resuming(call func() error) error {
	err := call()
	if err == nil || s.freeBytes() < s.property("cur-size-all-mem-tables") { // to resume is to flush
		return err
	}
	if err := resumeDB(s.db); err != nil {
		return err
	}
	return call()
}

// checkRoom refuses a batch that adds more than could be flushed. After a flush that has met a full disk, RocksDB takes
// nothing until there is room, not even deletes.
func (s *store) checkRoom(b *backend.Batch, batchBytes int64) error {
	if !b.Adds() {
		return nil
	}
	needBytes := s.property("cur-size-all-mem-tables") + batchBytes
	if limit := cmp.Or(b.DiskBytes, s.options.DiskBytes); limit > 0 && !b.Beyond && s.fileBytes()+needBytes > limit {
		return fmt.Errorf("%w: the limit of %d bytes is reached", backend.ErrFull, limit)
	}
	if freeBytes := s.freeBytes(); needBytes+spareBytes > freeBytes {
		return fmt.Errorf("%w: the disk has %d bytes left: %w", backend.ErrFull, freeBytes, syscall.ENOSPC)
	}
	return nil
}

// A writer turns changes into a batch of RocksDB. Owned by the caller of Apply.
//
// To delete a range slows all reads until it is compacted, and to look for the segments of a number would read their
// blobs. So a number that is divided into segments is marked, and only such a one is deleted as a range.
type writer struct {
	store   *store
	batch   writeBatch
	divided map[number]bool // the marks that this batch has set or taken away
	deletes int64
	key     []byte // borrowed by each change in turn
}

// A number is one of a table.
type number struct {
	table  backend.Table
	number uint64
}

// markKey is the key that says that the number is divided.
func (n number) markKey() []byte {
	return binary.BigEndian.AppendUint64([]byte{dividedPrefix, byte(n.table)}, n.number)
}

// addSorted adds changes by table and number, because a memtable inserts a key far faster near the one before it. The changes of one
// number keep their order.
func (w *writer) addSorted(changes []backend.Change) error {
	type position struct {
		number uint64
		index  int
	}
	order := make([]position, 0, len(changes)/2+1) // a key has a record in the directory, and a value
	for table := range backend.Table(backend.Tables) {
		order = order[:0]
		for i, c := range changes {
			if c.Table == table {
				order = append(order, position{c.Key.Number, i})
			}
		}
		slices.SortFunc(order, func(a, b position) int {
			if a.number == b.number {
				return a.index - b.index
			}
			return cmp.Compare(a.number, b.number)
		})
		for _, at := range order {
			if err := w.add(changes[at.index]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer) add(c backend.Change) error {
	n := number{c.Table, c.Key.Number}
	w.key = appendKey(w.key[:0], c.Table, c.Key)
	if c.Op == backend.Put {
		w.batch.put(w.key, c.Record)
		if c.Key.Segment > 0 && !w.divided[n] {
			w.batch.put(n.markKey(), nil)
			w.divided[n] = true
		}
		return nil
	}
	w.deletes++
	if c.Op == backend.DeleteSegments {
		divided, err := w.isDivided(n)
		if err != nil {
			return err
		}
		if divided {
			last := appendKey(nil, c.Table, backend.Key{Number: n.number, Segment: math.MaxUint32})
			w.batch.deleteRange(w.key, append(last, 0))
			w.batch.delete(n.markKey())
			w.divided[n] = false
			return nil
		}
	}
	w.batch.delete(w.key)
	return nil
}

func (w *writer) isDivided(n number) (divided bool, err error) {
	divided, known := w.divided[n]
	if !known {
		_, divided, err = w.store.db.get(w.store.live.cached, n.markKey(), nil)
	}
	return divided, err
}

func (s *store) Flushed() (sequence uint64) {
	_ = s.guard.Do(s.readFlushed) // what was flushed before a failure still is
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flushed
}

// readFlushed brings flushed up to what the files say.
func (s *store) readFlushed() error {
	if s.allFlushed() {
		return nil
	}
	progress, _, err := s.db.get(s.onDisk, progressKey, nil)
	if sequence, ours := bytes.CutPrefix(progress, []byte(s.opening)); ours {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.flushed = max(s.flushed, binary.BigEndian.Uint64(sequence))
	}
	return err
}

func (s *store) allFlushed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.flushed >= s.applied.Load()
}

func (s *store) Flush() error {
	return s.guard.Do(func() error {
		if s.collector != nil {
			defer s.collector.look() // there is a blob file more
		}
		return s.flush()
	})
}

func (s *store) flush() error {
	if s.options.ReadOnly {
		return nil
	}
	s.freeBatch()
	if err := s.verify(false); err != nil {
		return err
	}
	defer s.verify(false) // which notes the sizes of the new files
	// Once RocksDB has resumed, its Flush may return before the files are written. So they are asked.
	for began := time.Now(); time.Since(began) < flushTimeMax; time.Sleep(flushPollInterval) {
		err := s.resuming(func() error { return s.db.flushMemtables(true) })
		if err == nil {
			err = s.readFlushed()
		}
		if err != nil || s.allFlushed() {
			return s.failure("flush", err)
		}
	}
	return s.failure("flush", fmt.Errorf("the last batch is not on the disk after %v", flushTimeMax))
}
