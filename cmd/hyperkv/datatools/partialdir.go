package datatools

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// A partialDir is a data directory that is being written. It has another name until it is
// complete, so that whatever has the final name is whole, also when the writer was interrupted.
// It is locked meanwhile. What an interrupted writer has left is written anew.
type partialDir struct {
	path, final string
	lock        *datadir.Lock
}

// dataNames are all that holds data in a data directory, in the order of publishInside.
var dataNames = []string{datadir.BackendName, datadir.Backend, datadir.Snapshots, datadir.Journal}

// partialSuffix comes behind the final name.
const partialSuffix = ".partial"

// partialName is the name in a folder that is there already, and stays.
const partialName = "restore" + partialSuffix

// beginPartialDir begins a folder that is not there, or is empty and is replaced.
func beginPartialDir(final, command string) (*partialDir, error) {
	return openPartialDir(final+partialSuffix, final, command)
}

// beginPartialDirIn begins what is to be in an empty folder, which is kept: it may have an owner,
// or be where another disk begins.
func beginPartialDirIn(dir, command string) (*partialDir, error) {
	return openPartialDir(filepath.Join(dir, partialName), dir, command)
}

func openPartialDir(path, final, command string) (*partialDir, error) {
	if err := os.Mkdir(path, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.Name() != datadir.LockName && !slices.Contains(dataNames, e.Name()) {
			return nil, fmt.Errorf("%s is in the way, and is nothing that an interrupted %s has left: %s is in it", path, command, e.Name())
		}
	}
	d := &partialDir{path: path, final: final}
	if d.lock, err = lock(path, command); err != nil {
		return nil, err
	}
	for _, name := range dataNames {
		if err := os.RemoveAll(filepath.Join(path, name)); err != nil {
			d.lock.Release()
			return nil, err
		}
	}
	return d, nil
}

// discard removes the directory.
func (d *partialDir) discard() {
	_ = os.RemoveAll(d.path)
	d.lock.Release()
}

// publish gives the directory its final name. Its files are durable by then. After an error it
// has the other name still.
func (d *partialDir) publish() error {
	if filepath.Dir(d.path) == d.final {
		return d.publishInside()
	}
	if err := (disk.OS{}).SyncDir(d.path); err != nil {
		return err
	}
	if info, err := os.Lstat(d.final); err == nil && info.IsDir() {
		if err := os.Remove(d.final); err != nil { // if it is not empty any more
			return err
		}
	}
	if err := os.Rename(d.path, d.final); err != nil {
		return err
	}
	if err := (disk.OS{}).SyncName(d.final); err != nil {
		return errors.Join(err, os.Rename(d.final, d.path))
	}
	// Only now may somebody else take it.
	_ = os.Remove(filepath.Join(d.final, datadir.LockName))
	d.lock.Release()
	return nil
}

// publishInside moves the folders to where they belong: the snapshots first, because without the
// log that they name nobody starts on them.
func (d *partialDir) publishInside() (err error) {
	var moved []string
	for _, name := range dataNames {
		err = os.Rename(filepath.Join(d.path, name), filepath.Join(d.final, name))
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
			continue
		}
		if err == nil {
			moved = append(moved, name)
			err = disk.OS{}.SyncDir(d.final)
		}
		if err != nil {
			for _, name := range moved {
				err = errors.Join(err, os.Rename(filepath.Join(d.final, name), filepath.Join(d.path, name)))
			}
			return err
		}
	}
	d.discard()
	return nil
}
