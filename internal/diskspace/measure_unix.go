//go:build linux || darwin || freebsd

package diskspace

import (
	"math"

	"golang.org/x/sys/unix"
)

// Measure is Free, and also returns the size of the file system, which is 0 if unknown.
func Measure(path string) (freeBytes, totalBytes int64) {
	var system unix.Statfs_t
	if unix.Statfs(path, &system) != nil || system.Blocks == 0 {
		return math.MaxInt64, 0
	}
	return bytesOf(&system)
}

func bytesOf(system *unix.Statfs_t) (freeBytes, totalBytes int64) {
	return int64(system.Bavail) * blockBytes(system), int64(system.Blocks) * blockBytes(system)
}

// Shared reports whether two paths are known to be on one file system.
func Shared(path, other string) bool {
	var a, b unix.Stat_t
	return unix.Stat(path, &a) == nil && unix.Stat(other, &b) == nil && a.Dev == b.Dev
}
