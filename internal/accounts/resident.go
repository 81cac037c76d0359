package accounts

import (
	"bytes"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
)

// AnonymousBytes is the memory of the process that the system cannot drop, where the system tells.
func AnonymousBytes() (bytes int64, ok bool) {
	resident, ofFiles := residentPages()
	return (resident - ofFiles) * int64(os.Getpagesize()), resident > 0
}

// ResidentBytes is the memory of the machine that the process occupies, or 0 where the system does not tell.
func ResidentBytes() int64 {
	resident, _ := residentPages()
	return resident * int64(os.Getpagesize())
}

// statm is a descriptor that stays open. Opening the file costs more than reading it, and fails while clients hold all descriptors.
var statm atomic.Pointer[int]

// residentPages counts the resident pages of the process, and those among them that belong to files.
func residentPages() (all, ofFiles int64) {
	if statm.Load() == nil {
		file, err := syscall.Open("/proc/self/statm", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			return 0, 0
		}
		if !statm.CompareAndSwap(nil, &file) {
			_ = syscall.Close(file)
		}
	}
	var text [128]byte
	n, _ := syscall.Pread(*statm.Load(), text[:], 0) // an error leaves no fields
	fields := bytes.Fields(text[:max(n, 0)])
	if len(fields) < 3 {
		return 0, 0
	}
	all, _ = strconv.ParseInt(string(fields[1]), 10, 64)
	ofFiles, _ = strconv.ParseInt(string(fields[2]), 10, 64)
	return all, ofFiles
}
