package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// guardedFolders hold files that a server removes. Each may be a link or a mount point that a second data directory
// leads to as well, so each is locked by itself. The folder of a backend has a lock file: see BackendFolder.
var guardedFolders = []string{Journal, Snapshots, Cluster, filepath.Join(Cluster, RaftLog)}

// guardFolders locks those of them that exist and are not locked yet.
func (l *Lock) guardFolders(dir string) error {
	for _, name := range guardedFolders {
		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		same := func(other os.FileInfo, err error) bool { return err == nil && os.SameFile(info, other) }
		// Several links may lead to one folder, and LMDB locks the folder of the backend in the same way.
		if slices.ContainsFunc(l.folders, func(held *Lock) bool { return same(held.file.Stat()) }) || same(os.Stat(filepath.Join(dir, Backend))) {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			continue // the user of the folder reports the error
		}
		held, err := lockFolder(path, f, exclusive)
		if err != nil {
			return err
		}
		l.folders = append(l.folders, held)
	}
	return nil
}

// lockFolder is lock for a folder in a data directory. Its error is no *InUseError, since the holder is not the user of
// that data directory.
func lockFolder(folder string, f *os.File, mode lockMode) (*Lock, error) {
	l, err := lock(folder, f, mode)
	if used, is := errors.AsType[*InUseError](err); is {
		return nil, folderInUse(folder, used.Holder)
	}
	return l, err
}

func folderInUse(folder string, by *Holder) error {
	if real, err := filepath.EvalSymlinks(folder); err == nil && OnOwnVolume(folder) && real != folder {
		folder += ", which is " + real
	}
	return fmt.Errorf("%s: another process uses it (%s), and two servers cannot share a folder", folder, by)
}

// withFolders returns the lock, and then those of its guarded folders. It accepts a nil lock.
func (l *Lock) withFolders() []*Lock {
	if l == nil {
		return nil
	}
	return append([]*Lock{l}, l.folders...)
}
