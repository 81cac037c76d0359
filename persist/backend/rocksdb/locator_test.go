//go:build cgo && linux && rocksdb

package rocksdb

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A blobStore is a store whose values follow from their numbers and versions.
type blobStore struct {
	*store
	t        *testing.T
	sequence uint64
}

func openBlobStore(t *testing.T, dir string) *blobStore {
	t.Helper()
	if !testkit.ReadsWithoutWaiting(t) {
		t.Skip("the file system cannot read without waiting")
	}
	s, err := openStore(backend.Options{Dir: dir, MemoryBytes: 16 << 20})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return &blobStore{store: s, t: t}
}

// blobValue has between 300 and 3,000 bytes, and is compressible for every other number.
func blobValue(number uint64, version uint32) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], number)
	binary.BigEndian.PutUint32(seed[8:], version)
	random := rand.NewChaCha8(seed)
	value := make([]byte, 300+random.Uint64()%2700)
	_, _ = random.Read(value[:len(value)/int(1+number%2*20)])
	binary.BigEndian.PutUint32(value, version)
	return value
}

func (s *blobStore) change(fill func(b *backend.Batch)) {
	s.t.Helper()
	s.sequence++
	b := &backend.Batch{Sequence: s.sequence}
	fill(b)
	must(s.t, s.Apply(b))
}

func (s *blobStore) put(first, end uint64, version uint32) {
	s.change(func(b *backend.Batch) {
		for number := first; number < end; number++ {
			b.Put(backend.Values, backend.Key{Number: number}, blobValue(number, version))
		}
	})
}

// readPastRocksDB reads a value by its location alone. It first reads the value as a server would, which opens the file.
func (s *blobStore) readPastRocksDB(number uint64) (record []byte, found bool) {
	k := backend.Key{Number: number}
	if _, cached := s.GetCached(backend.Values, k, nil); !cached {
		_, _, err := s.Get(backend.Values, k, nil)
		must(s.t, err)
	}
	at, located := s.locator.find(number)
	if !located {
		return nil, false
	}
	record, outcome := readBlob(s.dbOptions.files, at, number, []byte("head"), false)
	return bytes.TrimPrefix(record, []byte("head")), outcome == blobFound
}

// awaitLocated returns once each value was read past RocksDB.
func (s *blobStore) awaitLocated(first, end, step uint64, version uint32) {
	s.t.Helper()
	number := first
	testkit.Eventually(s.t, "all values are read by their locations", func() bool {
		for tries := 0; number < end && tries < 2*missesMin; tries++ {
			if record, found := s.readPastRocksDB(number); found {
				if !bytes.Equal(record, blobValue(number, version)) {
					s.t.Fatalf("value %d has %d bytes, and begins with %.20q", number, len(record), record)
				}
				number, tries = number+step, 0
			}
		}
		return number >= end
	})
}

func TestLocatorFindsBlobs(t *testing.T) {
	t.Parallel()
	const count = 5000
	s := openBlobStore(t, t.TempDir())
	for first := uint64(1); first < count; first += 700 { // the files end in the middle of pages
		s.put(first, min(first+700, count), 0)
		s.readPastRocksDB(first) // which lists a page whose values are still in the memtable
		must(t, s.Flush())
	}
	s.awaitLocated(1, count, 1, 0)
	if bytes := s.locator.memoryBytes(); bytes > 3*count {
		t.Errorf("%d locations take %d bytes", count, bytes)
	}
	s.locator.mu.RLock()
	first := s.locator.pages[0]
	s.locator.mu.RUnlock()
	missesLeft := first.missesLeft.Load()
	if s.awaitLocated(1, pageNumbers, 1, 0); first.missesLeft.Load() != missesLeft {
		t.Errorf("GetCached leaves %d located values to RocksDB", missesLeft-first.missesLeft.Load())
	}

	t.Run("after a restart", func(t *testing.T) {
		must(t, s.Close())
		openBlobStore(t, s.options.Dir).awaitLocated(1, count, 1, 0)
	})
}

func TestLocatorFollowsMovedBlobs(t *testing.T) {
	t.Parallel()
	const count = 2000
	s := openBlobStore(t, t.TempDir())
	s.put(0, count, 0)
	must(t, s.Flush())
	s.awaitLocated(0, count, 1, 0)
	before, _ := s.locator.find(3)
	s.change(func(b *backend.Batch) {
		for number := uint64(0); number < count; number++ {
			if number%3 != 0 {
				b.Delete(backend.Values, backend.Key{Number: number})
			}
		}
	})
	must(t, compactDB(s.db, 1))
	testkit.Eventually(t, "the old file is closed", func() bool {
		_, outcome := readBlob(s.dbOptions.files, before, 3, nil, false)
		return outcome == blobAbsent
	})
	s.awaitLocated(0, count, 3, 0)
}

