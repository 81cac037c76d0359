package processors

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// availableProcessors is how many the process may use now. The runtime watches that by itself,
// but no longer than until GOMAXPROCS is set; so it is asked to begin again.
func availableProcessors() int {
	now := runtime.GOMAXPROCS(0)
	runtime.SetDefaultGOMAXPROCS()
	available := runtime.GOMAXPROCS(0)
	if now != available {
		runtime.GOMAXPROCS(min(now, available))
	}
	return available
}

// CPUTime is what the process has used so far.
func CPUTime() time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// wakeMonitor makes a system call that the scheduler sees. The runtime's monitor may have slept since the process was last idle,
// and would not preempt anything before the next timer.
func wakeMonitor() { _, _ = unix.Poll(nil, 0) }
