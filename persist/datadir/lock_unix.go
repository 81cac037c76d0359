//go:build unix

package datadir

import (
	"os"

	"golang.org/x/sys/unix"
)

// flock keeps others from the same until the file is closed, or this process ends. The error is
// errTaken if somebody else has it; any other says that the file system has no locks.
func flock(f *os.File, mode lockMode) error {
	how := unix.LOCK_EX
	if mode == shared {
		how = unix.LOCK_SH
	}
	for {
		switch err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err {
		case nil:
			return nil
		case unix.EINTR:
		case unix.EWOULDBLOCK:
			return errTaken
		default:
			return os.NewSyscallError("flock", err)
		}
	}
}

func unlock(f *os.File) { _ = unix.Flock(int(f.Fd()), unix.LOCK_UN) }

// hasRecordLock reports whether another process has locked a file by fcntl.
func hasRecordLock(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	probe := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_GETLK, &probe) == nil && probe.Type != unix.F_UNLCK
}
