package embedded_test

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/engine/snapshot"
	"hyperkv/internal/testkit"
)

// fill makes the data take all of max_memory, and lets snapshots spill to a folder.
func (l *lab) fill(t *testing.T, dir string) {
	t.Helper()
	l.SpoolDir.Store(&dir)
	must(t, l.client(t), "CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", strconv.FormatInt(l.Shards.Bytes(), 10))
}

func (b *blocks) requireDataset(t *testing.T, shards int, want []string) {
	t.Helper()
	loaded := newLab(t, shards, epoch)
	defer loaded.Close()
	if b.load(t, loaded, shards); !slices.Equal(withoutEncodings(loaded.dataset(t)), withoutEncodings(want)) {
		t.Error("the snapshot differs from the dataset")
	}
}

// partedBlocks is a snapshot.PartSink that refuses a block while another is open.
type partedBlocks struct{ to *streamedBlocks }

func (p partedBlocks) OpenParts(shard int) io.WriteCloser { return p.to.Open(shard, 0) }

func (p partedBlocks) Write(shard int, b snapshot.Block) error {
	if !p.to.busy.TryRLock() {
		return errors.New("a block has come while another is open")
	}
	defer p.to.busy.RUnlock()
	return p.to.blocks.Write(shard, b)
}

// The collections are large by their bytes alone.
func TestFullServerSpillsLargeValues(t *testing.T) {
	const shards, largeKeys, smallKeys = 3, 6, 2000
	l := newLab(t, shards, epoch)
	defer l.Close()
	c := l.client(t)
	for i := range 50 {
		number := strconv.Itoa(i + 1)
		element := number + strings.Repeat("e", 50_000)
		must(t, c, "APPEND", "string", element)
		must(t, c, "RPUSH", "list", element)
		must(t, c, "HSET", "hash", number, element)
		must(t, c, "SADD", "set", element)
		must(t, c, "ZADD", "zset", number, element)
		must(t, c, "XADD", "stream", number, "field", element)
	}
	for i := range smallKeys {
		must(t, c, "SET", strconv.Itoa(i), strings.Repeat("s", 500))
	}
	want := l.dataset(t)
	f := func(dir string, o snapshot.Options, isSized bool, wantOpened int) {
		t.Helper()
		l.fill(t, dir)
		taken := &streamedBlocks{midway: runtime.Gosched}
		var sink snapshot.Sink = partedBlocks{taken}
		if isSized {
			sink = taken
		}
		keys, err := snapshot.Take(t.Context(), l.Engine, o, sink)
		if err != nil || keys != largeKeys+smallKeys || len(taken.missing) != wantOpened || isSized && !slices.Equal(taken.missing, make([]int, wantOpened)) {
			t.Fatalf("%d keys, and blocks in parts that were short by %v: %v", keys, taken.missing, err)
		}
		taken.requireDataset(t, shards, want)
	}
	f(t.TempDir(), snapshot.Options{Native: true}, true, largeKeys)
	f(t.TempDir(), snapshot.Options{Native: true, Compress: true}, false, largeKeys)
	f(t.TempDir()+"/missing", snapshot.Options{Native: true}, true, largeKeys)
	f(t.TempDir()+"/missing", snapshot.Options{Native: true, Compress: true}, false, largeKeys)
}

