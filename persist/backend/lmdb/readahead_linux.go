//go:build cgo

package lmdb

import (
	"os"

	"golang.org/x/sys/unix"
)

// requestRange has the system begin to read a part of a file.
func requestRange(f *os.File, offset, bytes int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, bytes, unix.FADV_WILLNEED)
}

// disableReadahead has the reads of a file take only their own pages from the disk.
func disableReadahead(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }
