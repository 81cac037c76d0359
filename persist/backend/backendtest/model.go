package backendtest

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"hyperkv/persist/backend"
)

// A model is a slow and obvious backend.
type model [backend.Tables]map[backend.Key][]byte

// after returns the model with a batch applied.
func (m model) after(b *backend.Batch) (next model) {
	for t := range m {
		next[t] = map[backend.Key][]byte{}
		maps.Copy(next[t], m[t])
	}
	for _, c := range b.Changes() {
		switch c.Op {
		case backend.Put:
			next[c.Table][c.Key] = bytes.Clone(c.Record)
		case backend.Delete:
			delete(next[c.Table], c.Key)
		case backend.DeleteSegments:
			maps.DeleteFunc(next[c.Table], func(k backend.Key, _ []byte) bool { return k.Number == c.Key.Number })
		}
	}
	return next
}

// compare reads all of r, and then from each of some keys on, and says where it differs from the model.
func (m model) compare(r backend.Reader, probes ...backend.Key) error {
	for t := range backend.Table(backend.Tables) {
		keys := slices.SortedFunc(maps.Keys(m[t]), backend.Key.Compare)
		if err := m.compareFrom(r, t, backend.Key{}, keys, math.MaxInt); err != nil {
			return err
		}
		for _, k := range probes {
			at, there := slices.BinarySearchFunc(keys, k, backend.Key.Compare)
			if err := m.compareFrom(r, t, k, keys[at:], 3); err != nil {
				return err
			}
			got, found, err := r.Get(t, k, []byte("before"))
			if err != nil {
				return err
			}
			if found != there || there && string(got) != "before"+string(m[t][k]) {
				return fmt.Errorf("get %v of table %d: found is %t and should be %t, or the bytes differ", k, t, found, there)
			}
		}
	}
	return nil
}

// compareFrom iterates up to countMax records, which should be the first of want.
func (m model) compareFrom(r backend.Reader, t backend.Table, from backend.Key, want []backend.Key, countMax int) error {
	var got []backend.Key
	var wrong error
	err := r.Iterate(t, from, func(k backend.Key, record []byte) bool {
		if !bytes.Equal(record, m[t][k]) {
			wrong = fmt.Errorf("iterate table %d: %v has the wrong bytes", t, k)
		}
		got = append(got, k)
		return len(got) < countMax
	})
	if err != nil {
		return err
	}
	if want = want[:min(countMax, len(want))]; !slices.Equal(got, want) {
		return fmt.Errorf("iterate table %d from %v:\n got %v\nwant %v", t, from, got, want)
	}
	return wrong
}

// randomKey is one of so few that changes often meet, with numbers and segments that differ in high and low bytes.
func randomKey(random *rand.Rand) backend.Key {
	numbers := []uint64{0, 250, 1<<32 - 5, 1<<63 - 5, math.MaxUint64 - 9}
	segments := []uint32{0, 0, 0, 1, 2, 256, math.MaxUint32}
	return backend.Key{Number: numbers[random.IntN(len(numbers))] + random.Uint64N(10), Segment: segments[random.IntN(len(segments))]}
}

func randomBatch(random *rand.Rand) *backend.Batch {
	b := new(backend.Batch)
	lengths := []int{0, 1, entryBytes, valueBytes, 2100, 9000}
	for range random.IntN(100) {
		t, k := backend.Table(random.IntN(backend.Tables)), randomKey(random)
		switch random.IntN(8) {
		case 0:
			b.DeleteSegments(t, k.Number)
		case 1, 2:
			b.Delete(t, k)
		default:
			b.Put(t, k, noise(random.Uint64(), lengths[random.IntN(len(lengths))]))
		}
	}
	return b
}

// testModel compares the backend, and views that it made on the way, with the model, across flushes and restarts.
func testModel(s *subject) {
	seed := rand.Uint64()
	s.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var want model
	compare := func(m model, r backend.Reader) {
		s.Helper()
		s.must(m.compare(r, randomKey(random), randomKey(random), randomKey(random), randomKey(random)))
	}
	s.open()
	for range 4 {
		views := map[backend.View]model{}
		for range 20 {
			compare(want, s)
			switch random.IntN(6) {
			case 0:
				s.must(s.Flush())
			case 1:
				views[s.view()] = want
			}
			b := randomBatch(random)
			want = want.after(b)
			s.apply(b)
			for _, c := range b.Changes() {
				clear(c.Record) // a backend keeps none of a batch's memory
			}
		}
		for v, then := range views {
			compare(then, v)
			v.Close()
		}
		s.reopen()
	}
	compare(want, s)
}

// testRecords has the shortest and the longest records, and a value of many segments between two others.
func testRecords(s *subject) {
	var first, second backend.Batch
	first.Put(backend.Values, backend.Key{Number: 1})
	first.Put(backend.Values, backend.Key{Number: 3}, noise(3, 5<<20))
	for segment := range uint32(2000) {
		first.Put(backend.Values, backend.Key{Number: 2, Segment: segment}, noise(uint64(segment), 300))
	}
	second.DeleteSegments(backend.Values, 2)
	second.Put(backend.Values, backend.Key{Number: 2, Segment: 7}, []byte("again"))

	var want model
	probes := []backend.Key{{Number: 1}, {Number: 2}, {Number: 3}, {Number: 4}}
	s.open()
	for _, b := range []*backend.Batch{&first, &second} {
		s.apply(b)
		want = want.after(b)
		s.must(want.compare(s, probes...))
		s.reopen()
		s.must(want.compare(s, probes...))
	}
}
