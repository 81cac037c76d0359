//go:build cgo && unix && rocksdb

package rocksdb

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, Open)
}

func BenchmarkBackend(b *testing.B) { backendtest.Benchmark(b, Open) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filled returns a store that has taken one batch of so many values of a length.
func filled(t *testing.T, count uint64, length int) backend.Backend {
	t.Helper()
	s, err := Open(backend.Options{Dir: t.TempDir(), MemoryBytes: 16 << 20})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	b, value := &backend.Batch{Sequence: 1}, make([]byte, length)
	for n := range count {
		rand.Read(value)
		b.Put(backend.Values, backend.Key{Number: n}, value)
	}
	must(t, s.Apply(b))
	return s
}

func TestBatchInMemtableIsNotFlushed(t *testing.T) {
	if got := filled(t, 10, 1000).Flushed(); got != 0 {
		t.Errorf("Flushed is %d", got)
	}
}

func TestLargeBatchIsFlushedWithoutAnother(t *testing.T) {
	s := filled(t, 5000, 1000)
	testkit.Eventually(t, "the batch is flushed", func() bool { return s.Flushed() == 1 })
}

// No blob file is all garbage, so room comes back only if the values that are left are moved.
func TestScatteredGarbageIsCollected(t *testing.T) {
	const count, length = 4000, 1000
	s := filled(t, count, length)
	deletes := &backend.Batch{Sequence: 2}
	for n := range uint64(count / 2) {
		deletes.DeleteSegments(backend.Values, 2*n)
	}
	must(t, s.Flush())
	must(t, s.Apply(deletes))
	s.(*store).collector.needRoom()
	testkit.Eventually(t, "the files shrink", func() bool { return s.Stats().DiskBytes < count*length*6/10 })
	if record, _, err := s.Get(backend.Values, backend.Key{Number: 1}, nil); len(record) != length {
		t.Errorf("a value that was moved has %d bytes: %v", len(record), err)
	}
}

func TestFolderWithoutCurrentIsNotNew(t *testing.T) {
	s := filled(t, 10, 1000)
	must(t, s.Close())
	o := s.(*store).options
	must(t, os.Remove(filepath.Join(o.Dir, "CURRENT")))
	if _, err := Open(o); err == nil {
		t.Error("it is opened")
	}
}

// Records of the directory come in lots, which end anywhere, and one may be longer than a lot.
func TestDirectoryInLots(t *testing.T) {
	t.Parallel()
	s, b := filled(t, 1, 1), &backend.Batch{Sequence: 2}
	var want [][]byte
	for _, length := range []int{0, takenBytesMax, 1, takenBytesMax - 22, takenBytesMax - 21, takenBytesMax - 20, 100, 3 * takenBytesMax} {
		for range 1 + takenBytesMax/(length+20) {
			record := make([]byte, length)
			rand.Read(record)
			b.Put(backend.Directory, backend.Key{Number: uint64(len(want))}, record)
			want = append(want, record)
		}
	}
	must(t, s.Apply(b))
	for _, wanted := range []int{1, 2000, len(want) + 1} {
		seen := 0
		must(t, s.Iterate(backend.Directory, backend.Key{}, func(k backend.Key, record []byte) bool {
			if k.Number != uint64(seen) || !bytes.Equal(record, want[seen]) {
				t.Fatalf("in the place of record %d comes %d, with %d bytes", seen, k.Number, len(record))
			}
			seen++
			return seen < wanted
		}))
		if seen != min(wanted, len(want)) {
			t.Errorf("%d records of %d were shown to one who wants %d", seen, len(want), wanted)
		}
	}
}
