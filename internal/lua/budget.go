package lua

import (
	"math"
	"unsafe"
)

// errMemory can be caught by pcall, as in C.
const errMemory = message("not enough memory")

// budget is what scripts may spend.
//
// A step is a call or a turn of a loop, or whatever a library function says. Nothing else
// can take long, so counting these is enough to stop any script.
//
// Memory is counted when it is allocated, and the count only grows. When it passes a limit
// the machine walks through everything that is still alive, and goes on from that sum.
// Between two walks at least a quarter of the limit is allocated, so that walking costs no
// more than allocating does, and no more than five quarters of the limit are ever in use.
type budget struct {
	steps     int // until the next pause
	every     int
	interrupt func() error
	stopped   error // by interrupt; ends the script

	allocated int
	limit     int // 0 is none
	measureAt int
	mark      uint32 // of the last walk
}

// SetInterrupt has f called about every so many steps, also while library functions work.
// It may block, and the script may go on in another goroutine afterwards. Its error ends
// the script: neither pcall nor a coroutine can catch it, and Run returns it as it is.
func (m *Machine) SetInterrupt(every int, f func() error) {
	m.every, m.interrupt = max(every, 1), f
	if f == nil {
		m.every = math.MaxInt
	}
	m.steps = m.every
}

// SetMemoryLimit bounds what tables, strings and functions of the machine may take; 0 is no
// limit. What would exceed it fails with "not enough memory", which scripts can catch.
func (m *Machine) SetMemoryLimit(bytes int) {
	m.limit, m.measureAt = bytes, bytes
	if bytes <= 0 {
		m.limit, m.measureAt = 0, unlimitedMeasure
	}
}

// unlimitedMeasure is from where on a machine without a limit looks what is in use, each time
// that its memory may have doubled.
const unlimitedMeasure = 16 << 20

// Memory returns what the machine uses, with what it has left behind since it looked last.
func (m *Machine) Memory() int { return m.allocated }

// spend takes steps off the budget.
func (m *Machine) spend(n int) error {
	if m.steps -= n; m.steps >= 0 {
		return nil
	}
	return m.pause()
}

func (m *Machine) pause() error {
	if m.stopped != nil {
		return m.stopped // a library went on in spite of it
	}
	m.steps = m.every
	if m.interrupt != nil && m.depth > 0 { // and not while somebody fills tables between scripts
		if err := m.interrupt(); err != nil {
			m.stopped, m.steps = err, -1
			return err
		}
	}
	return nil
}

// charge counts memory that is about to be allocated.
func (m *Machine) charge(bytes int) error {
	if m.allocated += bytes; m.allocated <= m.measureAt {
		return nil
	}
	return m.measure(bytes)
}

// measure finds out how much of what was allocated is in use. The last bytes of it are
// not yet, and may be refused.
func (m *Machine) measure(bytes int) error {
	live, err := m.live()
	if err != nil {
		return err
	}
	m.allocated = live + bytes
	if m.limit == 0 {
		m.measureAt = max(unlimitedMeasure, 2*m.allocated)
		return nil
	}
	if m.allocated > m.limit {
		m.allocated = live
		m.measureAt = max(m.limit, live+m.limit/4)
		return errMemory
	}
	m.measureAt = max(m.limit, m.allocated+m.limit/4)
	return nil
}

// compileCheck returns the check for one chunk that a script compiles. No walk finds the chunk's tree, so the tree
// has to fit beside all that is in use.
func (m *Machine) compileCheck() func(bytes int) error {
	measured := false
	return func(bytes int) error {
		if m.limit > 0 && !measured && bytes > m.limit-m.allocated {
			measured = true
			if err := m.measure(0); err != nil {
				return err
			}
		}
		if m.limit > 0 && bytes > m.limit-m.allocated {
			return errMemory
		}
		return m.spend(meterStepBytes / statementBytes)
	}
}

