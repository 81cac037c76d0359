//go:build cgo && unix

package lmdb

import (
	"errors"
	"time"
)

// When LMDB fails to write the last page of a commit, it refuses all transactions, reads too, with MDB_PANIC until its
// environment is opened again. The file then has the commit as a whole, or not at all.

// reopenTries is how often reopen looks for a moment without readers, a millisecond apart.
const reopenTries = 100

var (
	errNotReopened = errors.New("it could not be opened again")
	errBeingRead   = errors.New("a snapshot is still reading it")
)

// holdEnv takes envMu for reading, unless there is no environment.
func (s *store) holdEnv() error {
	if s.envMu.RLock(); s.env == nil {
		s.envMu.RUnlock()
		return s.readError(errNotReopened)
	}
	return nil
}

// reopenIfPanicked makes sure that env takes transactions. Owned by the caller of Apply.
func (s *store) reopenIfPanicked() error {
	if s.env != nil && cause(s.env.View(func(*transaction) error { return nil })) != errPanic {
		return nil
	}
	return s.reopen()
}

// reopen replaces env at a moment without readers. It needs files.mu.
func (s *store) reopen() error {
	// To wait in Lock would stop a reader that reads again from inside Iterate, and so never end.
	for tries := 1; !s.envMu.TryLock(); tries++ {
		if tries == reopenTries {
			return errBeingRead
		}
		time.Sleep(time.Millisecond)
	}
	defer s.envMu.Unlock()
	s.closeEnv()
	err := s.openTrees(envNoReadahead)
	if err != nil {
		s.closeEnv()
	}
	return err
}

func (s *store) closeEnv() {
	if s.env != nil {
		_ = s.env.Close() // fails only for one that is closed
		s.env, s.pool.bytes = nil, 0
	}
}
