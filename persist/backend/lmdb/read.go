//go:build cgo && unix

package lmdb

import (
	"fmt"
	"sync"

	"hyperkv/persist/backend"
)

func (s *store) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	record = dst
	err = s.read(func(v *view) (err error) {
		record, found, err = v.Get(t, k, dst)
		return err
	})
	return record, found, err
}

func (s *store) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return s.read(func(v *view) error { return v.Iterate(t, from, visit) })
}

// read gives one call a transaction of its own.
func (s *store) read(call func(*view) error) error {
	return s.guard.Do(func() error {
		if err := s.verifyForRead(); err != nil {
			return err
		}
		if err := s.holdEnv(); err != nil {
			return err
		}
		defer s.envMu.RUnlock()
		return s.env.View(func(txn *transaction) error {
			txn.RawRead = true
			return call(&view{store: s, txn: txn})
		})
	})
}

func (s *store) View() (backend.View, error) {
	return s.guard.View(func() (backend.View, error) {
		if err := s.verifyForRead(); err != nil {
			return failedView{err}, nil
		}
		if err := s.holdEnv(); err != nil {
			return nil, err
		}
		txn, err := s.env.BeginTxn(nil, txnReadOnly)
		if err != nil {
			s.envMu.RUnlock()
			return nil, s.readError(err)
		}
		txn.RawRead = true
		v := &view{store: s, txn: txn}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.views[v] = txn.ID()
		return v, nil
	})
}

// oldestSeen is the id of the oldest commit that a view sees, or latest if there is no view.
func (s *store) oldestSeen(latest uintptr) uintptr {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range s.views {
		latest = min(latest, id)
	}
	return latest
}

func (s *store) hasViews() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.views) > 0
}

// readError is nil for nil and for a record that is not there.
func (s *store) readError(err error) error {
	if exceptNotFound(err) == nil {
		return nil
	}
	return fmt.Errorf("read lmdb in %s: %w", s.options.Dir, err)
}

// A view is a read transaction. What that returns points into the map, and stays until Close. Safe for concurrent
// use, but for Close, which the store's guard sees to.
type view struct {
	store *store
	mu    sync.Mutex // guards each call of txn and its cursors, which may come from any thread but not from two
	txn   *transaction
}

func (v *view) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	if err := v.store.verifyForRead(); err != nil {
		return dst, false, err
	}
	record, err := v.get(v.store.trees[t], k.Append(make([]byte, 0, backend.KeyBytes)))
	if err != nil {
		return dst, false, v.store.readError(err)
	}
	requestRecord(record)
	return append(dst, unpadded(record)...), true, nil
}

func (v *view) get(t tree, key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.txn.Get(t, key)
}

func (v *view) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	if err := v.store.verifyForRead(); err != nil {
		return err
	}
	v.mu.Lock()
	cursor, err := v.txn.OpenCursor(v.store.trees[t])
	v.mu.Unlock()
	if err != nil {
		return v.store.readError(err)
	}
	defer func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		cursor.Close()
	}()
	ahead := readahead{view: v, table: t}
	defer ahead.close()

	for seek, op := from.Append(nil), uint(cursorSeek); ; seek, op = nil, cursorNext {
		v.mu.Lock()
		key, record, err := cursor.Get(seek, nil, op)
		v.mu.Unlock()
		if err != nil {
			return v.store.readError(err)
		}
		k, err := backend.ParseKey(key)
		if err != nil {
			return v.store.readError(err)
		}
		ahead.reached(k, len(record))
		requestRecord(record)
		if !visit(k, unpadded(record)) {
			return nil
		}
	}
}

func (v *view) Close() {
	if v.store.overwritten() == nil {
		v.txn.Abort()
	}
	v.store.envMu.RUnlock()
	v.store.mu.Lock()
	defer v.store.mu.Unlock()
	delete(v.store.views, v)
}
