package server

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"hyperkv/internal/accounts"
)

const multiplexer = "epoll"

// residentBytes is how much memory of the machine the process occupies.
func residentBytes() int64 { return accounts.ResidentBytes() }

// cpuSeconds is the CPU time of the process so far.
func cpuSeconds() (user, system float64) {
	var use syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &use); err != nil {
		return 0, 0
	}
	seconds := func(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }
	return seconds(use.Utime), seconds(use.Stime)
}

// mainThreadSeconds is the CPU time of the thread that the process began with, which runs event
// loops like all others.
func mainThreadSeconds() (user, system float64) {
	// The kernel makes the numbers of a thread's clocks from its ID.
	const ofThread, userAndSystem, userOnly = 4, 0, 1
	clocks := ^int32(os.Getpid())<<3 | ofThread
	var own, all unix.Timespec
	if unix.ClockGettime(clocks|userOnly, &own) != nil || unix.ClockGettime(clocks|userAndSystem, &all) != nil {
		return 0, 0
	}
	return float64(own.Nano()) / 1e9, float64(all.Nano()-own.Nano()) / 1e9
}

// systemMemory is the memory of the machine.
func systemMemory() int64 {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return 0
	}
	return int64(uint64(info.Totalram) * uint64(info.Unit))
}

// systemName names the operating system as uname does.
func systemName() string {
	var u syscall.Utsname
	if err := syscall.Uname(&u); err != nil {
		return genericSystemName()
	}
	return zeroEnded(u.Sysname[:]) + " " + zeroEnded(u.Release[:]) + " " + zeroEnded(u.Machine[:])
}

// zeroEnded is a text of C; its bytes are signed on some processors.
func zeroEnded[B int8 | uint8](field []B) string {
	b := make([]byte, 0, len(field))
	for _, c := range field {
		if c == 0 {
			break
		}
		b = append(b, byte(c))
	}
	return string(b)
}
