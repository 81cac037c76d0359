package disk

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// Boot is a name that changes whenever the machine starts, or the file system of a folder is mounted again: until
// then, what was written there is not lost for want of a sync. It is "" where that cannot be told.
//
// Before Linux 6.8 a new mount may get the number of the one before it.
func Boot(dir string) string {
	const mount = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	var s unix.Statx_t
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || unix.Statx(unix.AT_FDCWD, dir, 0, mount, &s) != nil || s.Mask&mount == 0 {
		return ""
	}
	return fmt.Sprintf("%s/%d:%d/%d", strings.TrimSpace(string(boot)), s.Dev_major, s.Dev_minor, s.Mnt_id)
}
