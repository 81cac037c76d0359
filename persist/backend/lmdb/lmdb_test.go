//go:build cgo && unix

package lmdb

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

func needLibrary(t *testing.T) {
	t.Helper()
	if err := loadLibrary(); err != nil {
		testkit.Lacking(t, err)
	}
}

func TestConformance(t *testing.T) {
	needLibrary(t)
	backendtest.Run(t, Open)
}

func BenchmarkBackend(b *testing.B) { backendtest.Benchmark(b, Open) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, o backend.Options) *store {
	t.Helper()
	needLibrary(t)
	b, err := Open(o)
	must(t, err)
	t.Cleanup(func() { must(t, b.Close()) })
	return b.(*store)
}

// puts is a batch of so many values of a length, with numbers from 1 on.
func puts(count uint64, length int) *backend.Batch {
	b := &backend.Batch{Sequence: 1}
	for n := range count {
		b.Put(backend.Values, backend.Key{Number: n + 1}, make([]byte, length))
	}
	return b
}

func TestDamagedFileIsRefused(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	must(t, s.Apply(puts(100, 1000)))
	sound, err := os.ReadFile(s.file.Name())
	must(t, err)

	foreignDir := t.TempDir()
	env, err := openEnvironment(foreignDir, 1<<20, 0)
	must(t, err)
	must(t, env.Update(func(txn *transaction) error { return txn.Put(mainTree, []byte("values"), []byte("other"), 0) }))
	must(t, env.Close())
	foreign, err := os.ReadFile(filepath.Join(foreignDir, dataName))
	must(t, err)

	for name, content := range map[string][]byte{
		"empty": nil, "100 bytes": sound[:100], "one page": sound[:s.pageBytes], "two pages": sound[:2*s.pageBytes],
		"all but a byte": sound[:len(sound)-1], "text": bytes.Repeat([]byte("text"), 10000), "of another program": foreign,
	} {
		for _, readOnly := range []bool{false, true} {
			dir := t.TempDir()
			must(t, os.WriteFile(filepath.Join(dir, dataName), content, 0o600))
			if _, err := Open(backend.Options{Dir: dir, ReadOnly: readOnly}); err == nil {
				t.Errorf("%s: the file is opened", name)
			}
		}
	}
}

// The last pages of the file are taken and given up by one batch, so LMDB never writes them.
func TestUnwrittenEndIsNoDamage(t *testing.T) {
	o := backend.Options{Dir: t.TempDir()}
	s := open(t, o)
	for sequence := range uint64(5) {
		b := puts(1, 100_000*int(sequence+1))
		b.Sequence = sequence + 1
		b.DeleteSegments(backend.Values, 1)
		must(t, s.Apply(b))
	}
	must(t, s.Close())
	open(t, o)
}

func TestEmptyRecordAtTheEndOfTheFile(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	for sequence := range uint64(10) { // the leaf moves with each batch, and is the last page in some
		b := puts(1, 0)
		b.Sequence = sequence + 1
		must(t, s.Apply(b))
		if record, found, err := s.Get(backend.Values, backend.Key{Number: 1}, nil); !found || len(record) > 0 {
			t.Fatalf("got %q, %t, %v", record, found, err)
		}
	}
}

func TestFolderIsOpenOnce(t *testing.T) {
	dir := t.TempDir()
	open(t, backend.Options{Dir: dir})
	for _, readOnly := range []bool{false, true} {
		if _, err := Open(backend.Options{Dir: dir, ReadOnly: readOnly}); err == nil {
			t.Errorf("it is opened again, with ReadOnly %t", readOnly)
		}
	}
}

func TestFullMap(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	must(t, s.env.SetMapSize(1<<20))
	b := puts(2000, 1000)
	if err := s.Apply(b); !errors.Is(err, backend.ErrFull) {
		t.Fatalf("got %v, want ErrFull", err)
	}
	if _, found, err := s.Get(backend.Values, backend.Key{Number: 1}, nil); found || err != nil {
		t.Fatalf("a part of the batch is there: %t, %v", found, err)
	}
	must(t, s.env.SetMapSize(8<<20))
	must(t, s.Apply(b))
}

// The pages that readahead finds by itself are those that LMDB counts.
func TestReadaheadFindsTheLeaves(t *testing.T) {
	s := open(t, backend.Options{Dir: t.TempDir()})
	const count = 3000
	must(t, s.Apply(puts(count, 1000)))
	must(t, s.read(func(v *view) error {
		stat, err := v.txn.Stat(s.trees[backend.Values])
		must(t, err)
		f := func(from, want uint64) {
			t.Helper()
			var got uint64
			for leaves := range v.leaves(backend.Values, backend.Key{Number: from}) {
				got += uint64(len(leaves))
			}
			if got != want {
				t.Errorf("from %d: %d leaves, want %d", from, got, want)
			}
		}
		f(0, stat.LeafPages)
		f(count, 1)
		if perPage := uint64(s.pageBytes-offsetsAt) / (1000 + nodeBytes); stat.LeafPages > count/perPage+1 {
			t.Errorf("%d leaves, though each holds %d values", stat.LeafPages, perPage)
		}
		return nil
	}))
}
