package journal

import (
	"errors"
	"path/filepath"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// ClosedBytes is Journal.Bytes for a journal that is not open. It includes the spare room at the end of each log.
func ClosedBytes(d disk.Disk, dir string) (int64, error) {
	_, files, err := Files(d, dir)
	if err != nil {
		return 0, err
	}
	var sum int64
	for _, path := range files {
		if name := filepath.Base(path); !wal.IsSegment(name) || IsTransient(name) {
			continue
		}
		f, err := d.Open(filepath.Join(dir, path))
		if err != nil {
			return 0, err
		}
		size, err := f.Size()
		if err = errors.Join(err, f.Close()); err != nil {
			return 0, err
		}
		sum += size
	}
	return sum, nil
}
