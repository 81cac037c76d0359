// Package cgroup reads the limits that Linux' control groups put on a process.
package cgroup

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Dirs returns the folders of a process's cgroup and of those above it, whose limits hold too: of version 1 for a controller, and
// of version 2. In a container, those that are not there are above its root. process is a folder of files such as "proc/self".
func Dirs(files fs.FS, process, controller string) (dirs []string) {
	text, _ := fs.ReadFile(files, process+"/cgroup") // other systems have none
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 || !strings.HasPrefix(parts[2], "/") || strings.HasPrefix(parts[2], "/..") {
			continue
		}
		root := "sys/fs/cgroup"
		if slices.Contains(strings.Split(parts[1], ","), controller) {
			root += "/" + controller
		} else if parts[1] != "" {
			continue
		}
		for dir := parts[2]; dir != "/"; dir = path.Dir(dir) {
			dirs = append(dirs, path.Join(root, dir))
		}
		dirs = append(dirs, root)
	}
	return dirs
}

// LimitMemory lowers bytes to the limit at which the process is killed or throttled: systemd's MemoryMax or MemoryHigh.
func LimitMemory(files fs.FS, process string, bytes int64) int64 {
	for _, dir := range Dirs(files, process, "memory") {
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			text, _ := fs.ReadFile(files, dir+"/"+name) // each version lacks some
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
				bytes = min(bytes, limit)
			}
		}
	}
	return bytes
}
