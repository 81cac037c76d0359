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
