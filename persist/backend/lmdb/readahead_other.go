//go:build cgo && unix && !linux

package lmdb

import "os"

// requestRange does nothing where there is no posix_fadvise.
func requestRange(*os.File, int64, int64) {}

func disableReadahead(*os.File) {}
