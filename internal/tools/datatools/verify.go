package datatools

import (
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/internal/progress"
	"hyperkv/internal/quantity"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
)

// verify reads everything in a data directory, as check does; what check says is shown if
// anything is wrong.
func verify(out io.Writer, meter *progress.Meter, dir string) (expectedStart, error) {
	var report strings.Builder
	c := checker{out: &report, meter: meter, dir: dir, disk: disk.Reading{}}
	start := c.run()
	if c.unrepaired == 0 && start.err == nil {
		return start, nil
	}
	if _, err := io.WriteString(out, report.String()); err != nil {
		return start, err
	}
	return start, fmt.Errorf("%s is damaged: see above", dir)
}

// Verify reads everything in a data directory that is the caller's, and says what is in it.
func Verify(out io.Writer, meter *progress.Meter, dir string) (string, error) {
	start, err := verify(out, meter, dir)
	if err != nil {
		return "", err
	}
	return contents(dir, start), nil
}

// contents says what is in a data directory that was verified.
func contents(dir string, start expectedStart) string {
	var bytes int64
	files := 0
	_ = walkData(dir, func(_ string, info fs.FileInfo) error {
		if info.Mode().IsRegular() && info.Name() != datadir.LockName {
			files++
			bytes += info.Size()
		}
		return nil
	})
	keys := "no snapshot"
	if m := start.basis.Loaded; m != nil {
		keys = fmt.Sprintf("%s in snapshot %d", quantity.Of(m.Keys, "key"), m.Number)
	} else if c := start.basis.Checkpoint; c != nil {
		keys = quantity.Of(c.Keys, "key") + " in the backend"
	}
	if start.repeated.Generations > 0 {
		keys += ", " + quantity.Of(start.repeated.Effects, "effect") + " of the log"
	}
	return fmt.Sprintf("%s, %s in %s; all checksums and contents are right", keys, quantity.Bytes(bytes), quantity.Of(uint64(files), "file"))
}

// walkData visits a data directory and everything in it. It follows the links of the directory's own folders.
func walkData(dir string, visit func(path string, info fs.FileInfo) error) error {
	return filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if info.Mode()&fs.ModeSymlink == 0 || filepath.Dir(path) != filepath.Clean(dir) || !slices.Contains(dataNames, info.Name()) {
			return visit(path, info)
		}
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return err
		}
		return filepath.Walk(target, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			return visit(path, info)
		})
	})
}
