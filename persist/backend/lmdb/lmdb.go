//go:build cgo && unix

package lmdb

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"

	"hyperkv/persist/backend"
)

// Without its library the backend has no Opener, so that no caller takes a failed Open for damaged data.
func init() {
	if err := loadLibrary(); err != nil {
		backend.RegisterUnavailable("lmdb", err)
		return
	}
	backend.Register("lmdb", Open)
}

// treeNames are the names of the tables in the file.
var treeNames = [backend.Tables]string{backend.State: "state", backend.Directory: "directory", backend.Values: "values"}

// The trees that LMDB has of itself.
const (
	// freeTree has, under the id of each transaction, the pages that it has given up.
	freeTree tree = 0
	// mainTree has the roots of the tables under their names.
	mainTree tree = 1
)

// padBytes follow each record in the file, so that none is empty there. bmatsuo/lmdb-go touches the first byte even of an
// empty one, and that may lie just beyond the end of the file.
const padBytes = 1

// unpadded is a record as it was put.
func unpadded(stored []byte) []byte {
	length := max(len(stored)-padBytes, 0)
	return stored[:length:length]
}

// A store is an open backend. Safe for concurrent use.
type store struct {
	options   backend.Options
	folder    *os.File // locked for as long as the store is open
	file      *os.File // the one that env maps
	trees     [backend.Tables]tree
	pageBytes int64
	guard     backend.Guard
	files     fileState
	pool      pagePool

	// Each read and each view holds envMu for reading. reopen holds it to replace env, which is nil if that has failed.
	envMu sync.RWMutex
	env   *environment

	flushed   atomic.Uint64 // written by Apply
	fileBytes atomic.Int64  // written by Apply

	// settled says that the last commit was that of settle. Owned by the caller of Apply.
	settled bool

	mu    sync.Mutex        // guards views
	views map[*view]uintptr // the id of the commit that each one sees
}

func (s *store) Flushed() uint64 { return s.flushed.Load() }

// Flush has nothing to do, as each commit is synced.
func (s *store) Flush() error { return s.guard.Do(func() error { return nil }) }

// PageBytes implements backend.PageCopier. The copies stay in a pagePool.
func (s *store) PageBytes() int64 { return s.pageBytes }

// Stats counts no memory, because LMDB does not tell how many copies of pages it keeps.
func (s *store) Stats() backend.Stats { return backend.Stats{DiskBytes: s.fileBytes.Load()} }

func (s *store) Close() error { return s.guard.Close(s.release) }

// cause is the code of LMDB or of the system in an error of the binding, which errors.Is does not see.
func cause(err error) error {
	if op, ok := errors.AsType[*opError](err); ok {
		return op.Errno
	}
	return err
}

// exceptNotFound is for calls to which a missing record, or the end of a table, is no failure.
func exceptNotFound(err error) error {
	if cause(err) == errNotFound {
		return nil
	}
	return err
}
