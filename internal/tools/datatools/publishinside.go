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

// publishInside moves the copy into the directory that holds it, after moving the earlier content to d.aside. That takes
// many renames, so datadir.IncompleteName keeps servers and tools out meanwhile. After an error all is moved back.
func (d *partialDir) publishInside() error {
	incomplete := filepath.Join(d.final, datadir.IncompleteName)
	wasIncomplete := datadir.RequireComplete(d.final) != nil
	var m mover
	err := disk.Replace(disk.OS{}, incomplete, nil)
	if err == nil && d.aside != "" {
		err = d.moveAside(&m)
	}
	if err == nil {
		err = d.moveIn(&m)
	}
	if err == nil {
		err = m.sync()
	}
	if err != nil {
		if failed := errors.Join(m.undo(), m.sync()); failed != nil || wasIncomplete {
			return errors.Join(err, failed)
		}
		return errors.Join(err, os.RemoveAll(incomplete))
	}
	if err := errors.Join(os.Remove(incomplete), disk.OS{}.SyncDir(d.final)); err != nil {
		return err
	}
	d.discard()
	return nil
}

// moveAside makes d.aside a data directory with the earlier content.
func (d *partialDir) moveAside(m *mover) error {
	names, err := occupants(d.final, d.volumes)
	if err == nil {
		err = m.makeDir(d.aside)
	}
	if err == nil {
		err = m.move(d.final, d.aside, names...)
	}
	for _, v := range d.volumes {
		if err != nil || len(v.files) == 0 {
			continue
		}
		aside, link := filepath.Join(v.path, filepath.Base(d.aside)), filepath.Join(d.aside, v.name)
		if err = m.makeDir(aside); err == nil {
			err = m.move(v.path, aside, v.files...)
		}
		if _, missing := os.Lstat(filepath.Join(v.path, datadir.OriginName)); err == nil && missing == nil {
			err = m.move(v.path, aside, datadir.OriginName)
		}
		if err == nil {
			err = m.did(os.Symlink(aside, link), func() error { return os.Remove(link) })
		}
	}
	return err
}

func (d *partialDir) moveIn(m *mover) error {
	for _, name := range dataNames {
		from, to, names := d.path, d.final, []string{name}
		_, err := os.Lstat(filepath.Join(from, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if i := slices.IndexFunc(d.volumes, func(v *volume) bool { return v.name == name }); i >= 0 {
			from, to = d.volumes[i].staging(), d.volumes[i].path
			names, err = disk.Reading{}.List(from)
			err = errors.Join(err, os.RemoveAll(filepath.Join(to, datadir.OriginName))) // of a volume that had no data
		}
		if err == nil {
			err = m.move(from, to, names...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// occupants are the entries that keep a directory from being empty, apart from its volumes.
func occupants(dir string, volumes []*volume) ([]string, error) {
	names, err := disk.Reading{}.List(dir)
	return slices.DeleteFunc(names, func(name string) bool {
		return name == datadir.LockName || name == datadir.IncompleteName || datadir.IsOrigin(name) || datadir.OfFileSystem(name) || datadir.OfRestore(name) ||
			slices.ContainsFunc(volumes, func(v *volume) bool { return v.name == name })
	}), err
}

// A mover renames files without overwriting any, and can undo its work.
type mover struct {
	undos   []func() error
	folders []string // whose entries have changed
}

// did notes how to undo a step that has ended with err, and returns err.
func (m *mover) did(err error, undo func() error) error {
	if err == nil {
		m.undos = append(m.undos, undo)
	}
	return err
}

func (m *mover) makeDir(folder string) error {
	if _, err := os.Lstat(folder); err == nil { // two volumes may be one folder
		return nil
	}
	return m.did(disk.OS{}.MakeDir(folder), func() error { return os.Remove(folder) })
}

func (m *mover) move(from, to string, names ...string) error {
	m.folders = append(m.folders, from, to)
	for _, name := range names {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		if _, err := os.Lstat(target); err == nil {
			return fmt.Errorf("%s is in the way", target)
		}
		if err := m.did(os.Rename(source, target), func() error { return os.Rename(target, source) }); err != nil {
			return err
		}
	}
	return nil
}

func (m *mover) undo() (err error) {
	for _, undo := range slices.Backward(m.undos) {
		err = errors.Join(err, undo())
	}
	return err
}

func (m *mover) sync() error {
	for _, folder := range m.folders {
		if err := (disk.OS{}).SyncDir(folder); err != nil && !errors.Is(err, fs.ErrNotExist) { // undo removes folders
			return err
		}
	}
	return nil
}
