package datatools

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/engine/durable"
	"hyperkv/internal/progress"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A copier copies the files of data directories, until ctx ends.
type copier struct {
	ctx   context.Context
	meter *progress.Meter
	// link makes hard links of the files of snapshots, where that is possible: nobody ever
	// changes those.
	link   bool
	linked int // files
}

// copyChunkBytes is how much is copied between two looks at whether it is still wanted.
const copyChunkBytes = 16 << 20

// file copies a file and makes it durable.
func (c *copier) file(from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	for err == nil {
		if err = c.ctx.Err(); err == nil {
			var n int64
			n, err = io.CopyN(out, in, copyChunkBytes)
			c.meter.Add(n)
		}
	}
	if err == io.EOF {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// snapshot copies a snapshot from one folder of snapshots to another; its manifest last.
func (c *copier) snapshot(m *snapshots.Manifest, from, to string) error {
	for _, f := range m.Files {
		source, target := filepath.Join(from, f.Name), filepath.Join(to, f.Name)
		err := errors.ErrUnsupported
		if c.link {
			if err = os.Link(source, target); err == nil {
				c.linked++
				c.meter.Add(f.Bytes)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			err = c.file(source, target)
		}
		if err != nil {
			return err
		}
	}
	if err := (disk.OS{}).SyncDir(to); err != nil {
		return err
	}
	return m.Write(disk.OS{}, to)
}

// directory copies all snapshots, the backend and the journal, of a data directory that nobody uses.
func (c *copier) directory(from, to string) error {
	if err := durable.RequireWhole(from); err != nil {
		return err
	}
	c.meter.Begin("copying", BytesIn(filepath.Join(from, datadir.Snapshots))+BytesIn(filepath.Join(from, datadir.Journal))+BytesIn(filepath.Join(from, datadir.Backend)))
	source, target := filepath.Join(from, datadir.Snapshots), filepath.Join(to, datadir.Snapshots)
	all, damaged, err := snapshots.List(disk.Reading{}, source)
	if err == nil && len(damaged) > 0 {
		err = damaged[0]
	}
	if err == nil && len(all) > 0 {
		err = os.MkdirAll(target, 0o750)
	}
	for i := len(all) - 1; i >= 0 && err == nil; i-- {
		err = c.snapshot(&all[i], source, target)
	}
	if err == nil {
		err = c.backend(from, to)
	}
	if err != nil {
		return err
	}
	source, target = filepath.Join(from, datadir.Journal), filepath.Join(to, datadir.Journal)
	folders, files, err := journal.Files(disk.Reading{}, source)
	if err != nil || len(files) == 0 {
		return err
	}
	folders = append([]string{""}, folders...)
	for _, name := range folders {
		if err := os.MkdirAll(filepath.Join(target, name), 0o750); err != nil {
			return err
		}
	}
	for _, name := range files {
		if err := c.file(filepath.Join(source, name), filepath.Join(target, name)); err != nil {
			return err
		}
	}
	for _, name := range slices.Backward(folders) {
		if err := (disk.OS{}).SyncDir(filepath.Join(target, name)); err != nil {
			return err
		}
	}
	return nil
}
