//go:build cgo && unix && rocksdb

package rocksdb

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/fileguard"
	"hyperkv/persist/backend"
)

func init() {
	if err := checkVersions(versions()); err != nil {
		backend.RegisterUnavailable("rocksdb", err)
		return
	}
	backend.Register("rocksdb", Open)
}

// checkVersions refuses a library whose classes native.cc would lay out wrongly. Such a library may well link: Go's
// build cache does not notice that the system's headers have changed.
func checkVersions(headers, library string) error {
	if headers != library {
		return fmt.Errorf("it was compiled for RocksDB %s, and the library is %s; after a change of RocksDB, build again after \"go clean -cache\"", headers, library)
	}
	return nil
}

// The first byte of a key is its backend.Table, or one of these.
const (
	dividedPrefix = backend.Tables + iota
	progressPrefix
)

// A store is an open backend. Safe for concurrent use.
type store struct {
	options   backend.Options
	budget    budget
	opening   string // tells the batches since Open from earlier ones, whose Sequence may have been any
	guard     backend.Guard
	collector *collector // nil if it is open for reading only
	locator   *locator

	folder *os.File
	path   string // by which RocksDB reaches the folder
	files  fileState

	db        database
	dbOptions dbOptions
	live      *view       // has no snapshot, and so follows each Apply
	onDisk    readOptions // passes the memtables by

	applied atomic.Uint64 // the Sequence of the last batch; written by Apply
	// batch keeps its memory from one Apply to the next, until a Flush: new memory would cost a page fault for every four values.
	// Owned by the caller of Apply and Flush.
	batch writeBatch

	mu      sync.Mutex // guards flushed
	flushed uint64
}

// Open is the backend.Opener.
func Open(o backend.Options) (backend.Backend, error) {
	s, err := openStore(o)
	if errors.Is(err, backend.ErrFull) && !o.ReadOnly {
		if deferred, failed := openDeferred(o); failed == nil {
			return deferred, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func openStore(o backend.Options) (_ *store, err error) {
	if err := checkVersions(versions()); err != nil {
		return nil, fmt.Errorf("open rocksdb in %s: %w", o.Dir, err)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	boundMalloc()
	s := &store{options: o, budget: divide(o.MemoryBytes, o.DiskBytes), opening: rand.Text()}
	if s.folder, err = os.Open(o.Dir); err != nil {
		return nil, s.failure("open", err)
	}
	s.path = fileguard.PinnedPath(s.folder)
	if err := s.openDB(); err != nil {
		s.closeFolder()
		return nil, s.failure("open", err)
	}
	s.noteFiles()
	s.live = s.newView(snapshot{})
	s.onDisk = newReadOptions(snapshot{})
	s.onDisk.skipMemtables()
	s.locator = startLocator(s.db, s.budget.locatorBytes)
	if !o.ReadOnly {
		s.collector = startCollector(s)
	}
	return s, nil
}

// openBytes is how much room the files are given that each opening writes. A RocksDB that was built with assertions, as
// Debian's is, aborts the process if it cannot write them.
const openBytes = 1 << 20

func (s *store) checkRoomToOpen() error {
	if freeBytes := s.freeBytes(); freeBytes < openBytes {
		return fmt.Errorf("%w: the disk has %d bytes left, and %d are needed: %w", backend.ErrFull, freeBytes, openBytes, unix.ENOSPC)
	}
	return nil
}

func (s *store) closeFolder() {
	_ = unix.Flock(int(s.folder.Fd()), unix.LOCK_UN) // closing alone would leave the lock with a child process that is just being started
	_ = s.folder.Close()
}

func (s *store) openDB() error {
	if !s.options.ReadOnly {
		// Within one process, RocksDB's own lock knows a folder only by its path.
		if err := unix.Flock(int(s.folder.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == unix.EWOULDBLOCK {
			return fmt.Errorf("lock the folder, which another process may have open: %w", err)
		}
		if err := s.checkRoomToOpen(); err != nil {
			return err
		}
	}
	files, err := os.ReadDir(s.options.Dir)
	if err != nil {
		return err
	}
	// RocksDB would take a folder that has lost its file CURRENT for a new one, and delete the data in it.
	hasData := slices.ContainsFunc(files, func(f os.DirEntry) bool { return filepath.Ext(f.Name()) == ".sst" })
	if s.dbOptions, err = newOptions(s.budget, !hasData && !s.options.ReadOnly, s.options.Log); err != nil {
		return err
	}
	if s.db, err = openDatabase(s.dbOptions, s.path, s.options.ReadOnly); err != nil {
		s.dbOptions.close()
	}
	return err
}

func (s *store) Stats() (stats backend.Stats) {
	_ = s.guard.Do(func() error { // a closed store has nothing to tell
		stats.DiskBytes = s.fileBytes()
		stats.MemoryBytes = s.property("size-all-mem-tables") + s.property("block-cache-usage") +
			s.property("estimate-table-readers-mem") + s.locator.memoryBytes()
		return nil
	})
	return stats
}

func (s *store) Close() error {
	return s.guard.Close(func() (err error) {
		if !s.options.ReadOnly {
			s.collector.stop()
			err = s.flush()
		}
		s.locator.stop()
		s.live.Close()
		s.db.close()
		s.onDisk.close()
		s.dbOptions.close()
		s.closeFolder()
		return err
	})
}

func (s *store) property(name string) int64 { return s.db.intProperty("rocksdb." + name) }

// fileBytes is what the files with records take.
func (s *store) fileBytes() int64 {
	return s.property("total-sst-files-size") + s.property("total-blob-file-size")
}

// freeBytes is what the disk has left. One that does not tell counts as having room.
func (s *store) freeBytes() int64 { return diskspace.Free(s.path) }

// failure names the act and the folder in an error, and adds backend.ErrFull where that is the cause. The C
// interface gives only text.
func (s *store) failure(act string, err error) error {
	if err == nil {
		return nil
	}
	if text := err.Error(); s.path != "" && s.path != s.options.Dir && strings.Contains(text, s.path) {
		err = errors.New(strings.ReplaceAll(text, s.path, s.options.Dir))
	}
	for _, full := range []error{unix.ENOSPC, unix.EDQUOT} {
		if strings.Contains(strings.ToLower(err.Error()), full.Error()) && !errors.Is(err, backend.ErrFull) {
			err = fmt.Errorf("%w: %w: %w", backend.ErrFull, full, err)
		}
	}
	return fmt.Errorf("%s rocksdb in %s: %w", act, s.options.Dir, err)
}

// appendKey writes the key of a record.
func appendKey(dst []byte, t backend.Table, k backend.Key) []byte {
	return k.Append(append(dst, byte(t)))
}
