package backendtest

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// mountSmallDisk puts a file system of a size on a folder until the test ends.
func mountSmallDisk(t testing.TB, dir string, bytes int) error {
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", bytes)); err != nil {
		return err
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error("unmount:", err)
		}
	})
	return nil
}

// uncache takes a file that nobody has mapped out of the page cache.
func uncache(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

// writtenBytes is what the process has handed to the system to write. That leaves out what the file system adds.
func writtenBytes() (written int64, err error) {
	counts, err := os.ReadFile("/proc/self/io")
	if err == nil {
		_, err = fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", new(int64), &written)
	}
	return written, err
}

// readsWithoutWaiting reports whether the file system of some files takes RWF_NOWAIT.
func readsWithoutWaiting(files []string) bool {
	for _, name := range files {
		if f, err := os.Open(name); err == nil {
			_, err = unix.Preadv2(int(f.Fd()), [][]byte{{0}}, 0, unix.RWF_NOWAIT)
			if _ = f.Close(); err == nil || err == unix.EAGAIN {
				return true
			}
		}
	}
	return false
}
