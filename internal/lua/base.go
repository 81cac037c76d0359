package lua

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unsafe"
)

// The functions that every script finds among its globals.

// unpackMax is how many values a function of C may have on its stack.
const unpackMax = 8000

func (m *Machine) openBase() {
	for _, f := range []struct {
		name string
		run  GoFunction
	}{
		{"assert", baseAssert},
		{"collectgarbage", baseCollectGarbage},
		{"error", baseError},
		{"gcinfo", baseGCInfo},
		{"getfenv", baseGetfenv},
		{"getmetatable", baseGetMetatable},
		{"ipairs", baseIpairs},
		{"load", baseLoad},
		{"loadstring", baseLoadString},
		{"newproxy", baseNewProxy},
		{"next", baseNext},
		{"pairs", basePairs},
		{"pcall", basePcall},
		{"rawequal", baseRawEqual},
		{"rawget", baseRawGet},
		{"rawset", baseRawSet},
		{"select", baseSelect},
		{"setfenv", baseSetfenv},
		{"setmetatable", baseSetMetatable},
		{"tonumber", baseToNumber},
		{"tostring", baseToString},
		{"type", baseType},
		{"unpack", baseUnpack},
		{"xpcall", baseXpcall},
	} {
		m.define(m.globals, f.name, m.Function(f.name, f.run))
	}
	m.define(m.globals, "_G", m.globals.Value())
	m.define(m.globals, "_VERSION", String("Lua 5.1"))
	m.iterate = m.globals.GetStr("next").p
	m.iterateList = m.Function("ipairs", iterateList).p
	m.openCoroutine()
}

// define sets a field of a library, for which there is always memory.
func (m *Machine) define(t *Table, name string, v Value) {
	if err := m.SetStr(t, name, v); err != nil {
		panic(err)
	}
}

func baseAssert(c *Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	if !c.Arg(1).Truth() {
		message, err := c.OptString(2, "assertion failed!")
		if err != nil {
			return err
		}
		return c.Errorf("%s", message)
	}
	c.Return(c.thread.stack[c.base : c.base+c.n]...)
	return nil
}

func baseCollectGarbage(c *Call) error {
	option, err := c.OptString(1, "collect")
	if err != nil {
		return err
	}
	if _, err := c.OptInt(2, 0); err != nil {
		return err
	}
	m := c.Machine()
	switch option {
	case "count":
		c.Push(number(float64(m.allocated) / 1024))
	case "collect", "step":
		if err := m.measure(0); err != nil {
			return err
		}
		if option == "step" {
			c.Push(Bool(true))
		} else {
			c.Push(number(0))
		}
	case "stop", "restart":
		c.Push(number(0))
	case "setpause", "setstepmul":
		c.Push(number(200))
	default:
		return c.ArgError(1, fmt.Sprintf("invalid option '%s'", option))
	}
	return nil
}

func baseGCInfo(c *Call) error {
	c.Push(number(float64(c.Machine().allocated / 1024)))
	return nil
}

func baseError(c *Call) error {
	level, err := c.OptInt(2, 1)
	if err != nil {
		return err
	}
	v := c.Arg(1)
	if s, ok := v.ToString(); ok && level > 0 {
		if caller, _ := c.callerAt(level); caller != nil {
			v = String(caller.position() + s)
		}
	}
	return &Error{Value: v}
}

// callerAt finds who called whom: 0 is the running function, 1 its caller. The call is nil but ok
// true where it has ended by calling another function.
func (c *Call) callerAt(n int) (caller *Call, ok bool) {
	base := &c.thread.base
	for ; n > 0 && c != base; c = c.prev {
		n--
		if c.function != nil {
			n -= c.tails
		}
	}
	if n < 0 {
		return nil, true
	}
	if c == base {
		return nil, false
	}
	return c, true
}

