package lua

import (
	"math"
	"strings"
	"unsafe"
)

// Machine is one state of Lua: globals, the stack of the running script, and what it may
// still spend. It runs one script after the other.
//
// Not safe for concurrent use, but the goroutine that uses it may change, also in the
// middle of a script: see SetInterrupt.
type Machine struct {
	globals    *Table
	stringMeta *Table
	kept       map[Value]struct{} // see Keep. A Table would hold on to the keys that it has lost.

	main    thread
	running *thread
	depth   int // calls of run inside one another, see nestedMax

	iterate     unsafe.Pointer // the functions next, and the iterator of ipairs: loops know them
	iterateList unsafe.Pointer

	scratch [512]byte // where short strings are put together

	budget
}

// function is a closure of a function written in Lua.
type function struct {
	body    *body
	globals *Table

	// captured has for each capture of the prototype its value, or, if the variable is
	// assigned to somewhere, a pointer to a shared variable.
	captured []Value

	mark uint32
}

// body is the part of a prototype that a machine has for itself.
type body struct {
	code      []instruction // a copy, which remembers where fields were found
	constants []Value
	inner     []*body
	params    int
	size      int
	vararg    bool
	prototype *prototype
	bytes     int // with all that is inside
	mark      uint32
}

// native is a function written in Go.
type native struct {
	name    string
	run     GoFunction
	globals *Table
	wrapped *thread // of what coroutine.wrap returns
	mark    uint32
}

// GoFunction is a function of a library. An error that is no *Error is thrown as its text.
type GoFunction func(c *Call) error

// New returns a machine that has the base library and coroutines.
func New() *Machine {
	m := &Machine{}
	m.steps, m.every, m.measureAt = math.MaxInt, math.MaxInt, unlimitedMeasure
	m.globals = m.NewTable(0, 64)
	m.main.prepare(m, m.globals)
	m.running, m.main.status = &m.main, statusRunning
	m.openBase()
	return m
}

// Globals returns the table of global variables.
func (m *Machine) Globals() *Table { return m.globals }

// SetStringMeta gives all strings a metatable.
func (m *Machine) SetStringMeta(meta *Table) { m.stringMeta = meta }

// NewTable returns a table with room for elements of either kind. It is counted even if
// that exceeds the limit, which is then noticed by whatever comes next. Whoever takes the
// sizes from a script calls Reserve before.
func (m *Machine) NewTable(array, hash int) *Table {
	array, hash = min(max(array, 0), sizeMax), roundUp(min(hash, sizeMax))
	m.allocated += tableBytes + array*valueBytes + hash*entryBytes
	return newTable(array, hash)
}

// Function returns a function written in Go as a value. The name is for people who debug.
func (m *Machine) Function(name string, f GoFunction) Value {
	m.allocated += int(unsafe.Sizeof(native{}))
	return Value{unsafe.Pointer(&native{name: name, run: f, globals: m.globals}), wordGo}
}

// Load returns the chunk as a function with the machine's globals. It can be run any number
// of times.
func (m *Machine) Load(p *Program) Value { return m.load(p, m.globals) }

func (m *Machine) load(p *Program, globals *Table) Value {
	f := &function{body: m.instantiate(p.main), globals: globals}
	return Value{unsafe.Pointer(f), wordFunction}
}

func (m *Machine) instantiate(p *prototype) *body {
	b := &body{code: make([]instruction, len(p.code)), constants: p.constants, params: p.params, size: p.size,
		vararg: p.vararg, prototype: p}
	copy(b.code, p.code)
	b.bytes = int(unsafe.Sizeof(*b)) + len(p.code)*instructionBytes + p.bytes()
	m.allocated += b.bytes
	if len(p.inner) > 0 {
		b.inner = make([]*body, len(p.inner))
		for i, inner := range p.inner {
			b.inner[i] = m.instantiate(inner)
			b.bytes += b.inner[i].bytes
		}
	}
	return b
}

// Run calls a function. The results are borrowed until the machine runs something else.
//
// The error is an *Error if the script threw one, or else what the function of
// SetInterrupt returned.
func (m *Machine) Run(f Value, args ...Value) ([]Value, error) {
	t := &m.main
	if t.frame != &t.base {
		return nil, &Error{Value: String("the machine is running already")}
	}
	t.globals = m.globals
	if err := t.room(len(args) + 1); err != nil {
		return nil, t.thrown(err)
	}
	t.stack[0] = f
	copy(t.stack[1:], args)
	n, err := t.call(0, len(args), -1)
	t.tidy(n)
	if stopped := m.stopped; stopped != nil {
		m.stopped, m.steps = nil, m.every
		return nil, stopped
	}
	if err != nil {
		return nil, err
	}
	return t.stack[:n], nil
}

// Error is what a script threw: any value, a string as a rule.
type Error struct {
	Value Value

	// Source and Line are where the innermost function written in Lua was.
	Source string
	Line   int
}

func (e *Error) Error() string {
	if s, ok := e.Value.ToString(); ok {
		return strings.ToValidUTF8(s, "\uFFFD")
	}
	return "(error object is a " + e.Value.TypeName() + " value)"
}
