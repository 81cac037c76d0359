package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/persist/disk"
)

// OfFileSystem reports whether an entry comes with a volume or its tools. A folder with only such entries counts as empty.
func OfFileSystem(name string) bool {
	return slices.Contains([]string{"lost+found", ".snapshot", ".snapshots", ".zfs", ".keep", ".gitkeep", ".DS_Store"}, name)
}

// OnOwnVolume reports whether a folder is a link or a mount point, and so may lie on another disk than its parent.
func OnOwnVolume(folder string) bool {
	info, err := os.Lstat(folder)
	return err == nil && (info.Mode()&fs.ModeSymlink != 0 || info.IsDir() && IsMountPoint(folder))
}

// RequireReachable returns an error for a link that leads nowhere.
func RequireReachable(folder string) error {
	target, err := os.Readlink(folder)
	if _, missing := os.Stat(folder); err == nil && errors.Is(missing, fs.ErrNotExist) {
		return fmt.Errorf("%s is a link to %s, which does not exist: mount its disk, or create that folder", folder, target)
	}
	return nil
}

// A restore into a directory that has to stay where it is uses these names, there and in its folders on other volumes.
const (
	// StagingPrefix begins the names of the folders into which the backup is copied first.
	StagingPrefix = "restore.partial"
	// AsidePrefix begins the names of the folders that get the earlier content.
	AsidePrefix = "before-restore-"
	// IncompleteName is a file that exists while the copy is moved into place.
	IncompleteName = "hyperkv-incomplete"
)

// OfRestore reports whether an entry is a staging folder of a restore, or holds what a restore has moved aside.
func OfRestore(name string) bool {
	return strings.HasPrefix(name, StagingPrefix) || strings.HasPrefix(name, AsidePrefix)
}

// RequireComplete returns an error if a directory has only a part of what was being moved into it, or links to a folder
// of logs or snapshots that is not there.
func RequireComplete(dir string) error {
	if err := cmp.Or(RequireReachable(filepath.Join(dir, Journal)), RequireReachable(filepath.Join(dir, Snapshots))); err != nil {
		return err
	}
	if _, err := os.Lstat(filepath.Join(dir, IncompleteName)); err != nil {
		return nil
	}
	return fmt.Errorf("%s is incomplete, because a restore or backup into it has not finished: repeat the restore with --force, or make a new backup", dir)
}

// MoveInto moves an entry of a directory into a folder below that directory. An entry that is missing is no error.
// A link keeps its target. A mounted backend cannot be moved, so the folder gets a link to it.
func MoveInto(dir, name, folder string) error {
	from, to := filepath.Join(dir, name), filepath.Join(folder, name)
	info, err := os.Lstat(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	isLink := info.Mode()&fs.ModeSymlink != 0
	target, err := filepath.Abs(from)
	if err == nil {
		target, err = filepath.EvalSymlinks(target)
	}
	if err != nil || !isLink && (name != Backend || !IsMountPoint(from)) {
		return os.Rename(from, to)
	}
	if made, _ := os.Readlink(to); made != target { // an interrupted call may have made it
		if err := os.Symlink(target, to); err != nil {
			return err
		}
	}
	if err := (disk.OS{}).SyncDir(folder); err != nil || !isLink {
		return err
	}
	return os.Remove(from)
}