// environment finds the function that an argument of getfenv or setfenv means: itself, or
// who runs at that level.
func environment(c *Call, level int) (Value, error) {
	if v := c.Arg(1); v.isFunction() {
		return v, nil
	}
	if level < 0 {
		return Nil, c.ArgError(1, "level must be non-negative")
	}
	caller, ok := c.callerAt(level)
	switch {
	case !ok:
		return Nil, c.ArgError(1, "invalid level")
	case caller == nil:
		return Nil, c.Errorf("no function environment for tail call at level %d", level)
	case caller.function == nil:
		return Value{unsafe.Pointer(caller.native), wordGo}, nil
	}
	return Value{unsafe.Pointer(caller.function), wordFunction}, nil
}

func baseGetfenv(c *Call) error {
	level := 1
	if !c.Arg(1).isFunction() {
		var err error
		if level, err = c.OptInt(1, 1); err != nil {
			return err
		}
	}
	f, err := environment(c, level)
	if err != nil {
		return err
	}
	if f.w == wordFunction {
		c.Push((*function)(f.p).globals.Value())
	} else {
		c.Push(c.thread.globals.Value())
	}
	return nil
}

func baseSetfenv(c *Call) error {
	globals, err := c.CheckTable(2)
	if err != nil {
		return err
	}
	level := 1
	if !c.Arg(1).isFunction() {
		if level, err = c.CheckInt(1); err != nil {
			return err
		}
	}
	f, err := environment(c, level)
	if err != nil {
		return err
	}
	if level == 0 {
		c.thread.globals = globals
		return nil
	}
	if f.w != wordFunction {
		return c.Errorf("'setfenv' cannot change environment of given object")
	}
	(*function)(f.p).globals = globals
	c.Push(f)
	return nil
}

func baseGetMetatable(c *Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	meta := c.Machine().metatable(c.Arg(1))
	if meta == nil {
		c.Push(Nil)
		return nil
	}
	if shown := meta.GetStr("__metatable"); !shown.IsNil() {
		c.Push(shown)
		return nil
	}
	c.Push(meta.Value())
	return nil
}

func baseSetMetatable(c *Call) error {
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	meta := c.Arg(2)
	if c.N() < 2 || !meta.IsNil() && meta.Table() == nil {
		return c.ArgError(2, "nil or table expected")
	}
	if t.meta != nil && !t.meta.GetStr("__metatable").IsNil() {
		return c.Errorf("cannot change a protected metatable")
	}
	if t.readOnly {
		return errReadOnly
	}
	t.meta = meta.Table()
	c.Push(c.Arg(1))
	return nil
}

func baseNewProxy(c *Call) error {
	u := &userdata{}
	switch v := c.Arg(1); {
	case !v.Truth():
	case v.Bool():
		u.meta = c.Machine().NewTable(0, 0)
	case v.Kind() == KindUserdata && v != Null && (*userdata)(v.p).meta != nil:
		u.meta = (*userdata)(v.p).meta
	default:
		return c.ArgError(1, "boolean or proxy expected")
	}
	if err := c.Reserve(int(unsafe.Sizeof(*u))); err != nil {
		return err
	}
	c.Push(Value{unsafe.Pointer(u), wordUserdata})
	return nil
}

func baseNext(c *Call) error {
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	c.Machine().weigh(c.Arg(2))
	key, value, ok, err := t.Next(c.Arg(2))
	if err != nil {
		return err
	}
	c.Push(key)
	if ok {
		c.Push(value)
	}
	return nil
}

func basePairs(c *Call) error {
	if _, err := c.CheckTable(1); err != nil {
		return err
	}
	m := c.Machine()
	c.Return(Value{m.iterate, wordGo}, c.Arg(1), Nil)
	return nil
}

func baseIpairs(c *Call) error {
	if _, err := c.CheckTable(1); err != nil {
		return err
	}
	c.Return(Value{c.Machine().iterateList, wordGo}, c.Arg(1), number(0))
	return nil
}

