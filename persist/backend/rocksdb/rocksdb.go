//go:build cgo && unix && rocksdb

package rocksdb

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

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

	db        database
	dbOptions dbOptions
	live      *view       // has no snapshot, and so follows each Apply
	onDisk    readOptions // passes the memtables by

	applied atomic.Uint64 // the Sequence of the last batch; written by Apply

	mu      sync.Mutex // guards flushed
	flushed uint64
}

// Open is the backend.Opener.
func Open(o backend.Options) (backend.Backend, error) {
	if err := checkVersions(versions()); err != nil {
		return nil, fmt.Errorf("open rocksdb in %s: %w", o.Dir, err)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	boundMalloc()
	s := &store{options: o, budget: divide(o.MemoryBytes), opening: rand.Text()}
	if err := s.openDB(); err != nil {
		return nil, s.failure("open", err)
	}
	s.live = s.newView(snapshot{})
	s.onDisk = newReadOptions(snapshot{})
	s.onDisk.skipMemtables()
	if !o.ReadOnly {
		s.collector = startCollector(s)
	}
	return s, nil
}

// openBytes is how much room the files are given that each opening writes. A RocksDB that was built with assertions, as
// Debian's is, aborts the process if it cannot write them.
const openBytes = 1 << 20

func (s *store) openDB() error {
	if freeBytes := s.freeBytes(); freeBytes < openBytes && !s.options.ReadOnly {
		return fmt.Errorf("%w: the disk has %d bytes left, and %d are needed", backend.ErrFull, freeBytes, openBytes)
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
	if s.db, err = openDatabase(s.dbOptions, s.options.Dir, s.options.ReadOnly); err != nil {
		s.dbOptions.close()
	}
	return err
}

func (s *store) Stats() (stats backend.Stats) {
	_ = s.guard.Do(func() error { // a closed store has nothing to tell
		stats.DiskBytes = s.fileBytes()
		stats.MemoryBytes = s.property("size-all-mem-tables") + s.property("block-cache-usage") +
			s.property("estimate-table-readers-mem")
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
		s.live.Close()
		s.db.close()
		s.onDisk.close()
		s.dbOptions.close()
		return err
	})
}

func (s *store) property(name string) int64 { return s.db.intProperty("rocksdb." + name) }

// fileBytes is what the files with records take.
func (s *store) fileBytes() int64 {
	return s.property("total-sst-files-size") + s.property("total-blob-file-size")
}

// freeBytes is what the disk has left. One that does not tell counts as having room.
func (s *store) freeBytes() int64 {
	var disk unix.Statfs_t
	if unix.Statfs(s.options.Dir, &disk) != nil || disk.Blocks == 0 {
		return math.MaxInt64
	}
	return int64(disk.Bavail) * int64(disk.Bsize)
}

// failure names the act and the folder in an error, and adds backend.ErrFull where that is the cause. The C
// interface gives only text.
func (s *store) failure(act string, err error) error {
	if err == nil {
		return nil
	}
	for _, full := range []error{unix.ENOSPC, unix.EDQUOT} {
		if strings.Contains(strings.ToLower(err.Error()), full.Error()) {
			err = fmt.Errorf("%w: %w", backend.ErrFull, err)
		}
	}
	return fmt.Errorf("%s rocksdb in %s: %w", act, s.options.Dir, err)
}

// appendKey writes the key of a record.
func appendKey(dst []byte, t backend.Table, k backend.Key) []byte {
	return k.Append(append(dst, byte(t)))
}
