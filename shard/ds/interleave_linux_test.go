package ds

import (
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// policyOfNewMapping maps memory, uses it, and returns its policy.
func policyOfNewMapping(t *testing.T) (policy int32) {
	const ofAddress = 2 // MPOL_F_ADDR
	addr := mustMap(chunkBytes, chunkBytes)
	defer unmapMemory(addr, chunkBytes)
	*(*byte)(pointer(addr)) = 1
	if _, _, errno := unix.Syscall6(unix.SYS_GET_MEMPOLICY, uintptr(unsafe.Pointer(&policy)), 0, 0, addr+chunkBytes-1, ofAddress, 0); errno != 0 {
		t.Skip("the system has no memory policies: ", errno)
	}
	return policy
}

func TestInterleaving(t *testing.T) {
	defer InterleaveOver(nil)
	f := func(nodes []int, want int32) {
		t.Helper()
		InterleaveOver(nodes)
		if got := policyOfNewMapping(t); got != want {
			t.Errorf("nodes %v: policy %d, want %d", nodes, got, want)
		}
	}
	if hasMemoryPolicy() {
		t.Skip("the test runs under a memory policy")
	}
	all := make([]int, 64) // the kernel takes those that exist
	for node := range all {
		all[node] = node
	}
	f(nil, policyDefault)
	f(all, policyInterleave)
	f([]int{1023}, policyDefault) // which is refused

	const policyLocal = 4
	runtime.LockOSThread() // for good, so that the thread ends with its policy
	if _, _, errno := unix.Syscall(unix.SYS_SET_MEMPOLICY, policyLocal, 0, 0); errno != 0 {
		t.Skip(errno)
	}
	f(all, policyDefault)
}
