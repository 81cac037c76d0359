package fileguard

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"hyperkv/persist/disk"
)

// examineEvery is how often the writes to a file pay for a look at its name. In between, each only reads the last one back.
const examineEvery = 100 * time.Millisecond

// A file is an open, guarded file. Safe for concurrent use.
type file struct {
	disk.File
	guard  *Guard
	record *record

	// Guarded by record.mu.
	closed bool
	found  [tailBytes]byte
}

func (g *Guard) wrap(f disk.File, r *record) disk.File {
	r.mu.Lock()
	defer r.mu.Unlock()
	// On an overlay file system, opening a file for writing gives it another inode.
	if r.handles++; r.info == nil || !r.local && r.handles == 1 {
		r.info = stat(f)
	}
	return &file{File: f, guard: g, record: r}
}

// stat returns nil if the file does not tell.
func stat(f disk.File) (info fs.FileInfo) {
	if file, can := f.(interface{ Stat() (fs.FileInfo, error) }); can {
		info, _ = file.Stat()
	}
	return info
}

// change runs a change of the file, unless another program has changed the file before.
func (f *file) change(do func(*record) error) error {
	if err := f.guard.allowAny(); err != nil {
		return err
	}
	r := f.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.examined) >= examineEvery || !r.modified.IsZero() || !f.hasTail() {
		if err := f.guard.refusal(r.path, r.examine()); err != nil {
			return err
		}
	}
	r.modified = time.Time{}
	err := do(r)
	if err != nil { // a part of the change may be done
		if size, unknown := f.Size(); unknown == nil {
			r.learn(f, size)
		}
	}
	return err
}

func (f *file) hasTail() bool {
	r := f.record
	n, err := f.ReadAt(f.found[:len(r.tail)], r.tailAt)
	return err != nil && err != io.EOF || bytes.Equal(f.found[:n], r.tail)
}

func (f *file) WriteAt(p []byte, at int64) (n int, err error) {
	err = f.change(func(r *record) (err error) {
		n, err = f.File.WriteAt(p, at)
		r.wrote(p[:n], at)
		return err
	})
	return n, err
}

func (f *file) Truncate(n int64) error {
	return f.change(func(r *record) error {
		r.resize(n)
		return f.File.Truncate(n)
	})
}

func (f *file) Reserve(n int64) error {
	return f.change(func(r *record) error {
		r.resize(max(r.size, n))
		return f.File.Reserve(n)
	})
}

// Extend is Reserve for a file that has room up to from already.
func (f *file) Extend(from, to int64) error {
	extender, can := f.File.(interface{ Extend(from, to int64) error })
	if !can {
		return f.Reserve(to)
	}
	return f.change(func(r *record) error {
		r.resize(max(r.size, to))
		return extender.Extend(from, to)
	})
}

// Sync forgets the samples after a failure: the system may drop what it could not write, and that is no other program's doing.
func (f *file) Sync() error {
	err := f.File.Sync()
	if r := f.record; err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.head, r.tail = nil, nil
	}
	return err
}

func (f *file) Close() error {
	r := f.record
	r.mu.Lock()
	if !f.closed {
		if r.local && r.modified.IsZero() {
			r.examine() // which notes the modification time
		}
		f.closed = true
		r.handles--
	}
	r.mu.Unlock()
	return f.File.Close()
}

// Map implements disk.MappableFile.
func (f *file) Map(n int) (disk.Mapping, error) {
	mappable, can := f.File.(disk.MappableFile)
	if !can {
		return nil, errors.ErrUnsupported
	}
	r := f.record
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mapped, r.head, r.tail = true, r.head[:min(len(r.head), mappedHeadBytes)], nil
	return mappable.Map(n)
}

// MapsReliably implements disk.MappableFile.
func (f *file) MapsReliably() bool {
	mappable, can := f.File.(disk.MappableFile)
	return can && mappable.MapsReliably()
}

// IsAt reports whether a path leads to an open file or folder.
func IsAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	now, failed := os.Stat(path)
	return err == nil && failed == nil && os.SameFile(opened, now)
}
