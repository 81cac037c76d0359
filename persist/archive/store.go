package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// A Store holds objects by names with slashes. What it has written is whole and durable. Safe for
// concurrent use.
type Store interface {
	// Get reads an object, but of a longer one only bytesMax. The error is fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string, bytesMax int64) (data []byte, version string, err error)
	Put(ctx context.Context, name string, data []byte) error
	// Swap is Put if the object has a version, or with an empty one is not there. Otherwise it is ErrChanged.
	Swap(ctx context.Context, name string, data []byte, version string) (newVersion string, err error)
	// List returns the names of the objects and folders in a folder, "" for the top; none if it is not there.
	List(ctx context.Context, folder string) ([]string, error)
	// RemoveFolder removes all that is in one.
	RemoveFolder(ctx context.Context, folder string) error
	// String is the place, for messages.
	String() string
}

// ErrChanged is of Store.Swap.
var ErrChanged = errors.New("somebody else has changed it")

// ErrFull is wrapped by the error of a write for which the disk or the quota of a Store has no room.
var ErrFull = errors.New("the archive is full")

// orFull adds ErrFull to an error of the file system that says so.
func orFull(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// A Folder is the Store in a directory.
type Folder string

// Holds says whether a directory is an archive, or what is left of one.
func (f Folder) Holds() bool {
	for _, name := range []string{catalogName, catalogCopyName} {
		if _, err := os.Stat(f.path(name)); err == nil {
			return true
		}
	}
	return false
}

func (f Folder) String() string { return string(f) }

func (f Folder) path(name string) string { return filepath.Join(string(f), filepath.FromSlash(name)) }

// Get implements Store.
func (f Folder) Get(ctx context.Context, name string, bytesMax int64) ([]byte, string, error) {
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	data, err := disk.ReadStart(disk.Reading{}, f.path(name), bytesMax)
	return data, versionOf(data), err
}

func versionOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// Put implements Store.
func (f Folder) Put(ctx context.Context, name string, data []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if folder := filepath.Dir(f.path(name)); folder != f.path("") {
		if _, err := os.Stat(string(f)); err != nil { // a disk that is gone is not made up for
			return err
		}
		if err := (disk.OS{}).MakeDir(folder); err != nil {
			return orFull(err)
		}
	}
	err := disk.Replace(disk.OS{}, f.path(name), data)
	if err != nil {
		_ = os.Remove(f.path(name) + ".tmp") // it may hold the last room of the disk
	}
	return orFull(err)
}

// swapPatience is how long Swap waits for another one.
const swapPatience = 30 * time.Second

// Swap implements Store.
func (f Folder) Swap(ctx context.Context, name string, data []byte, version string) (string, error) {
	if err := os.Mkdir(string(f), 0o750); err == nil {
		if err := (disk.OS{}).SyncName(f.path("")); err != nil {
			return "", err
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	for deadline := time.Now().Add(swapPatience); ; time.Sleep(10 * time.Millisecond) {
		lock, err := datadir.Take(string(f), datadir.Holder{PID: os.Getpid(), Command: "backup"})
		if err == nil {
			defer lock.Release()
			break
		}
		if used := new(datadir.InUseError); !errors.As(err, &used) || time.Now().After(deadline) || ctx.Err() != nil {
			return "", orFull(err)
		}
	}
	_, there, err := f.Get(ctx, name, catalogBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		there, err = "", nil
	}
	if err != nil {
		return "", err
	}
	if there != version {
		return "", ErrChanged
	}
	return versionOf(data), f.Put(ctx, name, data)
}

// List implements Store.
func (f Folder) List(_ context.Context, folder string) ([]string, error) {
	names, err := disk.Reading{}.List(f.path(folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// RemoveFolder implements Store.
func (f Folder) RemoveFolder(_ context.Context, folder string) error {
	return os.RemoveAll(f.path(folder))
}
