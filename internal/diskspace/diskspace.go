package diskspace

import (
	"errors"
	"syscall"
)

// Free returns the bytes that are left on the file system of a path. A file system that does not tell counts as having room.
func Free(path string) int64 {
	free, _ := Measure(path)
	return free
}

// Exhausted reports whether an error comes from a full disk, or from a disk quota.
func Exhausted(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// ErrSyncFailed is in the error of a log whose sync has failed, for whatever cause: the system may have dropped what was written.
var ErrSyncFailed = errors.New("a sync of the log has failed")

// LacksRoom reports whether the error of a log is that of a full disk, behind which the log goes on and has lost nothing.
func LacksRoom(err error) bool { return Exhausted(err) && !errors.Is(err, ErrSyncFailed) }
