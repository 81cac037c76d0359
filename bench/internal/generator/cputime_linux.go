package generator

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// threadTimes are the nanoseconds a thread ran and stood in line for a core.
type threadTimes struct{ cpu, queued int64 }

// readThreadTimes reads the calling thread's times; zero if the kernel does
// not keep them.
func readThreadTimes() threadTimes {
	text, err := os.ReadFile("/proc/thread-self/schedstat")
	if err != nil {
		return threadTimes{}
	}
	fields := bytes.Fields(text)
	if len(fields) < 2 {
		return threadTimes{}
	}
	cpu, _ := strconv.ParseInt(string(fields[0]), 10, 64)
	queued, _ := strconv.ParseInt(string(fields[1]), 10, 64)
	return threadTimes{cpu, queued}
}

// ProcessCPU returns user plus system time of a process, all threads, those that ended
// included. It is its CPU-time clock, exact to nanoseconds: the times in /proc/PID/stat come
// in hundredths of a second, in which a server writes thousands of keys.
func ProcessCPU(pid int) (time.Duration, error) {
	// The clock's number of a process, as clock_getcpuclockid(3) makes it: the scheduler's.
	const scheduler = 2
	var spent unix.Timespec
	if err := unix.ClockGettime(^int32(pid)<<3|scheduler, &spent); err != nil {
		return 0, fmt.Errorf("read CPU time: %w", err)
	}
	return time.Duration(spent.Nano()), nil
}
