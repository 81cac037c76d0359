package datatools

import (
	"io/fs"
	"os"
	"strings"

	"hyperkv/internal/progress"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	snapshots "hyperkv/persist/snapshot"
)

// BytesIn is how long the files below a folder are, without those that are only reserved, as far as
// that can be told.
func BytesIn(folder string) int64 {
	return bytesOf(folder, func(name string) bool { return !strings.HasSuffix(name, ".tmp") })
}

func bytesOf(folder string, counts func(name string) bool) (n int64) {
	_ = fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && datadir.OfRestore(name) {
			return fs.SkipDir
		}
		if err == nil && e.Type().IsRegular() && counts(name) {
			if info, err := e.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}

// watchSave shows how far a server has come with the snapshot behind those there are, which will
// be about as long as the last.
func watchSave(meter *progress.Meter, folder string, there []snapshots.Manifest) {
	var last snapshots.Manifest
	if len(there) > 0 {
		last = there[0]
	}
	meter.Begin("the server writes a snapshot", last.Bytes)
	meter.Watch(func() int64 {
		return bytesOf(folder, func(name string) bool { return snapshots.NumberOf(name) > last.Number })
	})
}

// A meteredDisk counts what is read.
type meteredDisk struct {
	disk.Disk
	meter *progress.Meter
}

func (d meteredDisk) Open(name string) (disk.File, error) {
	f, err := d.Disk.Open(name)
	if err != nil {
		return nil, err
	}
	return meteredFile{f, d.meter}, nil
}

type meteredFile struct {
	disk.File
	meter *progress.Meter
}

func (f meteredFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	f.meter.Add(int64(n))
	return n, err
}
