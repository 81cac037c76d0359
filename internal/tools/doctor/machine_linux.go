package doctor

import "golang.org/x/sys/unix"

func volumeOf(dir string) (Volume, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	kind := uint32(s.Type)
	return Volume{
		FreeBytes: int64(s.Bavail) * int64(s.Frsize), TotalBytes: int64(s.Blocks) * int64(s.Frsize),
		InMemory: kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC,
	}, err
}

// clockKept sets no mode, so that the call only reads.
func clockKept() (bool, error) {
	state, err := unix.Adjtimex(new(unix.Timex))
	return state != unix.TIME_ERROR, err
}
