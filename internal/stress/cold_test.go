//go:build linux

package stress

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// keepCold drops the backend's files from the page cache again and again, so that reads reach the disk.
func (s *server) keepCold() {
	for sleep(s.world.ctx, 200*time.Millisecond) {
		_ = filepath.WalkDir(filepath.Join(s.dataDir(), "backend"), func(path string, _ fs.DirEntry, _ error) error {
			if f, err := os.Open(path); err == nil { // files come and go
				_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // dirty and mapped pages stay
				_ = f.Close()
			}
			return nil
		})
	}
}
