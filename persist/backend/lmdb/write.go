//go:build cgo && unix

package lmdb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"golang.org/x/sys/unix"

	"hyperkv/internal/malloc"
	"hyperkv/persist/backend"
)

const (
	// nodeBytes is what a page needs for a record beside the record.
	nodeBytes = backend.KeyBytes + 10 + padBytes
	// pagesPerChange is more than a change copies on average: its leaf, a neighbour, and their share of the branches.
	pagesPerChange = 8
	// fullBelowBytes is the free space under which a disk counts as full.
	fullBelowBytes = 1 << 20
)

func (s *store) Apply(b *backend.Batch) error {
	return s.guard.Do(func() error {
		if s.options.ReadOnly {
			return errors.New("write to lmdb: it is open for reading only")
		}
		if budget := s.options.MemoryBytes; budget > 0 && int64(b.Bytes()) > budget {
			defer malloc.Trim()
		}
		return s.verified(func() error {
			defer s.reviewPool(b)
			return s.applyOrReopen(b)
		})
	})
}

func (s *store) applyOrReopen(b *backend.Batch) error {
	if err := s.reopenIfPanicked(); err != nil {
		return fmt.Errorf("open lmdb in %s again: %w", s.options.Dir, err)
	}
	err := s.apply(b)
	if errors.Is(err, backend.ErrFull) && !s.settled && s.settle() == nil {
		err = s.apply(b)
	}
	if err != nil {
		_ = s.reopenIfPanicked() // so that reads go on; the next batch reports why they do not
		return fmt.Errorf("write to lmdb in %s: %w", s.options.Dir, err)
	}
	s.settled = false
	s.flushed.Store(b.Sequence)
	return nil
}

func (s *store) apply(b *backend.Batch) error {
	if err := s.checkLimit(b); err != nil {
		return err
	}
	// In order, the runs of all shards become one that can be appended, and each page is visited once. Only changes of
	// one number bear on each other, and those stay as they were.
	changes := make([]*backend.Change, len(b.Changes()))
	for i := range changes {
		changes[i] = &b.Changes()[i]
	}
	slices.SortStableFunc(changes, func(a, b *backend.Change) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Key.Number, b.Key.Number))
	})
	return s.commit(2*int64(b.Bytes())+int64(len(changes))*pagesPerChange*s.pageBytes, func(txn *transaction) error {
		for len(changes) > 0 {
			table, count := changes[0].Table, 1
			for count < len(changes) && changes[count].Table == table {
				count++
			}
			if err := changeTree(txn, s.trees[table], changes[:count]); err != nil {
				return err
			}
			changes = changes[count:]
		}
		return nil
	})
}

