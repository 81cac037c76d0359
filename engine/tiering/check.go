package tiering

import (
	"fmt"
	"maps"
	"slices"

	"hyperkv/persist/backend"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// A Report is what Check has found.
type Report struct {
	State     *State
	DiskBytes int64
	// Unreadable counts values, and Examples says what is wrong with the first of them.
	Unreadable int
	Examples   []error
}

const examplesMax = 20

// Check reads all that a backend has which nobody uses, as a start and commands would. With an error a start is refused.
func Check(name, dir string) (r Report, err error) {
	b, err := openToRead(name, dir)
	if err != nil {
		return r, err
	}
	defer b.Close()
	if r.State, err = ReadState(b); err != nil {
		return r, err
	}
	if _, err = readJSON(b, librariesKey, new([][]byte)); err != nil {
		return r, err
	}
	var bench shard.Bench
	defer bench.Close()
	r.DiskBytes = b.Stats().DiskBytes
	_, err = eachKey(b, r.State, func(k *shard.StoredKey, database, _ int) error {
		if k.IsInt {
			return nil
		}
		value, err := readValue(b, k.Address)
		if err == nil {
			err = bench.Show(&shard.Stub{Address: k.Address, Type: k.Type}, value, func(keyspace.Entry, *shard.Collection) {})
		}
		if err == nil {
			return nil
		}
		if err = fmt.Errorf("the key %.64q of database %d: %w", k.Name, database, err); k.Stays || database >= shard.LedgerFirst {
			return err
		}
		if r.Unreadable++; len(r.Examples) < examplesMax {
			r.Examples = append(r.Examples, err)
		}
		return nil
	})
	return r, err
}

// HasLedger says that the last checkpoint of a backend which nobody uses is that of a site.
func HasLedger(name, dir string) (bool, error) {
	b, err := openToRead(name, dir)
	if err != nil {
		return false, err
	}
	defer b.Close()
	state, err := ReadState(b)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(state.Databases)), func(number int) bool { return number >= shard.LedgerFirst }), nil
}

func openToRead(name, dir string) (backend.Backend, error) {
	open, err := backend.Find(name)
	if err != nil {
		return nil, err
	}
	return open(backend.Options{Dir: dir, ReadOnly: true})
}
