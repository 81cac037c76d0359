//go:build cgo && unix && rocksdb

package rocksdb

import (
	"github.com/linxGnu/grocksdb"

	"hyperkv/persist/backend"
)

// directoryReadaheadBytes is how much of each file an iteration of the directory reads at a time.
const directoryReadaheadBytes = 512 << 10

// tableEnds has the first key after each table. RocksDB keeps pointers to them.
var tableEnds = [backend.Tables][1]byte{{1}, {2}, {3}}

func (s *store) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	record = dst
	err = s.guard.Do(func() (err error) {
		record, found, err = s.live.Get(t, k, dst)
		return err
	})
	return record, found, err
}

func (s *store) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return s.guard.Do(func() error { return s.live.Iterate(t, from, visit) })
}

func (s *store) View() (backend.View, error) {
	return s.guard.View(func() (backend.View, error) { return s.newView(s.db.NewSnapshot()), nil })
}

// get appends the value of any key to dst.
func (s *store) get(options *grocksdb.ReadOptions, key, dst []byte) (value []byte, found bool, err error) {
	pinned, err := s.db.GetPinned(options, key)
	if err != nil {
		return dst, false, err
	}
	defer pinned.Destroy()
	value = pinned.Data() // nil only if there is none
	return append(dst, value...), value != nil, nil
}

// A view reads as of a snapshot, or without one what is latest. Safe for concurrent use, but for Close, which the
// store's guard sees to.
type view struct {
	store    *store
	snapshot *grocksdb.Snapshot
	cached   *grocksdb.ReadOptions
	bounded  [backend.Tables]*grocksdb.ReadOptions // for iterations
}

func (s *store) newView(snapshot *grocksdb.Snapshot) *view {
	options := func() *grocksdb.ReadOptions {
		o := grocksdb.NewDefaultReadOptions()
		if snapshot != nil {
			o.SetSnapshot(snapshot)
		}
		return o
	}
	v := &view{store: s, snapshot: snapshot, cached: options()}
	for t := range v.bounded {
		v.bounded[t] = options()
		v.bounded[t].SetIterateUpperBound(tableEnds[t][:])
	}
	// The directory is read once, and whole.
	v.bounded[backend.Directory].SetFillCache(false)
	v.bounded[backend.Directory].SetReadaheadSize(directoryReadaheadBytes)
	return v
}

func (v *view) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	record, found, err := v.store.get(v.cached, appendKey(make([]byte, 0, 1+backend.KeyBytes), t, k), dst)
	return record, found, v.store.failure("read", err)
}

func (v *view) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	records := v.store.db.NewIterator(v.bounded[t])
	defer records.Close()
	each := eachRecord
	if t == backend.Directory {
		each = eachShortRecord
	}
	var err error
	records.Seek(appendKey(nil, t, from))
	if each(records, func(key, record []byte) bool {
		var k backend.Key
		k, err = backend.ParseKey(key[1:])
		return err == nil && visit(k, record)
	}) {
		err = records.Err()
	}
	return v.store.failure("read", err)
}

func (v *view) Close() {
	v.cached.Destroy()
	for _, options := range v.bounded {
		options.Destroy()
	}
	if v.snapshot != nil {
		v.store.db.ReleaseSnapshot(v.snapshot)
		if c := v.store.collector; c != nil {
			c.noteChange()
		}
	}
}
