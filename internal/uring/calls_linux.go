package uring

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const errTimeout = unix.ETIME

func setup(submissions int, p *parameters) (int, error) {
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, uintptr(submissions), uintptr(unsafe.Pointer(p)), 0)
	if errno != 0 {
		return -1, errno
	}
	return int(fd), nil
}

func register(fd int, q *bufferQueue) error {
	if _, _, errno := unix.Syscall6(unix.SYS_IO_URING_REGISTER, uintptr(fd), registerBuffers, uintptr(unsafe.Pointer(q)), 1, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// enter hands over submissions. With arguments it does the work that the ring has, and waits for completions.
func enter(fd, submissions, completions int, arguments *waitArguments) (errno unix.Errno) {
	if arguments == nil {
		_, _, errno = unix.RawSyscall6(unix.SYS_IO_URING_ENTER, uintptr(fd), uintptr(submissions), 0, 0, 0, 0)
		return errno
	}
	_, _, errno = unix.Syscall6(unix.SYS_IO_URING_ENTER, uintptr(fd), uintptr(submissions), uintptr(completions),
		enterGetEvents|enterArguments, uintptr(unsafe.Pointer(arguments)), unsafe.Sizeof(*arguments))
	return errno
}
