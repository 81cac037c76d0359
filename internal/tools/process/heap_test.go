package process

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
)

func TestCollectorPace(t *testing.T) {
	for live, want := range map[uint64]int{0: 320, 3 << 20: 320, 10 << 20: 160, 30 << 20: 40, 1 << 40: 40} {
		if got := percentFor(live, gcGrowth); got != want {
			t.Errorf("of %d bytes: %d %%, want %d", live, got, want)
		}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	// Reading with SetGCPercent, and setting back, would undo a change that a finalizer makes between the two calls.
	percent := func() int {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return int(sample[0].Value.Uint64())
	}
	stop := paceCollector(2, new(atomic.Int64))
	defer stop()
	large := make([]byte, 100<<20)
	for _, want := range []int{gcPercent, 0} { // with much that is live, and without
		testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("another pace than %d %% with %d bytes", percent(), len(large)) }), func() bool {
			runtime.GC()
			now := percent()
			return now == want || want == 0 && now > gcPercent
		})
		runtime.KeepAlive(large)
		large = nil
	}
}

func TestHeapGrowsWithTheLoops(t *testing.T) {
	f := func(loops int, maxMemory int64, wantMiB uint64) {
		t.Helper()
		growth := growthFor(loops, maxMemory)
		if growth != wantMiB<<20 {
			t.Errorf("%d loops, max_memory %d: %d MiB, want %d", loops, maxMemory, growth>>20, wantMiB)
		}
		if used := uint64(percentFor(0, growth)) * heapMin / 100; used > growth || used <= growth/2 {
			t.Errorf("%d loops: an empty heap grows by %d of %d bytes", loops, used, growth)
		}
	}
	f(1, 0, 16)
	f(2, 0, 16)
	f(16, 0, 128)
	f(64, 0, 512)
	f(64, 1<<30, 32)
	f(64, 64<<20, 16)
}

func TestHugeBuffersEarnNoGrowth(t *testing.T) {
	f := func(liveMiB, hugeMiB uint64, want int) {
		t.Helper()
		live := liveMiB << 20
		if got := withoutHuge(percentFor(live, gcGrowth), live, hugeMiB<<20, gcGrowth); got != want {
			t.Errorf("%d MiB live, %d of them huge: %d%%, want %d%%", liveMiB, hugeMiB, got, want)
		}
	}
	f(1000, 0, gcPercent)
	f(1000, 100, gcPercent)
	f(1000, 800, 10)
	f(1030, 1024, gcPercentMin)
	f(40, 32, gcPercent)
	f(5, 512, percentFor(5<<20, gcGrowth)) // the buffer is newer than the collection
}

func TestForcedCollectionTrimsTheCHeap(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	var trims atomic.Int64
	p := &pace{maxMemory: new(atomic.Int64), trimCHeap: func() { trims.Add(1) }, forced: runtimeMetric("/gc/cycles/forced:gc-cycles", 0)}
	defer p.stopped.Store(true)
	if p.adjust(); trims.Load() != 0 {
		t.Error("the heap is trimmed without a forced collection")
	}
	debug.FreeOSMemory()
	testkit.Eventually(t, "the trim", func() bool { return trims.Load() == 1 })
}
