package storage

import (
	"fmt"
	"runtime"
	"testing"

	"hyperkv/internal/testkit"
)

// A good part of each hash is in memory, and a checkpoint has them only after the snapshot's moment. The test measures the Go heap, and
// so runs alone.
func TestSnapshotKeepsNoCopiesOfPagedValuesInMemory(t *testing.T) {
	testkit.Slow(t)
	const allBytes, fieldBytes = 48 << 20, 20_000
	heapBytes := func() int64 {
		runtime.GC()
		runtime.GC() // which empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	f := func(keys int) {
		t.Helper()
		_, name := pretend()
		s, model := start(t, name, "data_dir="+quickDir(t), "max_memory=48mb", "worker_threads=1"), start(t, "memory", "appendonly=no")
		fields := allBytes / fieldBytes / keys
		set := func(text string, fieldsEach int, servers ...inside) {
			defer func() {
				if t.Failed() {
					t.Logf("%d hashes, %s fields: %s", keys, text, testkit.Must(t, s.dial(t), "INFO", "memory", "storage").Text())
				}
			}()
			for _, s := range servers {
				testkit.Load(t, s.Conn, keys*fieldsEach, func(i int) []string {
					return []string{"HSET", fmt.Sprint(i % keys), fmt.Sprint(i / keys), text + element(i, fieldBytes)}
				})
			}
		}
		set("old", fields, s, model)
		s.do("DEBUG DEMOTE")
		set("new", fields/4, s, model)
		s.checkpoint()
		set("newer", 1, s, model)
		want, resume := model.ask("DEBUG DIGEST"), make(chan struct{})
		held := s.holdSnapshot(resume)
		s.checkpoint()
		before := heapBytes()
		set("later", 1, s)
		if grown := heapBytes() - before; grown > allBytes/6 {
			t.Errorf("a snapshot of %d hashes holds %d bytes", keys, grown)
		}
		close(resume)
		loaded := start(t, "memory", "appendonly=no")
		held.loadInto(t, loaded)
		loaded.expect("DEBUG DIGEST", want)
	}
	f(4)  // which are written in parts
	f(48) // and whole
}
