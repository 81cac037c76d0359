//go:build cgo && unix

package lmdb

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"hyperkv/internal/diskspace"
	"hyperkv/persist/backend"
)

const (
	dataName = "data.mdb"
	lockName = "lock.mdb"

	// readersMax bounds the reads and views at one time; one more fails.
	readersMax = 1024
	// lockBytes is more than LMDB's table of so many readers takes.
	lockBytes = (readersMax + 16) * 64

	// mapBytesDefault is the address space that is asked for without Options.DiskBytes, unless the disk is larger.
	mapBytesDefault = 1 << 40
	// mapSpareBytes is the least that the map has beyond the file, for the pages that deletes copy.
	mapSpareBytes = 64 << 20
)

// Open is the backend.Opener. A folder is open once for writing, or any number of times for reading.
func Open(o backend.Options) (backend.Backend, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	s := &store{options: o, views: map[*view]uintptr{}}
	if err := s.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("open lmdb in %s: %w", o.Dir, s.explain(err)), s.release())
	}
	return s, nil
}

func (s *store) open() (err error) {
	if s.folder, err = os.Open(s.options.Dir); err != nil {
		return err
	}
	lock, access, flags := unix.LOCK_EX, os.O_RDWR, uint(envNoReadahead)
	if s.options.ReadOnly {
		// The lock on the folder keeps writers out, so LMDB need not write to its own.
		lock, access, flags = unix.LOCK_SH, os.O_RDONLY, flags|envReadOnly|envNoLock
	}
	if err := unix.Flock(int(s.folder.Fd()), lock|unix.LOCK_NB); err != nil {
		return fmt.Errorf("lock the folder, which another process may have open: %w", err)
	}
	path := filepath.Join(s.options.Dir, dataName)
	if !s.options.ReadOnly {
		if err := s.prepare(path); err != nil {
			return err
		}
	}
	if s.file, err = os.OpenFile(path, access, 0); err != nil {
		return err
	}
	disableReadahead(s.file)
	if err := s.openTrees(flags); err != nil || s.options.ReadOnly {
		return err
	}
	s.files.metas = s.readMetas()
	s.files.lock, err = os.Open(filepath.Join(s.options.Dir, lockName))
	return err
}

// openTrees opens env and the tables in it.
func (s *store) openTrees(flags uint) error {
	stat, err := s.file.Stat()
	if err != nil {
		return err
	}
	if stat.Size() == 0 {
		return errors.New(dataName + " is cut short: it is empty")
	}
	if err := s.mapFile(stat.Size(), flags); err != nil {
		return err
	}
	// To touch a page of the map that the file lacks ends the process, so the length is checked before any tree is read.
	if err := s.measure(); err != nil {
		return err
	}
	if want := s.fileBytes.Load(); stat.Size() < want {
		return fmt.Errorf("%s is cut short: it has %d of %d bytes", dataName, stat.Size(), want)
	}
	return s.env.View(func(txn *transaction) (err error) {
		for t, name := range treeNames {
			if s.trees[t], err = txn.OpenDBI(name, 0); err != nil {
				return fmt.Errorf("%s is damaged or not of HyperKV: table %s: %w", dataName, name, err)
			}
		}
		return nil
	})
}

// prepare makes the files that are missing.
func (s *store) prepare(path string) error {
	// LMDB would map a sparse lock file, and a reader that touched a hole of it on a full disk would end the process.
	lock, err := os.OpenFile(filepath.Join(s.options.Dir, lockName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = lock.Write(make([]byte, lockBytes))
	if err := errors.Join(err, lock.Close()); err != nil {
		return err
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// The data file gets its name when it is whole, so one without tables is never taken for a new one.
	draft := path + ".new"
	if err := os.RemoveAll(draft); err != nil {
		return err
	}
	env, err := openEnvironment(draft, mapSpareBytes, envNoSubdir|envNoLock)
	if err != nil {
		return err
	}
	err = env.Update(func(txn *transaction) error {
		for _, name := range treeNames {
			if _, err := txn.CreateDBI(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, env.Close()); err != nil {
		return err
	}
	if err := os.Rename(draft, path); err != nil {
		return err
	}
	return s.folder.Sync()
}

// mapFile opens env with a map that has room to grow into, as it cannot be moved while anyone reads.
func (s *store) mapFile(fileBytes int64, flags uint) (err error) {
	least := fileBytes + mapSpareBytes
	_, diskBytes := s.space()
	want := max(mapBytesDefault, diskBytes, least)
	switch {
	case s.options.ReadOnly:
		want = least
	case s.options.DiskBytes > 0:
		want = max(2*min(s.options.DiskBytes, want), fileBytes) + mapSpareBytes
	}
	// Where address space is short, as much as the map takes is left to the heap.
	mapBytes := want
	for mapBytes > least && !canMap(2*mapBytes) {
		mapBytes = max(mapBytes/2, least)
	}
	if mapBytes < want {
		s.options.Log.Warn("address space is limited, and so is the size of the LMDB file", "bytes", mapBytes)
	}
	s.env, err = openEnvironment(s.options.Dir, mapBytes, flags)
	return err
}

// canMap says whether the process has so much address space in one piece.
func canMap(bytes int64) bool {
	if bytes > math.MaxInt {
		return false
	}
	probe, err := unix.Mmap(-1, 0, int(bytes), unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	return err == nil && unix.Munmap(probe) == nil
}

func openEnvironment(path string, mapBytes int64, flags uint) (*environment, error) {
	env, err := newEnvironment()
	if err != nil {
		return nil, err
	}
	page := int64(os.Getpagesize())
	err = errors.Join(env.SetMaxDBs(backend.Tables), env.SetMaxReaders(readersMax), env.SetMapSize(mapBytes/page*page))
	if err == nil {
		err = env.Open(path, flags, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, env.Close())
	}
	return env, nil
}

// measure notes how long the file is according to the last commit. It reads only the two pages at the start.
func (s *store) measure() error {
	info, err := s.env.Info()
	if err != nil {
		return err
	}
	if s.pageBytes == 0 {
		stat, err := s.env.Stat()
		if err != nil {
			return err
		}
		s.pageBytes = int64(stat.PSize)
	}
	s.fileBytes.Store((info.LastPNO + 1) * s.pageBytes)
	return nil
}

// space is what the disk has left, and in all. One that does not tell counts as having room.
func (s *store) space() (freeBytes, totalBytes int64) { return diskspace.Measure(s.options.Dir) }

// release closes what open has opened, however far that came.
func (s *store) release() (err error) {
	if s.verifyContents(); s.env != nil && s.overwritten() == nil { // closing touches the map of the lock file
		err = s.env.Close()
	}
	if s.files.lock != nil {
		err = errors.Join(err, s.files.lock.Close())
	}
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
	}
	if s.folder != nil {
		// Closing alone would leave the lock with a child process that is just being started.
		err = errors.Join(err, unix.Flock(int(s.folder.Fd()), unix.LOCK_UN), s.folder.Close())
	}
	return err
}
