package datadir

import "golang.org/x/sys/unix"

// isMountRoot also finds a bind mount within one file system, which has the device number of its parent.
func isMountRoot(dir string) bool {
	var stat unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, dir, 0, 0, &stat) == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
