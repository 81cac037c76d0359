package backendtest

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/persist/backend"
)

// A window is a story in which each batch puts the next so many keys, deletes those of the batch before the last, and
// writes its own count to State. So State tells what all the rest must be.
type window uint64

// batch returns one of the story, from 1 on.
func (w window) batch(count uint64) *backend.Batch {
	b := putKeys(new(backend.Batch), count*uint64(w), uint64(w))
	b.Put(backend.State, backend.Key{}, binary.BigEndian.AppendUint64(nil, count))
	if count > 2 {
		deleteKeys(b, (count-2)*uint64(w), uint64(w))
	}
	return b
}

// check returns how many batches r has, or what is wrong if it has a part of one.
func (w window) check(r backend.Reader) (count uint64, err error) {
	state, found, err := r.Get(backend.State, backend.Key{}, nil)
	if err != nil {
		return 0, err
	}
	if found {
		count = binary.BigEndian.Uint64(state)
	}
	kept := min(count, 2)
	return count, hasKeys(r, (count+1-kept)*uint64(w), kept*uint64(w))
}

// testConcurrency has many goroutines read, in each of the ways, while batches are applied.
func testConcurrency(s *subject) {
	const story, readers, batches = window(20), 64, 30
	s.open()
	s.apply(story.batch(1))
	s.apply(story.batch(2))
	shared := s.view()
	var applied atomic.Uint64
	reads := []func() error{
		func() error { // A view has whole batches, and all that were applied before it.
			least := applied.Load()
			v, err := s.View()
			if err != nil {
				return err
			}
			defer v.Close()
			count, err := story.check(v)
			if err == nil && count < least {
				return fmt.Errorf("a view made after batch %d has only %d", least, count)
			}
			return err
		},
		func() error { // One view serves many.
			count, err := story.check(shared)
			if err == nil && count != 2 {
				return fmt.Errorf("the view of batch 2 has %d", count)
			}
			return err
		},
		func() error { // An iteration is of one moment.
			var count window
			err := s.Iterate(backend.Values, backend.Key{}, func(backend.Key, []byte) bool { count++; return true })
			if err == nil && count != 2*story {
				return fmt.Errorf("an iteration saw %d records and not %d", count, 2*story)
			}
			return err
		},
		func() error { // A record is whole, or gone.
			s.Stats()
			s.Flushed()
			number := applied.Load() * uint64(story)
			record, found, err := s.Get(backend.Values, backend.Key{Number: number}, nil)
			if found && !bytes.Equal(record, noise(number, valueBytes)) {
				return fmt.Errorf("number %d has the wrong bytes", number)
			}
			return err
		},
	}
	for count := uint64(3); count <= batches && !s.Failed(); count++ {
		var reading sync.WaitGroup
		for i := range readers {
			reading.Go(func() {
				if err := reads[i%len(reads)](); err != nil {
					s.Error(err)
				}
			})
		}
		err := s.try(story.batch(count))
		applied.Store(s.sequence)
		reading.Wait()
		s.must(err)
	}
	// A view is closed by another goroutine than made it, and under its readers.
	var reading sync.WaitGroup
	for range 4 {
		reading.Go(func() {
			var err error
			for err == nil {
				_, err = story.check(shared)
			}
			s.wantClosed("a read of a view that is being closed", err)
		})
	}
	reading.Go(func() { time.Sleep(time.Millisecond); shared.Close() })
	reading.Wait()
}

func testFlush(s *subject) {
	s.open()
	for _, last := range []uint64{1000, 5} { // after a start, the count may begin anew
		s.must(s.Flush())
		if got := s.Flushed(); got != 0 {
			s.Fatalf("Flushed is %d before the first batch", got)
		}
		s.sequence = last
		for _, b := range []*backend.Batch{putKeys(new(backend.Batch), 0, 100), {}} {
			s.apply(b)
			if got := s.Flushed(); got > s.sequence {
				s.Fatalf("Flushed is %d after batch %d", got, s.sequence)
			}
			s.must(s.Flush())
			if got := s.Flushed(); got != s.sequence {
				s.Fatalf("Flushed is %d after the Flush of batch %d", got, s.sequence)
			}
		}
		if got := s.Stats().DiskBytes; got < 100*valueBytes {
			s.Fatalf("Stats.DiskBytes is %d with %d bytes of values", got, 100*valueBytes)
		}
		s.reopen()
	}
}

