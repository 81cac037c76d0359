package diskspace

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Hold takes so many bytes of a folder's file system until Close, or until the process ends. The file has no name, so no
// backup copies it and no crash leaves it behind.
func Hold(dir string, bytes int64) (io.Closer, error) {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Fallocate(int(f.Fd()), 0, 0, bytes); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("reserve %d bytes in %s: %w", bytes, dir, err)
	}
	return f, nil
}