// Commands change the large values and fill blocks while those values are on their way to the sink.
func TestLargeValuesGoToTheSinkAtOnceWithoutASpool(t *testing.T) {
	const shards, elements, elementBytes, smallKeys = 3, 160, 50_000, 600
	l := newLab(t, shards, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	for i := range elements {
		element := strconv.Itoa(i) + strings.Repeat("e", elementBytes)
		must(t, c, "APPEND", "{a}string", element)
		must(t, c, "RPUSH", "{a}list", element)
		must(t, c, "SADD", "{b}set", element)
	}
	for i := range smallKeys {
		must(t, c, "SET", strconv.Itoa(i), strings.Repeat("s", 2<<10))
	}
	want := l.dataset(t)
	for i := range elements {
		must(t, c, "HSETEX", "expired", "PX", "1", "FIELDS", "1", strconv.Itoa(i), strings.Repeat("e", elementBytes))
	}
	l.fill(t, t.TempDir()+"/missing")

	ctx, cancel := context.WithCancel(t.Context())
	cancelled := &streamedBlocks{midway: cancel}
	if _, err := snapshot.Take(ctx, l.Engine, snapshot.Options{}, partedBlocks{cancelled}); err == nil || !cancelled.busy.TryLock() {
		t.Fatalf("a cancelled snapshot ends with %v, or leaves its block open", err)
	}

	before, parts, grownBytes := liveHeapBytes(), 0, int64(0)
	taken := &streamedBlocks{}
	taken.midway = func() {
		if taken.open.Len() == 0 && len(taken.missing) == 1 {
			grownBytes = liveHeapBytes() - before
		}
		for range 5 {
			parts++
			_, _ = c.Do("DEL", strconv.Itoa(parts)) // the snapshot is what is checked
		}
		_, _ = c.Do("RPOP", "{a}list")
	}
	l.clock.Advance(time.Second)
	if keys, err := snapshot.Take(t.Context(), l.Engine, snapshot.Options{Slice: -1}, partedBlocks{taken}); err != nil || keys != smallKeys+3 || len(taken.missing) != 3 {
		t.Fatalf("%d keys, of which %d came in parts: %v", keys, len(taken.missing), err)
	}
	if taken.requireDataset(t, shards, want); grownBytes > elements*elementBytes/2 {
		t.Errorf("%d bytes have waited for the sink's first part", grownBytes)
	}
}

func liveHeapBytes() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// changeDuringSnapshot fills a server of one shard with keys, and calls change while its snapshot stands still.
func changeDuringSnapshot(t *testing.T, dir string, keys int, create func(key string) []string, change func(l *lab)) {
	t.Helper()
	l := newLab(t, 1, epoch)
	defer l.Close()
	c := l.client(t)
	for i := range keys {
		must(t, c, create(strconv.Itoa(i))...)
	}
	if err := l.changeDuringSnapshot(t, dir, change); err != nil {
		t.Fatal(err)
	}
}

// changeDuringSnapshot returns the error of the snapshot. Without one, the snapshot has to be the dataset before the change.
func (l *lab) changeDuringSnapshot(t *testing.T, dir string, change func(l *lab)) error {
	t.Helper()
	want := l.dataset(t)
	l.fill(t, dir)
	var taken blocks
	paused, resume, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	go func() {
		_, err := snapshot.Take(t.Context(), l.Engine, snapshot.Options{Native: true, Slice: -1, Pause: sync.OnceFunc(func() {
			close(paused)
			<-resume
		})}, &taken)
		ended <- err
	}()
	<-paused
	change(l)
	close(resume)
	err := <-ended
	if err == nil {
		taken.requireDataset(t, len(l.Shards.Shards), want)
	}
	return err
}

// A full server is flushed and filled again while its snapshot stands still.
func TestFlushedDatabaseMakesRoomForNewData(t *testing.T) {
	const valueBytes = 10_000
	value := strings.Repeat("v", valueBytes)
	f := func(shards int, dir string, wantErr error, flush ...[]string) {
		t.Helper()
		l := newLab(t, shards, epoch)
		defer l.Close()
		c := l.client(t)
		defer c.Close()
		for i := range 300 {
			number := strconv.Itoa(i)
			must(t, c, "SET", number, value)
			must(t, c, "APPEND", "string", value)
			must(t, c, "RPUSH", "list", value)
			must(t, c, "HSET", "hash"+strconv.Itoa(i%2), number, value)
		}
		err := l.changeDuringSnapshot(t, dir, func(l *lab) {
			for _, command := range flush {
				must(t, c, command...)
			}
			limit := l.MaxMemory()
			for i := 0; l.Shards.Bytes() < limit*3/4; i++ {
				must(t, c, "SET", strconv.Itoa(i), value)
			}
			if bytes := l.Shards.Bytes() + l.Shards.FlushedBytes(); bytes > limit+limit/16 {
				t.Errorf("old and new data take %d bytes of %d", bytes, limit)
			}
		})
		if !errors.Is(err, wantErr) || l.Shards.FlushedBytes() != 0 {
			t.Errorf("the snapshot has left %d bytes, and ended with: %v", l.Shards.FlushedBytes(), err)
		}
	}
	f(1, t.TempDir(), nil, []string{"FLUSHALL"})
	f(3, t.TempDir(), nil, []string{"FLUSHDB", "ASYNC"})
	f(1, t.TempDir(), nil, []string{"SWAPDB", "0", "1"}, []string{"SELECT", "1"}, []string{"FLUSHDB"}, []string{"SELECT", "0"})
	f(1, t.TempDir(), nil, []string{"EVAL", "redis.call('DEL', 'list') return redis.call('FLUSHALL')", "0"})
	f(1, t.TempDir()+"/missing", snapshot.ErrTooFar, []string{"FLUSHALL"})
}

// All keys are deleted while the snapshot stands still.
func TestOldValuesWaitInTheSpool(t *testing.T) {
	const keys, valueBytes = 3000, 10_000
	set := func(key string) []string { return []string{"SET", key, key + strings.Repeat("v", valueBytes)} }
	f := func(dir string, queuedBytesMax int64) {
		t.Helper()
		changeDuringSnapshot(t, dir, keys, set, func(l *lab) {
			c, before := l.client(t), liveHeapBytes()
			for i := range keys {
				must(t, c, "DEL", strconv.Itoa(i))
			}
			testkit.Eventually(t, "the old values to leave memory", func() bool { return liveHeapBytes()-before < queuedBytesMax })
		})
	}
	f(t.TempDir(), keys*valueBytes/2)
	f(t.TempDir()+"/missing", 2*keys*valueBytes)
}

// One command makes the snapshot copy all lists, and no other goroutine gets the shard meanwhile.
func TestOldValuesOfOneCommandAreSpilledAtOnce(t *testing.T) {
	const keys, elements, elementBytes = 300, 10, 10_000
	del := []string{"DEL"}
	push := func(key string) []string {
		del = append(del, key)
		return append([]string{"RPUSH", key}, slices.Repeat([]string{strings.Repeat("e", elementBytes)}, elements)...)
	}
	changeDuringSnapshot(t, t.TempDir(), keys, push, func(l *lab) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		must(t, l.client(t), del...)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > keys*elements*elementBytes/2 {
			t.Errorf("DEL has allocated %d bytes", allocated)
		}
	})
}

