package backendtest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"hyperkv/persist/backend"
)

// Run tests that a backend keeps the promises of backend.Backend, in a few seconds.
//
// One part starts the test program again, with only that part selected, and kills it; so Run is reached by the same
// test name each time. Another mounts a small tmpfs, and is skipped where that is not permitted. A loss of power is
// not among the parts: a kill leaves the page cache, so whether a backend syncs is not seen.
func Run(t *testing.T, open backend.Opener) {
	for _, part := range parts {
		t.Run(part.name, func(t *testing.T) {
			t.Parallel()
			part.test(newSubject(t, open))
		})
	}
}

var parts = []struct {
	name string
	test func(*subject)
}{
	{"FullDisk", testFullDisk},
	{"Kill", testKill},
	{"Model", testModel},
	{"Records", testRecords},
	{"Concurrency", testConcurrency},
	{"Flush", testFlush},
	{"FlushedFollows", testFlushedFollows},
	{"ReadOnly", testReadOnly},
	{"Closed", testClosed},
	{"CloseWaits", testCloseWaits},
	{"DiskBytes", testDiskBytes},
	{"GetCached", testGetCached},
}

// patience is how long the suite waits for what a backend does by itself.
const patience = 30 * time.Second

// A subject is the backend under test, in its folder. Owned by the test's goroutine, though others may read.
type subject struct {
	testing.TB
	backend.Backend
	opener   backend.Opener
	options  backend.Options
	sequence uint64 // of the last batch that was taken
}

func newSubject(t testing.TB, open backend.Opener) *subject {
	return &subject{TB: t, opener: open, options: backend.Options{Dir: t.TempDir(), MemoryBytes: 16 << 20}}
}

func (s *subject) must(err error) {
	if err != nil {
		s.Helper()
		s.Fatal(err)
	}
}

func (s *subject) open() {
	s.Helper()
	b, err := s.opener(s.options)
	s.must(err)
	s.Backend = b
	s.Cleanup(func() { _ = b.Close() }) // which may be the second
}

func (s *subject) reopen() {
	s.Helper()
	s.must(s.Close())
	s.open()
}

// try applies a batch as the next one.
func (s *subject) try(b *backend.Batch) error {
	b.Sequence = s.sequence + 1
	err := s.Apply(b)
	if err == nil {
		s.sequence++
	}
	return err
}

func (s *subject) apply(b *backend.Batch) {
	s.Helper()
	s.must(s.try(b))
}

func (s *subject) view() backend.View {
	s.Helper()
	v, err := s.View()
	s.must(err)
	return v
}

// whenRoom repeats a call for as long as it fails with backend.ErrFull.
func (s *subject) whenRoom(call func() error) {
	s.Helper()
	err := call()
	for began := time.Now(); errors.Is(err, backend.ErrFull) && time.Since(began) < patience; err = call() {
		time.Sleep(10 * time.Millisecond)
	}
	s.must(err)
}

// noise returns bytes that depend on the seed alone, and cannot be compressed.
func noise(seed uint64, length int) []byte {
	source, b := rand.NewPCG(seed, 0), make([]byte, 0, length+8)
	for len(b) < length {
		b = binary.LittleEndian.AppendUint64(b, source.Uint64())
	}
	return b[:length]
}

// The lengths of usual records.
const valueBytes, entryBytes = 1000, 45

// putKeys adds to a batch what HyperKV writes for so many keys with numbers from first on.
func putKeys(b *backend.Batch, first, count uint64) *backend.Batch {
	for n := first; n < first+count; n++ {
		value := noise(n, valueBytes)
		b.Put(backend.Directory, backend.Key{Number: n}, value[:entryBytes])
		b.Put(backend.Values, backend.Key{Number: n}, value)
	}
	return b
}

// deleteKeys adds what undoes putKeys.
func deleteKeys(b *backend.Batch, first, count uint64) *backend.Batch {
	for n := first; n < first+count; n++ {
		b.Delete(backend.Directory, backend.Key{Number: n})
		b.DeleteSegments(backend.Values, n)
	}
	return b
}

// hasKeys says what is wrong, unless r has those keys of putKeys and no others.
func hasKeys(r backend.Reader, first, count uint64) error {
	for table, length := range map[backend.Table]int{backend.Directory: entryBytes, backend.Values: valueBytes} {
		next, right := first, true
		err := r.Iterate(table, backend.Key{}, func(k backend.Key, record []byte) bool {
			if right = k == (backend.Key{Number: next}) && bytes.Equal(record, noise(next, length)); right {
				next++
			}
			return right
		})
		if err != nil {
			return err
		}
		if !right || next != first+count {
			return fmt.Errorf("table %d should have the numbers from %d up to %d, and differs at %d", table, first, first+count, next)
		}
	}
	return nil
}
