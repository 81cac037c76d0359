package testkit

import (
	"runtime"
	"testing"
	"testing/synctest"
)

// Simulate is synctest.Test for a test with many goroutines that wait for timers.
//
// The timers of a bubble share one context of the race detector, which crashes if two threads use it at once (go.dev/issue/78156).
// So under the race detector the process keeps to one thread from here on. The detector still finds races, since it goes by the
// order that synchronization gives.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if RaceEnabled {
		runtime.GOMAXPROCS(1)
	}
	synctest.Test(t, test)
}
