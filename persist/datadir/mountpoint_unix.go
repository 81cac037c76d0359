//go:build unix

package datadir

import (
	"os"
	"path/filepath"
	"syscall"
)

// IsMountPoint says whether another file system begins at a folder that is there: nothing
// can be given its name.
func IsMountPoint(dir string) bool {
	if isMountRoot(dir) {
		return true
	}
	here, err := os.Stat(dir)
	if err != nil {
		return false
	}
	above, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return false
	}
	a, known := here.Sys().(*syscall.Stat_t)
	b, knownToo := above.Sys().(*syscall.Stat_t)
	return known && knownToo && (a.Dev != b.Dev || a.Ino == b.Ino)
}
