package rawconn

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// BytesMax is the most that is sent without telling the scheduler. Copying this
// much to the kernel takes some hundred microseconds; a longer call announces itself,
// so that a collection or another goroutine need not wait for it. An announced call
// often loses its processor to another thread, which costs more than the copy.
const BytesMax = 1 << 20

// Send writes p to a non-blocking socket. It does not block, so for short data the
// bookkeeping of a blocking call (giving up the processor, taking it back, and the
// thread that is started when somebody else took it) is left out.
func Send(fd int, p []byte) (int, syscall.Errno) {
	var n uintptr
	var errno syscall.Errno
	if len(p) <= BytesMax {
		n, _, errno = syscall.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))),
			uintptr(len(p)), unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT, 0, 0)
	} else {
		n, _, errno = syscall.Syscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))),
			uintptr(len(p)), unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT, 0, 0)
	}
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// Receive reads from a non-blocking socket, without telling the scheduler.
func Receive(fd int, p []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), 0, 0, 0)
	return max(int(n), 0), errno
}
