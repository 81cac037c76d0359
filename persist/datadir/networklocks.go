package datadir

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// A mount is the file system that a path is on. The zero mount stands for one of which nothing is known.
type mount struct {
	kind    string
	options []string
}

// mountOf is findMount. Tests put other file systems in its place.
var mountOf = findMount

// isNetwork reports whether the file system is one whose locks on folders succeed and never reach its server.
func (m mount) isNetwork() bool {
	return slices.Contains([]string{"nfs", "nfs4", "cifs", "smb3", "fuse.sshfs", "fuse.glusterfs"}, m.kind)
}

// keepsFileLocks reports whether that also holds for its locks on files.
func (m mount) keepsFileLocks() bool {
	return m.kind == "fuse.sshfs" || m.isNetwork() && slices.ContainsFunc(m.options, func(option string) bool {
		return slices.Contains([]string{"nolock", "local_lock=flock", "local_lock=all", "nobrl"}, option)
	})
}

// locksStayLocal says why the locks of a data directory do not keep out the processes of other machines, nil if they do.
func locksStayLocal(dir string) error {
	for _, folder := range []string{dir, filepath.Join(dir, Backend)} { // each has a lock file
		if m := mountOf(folder); m.keepsFileLocks() {
			return fmt.Errorf("%s is on %s, mounted so that other machines do not see its locks", folder, m.kind)
		}
	}
	for _, name := range guardedFolders {
		if folder := filepath.Join(dir, name); OnOwnVolume(folder) && mountOf(folder).isNetwork() {
			return fmt.Errorf("%s is on %s, where other machines do not see the lock of a folder", folder, mountOf(folder).kind)
		}
	}
	return nil
}

// parseMount finds a device, written MAJOR:MINOR, in the text of /proc/self/mountinfo.
func parseMount(table, device string) mount {
	for line := range strings.Lines(table) {
		before, after, _ := strings.Cut(line, " - ")
		if own, system := strings.Fields(before), strings.Fields(after); len(own) > 2 && len(system) > 1 && own[2] == device {
			return mount{system[0], strings.Split(system[len(system)-1], ",")}
		}
	}
	return mount{}
}
