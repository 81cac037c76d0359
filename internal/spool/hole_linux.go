package spool

import (
	"os"

	"golang.org/x/sys/unix"
)

func punchHole(f *os.File, at, bytes int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, bytes)
}
