package diskspace

import (
	"os"

	"golang.org/x/sys/unix"
)

// createHold creates a file on a folder's volume. The file has no name, so no backup copies it and no crash leaves it behind.
func createHold(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
}

func allocate(f *os.File, from, to int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), 0, from, to-from); err != unix.EINTR {
			return err
		}
	}
}
