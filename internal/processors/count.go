package processors

import (
	"os"
	"runtime"
	"sync/atomic"
)

// rememberedCount is GOMAXPROCS before this package first changed it, and 0 until then.
var rememberedCount atomic.Int64

// Count is how many processors the process has: Go's count, which respects the CPU mask, the cgroup's quota and the
// variable GOMAXPROCS. What this package does to GOMAXPROCS does not change Count.
func Count() int {
	if n := rememberedCount.Load(); n > 0 {
		return int(n)
	}
	return runtime.GOMAXPROCS(0)
}

func rememberCount() { rememberedCount.CompareAndSwap(0, int64(runtime.GOMAXPROCS(0))) }

// governedMax is the most processors that a Governor is good for. It tries all processors or few, and nothing between,
// so on a larger machine it would leave most of them idle as soon as a part of the work is serial.
const governedMax = 4

// Governable reports whether the process has few enough processors for a Governor.
func Governable() bool { return Count() <= governedMax }

// loopsPerSpare is for how many event loops Fix adds another spare processor.
const loopsPerSpare = 16

// Fix sets GOMAXPROCS for the life of a process that has no Governor, unless the user has set the variable. An event loop
// keeps its processor while it waits, so each loop gets one, and there are spare ones for all other goroutines.
func Fix(loops int) {
	rememberCount()
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(loops+1+loops/loopsPerSpare, Count()))
	}
}
