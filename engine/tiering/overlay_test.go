package tiering

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/persist/backend"
)

// A mapBackend is the model of a backend.
type mapBackend struct {
	backend.Backend
	tables [backend.Tables]map[backend.Key]string
}

func (m mapBackend) after(b *backend.Batch) (next mapBackend) {
	for t := range next.tables {
		next.tables[t] = map[backend.Key]string{}
		maps.Copy(next.tables[t], m.tables[t])
	}
	for _, c := range b.Changes() {
		maps.DeleteFunc(next.tables[c.Table], func(k backend.Key, _ string) bool {
			return k == c.Key || c.Op == backend.DeleteSegments && k.Number == c.Key.Number
		})
		if c.Op == backend.Put {
			next.tables[c.Table][c.Key] = string(c.Record)
		}
	}
	return next
}

func (m mapBackend) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	record, found := m.tables[t][k]
	return append(dst, record...), found, nil
}

func (m mapBackend) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	for _, k := range slices.SortedFunc(maps.Keys(m.tables[t]), backend.Key.Compare) {
		if k.Compare(from) >= 0 && !visit(k, []byte(m.tables[t][k])) {
			break
		}
	}
	return nil
}

func (mapBackend) Close() error { return nil }

func TestAnOverlayReadsAsABackendWithItsChanges(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		key := func() backend.Key { return backend.Key{Number: random.Uint64N(8), Segment: random.Uint32N(4)} }
		batch := func(changes int) *backend.Batch {
			b := new(backend.Batch)
			for range changes {
				switch table := backend.Table(random.IntN(backend.Tables)); random.IntN(10) {
				case 0:
					b.DeleteSegments(table, key().Number)
				case 1, 2:
					b.Delete(table, key())
				default:
					b.Put(table, key(), fmt.Append(nil, random.Uint64()|1<<63)[:random.IntN(19)])
				}
			}
			return b
		}
		read := func(r backend.Reader, table backend.Table, from backend.Key, most int) string {
			record, found, err := r.Get(table, from, []byte("before "))
			text := fmt.Sprintln(string(record), found, err)
			err = r.Iterate(table, from, func(k backend.Key, record []byte) bool {
				text, most = text+fmt.Sprintln(k, string(record)), most-1
				return most > 0
			})
			return fmt.Sprint(text, err)
		}
		model := mapBackend{}.after(batch(100))
		o := newOverlay(model)
		for range 10 {
			earlier, earlierModel, b := o.reader(), model, batch(random.IntN(40))
			if err := o.Apply(b); err != nil {
				t.Fatal(err)
			}
			model = model.after(b)
			for range 20 {
				table, from, most := backend.Table(random.IntN(backend.Tables)), key(), 1+random.IntN(20)
				if got, want := read(o, table, from, most)+read(earlier, table, from, most), read(model, table, from, most)+read(earlierModel, table, from, most); got != want {
					t.Fatalf("seed %d, from %v:\n%s\nwant\n%s", seed, from, got, want)
				}
			}
		}
		if err := o.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
