package datatools

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/engine/durable"
	"hyperkv/engine/tiering"
	"hyperkv/internal/quantity"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// readBackend reads all of the backend, if one has the dataset.
func (c *checker) readBackend() {
	name, err := datadir.BackendOf(c.dir)
	if c.backendErr = err; name == "" {
		return
	}
	var read, expected int64
	r, err := tiering.CheckShowing(name, c.folder(datadir.Backend), func(bytes, total int64) {
		c.meter.Add(bytes - read)
		c.meter.Expect(total - expected)
		read, expected = bytes, total
	})
	if err != nil {
		c.backendErr = fmt.Errorf("the %s backend: %w; restore a backup", name, err)
		return
	}
	c.checkpoint = r.State
	c.say("the %s backend: %s in %s", name, quantity.Of(r.State.Keys, "key"), quantity.Bytes(r.DiskBytes))
	for _, err := range r.Examples {
		c.say("  %v", err)
	}
	if r.Unreadable > 0 {
		c.unrepaired++
		c.say("  %s cannot be read, which --repair does not mend: delete or set those keys, or restore a backup", quantity.Of(uint64(r.Unreadable), "value"))
	}
}

// basis is what a start would build on.
func (c *checker) basis() (durable.Basis, error) {
	if c.checkpoint != nil || c.backendErr != nil {
		return durable.Basis{Checkpoint: c.checkpoint}, c.backendErr
	}
	return durable.ChooseBasis(c.disk, c.dir, c.snapshotError)
}

// backend copies that of a data directory that nobody uses, if it has one.
func (c *copier) backend(from, to string) error {
	name, err := datadir.BackendOf(from)
	if name == "" {
		return err
	}
	var folders []string
	source := filepath.Join(from, datadir.Backend)
	err = fs.WalkDir(os.DirFS(source), ".", func(path string, e fs.DirEntry, err error) error {
		switch target := filepath.Join(to, datadir.Backend, path); {
		case path == "lost+found":
			return fs.SkipDir
		case err != nil:
			return err
		case e.IsDir():
			folders = append(folders, target)
			return os.Mkdir(target, 0o750)
		default:
			return c.file(filepath.Join(source, path), target)
		}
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
