package redisfiles

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/internal/config"
	"hyperkv/persist/disk"
)

// In returns the paths in a directory that look like the data of a Redis, first those with one of some names.
func In(dir string, preferred ...string) (paths []string) {
	names, _ := disk.OS{}.List(dir) // whoever uses the directory reports the error
	for i, name := range slices.Concat(preferred, names) {
		extension := strings.ToLower(filepath.Ext(name))
		if i < len(preferred) && !slices.Contains(names, name) {
			continue
		} else if i < len(preferred) || name == "appendonlydir" || extension == ".rdb" || extension == ".aof" {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

func inDataDir(c *config.Config) []string {
	return In(c.DataDir, c.Text("appenddirname"), c.Text("appendfilename"), c.Text("dbfilename"))
}

// Any returns the path of something in the data directory that looks like the data of a Redis; empty if there is nothing.
func Any(c *config.Config) string { return cmp.Or(inDataDir(c)...) }

// Ignored is data of a Redis that a start does not load, because the directory has files of HyperKV too.
type Ignored struct {
	Path string // empty if there is none
	// Newer says that it was written after all of HyperKV's files.
	Newer bool
}

// FindIgnored is called before the start changes any data.
func FindIgnored(c *config.Config) Ignored {
	paths := inDataDir(c)
	if len(paths) == 0 || c.Text(Setting) != "yes" || !HasOwnData(c.DataDir) {
		return Ignored{}
	}
	own := ownLastWritten(c.DataDir)
	newer := slices.IndexFunc(paths, func(path string) bool { return lastWritten(path, 1) > own })
	return Ignored{Path: paths[max(newer, 0)], Newer: newer >= 0}
}

// lastWritten is when a file, or any file some levels below a folder, was last changed, in Unix nanoseconds.
func lastWritten(path string, levels int) (nanos int64) {
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		return info.ModTime().UnixNano()
	} else if levels == 0 {
		return 0
	}
	names, _ := disk.OS{}.List(path) // what cannot be read has no time
	for _, name := range names {
		nanos = max(nanos, lastWritten(filepath.Join(path, name), levels-1))
	}
	return nanos
}
