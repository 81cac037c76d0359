package tiering

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/shard"
)

var errMissing = errors.New("it is missing")

func readValue(r backend.Reader, at shard.Address) (shard.Segments, error) {
	return readPrefix(r, at, math.MaxUint32)
}

// readPrefix reads the segments of a value up to a number.
func readPrefix(r backend.Reader, at shard.Address, lastSegment uint32) (value shard.Segments, err error) {
	head := backend.Key{Number: at.Number}
	if at.Parted && lastSegment > 0 {
		value, err = readParted(r, head, lastSegment)
	} else if record, found, failed := r.Get(backend.Values, head, nil); found {
		value.Head, err = unseal(head, record)
	} else {
		err = failed
	}
	if err == nil && value.Head == nil {
		err = errMissing
	}
	if err != nil {
		return shard.Segments{}, fmt.Errorf("value %d: %w", at.Number, err)
	}
	return value, nil
}

func readParted(r backend.Reader, head backend.Key, lastSegment uint32) (value shard.Segments, err error) {
	value.Rest = map[uint32][]byte{}
	err = scanParted(r, head.Number, lastSegment, func(segment uint32, record []byte) {
		if segment == 0 {
			value.Head = bytes.Clone(record)
		} else {
			value.Rest[segment] = bytes.Clone(record)
		}
	})
	return value, err
}

// scanParted shows the segments of a value up to a number, borrowed.
func scanParted(r backend.Reader, number uint64, lastSegment uint32, visit func(segment uint32, record []byte)) error {
	failure := errMissing // until the head has come
	err := r.Iterate(backend.Values, backend.Key{Number: number}, func(k backend.Key, record []byte) bool {
		if k.Number != number || k.Segment > lastSegment || failure != nil && k.Segment > 0 {
			return false
		}
		if record, failure = unseal(k, record); failure == nil {
			visit(k.Segment, record)
		}
		return failure == nil
	})
	return cmp.Or(err, failure)
}

// ScanValue implements shard.Backend.
func (s *Store) ScanValue(number uint64, visit func(segment uint32, bytes []byte)) error {
	err := scanParted(s.backend, number, math.MaxUint32, visit)
	if err != nil {
		err = fmt.Errorf("value %d: %w", number, err)
	}
	s.noteRead(err)
	return err
}

// ReadValue implements shard.Backend.
func (s *Store) ReadValue(at shard.Address) (shard.Segments, error) {
	return s.ReadPrefix(at, math.MaxUint32)
}

// ReadPrefix implements shard.Backend.
func (s *Store) ReadPrefix(at shard.Address, lastSegment uint32) (shard.Segments, error) {
	value, err := readPrefix(s.backend, at, lastSegment)
	s.noteRead(err)
	return value, err
}

// ReadSegment implements shard.SegmentReader.
func (s *Store) ReadSegment(number uint64, segment uint32, buffer []byte) ([]byte, error) {
	record, err := segmentReader{s.backend}.ReadSegment(number, segment, buffer)
	if !errors.Is(err, backend.ErrClosed) { // nobody waits for what is read ahead
		s.noteRead(err)
	}
	return record, err
}

// segmentReader is the shard.SegmentReader of a backend or a view.
type segmentReader struct{ backend.Reader }

func (r segmentReader) ReadSegment(number uint64, segment uint32, buffer []byte) ([]byte, error) {
	k := backend.Key{Number: number, Segment: segment}
	record, found, err := r.Get(backend.Values, k, buffer)
	if found {
		record, err = unseal(k, record)
	} else if err == nil {
		err = errMissing
	}
	if err != nil {
		return nil, fmt.Errorf("segment %d of value %d: %w", segment, number, err)
	}
	return record, nil
}

// noteRead counts and logs a read that has failed.
func (s *Store) noteRead(err error) {
	if err == nil || errors.Is(err, errMissing) { // a key may go while it is read
		return
	}
	s.counts.readFailures.Add(1)
	if !errors.Is(err, backend.ErrUnavailable) && !s.damaged.Swap(true) { // an outage is no damage, and SetOutage logs it
		if s.onDamage != nil {
			s.log.Error("a value cannot be read from the storage backend", "err", err)
			s.onDamage()
		} else {
			s.log.Error("a value cannot be read from the storage backend; to find all that cannot, stop the server and run: hyperkv check "+
				shell.QuoteAbs(filepath.Dir(s.dir)), "err", err)
		}
	}
}

// ReadStep implements shard.Backend.
func (s *Store) ReadStep(number uint64, dst []byte, wait bool) (head []byte, found, started bool) {
	k := backend.Key{Number: number}
	switch getter := s.backend.(type) {
	case backend.StepGetter:
		head, found, started = getter.GetStep(backend.Values, k, dst, wait)
	case backend.CachedGetter:
		head, found = getter.GetCached(backend.Values, k, dst)
	}
	if !found {
		return dst, false, started
	}
	if _, err := unseal(k, head[len(dst):]); err != nil { // which ReadValue is going to report
		return dst, false, false
	}
	if !wait {
		s.counts.cachedReads.Add(1)
	}
	return head[:len(head)-sumBytes], true, false
}

// RequestedBytesMax implements shard.Backend.
func (s *Store) RequestedBytesMax() int {
	if _, can := s.backend.(backend.Requester); can {
		return backend.RequestedBytesMax
	}
	return 0
}

// Request implements shard.Backend.
func (s *Store) Request(values []shard.Address) {
	keys := make([]backend.Key, len(values))
	for i, at := range values {
		keys[i].Number = at.Number
	}
	s.backend.(backend.Requester).Request(backend.Values, keys)
}

// A view is a shard.View that its Store may give up.
type view struct {
	store *Store
	of    backend.View
	// wayOut says that writes were refused when the view was opened, after so many checkpoints.
	wayOut      bool
	checkpoints int64
}

// View implements shard.Backend.
func (s *Store) View() (shard.View, error) {
	of, err := s.backend.View()
	if err != nil {
		return nil, fmt.Errorf("open a view of the storage backend: %w", err)
	}
	v := &view{s, of, s.Failed() != nil || s.engine.RefusesWrites(), s.counts.checkpoints.Load()}
	s.views.Store(v, nil)
	return v, nil
}

func (v *view) ReadValue(at shard.Address) (shard.Segments, error) {
	value, err := readValue(v.of, at)
	return value, explainClosedView(err)
}

// ReadSegment implements shard.SegmentReader.
func (v *view) ReadSegment(number uint64, segment uint32, buffer []byte) ([]byte, error) {
	record, err := segmentReader{v.of}.ReadSegment(number, segment, buffer)
	return record, explainClosedView(err)
}

func explainClosedView(err error) error {
	if errors.Is(err, backend.ErrClosed) {
		return errors.New("the snapshot was given up, because the storage backend needs its room")
	}
	return err
}

func (v *view) Close() {
	if _, open := v.store.views.LoadAndDelete(v); open {
		v.of.Close()
	}
}

// giveUpViews closes the views that may hold room, and says whether there were any. A view that was opened on a full disk
// holds none until the next checkpoint, and is how the data leaves that disk.
func (s *Store) giveUpViews() (some bool) {
	for v := range s.views.Range {
		if v := v.(*view); !v.wayOut || v.checkpoints != s.counts.checkpoints.Load() {
			v.Close()
			some = true
		}
	}
	return some
}

// hasViews reports whether a snapshot may be keeping deleted records.
func (s *Store) hasViews() bool {
	for range s.views.Range {
		return true
	}
	return false
}
