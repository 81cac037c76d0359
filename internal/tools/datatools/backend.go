package datatools

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/engine/durable"
	"hyperkv/engine/tiering"
	"hyperkv/internal/quantity"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
)

// readBackend reads all of the backend, if one has the dataset.
func (c *checker) readBackend() {
	name, err := datadir.BackendOf(c.dir)
	if c.backend, c.backendErr = name, cmp.Or(err, durable.RequireWhole(c.dir)); name == "" {
		return
	}
	l, err := datadir.LockBackendToRead(c.folder(datadir.Backend))
	if err != nil {
		c.backendErr = err
		return
	}
	defer l.Release()
	if mark, err := datadir.ReadRebuildable(c.folder(datadir.Backend)); err != nil || mark != nil {
		c.backendErr = cmp.Or(c.backendErr, err, durable.BackendUser{Dir: c.dir}.RequireOwn(mark))
	}
	var read, expected int64
	r, err := tiering.CheckShowing(name, c.folder(datadir.Backend), func(bytes, total int64) {
		c.meter.Add(bytes - read)
		c.meter.Expect(total - expected)
		read, expected = bytes, total
	})
	if errors.Is(err, backend.ErrUnavailable) {
		c.backendErr = fmt.Errorf("the %s backend: %w", name, err)
		return
	} else if err != nil {
		c.backendErr = fmt.Errorf("the %s backend: %w; restore a backup", name, err)
		return
	}
	c.checkpoint, c.backendDatabases = r.State, r.Databases
	c.say("the %s backend: %s in %s", name, quantity.Of(r.State.Keys, "key"), quantity.Bytes(r.DiskBytes))
	for _, err := range r.Examples {
		c.say("  %v", err)
	}
	c.unreadable = r.Unreadable
}

// basis is what a start would build on.
func (c *checker) basis() (durable.Basis, error) {
	if c.checkpoint != nil || c.backendErr != nil {
		return durable.Basis{Checkpoint: c.checkpoint}, c.backendErr
	}
	return durable.ChooseBasis(c.disk, c.dir, c.snapshotError)
}

// detachCheckpoint is detachSnapshot for the checkpoint of a backend.
func (c *checker) detachCheckpoint() {
	dir := c.folder(datadir.Journal)
	if _, err := journal.Replay(c.journalOptions()); err != nil {
		c.say("%s is incomplete: %v", dir, err)
		return
	}
	if !c.repair {
		c.say("%s is gone, and the backend's checkpoint says that there was more in it: --repair would detach the checkpoint, and lose what was there", dir)
		return
	}
	f, err := datadir.LockBackend(c.folder(datadir.Backend), holder("check"))
	if err != nil {
		c.say("the backend's checkpoint cannot be detached: %v", err)
		return
	}
	defer f.Release()
	detached, err := tiering.Detach(c.backend, f.Path)
	if err != nil {
		c.say("the backend's checkpoint cannot be detached: %v", err)
		return
	}
	c.checkpoint, c.rewritten = detached, true
	c.say("%s is gone: the backend's checkpoint was detached from it, and what was recorded behind it is lost", dir)
}

// walkBackend visits the files and folders of a backend, with paths below its folder. Foreign entries are left out.
func walkBackend(folder, name string, visit func(path string, isDir bool) error) error {
	if name == backend.External {
		return fmt.Errorf("the data of %s is in the store of an external backend, and not in files that could be copied: "+
			"start the server, and back it up while it runs", filepath.Dir(folder))
	}
	if _, err := os.Stat(folder); err != nil {
		return err
	}
	own, _, err := datadir.BackendFiles(folder, name)
	for _, top := range own {
		if err == nil {
			err = fs.WalkDir(os.DirFS(folder), top, func(path string, e fs.DirEntry, err error) error {
				if err != nil {
					return err
				}
				return visit(path, e.IsDir())
			})
		}
	}
	return err
}

// backend copies that of a data directory that nobody uses, if it has one.
func (c *copier) backend(from, to string) error {
	name, err := datadir.BackendOf(from)
	if name == "" {
		return err
	}
	source, target := filepath.Join(from, datadir.Backend), filepath.Join(to, datadir.Backend)
	l, err := datadir.LockBackendToRead(source)
	if err != nil {
		return err
	}
	defer l.Release()
	if err := os.MkdirAll(target, 0o750); err != nil {
		return err
	}
	folders := []string{target}
	err = walkBackend(source, name, func(path string, isDir bool) error {
		if !isDir {
			return c.file(filepath.Join(source, path), filepath.Join(target, path))
		}
		folders = append(folders, filepath.Join(target, path))
		return os.Mkdir(filepath.Join(target, path), 0o750)
	})
	for _, folder := range slices.Backward(folders) {
		if err == nil {
			err = disk.OS{}.SyncDir(folder)
		}
	}
	if err != nil {
		return err
	}
	return datadir.SetBackend(to, name)
}
