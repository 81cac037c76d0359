package snapshot

import (
	"bytes"
	"fmt"
	"sync"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// Of a key whose value is on disk, whole or in part, a cut takes the stub. The value is read later and without the turn, from a view of
// the backend that was opened at the cut.

// A stub is one that was taken.
type stub struct {
	shard.Stub
	database int
	shelved  []piece
	value    shard.Segments
	err      error
}

const (
	// A slice ends with so many stubs, or those of so many bytes. stubReaders read them side by side.
	stubsMax     = 256
	stubBytesMax = 4 << 20
	stubReaders  = 8
)

// TakeStub implements shard.Taker.
func (t *taker) TakeStub(database int, s shard.Stub) {
	s.Name = bytes.Clone(s.Name)
	taken := stub{Stub: s, database: database, shelved: t.shelved}
	if t.shelved = nil; s.Paged {
		t.paged = append(t.paged, taken)
		return
	}
	t.stubs, t.stubBytes = append(t.stubs, taken), t.stubBytes+s.Bytes
}

// A stubWriter makes blocks of stubs. It belongs to the goroutine that runs a taker.
type stubWriter struct {
	view  shard.ValueReader
	spill *spill
	bench shard.Bench
	taker *taker // which no shard knows
}

// write stores the values of some.
func (w *stubWriter) write(stubs []stub, store func(Block) error) error {
	for len(stubs) > 0 {
		n, size := 0, 0
		for ; n < min(len(stubs), stubsMax) && size < stubBytesMax; n++ {
			size += stubs[n].Bytes
		}
		if err := w.take(stubs[:n]); err != nil {
			return err
		}
		w.taker.end()
		for _, b := range w.taker.ready {
			if err := store(b); err != nil {
				return err
			}
		}
		w.taker.recycle(w.taker.ready, nil)
		w.taker.ready, stubs = w.taker.ready[:0], stubs[n:]
	}
	return nil
}

func (w *stubWriter) take(stubs []stub) error {
	var readers sync.WaitGroup
	for first := range min(stubReaders, len(stubs)) {
		readers.Go(func() {
			for i := first; i < len(stubs); i += stubReaders {
				stubs[i].value, stubs[i].err = w.view.ReadValue(stubs[i].Address)
			}
		})
	}
	readers.Wait()
	for i := range stubs {
		s := &stubs[i]
		if s.err == nil {
			s.err = w.bench.Show(&s.Stub, s.value, func(e keyspace.Entry, v *shard.Collection) { w.taker.Take(s.database, e, v) })
		}
		if s.err != nil {
			err := fmt.Errorf("%w of %.64q: %w", ErrUnreadable, s.Name, s.err)
			if w.taker.o.Unreadable == nil {
				return err
			}
			w.taker.o.Unreadable(err)
		}
		w.spill.release(s)
	}
	return nil
}
