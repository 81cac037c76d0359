package backendtest

import (
	"bytes"
	"os"
	"path/filepath"

	"hyperkv/persist/backend"
)

// testGetCached is for a backend.CachedGetter, on a file system that can read without waiting.
func testGetCached(s *subject) {
	const keys = 20_000
	s.open()
	if _, can := s.Backend.(backend.CachedGetter); !can {
		s.Skip("it is no CachedGetter")
	}
	b := putKeys(new(backend.Batch), 1, keys)
	lengths := map[uint64]int{keys + 1: 0, keys + 2: 2100, keys + 3: 60_000}
	for number, length := range lengths {
		b.Put(backend.Values, backend.Key{Number: number}, noise(number, length))
	}
	s.apply(b)
	s.apply(deleteKeys(new(backend.Batch), 7, 1))
	s.reopen()
	cached := func(number uint64, length int) bool {
		record, found := s.Backend.(backend.CachedGetter).GetCached(backend.Values, backend.Key{Number: number}, append(make([]byte, 0, 100), "head"...))
		if want := append([]byte("head"), noise(number, length)...); found && !bytes.Equal(record, want) || !found && string(record) != "head" {
			s.Fatalf("record %d is %.50q", number, record)
		}
		return found
	}
	get := func(number uint64) {
		_, _, err := s.Get(backend.Values, backend.Key{Number: number}, nil)
		s.must(err)
	}

	files, err := filepath.Glob(filepath.Join(s.options.Dir, "*"))
	s.must(err)
	get(1) // which opens the files
	for _, name := range files {
		if f, err := os.Open(name); err == nil { // or the backend has just deleted it
			err = uncache(f)
			if s.must(f.Close()); err != nil {
				s.Skip(err)
			}
		}
	}
	misses := 0
	for number := uint64(100); number < keys; number += 500 {
		if !cached(number, valueBytes) {
			misses++
		}
	}
	if misses < 10 {
		s.Errorf("only %d of 40 records that the page cache has dropped are left to Get", misses)
	}
	if get(100); !cached(100, valueBytes) && !readsWithoutWaiting(files) {
		s.Skip("the file system cannot read without waiting")
	}
	if getter, can := s.Backend.(backend.StepGetter); can {
		waits := getInSteps(s, getter, keys+3, lengths[keys+3])
		for number := uint64(350); number < keys; number += 500 {
			waits += getInSteps(s, getter, number, valueBytes)
		}
		if _, found, started := getter.GetStep(backend.Values, backend.Key{Number: 2 * keys}, nil, true); waits < 10 || found || started {
			s.Errorf("41 dropped records took %d waits; one that is not there: found %v, started %v", waits, found, started)
		}
	}
	for number := uint64(1); number <= keys; number += 97 {
		lengths[number] = valueBytes
	}
	for number, length := range lengths {
		if get(number); !cached(number, length) {
			s.Errorf("record %d is not cached after a Get", number)
		}
	}
	if get(7); cached(7, valueBytes) || cached(2*keys, 0) {
		s.Error("a record is found that is not there")
	}
	if s.must(s.Close()); cached(1, valueBytes) {
		s.Error("a closed backend is read")
	}
}

// getInSteps reads a record, and returns how often it has had to wait.
func getInSteps(s *subject, getter backend.StepGetter, number uint64, length int) (waits int) {
	for ; waits < 8; waits++ {
		record, found, started := getter.GetStep(backend.Values, backend.Key{Number: number}, []byte("head"), waits > 0)
		if found && bytes.Equal(record, append([]byte("head"), noise(number, length)...)) {
			return waits
		}
		if found || !started || string(record) != "head" {
			break
		}
	}
	s.Errorf("record %d is wrong or missing after %d waits", number, waits)
	return waits
}
