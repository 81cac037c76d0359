//go:build cgo && rocksdb

package rocksdb

import (
	"bytes"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"hyperkv/internal/openfiles"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A growing is a store with values that are numbered from 0, and cannot be compressed.
type growing struct {
	backend.Backend
	t        *testing.T
	options  backend.Options
	values   [][]byte
	sequence uint64
}

func newGrowing(t *testing.T) *growing {
	g := &growing{t: t, options: backend.Options{Dir: t.TempDir(), MemoryBytes: 16 << 20}}
	g.open()
	return g
}

func (g *growing) open() {
	s, err := Open(g.options)
	must(g.t, err)
	g.t.Cleanup(func() { must(g.t, s.Close()) })
	g.Backend = s
}

func (g *growing) apply(b *backend.Batch) error {
	g.sequence++
	b.Sequence = g.sequence
	return g.Apply(b)
}

func (g *growing) add(count, length int) error {
	var b backend.Batch
	values := g.values
	for range count {
		value := make([]byte, length)
		rand.Read(value)
		b.Put(backend.Values, backend.Key{Number: uint64(len(values))}, value)
		values = append(values, value)
	}
	err := g.apply(&b)
	if err == nil {
		g.values = values
	}
	return err
}

// deleteAll deletes the values as a sweep does, with their sizes.
func (g *growing) deleteAll() {
	var b backend.Batch
	for n, value := range g.values {
		b.Delete(backend.Values, backend.Key{Number: uint64(n)})
		b.AddFreed(int64(len(value)))
	}
	must(g.t, g.apply(&b))
}

func (g *growing) wantAll(r backend.Reader) {
	g.t.Helper()
	for n, want := range g.values {
		if got, _, err := r.Get(backend.Values, backend.Key{Number: uint64(n)}, nil); err != nil || !bytes.Equal(got, want) {
			g.t.Fatalf("value %d has %d bytes, not its own %d: %v", n, len(got), len(want), err)
		}
	}
}

// lowerLimit lowers a limit of the whole process, so its test must not be parallel.
func lowerLimit(t *testing.T, resource int, to uint64) (restore func()) {
	var was unix.Rlimit
	must(t, unix.Getrlimit(resource, &was))
	must(t, unix.Setrlimit(resource, &unix.Rlimit{Cur: to, Max: was.Max}))
	restore = func() { must(t, unix.Setrlimit(resource, &was)) }
	t.Cleanup(restore)
	return restore
}

func TestWritesResumeAfterAnError(t *testing.T) {
	testkit.Slow(t) // RocksDB sleeps for a second after a failure
	if flag.Lookup("test.testlogfile").Value.String() != "" {
		// go test has this process log the files that it opens, and a limit on the size of files would break that log.
		t.Parallel()
		program, err := os.Executable()
		must(t, err)
		run(t, nil, program, "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
		return
	}
	signal.Ignore(unix.SIGXFSZ)
	f := func(cause string, resource int, limit func(g *growing) uint64, fail func(g *growing) error) {
		t.Run(cause, func(t *testing.T) {
			g := newGrowing(t)
			for range 2 {
				must(t, g.add(2, 300))
				must(t, g.Flush())
			}
			must(t, g.add(1, 300))
			lowered := limit(g)
			view, err := g.View()
			must(t, err)
			g.wantAll(view)

			restore := lowerLimit(t, resource, lowered)
			err = fail(g)
			g.wantAll(g)
			if restore(); err == nil {
				t.Fatal("nothing fails")
			}
			g.wantAll(view)
			must(t, g.add(1, 300))
			must(t, g.Flush())
			must(t, g.Close())
			g.open()
			g.wantAll(g)
		})
	}
	flush := func(g *growing) error { return g.Flush() }
	f("flush without files", unix.RLIMIT_NOFILE, func(*growing) uint64 { return 3 }, flush)
	f("flush that is cut short", unix.RLIMIT_FSIZE, func(*growing) uint64 { return 100 }, flush)
	f("flush with another queued", unix.RLIMIT_FSIZE, func(*growing) uint64 { return 100 }, flushWithAnotherQueued)
	f("compaction without files", unix.RLIMIT_NOFILE, func(g *growing) uint64 {
		must(t, g.Flush())
		g.wantAll(g)
		return 3
	}, func(g *growing) error { return compactDB(g.Backend.(*store).db, 1) })
	f("manifest that is cut short", unix.RLIMIT_FSIZE, func(g *growing) uint64 {
		for { // until the manifest is longer than the files of a flush
			manifests, _ := filepath.Glob(filepath.Join(g.options.Dir, "MANIFEST-*"))
			info, err := os.Stat(manifests[len(manifests)-1])
			if must(t, err); info.Size() > 1500 {
				return uint64(info.Size()) + 10
			}
			must(t, g.Flush())
			must(t, g.add(1, 300))
		}
	}, func(g *growing) error {
		// The store's own Flush would resume at once, with a new and shorter manifest.
		return g.Backend.(*store).db.flushMemtables(true)
	})
}

// flushWithAnotherQueued holds a flush back until the next memtable is full too. It returns the error of the write that has
// waited for them, once RocksDB is idle.
func flushWithAnotherQueued(g *growing) error {
	release := leaseNextTables(g)
	s, refusal := g.Backend.(*store), make(chan error, 1)
	go func() {
		batch := newWriteBatch()
		defer batch.close()
		batch.put(appendKey(nil, backend.State, backend.Key{}), make([]byte, 100_000))
		var err error
		for err == nil {
			err = s.db.write(batch) // Apply would resume at once
		}
		refusal <- err
	}()
	testkit.Eventually(g.t, "two full memtables", func() bool { return s.property("num-immutable-mem-table") == 2 })
	release()
	err := <-refusal
	testkit.Eventually(g.t, "the end of the flush", func() bool { return s.property("num-running-flushes") == 0 })
	return err
}

// leaseNextTables makes the files that RocksDB may write next, with leases: until release, a flush waits to open its table.
func leaseNextTables(g *growing) (release func()) {
	var leased []*os.File
	for number := range 40 {
		file, err := os.OpenFile(filepath.Join(g.options.Dir, fmt.Sprintf("%06d.sst", number)), os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if os.IsExist(err) {
			continue
		}
		must(g.t, err)
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
		must(g.t, err)
		leased = append(leased, file)
	}
	return func() {
		for _, file := range leased {
			must(g.t, file.Close())
		}
	}
}

func TestOpenFilesStayWithinTheirShare(t *testing.T) {
	const limit = 200
	lowerLimit(t, unix.RLIMIT_NOFILE, limit)
	g := newGrowing(t)
	collector := g.Backend.(*store).collector
	close(collector.stopped) // so that each flush leaves its file
	<-collector.done
	collector.stopped = make(chan struct{})
	for range 80 {
		must(t, g.add(1, 400))
		must(t, g.Flush())
	}
	g.wantAll(g)
	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	open := int64(0)
	for _, d := range descriptors {
		if target, _ := os.Readlink(d); strings.HasPrefix(target, g.options.Dir) {
			open++
		}
	}
	if open == 0 || open > openfiles.RocksDB(limit) {
		t.Errorf("%d files are open, and the share is %d", open, openfiles.RocksDB(limit))
	}
}

func TestSmallBlobFilesAreMerged(t *testing.T) {
	t.Parallel()
	g := newGrowing(t)
	for range 2 * blobFilesMin {
		must(t, g.add(1, 400))
		must(t, g.Flush())
	}
	testkit.Eventually(t, "few blob files", func() bool {
		files, _ := filepath.Glob(filepath.Join(g.options.Dir, "*.blob"))
		return len(files) < blobFilesMin
	})
	g.wantAll(g)
}

func TestFewDeletesOfLargeValuesGiveRoomBack(t *testing.T) {
	f := func(when string, remove func(g *growing)) {
		t.Run(when, func(t *testing.T) {
			testkit.Slow(t)
			t.Parallel()
			g := newGrowing(t)
			must(t, g.add(50, 60_000))
			must(t, g.Flush())
			remove(g)
			testkit.Eventually(t, "the files to shrink", func() bool { return g.Stats().DiskBytes < 60_000 })
		})
	}
	f("at once", (*growing).deleteAll)
	f("after a view", func(g *growing) {
		view, err := g.View()
		must(g.t, err)
		defer view.Close()
		g.deleteAll()
		testkit.Eventually(g.t, "a round, which flushes", func() bool { return g.Flushed() == g.sequence })
		g.wantAll(view)
	})
	f("after a restart", func(g *growing) {
		var b backend.Batch
		for n := range g.values {
			b.Delete(backend.Values, backend.Key{Number: uint64(n)})
		}
		must(g.t, g.apply(&b))
		must(g.t, g.Close())
		g.open()
	})
}

func TestWhatARoundGains(t *testing.T) {
	const mib = 1 << 20
	f := func(what string, u usage, freedBytes, want int64) {
		t.Helper()
		if got := u.gain(freedBytes); got != want {
			t.Errorf("%s: %d bytes, want %d", what, got, want)
		}
	}
	f("all was deleted", usage{tableBytes: mib, blobBytes: 40 * mib}, 41*mib, 41*mib)
	f("a third was deleted", usage{tableBytes: mib, blobBytes: 30 * mib}, 10*mib, 0)
	f("and another before", usage{tableBytes: mib, blobBytes: 30 * mib, garbageBytes: 10 * mib}, 10*mib, 20*mib)
	f("only short values, all deleted", usage{tableBytes: 10 * mib}, 12*mib, 12*mib)
	f("less than the keys take", usage{tableBytes: 1000 * mib, blobBytes: 2 * mib, garbageBytes: 2 * mib}, 100*mib, 0)
	f("a tiny store", usage{tableBytes: 1000, blobBytes: 5000}, 6000, 0)
}

func writtenBytes(t *testing.T) (written int64) {
	t.Helper()
	counts, err := os.ReadFile("/proc/self/io")
	must(t, err)
	_, err = fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", new(int64), &written)
	must(t, err)
	return written
}

// Each batch has the highest keys of two tables, so each flush spans nearly all keys. The test counts for the whole process.
func TestNewNumbersAreSeldomRewritten(t *testing.T) {
	s, err := openStore(backend.Options{Dir: t.TempDir(), MemoryBytes: memoryBytesMin})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	const batches, keys = 120, 1000
	before, record := writtenBytes(t), make([]byte, 100)
	for i := range uint64(batches) {
		b := &backend.Batch{Sequence: i + 1}
		for n := i * keys; n < (i+1)*keys; n++ {
			for _, table := range []backend.Table{backend.Directory, backend.Values} {
				_, _ = rand.Read(record)
				b.Put(table, backend.Key{Number: n}, record)
			}
		}
		must(t, s.Apply(b))
		must(t, s.Flush())
		testkit.Eventually(t, "compactions end", func() bool { return s.property("compaction-pending")+s.property("num-running-compactions") == 0 })
	}
	if times := float64(writtenBytes(t)-before) / float64(s.fileBytes()); times > 3 {
		t.Errorf("the data is written %.1f times", times)
	}
}
