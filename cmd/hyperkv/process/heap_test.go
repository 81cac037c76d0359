package process

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"

	"hyperkv/internal/testkit"
)

func TestCollectorPace(t *testing.T) {
	for live, want := range map[uint64]int{0: 1280, 1 << 20: 1280, 3 << 20: 320, 10 << 20: 160, 30 << 20: 40, 1 << 40: 40} {
		if got := percentFor(live); got != want {
			t.Errorf("of %d bytes: %d %%, want %d", live, got, want)
		}
	}
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	percent := func() int {
		now := debug.SetGCPercent(100)
		debug.SetGCPercent(now)
		return now
	}
	paceCollector()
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
