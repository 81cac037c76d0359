//go:build !linux && !darwin && !freebsd

package diskspace

import "math"

// Measure is Free, and also returns the size of the file system, which is 0 if unknown.
func Measure(string) (freeBytes, totalBytes int64) { return math.MaxInt64, 0 }

func locate(path string) (dir string, device uint64) { return path, 0 }