// iterateList is what ipairs returns. Loops know it and do the same themselves.
func iterateList(c *Call) error {
	i, err := c.CheckInt(2)
	if err != nil {
		return err
	}
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	if v := t.GetInt(i + 1); !v.IsNil() {
		c.Return(number(float64(i+1)), v)
	}
	return nil
}

// caught returns what a function returns that catches errors: false and the error. It does
// not catch the end of the script.
func (c *Call) caught(err error) error {
	if stopped := c.Machine().stopped; stopped != nil {
		return stopped
	}
	c.top = c.base + c.n
	c.Return(Bool(false), thrownValue(err))
	return nil
}

func thrownValue(err error) Value {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Value
	}
	return String(err.Error())
}

func basePcall(c *Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	c.Push(Bool(true))
	t, at := c.thread, c.top
	if err := t.room(at + c.n); err != nil {
		return err
	}
	copy(t.stack[at:], t.stack[c.base:c.base+c.n])
	n, err := t.call(at, c.n-1, -1)
	if err != nil {
		return c.caught(err)
	}
	c.top = at + n
	return nil
}

func baseXpcall(c *Call) error {
	if err := c.CheckAny(2); err != nil {
		return err
	}
	c.Push(Bool(true))
	results, err := c.Call(c.Arg(1))
	if err == nil {
		c.top += len(results) // where they are already
		return nil
	}
	if c.Machine().stopped != nil {
		return err
	}
	message := String("error in error handling")
	if handler := c.Arg(2); handler.isFunction() {
		if v, err := c.CallOne(handler, thrownValue(err)); err == nil {
			message = v
		}
	}
	return c.caught(&Error{Value: message})
}

func baseRawEqual(c *Call) error {
	if err := c.CheckAny(2); err != nil {
		return err
	}
	c.Machine().weigh(c.Arg(2))
	c.Push(Bool(Equal(c.Arg(1), c.Arg(2))))
	return nil
}

func baseRawGet(c *Call) error {
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	if err := c.CheckAny(2); err != nil {
		return err
	}
	c.Machine().weigh(c.Arg(2))
	c.Push(t.Get(c.Arg(2)))
	return nil
}

func baseRawSet(c *Call) error {
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	if err := c.CheckAny(3); err != nil {
		return err
	}
	c.Machine().weigh(c.Arg(2))
	if err := c.Machine().Set(t, c.Arg(2), c.Arg(3)); err != nil {
		return err
	}
	c.Push(c.Arg(1))
	return nil
}

func baseSelect(c *Call) error {
	if v := c.Arg(1); v.isString() && strings.HasPrefix(v.Str(), "#") {
		c.Push(number(float64(c.n - 1)))
		return nil
	}
	i, err := c.CheckInt(1)
	if err != nil {
		return err
	}
	if i < 0 {
		i += c.n
	}
	if i < 1 {
		return c.ArgError(1, "index out of range")
	}
	c.Return(c.thread.stack[c.base+min(i, c.n) : c.base+c.n]...)
	return nil
}

func baseToNumber(c *Call) error {
	base, err := c.OptInt(2, 10)
	if err != nil {
		return err
	}
	c.Machine().weigh(c.Arg(1))
	if base == 10 {
		if err := c.CheckAny(1); err != nil {
			return err
		}
		if f, ok := c.Arg(1).ToNumber(); ok {
			c.Push(Number(f))
		} else {
			c.Push(Nil)
		}
		return nil
	}
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	if base < 2 || base > 36 {
		return c.ArgError(2, "base out of range")
	}
	if n, ok := parseInBase(s, uint64(base)); ok {
		c.Push(number(float64(n)))
	} else {
		c.Push(Nil)
	}
	return nil
}