const (
	stringBytes = 32   // strings up to this length are counted wherever they are
	walkPause   = 1024 // values between two looks at the interrupt
)

// walk adds up what can be reached.
type walk struct {
	mark    uint32
	bytes   int
	pending []Value
	seen    map[unsafe.Pointer]struct{} // longer strings
}

func (m *Machine) live() (int, error) {
	m.mark++
	w := walk{mark: m.mark, seen: map[unsafe.Pointer]struct{}{}}
	w.table(m.globals)
	w.table(m.stringMeta)
	for v := range m.kept {
		w.value(v)
	}
	w.thread(&m.main)
	for t := m.running; t != nil; t = t.resumer {
		w.thread(t)
	}
	for n := 1; len(w.pending) > 0; n++ {
		v := w.pending[len(w.pending)-1]
		w.pending = w.pending[:len(w.pending)-1]
		w.inside(v)
		if n%walkPause == 0 {
			if err := m.spend(walkPause); err != nil {
				return 0, err
			}
		}
	}
	return w.bytes, nil
}

// value counts a string, and notes anything else for later.
func (w *walk) value(v Value) {
	switch {
	case v.p == nil || v.isNumber() || v.p == unsafe.Pointer(&positionTag):
	case v.w == wordTable && (*Table)(v.p).mark == w.mark:
	case v.w&7 != 0:
		if v.w < wordTrue && v != Null {
			w.pending = append(w.pending, v)
		}
	case v.length() <= stringBytes:
		w.bytes += v.length()
	default:
		if _, ok := w.seen[v.p]; !ok {
			w.seen[v.p] = struct{}{}
			w.bytes += v.length()
		}
	}
}

func (w *walk) values(list []Value) {
	for _, v := range list {
		w.value(v)
	}
}

func (w *walk) table(t *Table) {
	if t != nil && t.mark != w.mark {
		w.value(t.Value())
	}
}

// inside counts an object and looks at what it refers to.
func (w *walk) inside(v Value) {
	switch v.w {
	case wordTable:
		t := (*Table)(v.p)
		if t.mark == w.mark {
			return
		}
		t.mark = w.mark
		w.bytes += tableBytes + cap(t.array)*valueBytes + cap(t.entries)*entryBytes
		w.table(t.meta)
		w.values(t.array)
		for i := range t.entries[:t.used] {
			w.value(t.entries[i].key)
			w.value(t.entries[i].value)
		}
	case wordFunction:
		f := (*function)(v.p)
		if f.mark == w.mark {
			return
		}
		f.mark = w.mark
		w.bytes += functionBytes + len(f.captured)*valueBytes
		if f.body.mark != w.mark {
			f.body.mark = w.mark
			w.bytes += f.body.bytes
		}
		w.table(f.globals)
		for i, c := range f.captured {
			if f.body.prototype.captures[i].variable.shared() {
				c = *(*shared)(c.p).at
			}
			w.value(c)
		}
	case wordGo:
		f := (*native)(v.p)
		if f.mark != w.mark {
			f.mark = w.mark
			w.bytes += int(unsafe.Sizeof(*f))
			w.table(f.globals)
			if f.wrapped != nil {
				w.thread(f.wrapped)
			}
		}
	case wordThread:
		w.thread((*thread)(v.p))
	case wordUserdata:
		u := (*userdata)(v.p)
		w.table(u.meta)
	}
}

func (w *walk) thread(t *thread) {
	if t.mark == w.mark {
		return
	}
	t.mark = w.mark
	w.bytes += len(t.stack) * valueBytes
	w.table(t.globals)
	for c := t.base.next; c != nil; c = c.next {
		w.bytes += callBytes
	}
	for c := t.frame; c != nil; c = c.prev {
		if c.function != nil {
			w.value(Value{unsafe.Pointer(c.function), wordFunction})
		}
	}
	w.values(t.stack[:min(t.frame.end(), len(t.stack))])
}
