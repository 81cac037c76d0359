//go:build linux || darwin || freebsd

package diskspace

import (
	"math"
	"path/filepath"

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

// locate returns the nearest folder of a path that exists, and its file system.
func locate(path string) (dir string, device uint64) {
	var file unix.Stat_t
	for unix.Stat(path, &file) != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return path, uint64(file.Dev) //nolint:unconvert // the type depends on the system
}
