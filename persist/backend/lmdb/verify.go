//go:build cgo && unix

package lmdb

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/fileguard"
	"hyperkv/persist/backend"
)

const (
	// metaBytes covers what LMDB uses of each of the two meta pages, which every commit changes in turn.
	metaBytes = 160
	// verifyReadsEvery is how often reads pay for verifyContents.
	verifyReadsEvery = time.Millisecond
)

// fileState is what a store that writes knows of its files, to notice when another program changes them.
type fileState struct {
	// mu is held during a commit, and guards what follows.
	mu    sync.Mutex
	metas []byte   // as the last commit has left them; nil if they could not be read
	lock  *os.File // lockName, which LMDB maps too

	// overwritten is set for good once the mapped files have changed. To touch the maps then could end the process.
	overwritten atomic.Pointer[error]
	verified    atomic.Int64 // by a read, in Unix nanoseconds
}

// readMetas returns as much of the meta pages as the file has.
func (s *store) readMetas() []byte {
	metas := make([]byte, 2*metaBytes)
	n, _ := s.file.ReadAt(metas[:metaBytes], 0) // what cannot be read is not compared
	if n == metaBytes {
		more, _ := s.file.ReadAt(metas[metaBytes:], s.pageBytes)
		n += more
	}
	return metas[:n]
}

// VerifyFiles implements backend.FileVerifier. During a commit, which has begun by verifying, it checks only the name.
func (s *store) VerifyFiles() error {
	return s.guard.Do(func() error {
		if s.files.mu.TryLock() {
			defer s.files.mu.Unlock()
			s.verifyContents()
		}
		return s.verifyName()
	})
}

// verifyName returns what verifyContents has found, unless the data file has lost its name.
func (s *store) verifyName() error {
	path := filepath.Join(s.options.Dir, dataName)
	switch _, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s %w", path, backend.ErrFilesLost)
	case err == nil && !fileguard.IsAt(s.file, path):
		return fmt.Errorf("%s %w", path, backend.ErrFilesReplaced)
	}
	return s.overwritten()
}

// verifyContents compares the open files, and notes what it finds. It needs files.mu.
func (s *store) verifyContents() {
	if s.files.lock == nil {
		return
	}
	note := func(f *os.File, what error) { s.files.overwritten.Store(new(fmt.Errorf("%s %w", f.Name(), what))) }
	isShort := func(f *os.File, bytes int64) bool {
		info, err := f.Stat()
		return err == nil && info.Size() < bytes
	}
	metas := s.readMetas()
	switch n := min(len(metas), len(s.files.metas)); {
	case !bytes.Equal(metas[:n], s.files.metas[:n]):
		note(s.file, backend.ErrFilesReplaced)
	case isShort(s.file, s.fileBytes.Load()):
		note(s.file, backend.ErrFilesLost)
	case isShort(s.files.lock, lockBytes) && s.overwritten() == nil:
		note(s.files.lock, backend.ErrFilesLost)
	}
}

func (s *store) overwritten() error {
	if err := s.files.overwritten.Load(); err != nil {
		return *err
	}
	return nil
}

// verifyForRead returns an error if the maps must not be touched.
func (s *store) verifyForRead() error {
	f, now := &s.files, time.Now().UnixNano()
	if time.Duration(now-f.verified.Load()).Abs() >= verifyReadsEvery && f.mu.TryLock() {
		s.verifyContents()
		f.verified.Store(now)
		f.mu.Unlock()
	}
	return s.overwritten()
}

// verified runs the commits of a batch, unless another program has changed the files.
func (s *store) verified(commit func() error) error {
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	s.verifyContents()
	if err := s.verifyName(); err != nil {
		return err
	}
	err := commit()
	if s.files.metas = s.readMetas(); err != nil && !errors.Is(err, backend.ErrFull) {
		s.files.metas = nil // the system may yet drop a page that it could not write
	}
	return err
}

// A failedView is the view of an overwritten store. It serves a snapshot whose values are all in memory.
type failedView struct{ err error }

func (v failedView) Get(_ backend.Table, _ backend.Key, dst []byte) ([]byte, bool, error) {
	return dst, false, v.err
}

func (v failedView) Iterate(backend.Table, backend.Key, func(backend.Key, []byte) bool) error {
	return v.err
}

func (failedView) Close() {}