// parseInBase reads what C's strtoul does, with space around it. Negative numbers wrap.
func parseInBase(s string, base uint64) (uint64, bool) {
	s, _, _ = strings.Cut(s, "\x00")
	s = strings.Trim(s, " \t\n\v\f\r")
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		s = s[2:]
	}
	var n uint64
	overflow := false
	for i := range len(s) {
		d := base
		switch c := s[i] | 0x20; {
		case isDigit(s[i]):
			d = uint64(s[i] - '0')
		case c >= 'a' && c <= 'z':
			d = uint64(c-'a') + 10
		}
		if d >= base {
			return 0, false
		}
		if n > (math.MaxUint64-d)/base {
			overflow = true
		}
		n = n*base + d
	}
	switch {
	case s == "":
		return 0, false
	case overflow:
		return math.MaxUint64, true
	case negative:
		n = -n
	}
	return n, true
}

func baseToString(c *Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	v := c.Arg(1)
	if meta := c.Machine().metatable(v); meta != nil {
		if handler := meta.GetStr("__tostring"); !handler.IsNil() {
			s, err := c.CallOne(handler, v)
			c.Push(s)
			return err
		}
	}
	switch v.Kind() {
	case KindNil:
		v = String("nil")
	case KindBool:
		v = String(fmt.Sprint(v.Bool()))
	case KindNumber:
		s, _ := v.ToString()
		v = String(s)
	case KindString:
	default:
		address := "(nil)"
		if p := v.Pointer(); p != 0 {
			address = fmt.Sprintf("%#x", p)
		}
		v = String(v.TypeName() + ": " + address)
	}
	c.Push(v)
	return nil
}

// typeNames are the results of the function type.
var typeNames = func() (names [len(kindNames)]Value) {
	for i, name := range kindNames {
		names[i] = String(name)
	}
	return names
}()

func baseType(c *Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	c.Push(typeNames[c.Arg(1).Kind()])
	return nil
}

func baseUnpack(c *Call) error {
	t, err := c.CheckTable(1)
	if err != nil {
		return err
	}
	from, err := c.OptInt(2, 1)
	if err != nil {
		return err
	}
	to := 0
	if c.Arg(3).IsNil() {
		to = t.Len()
	} else if to, err = c.CheckInt(3); err != nil {
		return err
	}
	if from > to {
		return nil
	}
	if n := to - from + 1; n <= 0 || n > unpackMax-c.n {
		return c.Errorf("too many results to unpack")
	}
	for i := from; i <= to; i++ {
		c.Push(t.GetInt(i))
	}
	return c.Machine().spend((to - from) / 16) // as for arguments
}

func baseLoadString(c *Call) error {
	source, err := c.CheckString(1)
	if err != nil {
		return err
	}
	name, err := c.OptString(2, source)
	if err != nil {
		return err
	}
	return c.load(source, name)
}

func baseLoad(c *Call) error {
	reader := c.Arg(1)
	if !reader.isFunction() {
		return c.TypeError(1, "function")
	}
	name, err := c.OptString(2, "=(load)")
	if err != nil {
		return err
	}
	var source []byte
	for {
		piece, err := c.CallOne(reader)
		if err == nil {
			err = c.Reserve(len(source))
		}
		if err == nil && !piece.IsNil() && !isText(piece) {
			err = c.Errorf("reader function must return a string")
		}
		if err != nil {
			return c.refused(err)
		}
		s, _ := piece.ToString()
		if s == "" {
			return c.load(string(source), name)
		}
		source = append(source, s...)
	}
}

// load returns a chunk as a function, or nil and what is wrong with it.
func (c *Call) load(source, name string) error {
	m := c.Machine()
	err := c.Steps(len(source) / 8)
	var p *Program
	if err == nil {
		p, err = Compile(source, name, m.compileCheck())
	}
	if err == nil {
		err = m.charge(0) // earlier chunks were counted when they were loaded, where nothing can be refused
	}
	if err != nil {
		return c.refused(err)
	}
	c.Push(m.load(p, c.thread.globals))
	return nil
}

func (c *Call) refused(err error) error {
	if stopped := c.Machine().stopped; stopped != nil {
		return stopped
	}
	c.Return(Nil, thrownValue(err))
	return nil
}
