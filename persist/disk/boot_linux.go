package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Boot is a name that changes whenever the machine starts, or the file system of a folder is mounted again: until
// then, what was written there is not lost for want of a sync. It is "" where that cannot be told.
//
// Each start of a container has new mounts of file systems that the machine has kept mounted. On ext4, XFS and F2FS that does
// not change the name. Other file systems go by the number of the mount, which before Linux 6.8 a new mount may get again.
func Boot(dir string) string {
	const mount = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	var s unix.Statx_t
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || unix.Statx(unix.AT_FDCWD, dir, 0, mount, &s) != nil {
		return ""
	}
	device := fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor)
	name := strings.TrimSpace(string(boot)) + "/" + device
	if number, known := superblockNumber(device); known {
		return fmt.Sprintf("%s/superblock %d", name, number)
	}
	if s.Mask&mount == 0 {
		return ""
	}
	return fmt.Sprintf("%s/%d", name, s.Mnt_id)
}

// superblockNumber tells apart the times for which the file system of a block device has been mounted. The kernel makes the
// file system's folder in sysfs at the first mount and removes it with the last, and gives each new folder a new inode number.
func superblockNumber(device string) (number uint64, known bool) {
	block, err := os.Readlink("/sys/dev/block/" + device)
	if err != nil {
		return 0, false
	}
	for _, fileSystem := range []string{"ext4", "xfs", "f2fs"} {
		var s unix.Stat_t
		if unix.Stat(filepath.Join("/sys/fs", fileSystem, filepath.Base(block)), &s) == nil {
			return s.Ino, true
		}
	}
	return 0, false
}
