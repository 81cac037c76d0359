//go:build cgo && unix && rocksdb

package rocksdb

import (
	"errors"
	"sync"
	"sync/atomic"

	"hyperkv/persist/backend"
)

// A deferredStore is a backend on a disk that was too full to open RocksDB for writing. It reads from a read-only store,
// until an Apply finds room to open the real one. Safe for concurrent use.
type deferredStore struct {
	options backend.Options
	current atomic.Pointer[store]
	// readOnlyViews counts the open views of the read-only store, whose files the real one would delete. It is upgrading
	// while the real one is opened.
	readOnlyViews atomic.Int64
	closing       sync.Mutex // held by upgrade and Close
}

const upgrading = -1 << 62

var (
	errBeingRead = errors.New("rocksdb is open for reading only since the disk was full, and a snapshot is still reading it")
	errUpgrading = errors.New("rocksdb is being opened for writing")
)

func openDeferred(o backend.Options) (backend.Backend, error) {
	d := &deferredStore{options: o}
	o.ReadOnly = true
	s, err := openStore(o)
	if err != nil {
		return nil, err
	}
	d.current.Store(s)
	return d, nil
}

// upgrade opens the real store, unless that is done.
func (d *deferredStore) upgrade() error {
	d.closing.Lock()
	defer d.closing.Unlock()
	old := d.current.Load()
	if !old.options.ReadOnly {
		return nil
	}
	if err := errors.Join(d.VerifyFiles(), old.failure("open", old.checkRoomToOpen())); err != nil {
		return err
	}
	if !d.readOnlyViews.CompareAndSwap(0, upgrading) {
		return errBeingRead
	}
	s, err := openStore(d.options)
	if err != nil {
		d.readOnlyViews.Add(-upgrading)
		return err
	}
	d.current.Store(s)
	return old.Close()
}

func (d *deferredStore) Apply(b *backend.Batch) error {
	if err := d.upgrade(); err != nil {
		return err
	}
	return d.current.Load().Apply(b)
}

func (d *deferredStore) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	for {
		s := d.current.Load()
		if record, found, err := s.Get(t, k, dst); err == nil || s == d.current.Load() {
			return record, found, err
		}
	}
}

func (d *deferredStore) GetCached(t backend.Table, k backend.Key, dst []byte) ([]byte, bool) {
	return d.current.Load().GetCached(t, k, dst)
}

func (d *deferredStore) GetStep(t backend.Table, k backend.Key, dst []byte, wait bool) (record []byte, found, started bool) {
	return d.current.Load().GetStep(t, k, dst, wait)
}

func (d *deferredStore) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	for {
		s := d.current.Load()
		if err := s.Iterate(t, from, visit); !errors.Is(err, backend.ErrClosed) || s == d.current.Load() {
			return err
		}
	}
}

func (d *deferredStore) View() (backend.View, error) {
	s := d.current.Load()
	if !s.options.ReadOnly {
		return s.View()
	}
	release := sync.OnceFunc(func() { d.readOnlyViews.Add(-1) })
	if d.readOnlyViews.Add(1) < 0 {
		release()
		return nil, errUpgrading
	}
	v, err := s.View()
	if err != nil {
		release()
		return nil, err
	}
	return countedView{v, release}, nil
}

// A countedView is a view of the read-only store.
type countedView struct {
	backend.View
	release func()
}

func (v countedView) Close() {
	v.View.Close()
	v.release()
}

func (d *deferredStore) Collect()             { d.current.Load().Collect() }
func (d *deferredStore) VerifyFiles() error   { return d.current.Load().VerifyFiles() }
func (d *deferredStore) Flushed() uint64      { return d.current.Load().Flushed() }
func (d *deferredStore) Flush() error         { return d.current.Load().Flush() }
func (d *deferredStore) Stats() backend.Stats { return d.current.Load().Stats() }

func (d *deferredStore) Close() error {
	d.closing.Lock()
	defer d.closing.Unlock()
	return d.current.Load().Close()
}
