package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
)

// Replace makes text what is in a file, in place of what was there, whole or not at all and
// durable; after an error it may be either. What it writes first is in a file of the name
// with ".tmp" behind it, which whoever is interrupted leaves there.
func Replace(d Disk, name string, text []byte) error {
	temporary := name + ".tmp"
	_ = d.Remove(temporary) // of one who was interrupted
	f, err := d.Create(temporary)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, 0)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := d.Rename(temporary, name); err != nil {
		return err
	}
	return d.SyncDir(filepath.Dir(name))
}

// Secure makes durable what was found under some names of a folder: nobody knows whether who has
// written it has come to that, or was a copying user. After an error it is not known what the medium
// has.
func Secure(d Disk, dir string, names ...string) error {
	for _, name := range names {
		f, err := d.Open(filepath.Join(dir, name))
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			return fmt.Errorf("make %s durable: %w", name, err)
		}
	}
	return d.SyncDir(dir)
}

// ReadStart reads a file, but of a longer one only the first bytes, most of them.
func ReadStart(d Disk, name string, most int64) ([]byte, error) {
	f, err := d.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	text := make([]byte, min(size, most))
	if n, err := f.ReadAt(text, 0); err != nil && (err != io.EOF || n < len(text)) {
		return nil, err
	}
	return text, nil
}

// FirstMissing returns the path of the first name that a folder does not have, or of the folder if that is gone. It
// returns "" if the folder has all names, or cannot be read for another reason.
func FirstMissing(d Disk, dir string, names ...string) string {
	if len(names) == 0 {
		return ""
	}
	listed, err := d.List(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return dir
	}
	for _, name := range names {
		if _, found := slices.BinarySearch(listed, name); err == nil && !found {
			return filepath.Join(dir, name)
		}
	}
	return ""
}
