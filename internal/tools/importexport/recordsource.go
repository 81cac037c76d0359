package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/importexport/internal/autoindex"
	"hyperkv/internal/tools/importexport/internal/records"
	"hyperkv/internal/tools/migrate"
)

// A recordSource is a user's own data: each row, object or file becomes a hash or a JSON document in database 0.
//
// Its first reading is always that of the preflight. That reading looks for a key that repeats, and finds the index.
type recordSource struct {
	inputs    []*records.Input
	keys      records.Keys // copied for each reading
	asJSON    bool
	indexName string
	r         reporter

	isChecked  bool
	exampleKey string
	// index is nil before the check, and without an indexName.
	index *autoindex.Index
	// content hashes the keys and values of a reading, and checkedSum is its sum after the first.
	content    maphash.Hash
	checkedSum uint64
}

func (s *recordSource) close() {
	for _, in := range s.inputs {
		in.Close()
	}
}

// each shows all records with their keys.
func (s *recordSource) each(ctx context.Context, visit func(key string, r *records.Record) error) error {
	keys := s.keys
	for _, in := range s.inputs {
		s.r.progress.Expect(in.Bytes)
	}
	for _, in := range s.inputs {
		if err := in.Each(ctx, func(r *records.Record) error {
			key, err := keys.Of(r)
			if err != nil {
				return err
			}
			return visit(key, r)
		}); err != nil {
			return err
		}
	}
	return nil
}

// Copy implements migrate.Source.
func (s *recordSource) Copy(ctx context.Context, t migrate.Target) error {
	if !s.isChecked {
		return s.check(ctx, t)
	}
	err := s.write(ctx, t, func(string, *records.Record) error { return nil })
	if err == nil && s.content.Sum64() != s.checkedSum {
		return errors.New("the source has changed since it was checked: what was imported may be incomplete")
	}
	return err
}

// write shows each record to inspect, and then as a key to t.
func (s *recordSource) write(ctx context.Context, t migrate.Target, inspect func(key string, r *records.Record) error) error {
	w := rdb.NewPlainWriter(rdb.Version)
	var value []byte
	s.content.Reset()
	return s.each(ctx, func(key string, r *records.Record) (err error) {
		if err := inspect(key, r); err != nil {
			return err
		}
		k := &rdb.Key{Name: []byte(key), Idle: -1, Frequency: -1}
		w.Reset()
		if k.Type, err = s.encode(w, r); err != nil {
			return err
		}
		value = w.Take(value)
		_, _ = s.content.WriteString(key) // a hash cannot fail
		_, _ = s.content.Write(value)
		return t.Key(k, value[1:]) // the first byte is the type
	})
}

func (s *recordSource) encode(w *rdb.Writer, r *records.Record) (rdb.Type, error) {
	if s.asJSON {
		m := w.Module(jsonrdb.RedisModule)
		m.Text(r.Document())
		m.End()
		return rdb.TypeModule2, nil
	}
	fields := r.Fields()
	if len(fields) == 0 {
		return 0, r.Errorf("the record has no values, and a hash cannot be empty")
	}
	hash := w.Hash(len(fields), 0)
	for _, f := range fields {
		hash.Field([]byte(f.Name), []byte(f.Value), 0)
	}
	return rdb.TypeHash, nil
}

// check is the first reading.
func (s *recordSource) check(ctx context.Context, t migrate.Target) error {
	duplicates, profile := records.NewDuplicates(), autoindex.NewProfile(s.asJSON)
	defer duplicates.Close()
	if err := s.write(ctx, t, func(key string, r *records.Record) error {
		if s.exampleKey = cmp.Or(s.exampleKey, key); s.indexName != "" {
			profile.Add(r)
		}
		return duplicates.Add(key)
	}); err != nil {
		return err
	}
	original, repeat, err := duplicates.First()
	if err != nil {
		return err
	} else if repeat != 0 {
		return s.duplicateError(ctx, original, repeat)
	}
	s.isChecked, s.checkedSum = true, s.content.Sum64()
	if s.indexName != "" {
		s.index, err = profile.Index(s.indexName, s.keys.Prefix, s.r.note)
	}
	return err
}

// duplicateError reads the source again, to find the places of two records by their numbers.
func (s *recordSource) duplicateError(ctx context.Context, original, repeat uint64) error {
	var first records.Place
	var number uint64
	err := s.each(ctx, func(key string, r *records.Record) error {
		if number++; number == original {
			first = r.Place
		} else if number == repeat {
			return r.Errorf("the key %.64q is also that of %s: choose a unique column with --id, repeat --id to join columns, or number the records with --id '#'", key, first)
		}
		return nil
	})
	return cmp.Or(err, fmt.Errorf("records %d and %d have the same key", original, repeat))
}
