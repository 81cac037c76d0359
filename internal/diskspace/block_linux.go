package diskspace

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockBytes is the unit of the block counts. Bsize is only the best size for a transfer, and far larger on virtiofs.
func blockBytes(system *unix.Statfs_t) int64 { return int64(cmp.Or(system.Frsize, system.Bsize)) }