func testFlushedFollows(s *subject) {
	const keysPerBatch, keysMax = 1000, 100_000
	s.open()
	for first := uint64(0); first < keysMax && s.Flushed() == 0; first += keysPerBatch {
		s.apply(putKeys(new(backend.Batch), first, keysPerBatch))
	}
	for began := time.Now(); s.Flushed() == 0; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			s.Fatalf("nothing is flushed after %d bytes", keysMax*valueBytes)
		}
	}
}

func testReadOnly(s *subject) {
	s.open()
	s.apply(putKeys(new(backend.Batch), 0, 100))
	s.must(s.Close())
	before := s.files()

	s.options.ReadOnly = true
	s.open()
	if s.try(deleteKeys(new(backend.Batch), 0, 1)) == nil {
		s.Error("Apply succeeds")
	}
	s.must(hasKeys(s, 0, 100))
	s.must(hasKeys(s.view(), 0, 100))
	s.must(s.Close())
	if after := s.files(); !maps.Equal(before, after) {
		s.Errorf("the files have changed:\nbefore %x\n after %x", before, after)
	}
}

// files returns a digest of each file of the backend.
func (s *subject) files() map[string][sha256.Size]byte {
	digests := map[string][sha256.Size]byte{}
	s.must(filepath.WalkDir(s.options.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		digests[path] = sha256.Sum256(content)
		return err
	}))
	return digests
}

func (s *subject) wantClosed(what string, err error) {
	s.Helper()
	if !errors.Is(err, backend.ErrClosed) {
		s.Errorf("%s: got %v, want ErrClosed", what, err)
	}
}

func testClosed(s *subject) {
	wantUnreadable := func(what string, r backend.Reader) {
		_, _, err := r.Get(backend.Values, backend.Key{}, nil)
		s.wantClosed("Get of "+what, err)
		s.wantClosed("Iterate of "+what, r.Iterate(backend.Values, backend.Key{}, func(backend.Key, []byte) bool { return true }))
	}
	s.open()
	s.apply(putKeys(new(backend.Batch), 0, 10))
	closed, left := s.view(), s.view()
	closed.Close()
	closed.Close()
	wantUnreadable("a closed view", closed)
	s.must(hasKeys(left, 0, 10))

	s.must(s.Close())
	wantUnreadable("a closed backend", s)
	wantUnreadable("its view", left)
	left.Close()
	_, err := s.View()
	s.wantClosed("View", err)
	s.wantClosed("Apply", s.try(new(backend.Batch)))
	s.wantClosed("Flush", s.Flush())
	s.Stats()
	if got := s.Flushed(); got != s.sequence {
		s.Errorf("Flushed is %d after Close, and the last batch %d", got, s.sequence)
	}
}

// testCloseWaits closes the backend in the middle of an iteration, of itself and then of a view.
func testCloseWaits(s *subject) {
	for _, reader := range []func() backend.Reader{
		func() backend.Reader { return s },
		func() backend.Reader { return s.view() },
	} {
		s.open()
		s.apply(putKeys(new(backend.Batch), 0, 10))
		closed := make(chan error, 1)
		err := reader().Iterate(backend.Values, backend.Key{}, func(k backend.Key, record []byte) bool {
			if k.Number == 0 {
				go func() { closed <- s.Close() }()
				time.Sleep(50 * time.Millisecond)
			}
			if len(closed) > 0 || !bytes.Equal(record, noise(k.Number, valueBytes)) {
				s.Error("Close has not waited for a read")
			}
			return true
		})
		s.must(<-closed)
		if !errors.Is(err, backend.ErrClosed) { // a backend may cut the iteration short
			s.must(err)
		}
	}
}