// The lists are too small to be large while there is room for their copies.
func TestPopsCopyNoListsWithoutASpool(t *testing.T) {
	const keys, elements, elementBytes = 100, 300, 1000
	push := func(key string) []string {
		return append([]string{"RPUSH", key}, slices.Repeat([]string{strings.Repeat("e", elementBytes)}, elements)...)
	}
	changeDuringSnapshot(t, t.TempDir()+"/missing", keys, push, func(l *lab) {
		c, before := l.client(t), liveHeapBytes()
		for i := range keys {
			must(t, c, "LPOP", strconv.Itoa(i))
		}
		if grown := liveHeapBytes() - before; grown > keys*elements*elementBytes/4 {
			t.Errorf("the snapshot holds %d bytes", grown)
		}
	})
}

func TestSnapshotWithoutASpoolFailsBeforeOldValuesOutgrowTheLimit(t *testing.T) {
	const keys, valueBytes = 3000, 10_000
	l := newLab(t, 1, epoch)
	defer l.Close()
	c := l.client(t)
	set := func(count int, letter string) {
		for i := range count {
			must(t, c, "SETRANGE", strconv.Itoa(i), strconv.Itoa(valueBytes), letter)
		}
	}
	set(keys, "a")
	f := func(changed int, wantErr error) {
		t.Helper()
		err := l.changeDuringSnapshot(t, t.TempDir()+"/missing", func(l *lab) {
			must(t, c, "CONFIG", "SET", "maxmemory", strconv.FormatInt(l.Shards.Used()+1<<20, 10))
			before := liveHeapBytes()
			if set(changed, "b"); liveHeapBytes()-before > keys*valueBytes/3 {
				t.Errorf("the snapshot holds %d bytes", liveHeapBytes()-before)
			}
		})
		if !errors.Is(err, wantErr) {
			t.Errorf("after %d changes the snapshot has ended with: %v", changed, err)
		}
	}
	f(keys/10, nil)
	f(keys, snapshot.ErrTooFar)
}

// Writers go round the hashes of a full cache while its snapshot stands still. So all hashes are begun, and any may be evicted.
func TestEvictedLargeValuesDoNotWaitInMemory(t *testing.T) {
	const keys, fields, fieldBytes = 24, 12, 100_000
	value := strings.Repeat("v", fieldBytes)
	f := func(dir string, wantErr error) {
		t.Helper()
		l := newLab(t, 1, epoch)
		defer l.Close()
		c := l.client(t)
		defer c.Close()
		write := func(round string) {
			for i := range keys * fields {
				must(t, c, "HSET", strconv.Itoa(i%keys), round+strconv.Itoa(i), value)
			}
		}
		write("old")
		err := l.changeDuringSnapshot(t, dir, func(l *lab) {
			must(t, c, "CONFIG", "SET", "maxmemory-policy", "allkeys-random")
			write("new")
			write("newer")
			if bytes, limit := l.Shards.Bytes(), l.MaxMemory(); bytes > limit+limit/2 {
				t.Errorf("old and new data take %d bytes of %d", bytes, limit)
			}
		})
		if !errors.Is(err, wantErr) {
			t.Error("the snapshot has ended with:", err)
		}
	}
	f(t.TempDir(), nil)
	f(t.TempDir()+"/missing", snapshot.ErrTooFar)
}
