package process

import (
	"math"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"

	"hyperkv/internal/accounts"
	"hyperkv/internal/testkit"
)

func TestRuntimeGetsWhatTheDataLeaves(t *testing.T) {
	f := func(maxMemoryMiB, outsideMiB, neededMiB, wantMiB int64) {
		t.Helper()
		if got := (runtimeUse{neededMiB << 20, outsideMiB << 20}).limitUnder(maxMemoryMiB << 20); got != wantMiB<<20 {
			t.Errorf("max_memory %d, %d outside, %d needed: %d MiB, want %d", maxMemoryMiB, outsideMiB, neededMiB, got>>20, wantMiB)
		}
	}
	f(0, 100, 16, 0)
	f(128, 0, 16, 192)
	f(128, 128, 16, 64)
	f(128, 128, 800, 906)
	f(128, 4000, 16, 24)
	f(math.MaxInt64>>20, 0, 16, 0)
}

func TestRuntimeLimitFollowsMaxMemory(t *testing.T) {
	if _, ok := accounts.AnonymousBytes(); !ok {
		t.Skip("the system does not tell the memory of a process")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	var maxMemory atomic.Int64
	awaitLimit := func(bytes, least, most int64) {
		t.Helper()
		maxMemory.Store(bytes)
		testkit.Eventually(t, "the runtime's limit to follow", func() bool {
			runtime.GC()
			limit := debug.SetMemoryLimit(-1)
			return least <= limit && limit <= most
		})
	}
	t.Setenv("GOMEMLIMIT", "")
	stop := paceCollector(2, &maxMemory)
	awaitLimit(8<<30, 8<<30, accounts.Bound(8<<30))
	awaitLimit(0, math.MaxInt64, math.MaxInt64)
	awaitLimit(4<<30, 4<<30, accounts.Bound(4<<30))
	stop()
	awaitLimit(4<<30, math.MaxInt64, math.MaxInt64)

	t.Setenv("GOMEMLIMIT", "off")
	defer paceCollector(2, &maxMemory)()
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		t.Errorf("GOMEMLIMIT is overridden with %d", limit)
	}
}
