//go:build cgo && !race

package lmdb

import (
	"runtime"
	"runtime/debug"
	"testing"

	"hyperkv/internal/accounts"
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
