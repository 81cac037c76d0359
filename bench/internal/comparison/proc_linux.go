package comparison

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// readProcess reads one of the files that /proc has of a process.
func readProcess[T any](pid int, read func(procfs.Proc) (T, error)) (counters T, err error) {
	process, err := procfs.NewProc(pid)
	if err == nil {
		counters, err = read(process)
	}
	if err != nil {
		return counters, fmt.Errorf("read the counters of process %d: %w", pid, err)
	}
	return counters, nil
}

// memoryOf checks a figure of memory, which is 0 for a process that has ended and has not been waited for.
func memoryOf(bytes uint64, err error) (int64, error) {
	if err == nil && bytes == 0 {
		err = errors.New("read memory: the process has ended")
	}
	return int64(bytes), err
}

// processResident returns the resident bytes of a process. smaps_rollup is exact, while VmRSS lags by some pages per thread.
func processResident(pid int) (int64, error) {
	sums, err := readProcess(pid, procfs.Proc.ProcSMapsRollup)
	return memoryOf(sums.Rss, err)
}

// processAnonymous returns the resident bytes of a process that no file stands behind.
func processAnonymous(pid int) (int64, error) {
	status, err := readProcess(pid, procfs.Proc.NewStatus)
	return memoryOf(status.RssAnon, err)
}

// processPeak returns the most resident bytes that a process has had.
func processPeak(pid int) (int64, error) {
	status, err := readProcess(pid, procfs.Proc.NewStatus)
	return memoryOf(status.VmHWM, err)
}

// errFamily: a process of the family came or went while it was looked at.
var errFamily = errors.New("its processes changed")

// familyResident returns the resident bytes of a process and its children. They are
// proportional (Pss): a page that several of them still share counts once.
func familyResident(pid int) (sum int64, err error) {
	before := children(pid)
	for _, member := range append([]int{pid}, before...) {
		sums, err := readProcess(member, procfs.Proc.ProcSMapsRollup)
		n, err := memoryOf(sums.Pss, err)
		if err != nil && member != pid {
			return 0, errFamily
		}
		if err != nil {
			return 0, err
		}
		sum += n
	}
	// A child that came in between would have been counted with the parent alone, or twice.
	if !slices.Equal(before, children(pid)) {
		return 0, errFamily
	}
	return sum, nil
}

// children returns the processes that any thread of a process has started. procfs has no reader of these lists.
func children(pid int) (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for _, field := range strings.Fields(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				pids = append(pids, child)
			}
		}
	}
	return pids
}

// machineTimes are the machine's CPU times so far: spent in processes, and
// taken away by the hypervisor.
type machineTimes struct{ busy, stolen time.Duration }

func readMachineTimes() machineTimes {
	cpu := readMachine(procfs.FS.Stat).CPUTotal
	duration := func(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
	return machineTimes{busy: duration(cpu.User + cpu.Nice + cpu.System), stolen: duration(cpu.Steal)}
}

// readMachine reads one of the files that /proc has of the machine. A file that cannot be read gives the zero value.
func readMachine[T any](read func(procfs.FS) (T, error)) (counters T) {
	if proc, err := procfs.NewDefaultFS(); err == nil {
		counters, _ = read(proc)
	}
	return counters
}

// processorModel is "" if the model is not known.
func processorModel() string {
	if cpus := readMachine(procfs.FS.CPUInfo); len(cpus) > 0 {
		return cpus[0].ModelName
	}
	return ""
}

// memoryTotal returns what the machine has.
func memoryTotal() (bytes int64, known bool) {
	return optional(readMachine(procfs.FS.Meminfo).MemTotalBytes)
}

// memoryAvailable returns what the machine can give without swapping.
func memoryAvailable() (bytes int64, known bool) {
	return optional(readMachine(procfs.FS.Meminfo).MemAvailableBytes)
}

func optional(n *uint64) (value int64, known bool) {
	if n == nil {
		return 0, false
	}
	return int64(*n), true
}

// processDeviceBytes returns how much a process has read from block devices.
func processDeviceBytes(pid int) (int64, error) {
	counters, err := readProcess(pid, procfs.Proc.IO)
	return int64(counters.ReadBytes), err
}

// dropPages takes a part of a file out of the page cache, but for pages that are dirty or mapped.
func dropPages(f *os.File, offset, length int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, length, unix.FADV_DONTNEED) // the bytes from the device tell
}

func disableReadahead(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }
