//go:build cgo && !race

package lmdb

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"hyperkv/internal/accounts"
	"hyperkv/internal/malloc"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

func TestLargeBatchLeavesNoMemoryBehind(t *testing.T) {
	s, b := open(t, backend.Options{Dir: t.TempDir(), MemoryBytes: 16 << 20}), puts(1000, 100_000)
	debug.FreeOSMemory()
	before, _ := accounts.AnonymousBytes()
	must(t, s.Apply(b))
	if after, _ := accounts.AnonymousBytes(); after-before > 32<<20 {
		t.Errorf("a batch of 95 MiB has left %d MiB", (after-before)>>20)
	}
	runtime.KeepAlive(b)
}

// Small records make single pages, which LMDB pools. The view delays the reopening, and small batches do not.
func TestBurstLeavesNoPoolBehind(t *testing.T) {
	s, b := open(t, backend.Options{Dir: t.TempDir(), MemoryBytes: 16 << 20}), puts(80_000, 1000)
	if malloc.AllocatedBytes() == 0 {
		t.Skip("this C library does not tell what is allocated")
	}
	debug.FreeOSMemory()
	before, _ := accounts.AnonymousBytes()
	must(t, s.Apply(b))
	v, err := s.View()
	must(t, err)
	s.freePool()
	if _, found, err := v.Get(backend.Values, backend.Key{Number: 80_000}, nil); !found || err != nil {
		t.Fatalf("the view has found the record: %v, with the error %v", found, err)
	}
	v.Close()
	testkit.Eventually(t, "the pool to be freed", func() bool {
		must(t, s.Apply(puts(1, 10)))
		if record, _, err := s.Get(backend.Values, backend.Key{Number: 80_000}, nil); len(record) != 1000 || err != nil {
			t.Fatalf("a record has %d bytes, with the error %v", len(record), err)
		}
		time.Sleep(100 * time.Millisecond)
		debug.FreeOSMemory()
		after, _ := accounts.AnonymousBytes()
		return after-before < 16<<20
	})
	must(t, s.Apply(b))
}
