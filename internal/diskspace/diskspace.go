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
