//go:build darwin || freebsd

package diskspace

import "golang.org/x/sys/unix"

// blockBytes is the unit of the block counts.
func blockBytes(system *unix.Statfs_t) int64 { return int64(system.Bsize) }
