//go:build cgo && unix && rocksdb

package rocksdb

import "hyperkv/persist/backend"

// directoryReadaheadBytes is how much of each file an iteration of the directory reads at a time.
const directoryReadaheadBytes = 512 << 10

func (s *store) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	record = dst
	err = s.guard.Do(func() (err error) {
		record, found, err = s.live.Get(t, k, dst)
		return err
	})
	return record, found, err
}

// GetCached implements backend.CachedGetter.
func (s *store) GetCached(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool) {
	record, found, _ = s.GetStep(t, k, dst, false)
	return record, found
}

// GetStep implements backend.StepGetter.
func (s *store) GetStep(t backend.Table, k backend.Key, dst []byte, wait bool) (record []byte, found, started bool) {
	record = dst
	_ = s.guard.Do(func() error { // Get says that the store is closed
		record, found, started = s.getStep(t, k, dst, wait)
		return nil
	})
	return record, found, started
}

func (s *store) getStep(t backend.Table, k backend.Key, dst []byte, wait bool) (record []byte, found, started bool) {
	if t == backend.Values && k.Segment == 0 && s.dbOptions.files.readsCached() {
		if at, located := s.locator.find(k.Number); located {
			if record, outcome := readBlob(s.dbOptions.files, at, k.Number, dst, wait); outcome != blobAbsent {
				return record, outcome == blobFound, outcome == blobStarted
			}
		}
		s.locator.missed(k.Number)
	}
	return getCached(s.db, s.live.cached, appendKey(dst, t, k)[len(dst):], dst, wait)
}

func (s *store) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return s.guard.Do(func() error { return s.live.Iterate(t, from, visit) })
}

func (s *store) View() (backend.View, error) {
	return s.guard.View(func() (backend.View, error) { return s.newView(s.db.newSnapshot()), nil })
}

// A view reads as of a snapshot, or without one what is latest. Safe for concurrent use, but for Close, which the
// store's guard sees to.
type view struct {
	store    *store
	snapshot snapshot
	cached   readOptions
	bounded  [backend.Tables]readOptions // for iterations
}

func (s *store) newView(at snapshot) *view {
	v := &view{store: s, snapshot: at, cached: newReadOptions(at)}
	for t := range v.bounded {
		v.bounded[t] = newReadOptions(at)
		v.bounded[t].endBefore([]byte{byte(t + 1)})
	}
	v.bounded[backend.Directory].readOnce(directoryReadaheadBytes)
	return v
}

func (v *view) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	record, found, err := v.store.db.get(v.cached, appendKey(make([]byte, 0, 1+backend.KeyBytes), t, k), dst)
	return record, found, v.store.failure("read", err)
}

func (v *view) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	records := v.store.db.seek(v.bounded[t], appendKey(nil, t, from))
	defer records.close()
	each := eachRecord
	if t == backend.Directory {
		each = eachShortRecord
	}
	var err error
	if each(records, func(key, record []byte) bool {
		var k backend.Key
		k, err = backend.ParseKey(key[1:])
		return err == nil && visit(k, record)
	}) {
		err = records.err()
	}
	return v.store.failure("read", err)
}

func (v *view) Close() {
	v.cached.close()
	for _, options := range v.bounded {
		options.close()
	}
	if v.snapshot != (snapshot{}) {
		v.store.db.release(v.snapshot)
		if c := v.store.collector; c != nil {
			c.noteChange()
		}
	}
}
