package backendtest

import (
	"bytes"
	"errors"
	"math"
	"sync"

	"hyperkv/persist/backend"
)

// A Memory stands in for one folder on a disk: what a backend has flushed to it is there at the next Open, whatever
// Options.Dir says. Its backends flush at Flush and Close only, so that a test decides what a loss of power takes.
// Safe for concurrent use.
type Memory struct {
	mu              sync.Mutex // guards all below, and the fields of its backends and views
	latest, flushed contents
	outages         int // how often the power was lost
	applyErr        error
	flushErr        error
	readErr         error
	valueReadErr    error
	beforeRead      func(backend.Table, backend.Key)
	reads           int64
}

// contents are all records at one moment. Immutable once published.
type contents struct {
	tables [backend.Tables]*tree
	bytes  int64 // of all keys and records
}

// NewMemory returns an empty one.
func NewMemory() *Memory { return &Memory{} }

// Open is a backend.Opener.
func (m *Memory) Open(o backend.Options) (backend.Backend, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &memoryBackend{memory: m, options: o, outages: m.outages}, nil
}

// LosePower drops the batches that were not flushed. Backends that are open fail with backend.ErrClosed from then on,
// and their Close flushes nothing.
func (m *Memory) LosePower() { m.locked(func() { m.latest, m.outages = m.flushed, m.outages+1 }) }

// FailApply makes each Apply fail with err, until it is called with nil.
func (m *Memory) FailApply(err error) { m.locked(func() { m.applyErr = err }) }

// FailFlush makes each Flush, and that of Close, fail with err, until it is called with nil.
func (m *Memory) FailFlush(err error) { m.locked(func() { m.flushErr = err }) }

// FailReads makes each Get and Iterate, also of views, fail with err, until it is called with nil.
func (m *Memory) FailReads(err error) { m.locked(func() { m.readErr = err }) }

// FailValueReads is FailReads for the table of values alone.
func (m *Memory) FailValueReads(err error) { m.locked(func() { m.valueReadErr = err }) }

// BeforeRead has each Get and Iterate call f, which may sleep or block; nil ends that. The read returns the records as
// they were before f, as a slow disk would, and Close waits for it.
func (m *Memory) BeforeRead(f func(backend.Table, backend.Key)) {
	m.locked(func() { m.beforeRead = f })
}

// HoldReads makes reads of Values wait until release is called, which may be done more than once. It takes the place
// of what BeforeRead was given.
func (m *Memory) HoldReads() (release func()) {
	released := make(chan struct{})
	m.BeforeRead(func(t backend.Table, _ backend.Key) {
		if t == backend.Values {
			<-released
		}
	})
	return sync.OnceFunc(func() { close(released) })
}

// Reads counts the calls of Get and Iterate that have begun, on all tables, also those that are held.
func (m *Memory) Reads() (count int64) {
	m.locked(func() { count = m.reads })
	return count
}

func (m *Memory) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// A memoryBackend is one opening of a Memory. Safe for concurrent use.
type memoryBackend struct {
	memory           *Memory
	options          backend.Options
	outages          int // of the Memory, at Open
	closed           bool
	applied, flushed uint64
	reading          sync.WaitGroup
}

// gone says that the backend is closed, or has lost its power. The caller holds the lock.
func (b *memoryBackend) gone() bool { return b.closed || b.outages != b.memory.outages }

func (b *memoryBackend) Apply(batch *backend.Batch) error {
	m := b.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case b.gone():
		return backend.ErrClosed
	case b.options.ReadOnly:
		return errors.New("the backend is open for reading only")
	case m.applyErr != nil:
		return m.applyErr
	}
	next := m.latest
	for _, c := range batch.Changes() {
		next.change(c)
	}
	if limit := b.options.DiskBytes; limit > 0 && next.bytes > limit && !batch.Beyond && batch.Adds() {
		return backend.ErrFull
	}
	m.latest, b.applied = next, batch.Sequence
	return nil
}

// change makes one change to contents that are not published yet.
func (s *contents) change(c backend.Change) {
	table, last := s.tables[c.Table], c.Key
	if c.Op == backend.DeleteSegments {
		last.Segment = math.MaxUint32
	}
	table.walk(c.Key, func(k backend.Key, record []byte) bool {
		if k.Compare(last) > 0 {
			return false
		}
		s.bytes -= int64(backend.KeyBytes + len(record))
		return true
	})
	if c.Op != backend.Put {
		s.tables[c.Table] = table.without(c.Key, last)
		return
	}
	s.tables[c.Table] = table.with(c.Key, bytes.Clone(c.Record))
	s.bytes += int64(backend.KeyBytes + len(c.Record))
}

func (b *memoryBackend) Flushed() (sequence uint64) {
	b.memory.locked(func() { sequence = b.flushed })
	return sequence
}

func (b *memoryBackend) Flush() error {
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()
	if b.gone() {
		return backend.ErrClosed
	}
	return b.flush()
}

// flush is called with the lock held.
func (b *memoryBackend) flush() error {
	m := b.memory
	if b.options.ReadOnly {
		return nil
	}
	if m.flushErr == nil {
		m.flushed, b.flushed = m.latest, b.applied
	}
	return m.flushErr
}

func (b *memoryBackend) Stats() (s backend.Stats) {
	b.memory.locked(func() { s.DiskBytes = b.memory.latest.bytes })
	return s
}

func (b *memoryBackend) Close() (err error) {
	b.memory.locked(func() {
		if !b.gone() {
			err = b.flush()
		}
		b.closed = true
	})
	b.reading.Wait()
	return err
}

func (b *memoryBackend) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	return b.live().Get(t, k, dst)
}

func (b *memoryBackend) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return b.live().Iterate(t, from, visit)
}

// live is the view that follows each Apply.
func (b *memoryBackend) live() *memoryView { return &memoryView{of: b, contents: &b.memory.latest} }

func (b *memoryBackend) View() (backend.View, error) {
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()
	if b.gone() {
		return nil, backend.ErrClosed
	}
	return &memoryView{of: b, contents: new(b.memory.latest)}, nil
}

// A memoryView reads contents. Safe for concurrent use.
type memoryView struct {
	of       *memoryBackend
	contents *contents // nil once it is closed
}

func (v *memoryView) Get(t backend.Table, k backend.Key, dst []byte) (record []byte, found bool, err error) {
	err = v.read(t, k, func(table *tree) { record, found = table.get(k) })
	return append(dst, record...), found, err
}

func (v *memoryView) Iterate(t backend.Table, from backend.Key, visit func(backend.Key, []byte) bool) error {
	return v.read(t, from, func(table *tree) { table.walk(from, visit) })
}

// read takes one read past the hooks, and then gives it its table.
func (v *memoryView) read(t backend.Table, k backend.Key, use func(*tree)) (err error) {
	m := v.of.memory
	m.mu.Lock()
	if v.of.gone() || v.contents == nil {
		m.mu.Unlock()
		return backend.ErrClosed
	}
	table, before := v.contents.tables[t], m.beforeRead
	m.reads++
	v.of.reading.Add(1)
	m.mu.Unlock()
	defer v.of.reading.Done()

	if before != nil {
		before(t, k)
	}
	m.locked(func() {
		if err = m.readErr; err == nil && t == backend.Values {
			err = m.valueReadErr
		}
	})
	if err == nil {
		use(table)
	}
	return err
}

func (v *memoryView) Close() { v.of.memory.locked(func() { v.contents = nil }) }
