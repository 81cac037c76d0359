package external

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"hyperkv/persist/backend"
)

// Each WRITE has its own timeout, so a batch of any size succeeds with a backend process that makes progress.
const (
	// The first WRITE of a batch has writeChangesFirst changes. The number doubles while a WRITE takes less than the timeout
	// divided by quickParts, and halves otherwise.
	writeChangesFirst, writeChangesMax = 4, 512
	quickParts                         = 8
	// writeBytes end a WRITE earlier.
	writeBytes = 1 << 20
)

var putVerb, deleteVerb = []byte("PUT"), []byte("DELETE")

// markFull adds backend.ErrFull to the error of a full disk.
func markFull(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", backend.ErrFull, err)
	}
	return err
}

func (s *store) Apply(b *backend.Batch) error {
	return s.guard.Do(func() error {
		if s.options.ReadOnly {
			return errors.New("the backend is open for reading only")
		}
		if _, err := s.connection(); err != nil { // without waiting for a reconnection, which holds writeMu
			return err
		}
		if limit := s.options.DiskBytes; limit > 0 && !b.Beyond && b.Adds() && s.diskBytes.Load()+int64(b.Bytes()) > limit {
			return fmt.Errorf("the store would exceed %d bytes: %w", limit, backend.ErrFull)
		}
		s.writeMu.Lock()
		defer s.writeMu.Unlock()
		c, err := s.connection()
		if err != nil {
			return err
		}
		changes, err := flatten(c, b)
		if err != nil {
			return err
		}
		e := s.epochs.begin(changes)
		defer s.epochs.end(e)
		if err := s.epochs.keepImages(c, e, changes); err != nil {
			return err
		}
		err = s.commit(c, len(changes), func(i int) (key, value []byte, put bool) {
			return storeKey(changes[i].Table, changes[i].Key), changes[i].Record, changes[i].Op == backend.Put
		})
		if err == nil {
			s.applied = b.Sequence
			_ = s.saveLink() // the batch is in the store; it is not flushed until Flush or the next batch has saved the link
		}
		return err
	})
}

func compareChanges(a, b backend.Change) int {
	return cmp.Or(cmp.Compare(a.Table, b.Table), a.Key.Compare(b.Key))
}

// flatten returns puts and deletes with the effect of a batch, sorted, and each key once. So the backend process needs
// neither deletes of ranges nor reads of its own uncommitted writes.
func flatten(c *conn, b *backend.Batch) ([]backend.Change, error) {
	type value struct {
		table  backend.Table
		number uint64
	}
	dropped := map[value]bool{}
	changes := make([]backend.Change, 0, len(b.Changes())) // the latest first
	for _, change := range slices.Backward(b.Changes()) {
		switch of := (value{change.Table, change.Key.Number}); {
		case dropped[of]:
		case change.Op != backend.DeleteSegments:
			if len(change.Record) > messageBytesMax-2*writeBytes {
				return nil, fmt.Errorf("a record has %d bytes, which is more than the storage protocol carries", len(change.Record))
			}
			changes = append(changes, change)
		default:
			dropped[of] = true
			last := backend.Key{Number: of.number, Segment: math.MaxUint32}
			for from, more := (backend.Key{Number: of.number}), true; more; {
				segments, err := c.scanTable(of.table, from, last, pageRecordsMax)
				if err != nil {
					return nil, err
				}
				for _, segment := range segments {
					changes = append(changes, backend.Change{Op: backend.Delete, Table: of.table, Key: segment.key})
				}
				if more = len(segments) > 0 && segments[len(segments)-1].key != last; more {
					from, _ = successor(segments[len(segments)-1].key)
				}
			}
		}
	}
	slices.SortStableFunc(changes, compareChanges)
	return slices.CompactFunc(changes, func(a, b backend.Change) bool { return compareChanges(a, b) == 0 }), nil
}

// commit takes steps 1 and 2 of link for so many changes, and advances the link in memory. After an error with
// backend.ErrUnavailable the outcome is unknown; after any other error nothing has changed. It needs writeMu.
func (s *store) commit(c *conn, count int, change func(i int) (key, value []byte, put bool)) error {
	if err := s.saveLink(); err != nil {
		return err
	}
	if err := s.requireCurrent(c); err != nil {
		return err
	}
	size, failure := send(c, s.link.Next, count, change)
	if failure != nil && !isReply(failure) {
		return failure
	}
	// The stamp tells the outcome: a store that is reached over a network may fail a commit that has succeeded.
	found, err := readStamp(c)
	switch {
	case err != nil:
		return err
	case found == s.link.Next:
		if s.advanceTo(found); failure == nil {
			s.diskBytes.Store(size)
		}
		return nil
	case found == s.link.Current && failure != nil:
		s.advanceTo(found)
		return failure
	}
	return c.end(cmp.Or(s.link.mismatch(found), errors.New("its store does not have a batch that it has committed")))
}

// send writes a batch that ends with its stamp, and returns the size of the store.
func send(c *conn, next stamp, count int, change func(i int) (key, value []byte, put bool)) (size int64, err error) {
	if _, err := c.call(request("BEGIN")); err != nil {
		return 0, err
	}
	stampText, _ := json.Marshal(next) // texts and numbers cannot fail
	totalBytes, changesMax := 0, writeChangesFirst
	for i := 0; i <= count; {
		m, bytes := request("WRITE"), 0
		for first := i; i <= count && i-first < changesMax && bytes < writeBytes; i++ {
			key, value, put := []byte(stampKey), stampText, true
			if i < count {
				key, value, put = change(i)
			}
			if bytes += len(key) + len(value); put {
				m = append(m, putVerb, key, value)
			} else {
				m = append(m, deleteVerb, key, nil)
			}
		}
		began := time.Now()
		if _, err := c.call(m); err != nil {
			return 0, err
		}
		if totalBytes += bytes; time.Since(began) < c.timeout/quickParts {
			changesMax = min(2*changesMax, writeChangesMax)
		} else {
			changesMax = max(changesMax/2, 1)
		}
	}
	c.allowFor(totalBytes)
	return c.callForSize(request("COMMIT"))
}

// erase deletes all records, for Options.Discard. The stamp has matched, so this data directory has written them.
func (s *store) erase(c *conn) error {
	for t := range backend.Table(backend.Tables) { // State first, so that no checkpoint outlives its records
		for from := (backend.Key{}); ; {
			records, err := c.scanTable(t, from, lastKey, pageRecordsMax)
			if err != nil {
				return err
			} else if len(records) == 0 {
				break
			}
			err = s.commit(c, len(records), func(i int) (key, value []byte, put bool) { return storeKey(t, records[i].key), nil, false })
			if err != nil {
				return err
			}
			var more bool
			if from, more = successor(records[len(records)-1].key); !more {
				break
			}
		}
	}
	return s.saveLink()
}
