//go:build unix && !linux

package rawconn

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// BytesMax bounds one read. Only Linux has raw calls, so here the scheduler hears of each call.
const BytesMax = 64 << 10

// Send writes p to a non-blocking socket.
func Send(fd int, p []byte) (int, syscall.Errno) {
	n, err := unix.Write(fd, p)
	if err != nil {
		var errno syscall.Errno
		if !errors.As(err, &errno) {
			errno = syscall.EIO
		}
		return 0, errno
	}
	return n, 0
}

// Receive reads from a non-blocking socket.
func Receive(fd int, p []byte) (int, syscall.Errno) {
	n, err := unix.Read(fd, p)
	errno, _ := err.(syscall.Errno)
	return max(n, 0), errno
}
