package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// sparesData refuses to write a report over the data that it is made of.
func (f *Flags) sparesData() error {
	for _, data := range append([]string{f.raw, f.json}, f.from...) {
		for _, report := range []string{f.out, f.html, f.hgrm} {
			if data != "" && report != "" && sameRegularFile(data, report) {
				return fmt.Errorf("%s is named for both the data and the report", report)
			}
		}
	}
	return nil
}

func sameRegularFile(a, b string) bool {
	first, missing := os.Stat(a)
	if missing != nil {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	second, err := os.Stat(b)
	return err == nil && first.Mode().IsRegular() && os.SameFile(first, second)
}

// writable finds out before a long run whether its result can be saved.
func writable(paths ...string) error {
	for _, path := range paths {
		if path == "" {
			continue
		}
		_, missing := os.Stat(path)
		file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		file.Close()
		if missing != nil {
			os.Remove(path)
		}
	}
	return nil
}

// save writes a file; an empty path writes nothing.
func save(path string, write func(io.Writer) error) error {
	if path == "" {
		return nil
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