// The old blob of each of these changes is still in its file, under the right key.
func TestLocatorForgetsChangedValues(t *testing.T) {
	t.Parallel()
	const number = 100
	head := backend.Key{Number: number}
	for name, c := range map[string]struct {
		change func(*backend.Batch)
		want   []byte
	}{
		"replaced":              {func(b *backend.Batch) { b.Put(backend.Values, head, blobValue(number, 1)) }, blobValue(number, 1)},
		"replaced by few bytes": {func(b *backend.Batch) { b.Put(backend.Values, head, []byte("few")) }, []byte("few")},
		"deleted":               {func(b *backend.Batch) { b.Delete(backend.Values, head) }, nil},
		"deleted as a range":    {func(b *backend.Batch) { b.DeleteSegments(backend.Values, number) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openBlobStore(t, t.TempDir())
			s.change(func(b *backend.Batch) {
				b.Put(backend.Values, backend.Key{Number: number, Segment: 1}, blobValue(0, 0))
			})
			s.put(1, 200, 0)
			must(t, s.Flush())
			s.awaitLocated(1, 200, 1, 0)
			check := func(when string) {
				_, _, _ = s.Get(backend.Values, head, nil) // which opens the files
				if got, _ := s.GetCached(backend.Values, head, nil); !bytes.Equal(got, c.want) {
					t.Errorf("%s, the value has %d bytes and not %d", when, len(got), len(c.want))
				}
			}
			s.change(c.change)
			check("in the memtable")
			must(t, s.Flush())
			check("flushed")
			must(t, s.Close())
			s = openBlobStore(t, s.options.Dir)
			s.awaitLocated(1, number, 1, 0)
			check("listed after a restart")
		})
	}
}

// Pages are listed while their values are replaced, flushed and moved.
func TestLocatorNeverReadsAnOldVersion(t *testing.T) {
	t.Parallel()
	const count, versions = 300, 25
	s := openBlobStore(t, t.TempDir())
	s.put(0, count, 0)
	var applied atomic.Uint32
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for least := uint32(0); least < versions && !t.Failed(); least = applied.Load() {
				number := rand.Uint64N(count)
				record, found := s.GetCached(backend.Values, backend.Key{Number: number}, nil)
				if !found {
					_, _, _ = s.Get(backend.Values, backend.Key{Number: number}, nil)
				} else if version := binary.BigEndian.Uint32(record); version < least || !bytes.Equal(record, blobValue(number, version)) {
					t.Errorf("value %d has version %d after version %d was applied", number, version, least)
				}
			}
		})
	}
	defer readers.Wait()
	defer applied.Store(versions)
	for version := uint32(1); version < versions; version++ {
		s.put(0, count, version)
		applied.Store(version)
		if must(t, s.Flush()); version%5 == 0 {
			must(t, compactDB(s.db, 1))
		}
	}
}

func TestDamagedBlobIsNotRead(t *testing.T) {
	t.Parallel()
	s := openBlobStore(t, t.TempDir())
	s.put(0, 10, 0)
	must(t, s.Flush())
	s.awaitLocated(0, 10, 1, 0)
	at, _ := s.locator.find(4)
	if _, outcome := readBlob(s.dbOptions.files, at, 5, nil, false); outcome != blobAbsent {
		t.Error("the blob of another number is read")
	}
	names, _ := filepath.Glob(filepath.Join(s.options.Dir, "*.blob"))
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), int64(at.offset+at.size/2))
	must(t, err)
	must(t, f.Close())
	if record, found := s.GetCached(backend.Values, backend.Key{Number: 4}, nil); found || len(record) > 0 {
		t.Errorf("%d bytes are read", len(record))
	}
}

func TestLocatorStaysWithinItsBudget(t *testing.T) {
	t.Parallel()
	const pages, bytesMax = 12, 2000
	s := openBlobStore(t, t.TempDir())
	s.locator.stop()
	s.locator = startLocator(s.db, bytesMax)
	s.put(0, pages*pageNumbers, 0)
	must(t, s.Flush())
	for index := range uint64(pages) { // each page gets its turn, when it is missed often enough
		testkit.Eventually(t, "the page is listed", func() bool {
			for range missesPerReplacement {
				s.locator.missed(index * pageNumbers)
			}
			_, found := s.locator.find(index * pageNumbers)
			return found
		})
		if bytes := s.locator.memoryBytes(); bytes > bytesMax+1000 {
			t.Fatalf("%d pages take %d bytes", index+1, bytes)
		}
	}
}

// Records that are too short to be blobs are missed for ever.
func TestPageWithoutBlobsIsListedEverMoreSeldom(t *testing.T) {
	t.Parallel()
	s := filled(t, pageNumbers, 100).(*store)
	must(t, s.Flush())
	l := &locator{db: s.db, bytesMax: 1 << 20, wanted: make(chan uint64, 1), pages: map[uint64]*page{}}
	listings := 0
	for range 100_000 {
		if l.missed(7); len(l.wanted) > 0 {
			l.list(<-l.wanted)
			listings++
		}
	}
	if listings < 2 || listings > 15 {
		t.Errorf("the page is listed %d times", listings)
	}
}
