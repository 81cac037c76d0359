package backendtest

import (
	"errors"
	"os"
	"path/filepath"

	"hyperkv/persist/backend"
)

// keysPerFill is how many keys each batch has that fills a backend.
const keysPerFill = 200

// fill adds keys from first on until a batch is refused, and returns that batch and its first number.
func (s *subject) fill(first uint64, roomBytes int64) (refused *backend.Batch, next uint64) {
	s.Helper()
	for next = first; int64(next-first)*valueBytes < 2*roomBytes; next += keysPerFill {
		b := putKeys(new(backend.Batch), next, keysPerFill)
		err := s.try(b)
		if errors.Is(err, backend.ErrFull) {
			return b, next
		}
		s.must(err)
	}
	s.Fatalf("%d keys fit into %d bytes", next-first, roomBytes)
	return nil, 0
}

// testDiskBytes fills the backend to its limit and makes room again, several times, so that lost room would show.
func testDiskBytes(s *subject) {
	const limit = 6 << 20
	s.options.DiskBytes = limit
	s.open()
	var first, next uint64
	for round := range 3 {
		var refused *backend.Batch
		refused, next = s.fill(next, limit)
		s.must(hasKeys(s, first, next-first))
		if held := (next - first) * valueBytes; round == 0 && held < limit/3 {
			s.Fatalf("it is full with %d bytes of values", held)
		}
		if got := s.Stats().DiskBytes; got > 2*limit {
			s.Fatalf("the files have %d bytes", got)
		}

		// Deletes get through, with the record that says so, even though a view keeps them from making room.
		v, count := s.view(), (next-first)*3/4
		deletes := deleteKeys(new(backend.Batch), first, count)
		deletes.Put(backend.State, backend.Key{}, []byte("a checkpoint"))
		s.apply(deletes)
		s.must(hasKeys(v, first, next-first))
		v.Close()
		if round == 1 {
			s.reopen()
		}
		s.whenRoom(func() error { return s.try(refused) })
		first, next = first+count, next+keysPerFill
	}
	refused, next := s.fill(next, limit)
	refused.Beyond = true
	s.apply(refused)
	s.reopen()
	s.must(hasKeys(s, first, next+keysPerFill-first))
}

// testFullDisk has another file take the disk's room and give it back.
func testFullDisk(s *subject) {
	const diskBytes = 40 << 20
	disk := s.options.Dir
	if err := mountSmallDisk(s, disk, diskBytes); err != nil {
		s.Skip("no small disk can be mounted:", err)
	}
	s.options.Dir = filepath.Join(disk, "backend")
	s.must(os.Mkdir(s.options.Dir, 0o700))
	s.open()
	var next uint64
	// First the backend uses up the last of the room itself. Then all goes at once, with a batch yet to be flushed.
	for _, takenBytes := range []int{diskBytes * 2 / 3, diskBytes} {
		s.apply(putKeys(new(backend.Batch), next, keysPerFill))
		other := filepath.Join(disk, "other")
		_ = os.WriteFile(other, make([]byte, takenBytes), 0o600) // writes what fits
		if err := s.Flush(); !errors.Is(err, backend.ErrFull) {
			s.must(err)
		}
		var refused *backend.Batch
		refused, next = s.fill(next+keysPerFill, diskBytes)
		s.must(hasKeys(s, 0, next))
		v := s.view()
		s.must(hasKeys(v, 0, next))
		v.Close()

		s.must(os.Remove(other))
		s.whenRoom(func() error { return s.try(refused) })
		s.whenRoom(s.Flush)
		next += keysPerFill
	}
	s.reopen()
	s.must(hasKeys(s, 0, next))
}
