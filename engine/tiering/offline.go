package tiering

import (
	"errors"

	"hyperkv/persist/backend"
)

// Inspect reads the last checkpoint of a backend that nobody uses. Without a checkpoint the State is nil, and ours
// reports whether the backend begins with a record that has HyperKV's checksum.
func Inspect(name, dir string) (state *State, ours bool, err error) {
	b, err := openToRead(name, dir)
	if err != nil {
		return nil, false, err
	}
	defer b.Close()
	if state, err = ReadState(b); !errors.Is(err, errNoCheckpoint) {
		return state, err == nil, err
	}
	for _, table := range []backend.Table{backend.Directory, backend.Values} {
		err := b.Iterate(table, backend.Key{}, func(at backend.Key, record []byte) bool {
			_, damage := unseal(at, record)
			ours = damage == nil && len(record) > sumBytes
			return false
		})
		if err != nil || ours {
			return nil, ours, err
		}
	}
	return nil, false, nil
}

// Detach makes the last checkpoint of a backend that nobody uses stand without the log that it names.
func Detach(name, dir string) (state *State, err error) {
	open, err := backend.Find(name)
	if err != nil {
		return nil, err
	}
	b, err := open(backend.Options{Dir: dir})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.Close()) }() // Close flushes
	if state, err = ReadState(b); err != nil {
		return nil, err
	}
	state.Position = nil
	state.Base++ // so a start refuses that log if it returns
	detached := sink{batch: backend.Batch{Sequence: 1}}
	detached.putJSON(stateKey, state)
	return state, b.Apply(&detached.batch)
}
