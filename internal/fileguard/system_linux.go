package fileguard

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

// isLocal reports whether the file system of a path keeps inode numbers and modification times stable. Network and FUSE
// file systems may change both at any moment.
func isLocal(path string) bool {
	var system unix.Statfs_t
	if unix.Statfs(path, &system) != nil {
		return false
	}
	switch uint32(system.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC, zfsMagic:
		return true
	}
	return false
}

// PinnedPath returns a path that leads to an open folder wherever the folder is moved. If the system has no such paths, it
// returns the path by which the folder was opened.
func PinnedPath(folder *os.File) string {
	path := "/proc/self/fd/" + strconv.Itoa(int(folder.Fd()))
	if !IsAt(folder, path) {
		return folder.Name()
	}
	return path
}
