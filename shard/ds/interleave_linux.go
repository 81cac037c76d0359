package ds

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Memory policies, as linux/mempolicy.h numbers them.
const (
	policyDefault    = 0
	policyInterleave = 3
)

// hasMemoryPolicy reports whether the operator has chosen a policy, as numactl and systemd's NUMAPolicy do.
func hasMemoryPolicy() bool {
	var policy int32
	_, _, errno := unix.Syscall6(unix.SYS_GET_MEMPOLICY, uintptr(unsafe.Pointer(&policy)), 0, 0, 0, 0, 0)
	return errno == 0 && policy != policyDefault
}

// interleave applies InterleaveOver to a mapping that is not yet touched. A refusal is ignored: containers often forbid mbind.
func interleave(addr, n uintptr) {
	if mask := interleaved.Load(); mask != nil {
		const bits = uintptr(64*len(mask) + 1) // the kernel reads one bit less
		_, _, _ = unix.Syscall6(unix.SYS_MBIND, addr, n, policyInterleave, uintptr(unsafe.Pointer(mask)), bits, 0)
	}
}
