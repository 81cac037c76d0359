package tiering

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"

	"hyperkv/persist/backend"
)

// An overlay lets a reader of a backend take checkpoints, so that its replay of the log can free memory. It is a backend.Backend
// that leaves the real one unchanged: records go to a temporary file, and their locations stay in memory.
//
//	Get, Iterate ──► changes: a record in the file, or a deletion ──► else the base
//
// Safe for concurrent use, as a backend.Backend is.
type overlay struct {
	base    backend.Backend
	current atomic.Pointer[overlayState]
	// fileBytes belongs to the caller of Apply.
	fileBytes int64
}

// An overlayState is all changes up to a batch. Immutable once published; the file only grows.
type overlayState struct {
	sequence uint64
	file     *os.File // nil until the first batch
	tables   [backend.Tables]overlayTable
}

type overlayTable struct {
	// changes has the last Put or Delete of each key, in the order of the keys.
	changes []overlayChange
	// cleared are the numbers, in order, whose records in the base a DeleteSegments has removed.
	cleared []uint64
}

type overlayChange struct {
	key    backend.Key
	offset int64
	length int // deleted for a Delete
}

const deleted = -1

func (c overlayChange) compare(k backend.Key) int { return c.key.Compare(k) }

func newOverlay(base backend.Backend) *overlay {
	o := &overlay{base: base}
	o.current.Store(new(overlayState))
	return o
}

// Apply implements backend.Backend. Any failure of the temporary file is backend.ErrFull, behind which a replay goes on in memory.
func (o *overlay) Apply(b *backend.Batch) error {
	next := *o.current.Load()
	if next.file == nil {
		file, err := os.CreateTemp("", "hyperkv-replay-")
		if err != nil {
			return fmt.Errorf("%w: %w", backend.ErrFull, err)
		}
		_ = os.Remove(file.Name()) // so that a kill leaves no copy of the data
		next.file = file
		o.current.Store(new(next))
	}
	out := bufio.NewWriterSize(io.NewOffsetWriter(next.file, o.fileBytes), overlayBufferBytes)
	for _, c := range b.Changes() {
		_, _ = out.Write(c.Record) // Flush tells
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("%w: %w", backend.ErrFull, err)
	}
	end := o.fileBytes
	for t := range next.tables {
		next.tables[t], end = next.tables[t].with(backend.Table(t), b.Changes(), o.fileBytes)
	}
	next.sequence, o.fileBytes = b.Sequence, end
	o.current.Store(&next)
	return nil
}

const overlayBufferBytes = 256 << 10

// with returns the table after the changes of a batch, whose records lie in the file from an offset up to end.
func (t overlayTable) with(table backend.Table, batch []backend.Change, offset int64) (next overlayTable, end int64) {
	clearedAt := map[uint64]int{} // the last DeleteSegments of each number
	for i, c := range batch {
		if c.Table == table && c.Op == backend.DeleteSegments {
			clearedAt[c.Key.Number] = i
		}
	}
	var fresh []overlayChange
	for i, c := range batch {
		switch {
		case c.Table != table || i < clearedAt[c.Key.Number]:
		case c.Op == backend.Put:
			fresh = append(fresh, overlayChange{c.Key, offset, len(c.Record)})
		case c.Op == backend.Delete:
			fresh = append(fresh, overlayChange{key: c.Key, length: deleted})
		}
		offset += int64(len(c.Record))
	}
	slices.Reverse(fresh) // so that the last change of a key comes first, and stays
	slices.SortStableFunc(fresh, func(a, b overlayChange) int { return a.compare(b.key) })
	fresh = slices.CompactFunc(fresh, func(a, b overlayChange) bool { return a.key == b.key })

	next.changes = make([]overlayChange, 0, len(t.changes)+len(fresh))
	for _, old := range t.changes {
		for len(fresh) > 0 && fresh[0].compare(old.key) < 0 {
			next.changes, fresh = append(next.changes, fresh[0]), fresh[1:]
		}
		if _, isCleared := clearedAt[old.key.Number]; !isCleared && (len(fresh) == 0 || fresh[0].key != old.key) {
			next.changes = append(next.changes, old)
		}
	}
	next.changes, next.cleared = append(next.changes, fresh...), slices.Clone(t.cleared)
	for number := range clearedAt {
		next.cleared = append(next.cleared, number)
	}
	slices.Sort(next.cleared)
	next.cleared = slices.Compact(next.cleared)
	return next, offset
}

func (t *overlayTable) isCleared(k backend.Key) bool {
	_, found := slices.BinarySearch(t.cleared, k.Number)
	return found
}

func (o *overlay) reader() overlayReader { return overlayReader{o.base, o.current.Load()} }

// Get implements backend.Reader.
func (o *overlay) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	return o.reader().Get(t, k, dst)
}

// Iterate implements backend.Reader.
func (o *overlay) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return o.reader().Iterate(t, from, visit)
}

// Request implements backend.Requester.
func (o *overlay) Request(t backend.Table, keys []backend.Key) {
	if base, can := o.base.(backend.Requester); can {
		base.Request(t, keys)
	}
}

// View implements backend.Backend.
func (o *overlay) View() (backend.View, error) {
	base, err := o.base.View()
	if err != nil {
		return nil, err
	}
	return overlayView{overlayReader{base, o.current.Load()}, base}, nil
}

// Flushed implements backend.Backend. Nothing is to survive the process.
func (o *overlay) Flushed() uint64 { return o.current.Load().sequence }

// Flush implements backend.Backend.
func (o *overlay) Flush() error { return nil }

// Stats implements backend.Backend.
func (o *overlay) Stats() backend.Stats { return o.base.Stats() }

// Close implements backend.Backend.
func (o *overlay) Close() error {
	if file := o.current.Load().file; file != nil {
		_ = file.Close() // nobody needs its content
	}
	return o.base.Close()
}

// An overlayReader is the backend.Reader of one state.
type overlayReader struct {
	base backend.Reader
	*overlayState
}

type overlayView struct {
	overlayReader
	view backend.View
}

func (v overlayView) Close() { v.view.Close() }

func (r overlayReader) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	table := &r.tables[t]
	switch at, isChanged := slices.BinarySearchFunc(table.changes, k, overlayChange.compare); {
	case isChanged && table.changes[at].length != deleted:
		record, err = r.read(table.changes[at], dst)
		return record, err == nil, err
	case isChanged || table.isCleared(k):
		return dst, false, nil
	}
	return r.base.Get(t, k, dst)
}

func (r overlayReader) read(c overlayChange, dst []byte) ([]byte, error) {
	record := slices.Grow(dst, c.length)[:len(dst)+c.length]
	if _, err := r.file.ReadAt(record[len(dst):], c.offset); err != nil {
		return dst, err
	}
	return record, nil
}

func (r overlayReader) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	table := &r.tables[t]
	at, _ := slices.BinarySearchFunc(table.changes, from, overlayChange.compare)
	changes, more := table.changes[at:], true
	var record []byte
	var failed error
	showChange := func() {
		c := changes[0]
		if changes = changes[1:]; c.length != deleted {
			record, failed = r.read(c, record[:0])
			more = failed == nil && visit(c.key, record)
		}
	}
	err := r.base.Iterate(t, from, func(k backend.Key, stored []byte) bool {
		isChanged := false
		for more && len(changes) > 0 && changes[0].compare(k) <= 0 {
			isChanged = changes[0].key == k
			showChange()
		}
		if more && !isChanged && !table.isCleared(k) {
			more = visit(k, stored)
		}
		return more
	})
	for err == nil && more && len(changes) > 0 {
		showChange()
	}
	return cmp.Or(err, failed)
}