// changeTree makes the changes of one table. Keys beyond its last are appended, which fills pages to the brim.
func changeTree(txn *transaction, t tree, changes []*backend.Change) error {
	last, err := lastKey(txn, t)
	if err != nil {
		return err
	}
	key := make([]byte, 0, backend.KeyBytes)
	for _, c := range changes {
		key = c.Key.Append(key[:0])
		switch {
		case c.Op == backend.Delete:
			err = exceptNotFound(txn.Del(t, key, nil))
		case c.Op == backend.DeleteSegments:
			err = exceptNotFound(deleteSegments(txn, t, key, c.Key.Number))
		case c.Key.Compare(last) > 0:
			last, err = c.Key, put(txn, t, key, c.Record, putAppend)
		default:
			err = put(txn, t, key, c.Record, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func put(txn *transaction, t tree, key, record []byte, flags uint) error {
	room, err := txn.PutReserve(t, key, len(record)+padBytes, flags)
	if err == nil {
		clear(room[copy(room, record):])
	}
	return err
}

// lastKey is the zero Key for an empty tree.
func lastKey(txn *transaction, t tree) (backend.Key, error) {
	cursor, err := txn.OpenCursor(t)
	if err != nil {
		return backend.Key{}, err
	}
	defer cursor.Close()
	key, _, err := cursor.Get(nil, nil, cursorLast)
	if err != nil {
		return backend.Key{}, exceptNotFound(err)
	}
	return backend.ParseKey(key)
}

// deleteSegments deletes the records of a number from its first key on.
func deleteSegments(txn *transaction, t tree, first []byte, number uint64) error {
	cursor, err := txn.OpenCursor(t)
	if err != nil {
		return err
	}
	defer cursor.Close()
	for {
		// Each round seeks anew: the LMDB of 2016 can lose the place of a cursor that has deleted.
		key, _, err := cursor.Get(first, nil, cursorSeek)
		if err != nil {
			return err
		}
		if k, err := backend.ParseKey(key); err != nil || k.Number != number {
			return err
		}
		if err := cursor.Del(0); err != nil {
			return err
		}
	}
}

// commit runs a transaction that adds at most growthBytes to the file.
//
// LMDB does not write a page that it takes and gives up in one transaction, so a sound file could end before its last
// page, and Open could not tell it from one that was cut. Hence the file gets a hole at its end beforehand, and its
// exact length afterwards, which also gives back what a failed commit has written.
func (s *store) commit(growthBytes int64, change func(*transaction) error) error {
	_ = s.file.Truncate(s.fileBytes.Load() + growthBytes + mapSpareBytes) // if it matters, the commit fails too
	allocated := malloc.AllocatedBytes()
	err := s.explain(s.env.Update(func(txn *transaction) error {
		txn.RawRead = true
		return change(txn)
	}))
	s.pool.bytes += malloc.AllocatedBytes() - allocated
	// After any other failure the disk may have the commit all the same, and then needs its pages.
	if err == nil || errors.Is(err, backend.ErrFull) {
		trimErr := s.measure()
		if trimErr == nil {
			trimErr = s.file.Truncate(s.fileBytes.Load())
		}
		if trimErr != nil {
			s.options.Log.Warn("could not set the length of the LMDB file", "error", trimErr)
		}
	}
	return err
}

// settle commits a trifle, because LMDB uses the pages that a commit has given up only after the next one.
func (s *store) settle() error {
	err := s.commit(0, func(txn *transaction) error { return txn.Put(mainTree, []byte("settled"), nil, 0) })
	s.settled = err == nil
	return err
}

// explain adds backend.ErrFull to an error that comes from a lack of room.
func (s *store) explain(err error) error {
	switch cause(err) {
	case errMapFull, unix.ENOSPC, unix.EDQUOT, unix.EFBIG:
		return fmt.Errorf("%w: %w", backend.ErrFull, err)
	case unix.EIO: // which is also what LMDB makes of a short write
		if freeBytes, _ := s.space(); freeBytes < fullBelowBytes {
			return fmt.Errorf("%w: %w", backend.ErrFull, unix.ENOSPC)
		}
	}
	return err
}

// checkLimit refuses a batch that adds more than Options.DiskBytes have left. The map is larger than those, so that
// deletes, which copy pages too, still get through.
func (s *store) checkLimit(b *backend.Batch) error {
	limit := cmp.Or(b.DiskBytes, s.options.DiskBytes)
	if limit == 0 || b.Beyond || !b.Adds() {
		return nil
	}
	needBytes := int64(b.Bytes()+len(b.Changes())*nodeBytes) * 4 / 3 // pages are not full
	lackBytes := s.fileBytes.Load() + needBytes - limit
	if lackBytes <= 0 {
		return nil
	}
	freeBytes, err := s.reusableBytes(lackBytes)
	if err == nil && freeBytes < lackBytes {
		return fmt.Errorf("%w: the limit of %d bytes is reached", backend.ErrFull, limit)
	}
	return err
}

// reusableBytes counts the pages of the file that the next commit may write over, and stops when it has enough.
func (s *store) reusableBytes(enough int64) (bytes int64, err error) {
	const wordBytes = bits.UintSize / 8
	err = s.env.View(func(txn *transaction) error {
		txn.RawRead = true
		oldest := s.oldestSeen(txn.ID())
		cursor, err := txn.OpenCursor(freeTree)
		if err != nil {
			return err
		}
		defer cursor.Close()
		for op := uint(cursorFirst); bytes < enough; op = cursorNext {
			id, pages, err := cursor.Get(nil, nil, op)
			if err != nil || word(id) >= oldest {
				return exceptNotFound(err)
			}
			bytes += int64(word(pages[:wordBytes])) * s.pageBytes // the list begins with its length
		}
		return nil
	})
	return bytes, err
}

// word reads a size_t.
func word(b []byte) uintptr {
	if bits.UintSize == 32 {
		return uintptr(binary.NativeEndian.Uint32(b))
	}
	return uintptr(binary.NativeEndian.Uint64(b))
}
