package tiering

import (
	"bytes"
	"fmt"
	"slices"

	"hyperkv/engine/internal/keyless"
	"hyperkv/internal/rdb"
	"hyperkv/persist/backend"
)

// storedKeyless is the backend's copy of what belongs to no key. A checkpoint writes only the records that have changed.
type storedKeyless struct {
	keyless.State
	// A batch with other libraries, or other indexes, has failed, and may be in the backend all the same.
	librariesUnsure, indexesUnsure bool
}

// put adds to a batch the records in which a state differs from the stored one.
func (k *storedKeyless) put(to *sink, s keyless.State) {
	if k.librariesUnsure = k.librariesUnsure || !slices.EqualFunc(s.Libraries, k.Libraries, bytes.Equal); k.librariesUnsure {
		to.putJSON(librariesKey, s.Libraries)
	}
	if k.indexesUnsure = k.indexesUnsure || !slices.EqualFunc(s.Indexes, k.Indexes, rdb.Index.Equal); k.indexesUnsure {
		var records [][]byte
		for _, x := range s.Indexes {
			records = append(records, x.Record())
		}
		to.putJSON(indexesKey, records)
	}
}

// stateVersionOf returns the oldest version of a checkpoint that can have a state.
func stateVersionOf(s keyless.State) int {
	switch {
	case slices.ContainsFunc(s.Indexes, func(x rdb.Index) bool { return x.Words.Len() > 0 }):
		return stateVersionWithWords
	case len(s.Indexes) > 0:
		return stateVersionIndexed
	}
	return stateVersion
}

// readKeyless reads what belongs to the checkpoint of a state.
func readKeyless(r backend.Reader, state *State) (s keyless.State, err error) {
	s.IsSiteCopy = state.IsSiteCopy
	if _, err = readJSON(r, librariesKey, &s.Libraries); err != nil || state.Version < stateVersionIndexed {
		return s, err
	}
	var records [][]byte
	if _, err = readJSON(r, indexesKey, &records); err != nil {
		return s, err
	}
	for _, record := range records {
		x, err := rdb.ParseIndex(record)
		if err != nil {
			return s, fmt.Errorf("read the definition of a search index: %w: %v", ErrDamaged, err)
		}
		s.Indexes = append(s.Indexes, x)
	}
	if len(records) == 0 {
		return s, fmt.Errorf("the definitions of its search indexes are missing: %w", ErrDamaged)
	}
	return s, nil
}
