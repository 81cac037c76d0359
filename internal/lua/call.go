package lua

import (
	"fmt"
	"math"
)

// Call is one call of a function. A function written in Go gets it to read its arguments,
// give its results, and call others; it is only valid until that function returns.
//
// Calls lie in a list and are used again, and arguments and results lie on the stack of the
// thread, so that calling allocates nothing.
type Call struct {
	thread   *thread
	function *function // nil if it is written in Go
	native   *native
	pc       int // the next instruction
	base     int // the first register, or argument
	n        int // arguments
	top      int // written in Go: the end of the results, which begin behind the arguments
	at       int // where the caller wants the results
	want     int // and how many; -1 is all
	tails    int // calls that ended by calling this one
	level    int
	entry    bool // run returns when this call does
	prev     *Call
	next     *Call // may have ended
}

// end is the end of what the call uses of the stack.
func (c *Call) end() int {
	if c.function != nil {
		return c.base + c.function.body.size
	}
	return c.top
}

// Machine returns the machine that runs the function.
func (c *Call) Machine() *Machine { return c.thread.machine }

// N returns the number of arguments.
func (c *Call) N() int { return c.n }

// Arg returns an argument, counted from 1. Behind the last it is nil.
func (c *Call) Arg(i int) Value {
	if uint(i-1) < uint(c.n) {
		return c.thread.stack[c.base+i-1]
	}
	return Nil
}

// Push appends a result.
func (c *Call) Push(v Value) {
	t := c.thread
	if c.top >= len(t.stack) {
		t.grow(c.top)
	}
	if v.isString() {
		t.machine.allocated += v.length()
	}
	t.stack[c.top] = v
	c.top++
}

// Return appends results.
func (c *Call) Return(v ...Value) {
	for _, v := range v {
		c.Push(v)
	}
}

// Call calls a function. The results are borrowed until the next call or result.
func (c *Call) Call(f Value, args ...Value) ([]Value, error) {
	t, at := c.thread, c.top
	n, err := t.callWith(at, f, args, -1)
	if err != nil {
		return nil, err
	}
	return t.stack[at : at+n], nil
}

// CallOne calls a function and returns its first result, or nil.
func (c *Call) CallOne(f Value, args ...Value) (Value, error) {
	t, at := c.thread, c.top
	if _, err := t.callWith(at, f, args, 1); err != nil {
		return Nil, err
	}
	return t.stack[at], nil
}

// callWith puts a function and its arguments on the stack and calls it.
func (t *thread) callWith(at int, f Value, args []Value, want int) (int, error) {
	if at+len(args)+1+windowSize > len(t.stack) {
		if err := t.room(at + len(args) + 1); err != nil {
			return 0, t.thrown(err)
		}
	}
	t.stack[at] = f
	copy(t.stack[at+1:], args)
	return t.call(at, len(args), want)
}

// Index returns v[k] with metamethods.
func (c *Call) Index(v, k Value) (Value, error) { return c.thread.index(v, k, -1) }

// Less returns a < b with metamethods.
func (c *Call) Less(a, b Value) (bool, error) { return c.thread.less(a, b) }

// Steps spends steps of the machine's budget. Functions whose work grows with their
// arguments call it on the way.
func (c *Call) Steps(n int) error { return c.thread.machine.spend(n) }

// Reserve is called before something large is made.
func (c *Call) Reserve(bytes int) error {
	if bytes < 0 || bytes > lengthMax {
		return errMemory
	}
	return c.thread.machine.charge(bytes)
}

// Errorf returns an error that says where the function was called.
func (c *Call) Errorf(format string, a ...any) error {
	return &Error{Value: String(c.prev.position() + fmt.Sprintf(format, a...))}
}

// ArgError returns an error about an argument.
func (c *Call) ArgError(i int, message string) error {
	kind, name := c.called()
	if kind == "method" {
		if i--; i == 0 {
			return c.Errorf("calling '%s' on bad self (%s)", name, message)
		}
	}
	if name == "" {
		name = "?"
	}
	return c.Errorf("bad argument #%d to '%s' (%s)", i, name, message)
}

// TypeError returns an error about the type of an argument.
func (c *Call) TypeError(i int, expected string) error {
	got := "no value"
	if i <= c.n {
		got = c.Arg(i).TypeName()
	}
	return c.ArgError(i, fmt.Sprintf("%s expected, got %s", expected, got))
}

// CheckAny fails if there is no such argument, not even nil.
func (c *Call) CheckAny(i int) error {
	if i > c.n {
		return c.ArgError(i, "value expected")
	}
	return nil
}

// CheckNumber returns an argument that has to be a number, or a string that looks like one.
func (c *Call) CheckNumber(i int) (float64, error) {
	c.thread.machine.weigh(c.Arg(i))
	if f, ok := c.Arg(i).ToNumber(); ok {
		return f, nil
	}
	return 0, c.TypeError(i, "number")
}

// CheckInt is CheckNumber without what follows the point.
func (c *Call) CheckInt(i int) (int, error) {
	f, err := c.CheckNumber(i)
	return truncate(f), err
}

// truncate converts as C does on x86-64, where the smallest integer stands for all that is
// out of range.
func truncate(f float64) int {
	if f >= -1<<63 && f < 1<<63 {
		return int(f)
	}
	return math.MinInt
}

// CheckString returns an argument that has to be a string or a number.
func (c *Call) CheckString(i int) (string, error) {
	if s, ok := c.Arg(i).ToString(); ok {
		return s, nil
	}
	return "", c.TypeError(i, "string")
}

// CheckTable returns an argument that has to be a table.
func (c *Call) CheckTable(i int) (*Table, error) {
	if t := c.Arg(i).Table(); t != nil {
		return t, nil
	}
	return nil, c.TypeError(i, "table")
}

// OptInt is CheckInt for an argument that may be left out or nil.
func (c *Call) OptInt(i, d int) (int, error) {
	if c.Arg(i).IsNil() {
		return d, nil
	}
	return c.CheckInt(i)
}

// OptString is CheckString for an argument that may be left out or nil.
func (c *Call) OptString(i int, d string) (string, error) {
	if c.Arg(i).IsNil() {
		return d, nil
	}
	return c.CheckString(i)
}
