package datatools

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"hyperkv/persist/datadir"
)

// freeFolder returns the path of a folder that is not there, or is empty.
func freeFolder(dest string) (string, error) {
	dest, err := filepath.Abs(dest)
	if err != nil {
		return "", err
	}
	if real, err := filepath.EvalSymlinks(dest); err == nil {
		dest = real
	}
	entries, err := os.ReadDir(dest)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return dest, nil
	case err != nil:
		return "", err
	case slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !datadir.OfFileSystem(e.Name()) && e.Name() != "backup"+partialSuffix }):
		return "", fmt.Errorf("%s is not empty", dest)
	}
	return dest, nil
}

// mustStay reports whether a folder cannot be replaced by another one: it is a volume, or has entries of one.
func mustStay(dir string) bool {
	entries, _ := os.ReadDir(dir) // the caller has read it
	return datadir.IsMountPoint(dir) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return datadir.OfFileSystem(e.Name()) })
}

// isReadOnly reports whether an error says that a folder may not be written.
func isReadOnly(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

// RequireApart is an error if one of two folders is in the other, or is the other.
func RequireApart(a, b string) error {
	real := func(path string) (string, error) {
		path, err := filepath.Abs(path)
		if err != nil {
			return "", err
		}
		for rest := ""; ; { // what is not there yet has no links in it
			whole, err := filepath.EvalSymlinks(path)
			if err == nil {
				return filepath.Join(whole, rest), nil
			}
			if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
				return "", err
			}
			path, rest = filepath.Dir(path), filepath.Join(filepath.Base(path), rest)
		}
	}
	pathA, err := real(a)
	if err != nil {
		return err
	}
	pathB, err := real(b)
	if err != nil {
		return err
	}
	if within(pathA, pathB) || within(pathB, pathA) {
		return fmt.Errorf("%s and %s have to be apart", a, b)
	}
	return nil
}

func within(path, dir string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && relative != ".." && !strings.HasPrefix(relative, ".."+string(filepath.Separator))
}
