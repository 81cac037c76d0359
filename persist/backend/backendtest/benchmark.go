package backendtest

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"hyperkv/persist/backend"
)

// Benchmark measures a backend under what HyperKV does. An operation is a key, so the size of the dataset is chosen
// with -benchtime, as in 300000x. It needs Linux.
func Benchmark(b *testing.B, open backend.Opener) {
	run := func(name string, measure func(*testing.B, *subject)) {
		b.Run(name, func(b *testing.B) {
			s := newSubject(b, open)
			s.options.MemoryBytes = 64 << 20
			s.open()
			measure(b, s)
		})
	}
	run("Insert", benchmarkInsert)
	run("Overwrite", benchmarkOverwrite)
	run("Get", benchmarkGet)
	run("ColdDirectory", benchmarkColdDirectory)
}

const (
	// A batch of the benchmarks has a run of keys from each shard, and a shard takes its numbers in blocks.
	shards, keysPerRun, numbersPerBlock = 4, 2500, 1 << 12
	// overwritePasses is how often a key is overwritten on average: often enough for garbage to be collected.
	overwritePasses = 3
)

// A dataset hands out numbers as shards do.
type dataset struct {
	numbers   []uint64 // of each key
	next      [shards]uint64
	nextBlock uint64
}

// write gives so many keys a new value and number, and flushes. Each key is the one at the index that pick returns.
func (d *dataset) write(s *subject, count int, pick func() int) {
	b := new(backend.Batch)
	for i := range count {
		shard, key := i/keysPerRun%shards, pick()
		if d.next[shard]%numbersPerBlock == 0 {
			d.nextBlock += numbersPerBlock
			d.next[shard] = d.nextBlock
		}
		if old := d.numbers[key]; old != 0 {
			deleteKeys(b, old, 1)
		}
		d.numbers[key] = d.next[shard]
		d.next[shard]++
		putKeys(b, d.numbers[key], 1)
		if (i+1)%(shards*keysPerRun) == 0 || i+1 == count {
			s.apply(b)
			b = new(backend.Batch)
		}
	}
	s.must(s.Flush())
}

func newDataset(s *subject, keys int) *dataset {
	d, key := &dataset{numbers: make([]uint64, keys)}, -1
	d.write(s, keys, func() int { key++; return key })
	return d
}

// measureWrites reports, for each byte of the values, what goes to the disk and what stays there.
func measureWrites(b *testing.B, s *subject, count int, write func()) {
	before, err := writtenBytes()
	s.must(err)
	began := time.Now()
	write()
	b.ReportMetric(float64(time.Since(began))/float64(count), "ns/op")
	after, err := writtenBytes()
	s.must(err)
	b.ReportMetric(float64(after-before)/float64(count*valueBytes), "written/B")
	b.ReportMetric(float64(s.Stats().DiskBytes)/float64(b.N*valueBytes), "stored/B")
	b.ReportMetric(float64(s.Stats().MemoryBytes)/(1<<20), "MiB")
}

func benchmarkInsert(b *testing.B, s *subject) {
	measureWrites(b, s, b.N, func() { newDataset(s, b.N) })
}

func benchmarkOverwrite(b *testing.B, s *subject) {
	d, count := newDataset(s, b.N), overwritePasses*b.N
	measureWrites(b, s, count, func() { d.write(s, count, func() int { return rand.IntN(b.N) }) })
}

// benchmarkGet reads random values that are in the page cache.
func benchmarkGet(b *testing.B, s *subject) {
	d := newDataset(s, b.N)
	record := make([]byte, 0, valueBytes)
	b.ResetTimer()
	for range b.N {
		if _, found, err := s.Get(backend.Values, backend.Key{Number: d.numbers[rand.IntN(b.N)]}, record); !found {
			b.Fatal("a value is missing:", err)
		}
	}
}

// benchmarkColdDirectory opens the backend and reads its directory, with nothing in the page cache. Deletes have
// scattered the directory; there are no values, so that many keys take little time to write.
func benchmarkColdDirectory(b *testing.B, s *subject) {
	const keysPerBatch, deletesPerBatch = 100_000, 1000
	for first := 0; first < b.N; first += keysPerBatch {
		batch := new(backend.Batch)
		for n := first; n < min(first+keysPerBatch, b.N); n++ {
			batch.Put(backend.Directory, backend.Key{Number: uint64(n)}, noise(uint64(n), entryBytes))
		}
		for range min(first, deletesPerBatch) {
			batch.Delete(backend.Directory, backend.Key{Number: rand.Uint64N(uint64(first))})
		}
		s.apply(batch)
	}
	s.must(s.Close())
	s.must(filepath.WalkDir(s.options.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		return uncache(f)
	}))
	b.ResetTimer()
	s.open()
	s.must(s.Iterate(backend.Directory, backend.Key{}, func(backend.Key, []byte) bool { return true }))
}
