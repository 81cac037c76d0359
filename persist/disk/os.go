package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"hyperkv/internal/diskspace"
)

// OS is the file system of the operating system.
type OS struct {
	// MakeRoom, if set, is called when a file or folder has found no room for so many more bytes. If it returns true, the call that has
	// failed is repeated.
	MakeRoom func(path string, bytes int64) bool
}

// repeatsMax bounds the repeats of one call, which then fails. Another program may take the room that was made, so one repeat is too few.
// But a volume may also refuse a call while it has free blocks, as one without inodes does. Its reserve then refills, and never runs out.
const repeatsMax = 256

// withRoom calls change until it has not met a full disk, or no more room can be made.
func (o OS) withRoom(path string, bytes int64, change func() error) error {
	for repeats := 0; ; repeats++ {
		if err := change(); o.MakeRoom == nil || !diskspace.Exhausted(err) || repeats == repeatsMax || !o.MakeRoom(path, bytes) {
			return err
		}
	}
}

// Create implements Disk.
func (o OS) Create(name string) (f File, err error) {
	err = o.withRoom(name, 0, func() (err error) {
		f, err = o.open(name, os.O_CREATE|os.O_EXCL)
		return err
	})
	if err == nil {
		_ = GiveLike(name, filepath.Dir(name)) // where that cannot be, root has to stay with it
	}
	return f, err
}

// Open implements Disk.
func (o OS) Open(name string) (File, error) { return o.open(name, 0) }

// Reading is OS for files that are only read: those of somebody else, or on a medium that
// cannot be written.
type Reading struct{ OS }

// Open implements Disk.
func (Reading) Open(name string) (File, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return osFile{File: f}, nil
}

func (o OS) open(name string, flags int) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|flags, 0o640)
	if err != nil {
		return nil, err
	}
	return osFile{f, o}, nil
}

// List implements Disk.
func (OS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	slices.Sort(names)
	return names, nil
}

// RemoveDir implements Disk.
func (OS) RemoveDir(dir string) error { return os.Remove(dir) }

// MakeDir implements Disk.
func (o OS) MakeDir(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) && parent != dir {
		if err := o.MakeDir(parent); err != nil {
			return err
		}
	}
	if err := o.withRoom(dir, 0, func() error { return os.Mkdir(dir, 0o750) }); err != nil {
		if info, found := os.Stat(dir); found != nil || !info.IsDir() {
			return err
		}
	} else {
		_ = GiveLike(dir, parent)
	}
	// Also if it was there: whoever has made it may not have come to this.
	return o.SyncName(dir)
}

// SyncName makes the name of a folder durable. Where the folder above it may not be read, and so
// cannot be synced, the folder itself is: file systems that keep a journal of such changes keep
// with it how it came to be there.
func (o OS) SyncName(dir string) error {
	err := o.SyncDir(filepath.Dir(dir))
	if errors.Is(err, fs.ErrPermission) {
		return o.SyncDir(dir)
	}
	return err
}

// Rename implements Disk.
func (o OS) Rename(from, to string) error {
	return o.withRoom(to, 0, func() error { return os.Rename(from, to) })
}

// Remove implements Disk.
func (OS) Remove(name string) error { return os.Remove(name) }

// SyncDir implements Disk. Some file systems, such as folders that a host shares with its virtual
// machines, cannot sync one, and say so: there is nothing more to be had from them.
func (OS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	err = d.Sync()
	for _, unable := range []error{syscall.EINVAL, syscall.EBADF, errors.ErrUnsupported} {
		if errors.Is(err, unable) {
			return nil
		}
	}
	return err
}

type osFile struct {
	*os.File
	disk OS
}

func (f osFile) WriteAt(p []byte, at int64) (n int, err error) {
	err = f.disk.withRoom(f.Name(), int64(len(p)), func() (err error) {
		n, err = f.File.WriteAt(p, at)
		return err
	})
	return n, err
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f osFile) Reserve(n int64) error {
	err := reserve(f.File, n)
	if f.disk.MakeRoom == nil || !diskspace.Exhausted(err) {
		return err
	}
	size, _ := f.Size() // without it, more room is asked for
	return f.disk.withRoom(f.Name(), n-size, func() error { return reserve(f.File, n) })
}

func (f osFile) Sync() error { return syncData(f.File) }

func (f osFile) Forget() { forget(f.File) }

// lengthen makes the file at least n bytes long.
func lengthen(f *os.File, n int64) error {
	info, err := f.Stat()
	if err != nil || info.Size() >= n {
		return err
	}
	return f.Truncate(n)
}
