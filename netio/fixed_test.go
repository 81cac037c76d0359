package netio_test

import (
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// fixedProcessors makes serve give each loop a processor, and one to spare.
var fixedProcessors bool

// What is true of connections is so on loops that wait by themselves.
func TestWithFixedProcessors(t *testing.T) {
	fixedProcessors = true
	defer func() { fixedProcessors, promiseReplies = false, false }()
	common := []named{{"half close", TestHalfClose}, {"shutdown", TestShutdownFlushes}}
	runAll(t, common...)
	runAll(t, named{"order", TestOrderUnderPartialWrites}, named{"random", TestConnectionsAtRandom}, named{"wake", TestWakeIsNeverLost},
		named{"echo", testEcho}, named{"close inside", TestCloseInsideFeed}, named{"close others", TestCloseOthers})
	promiseReplies = true
	t.Run("promised", func(t *testing.T) { runAll(t, common...) })
}

// Clients often open connections in pairs, of which only one is busy.
func TestEveryOtherConnectionIsSpread(t *testing.T) {
	for _, loops := range []int{2, 16} {
		backend := &toy{}
		s := serve(t, backend, netio.Options{Loops: loops, Clock: newHandClock()})
		for range 2 * loops {
			dial(t, s)
			ask(t, dial(t, s), "x", "x")
		}
		testkit.Eventually(t, "all connections open", func() bool { return backend.opened.Load() == int64(4*loops) })
		for i, l := range backend.loops {
			if n := l.talking.Load(); n != 2 {
				t.Errorf("loop %d of %d has %d busy connections, want 2", i, loops, n)
			}
		}
	}
}
