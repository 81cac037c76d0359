package lua

import (
	"math"
	"unsafe"
)

// What operators do when their operands are not what they usually are: strings are
// converted, metamethods called, and errors say what was wrong with which operand.

// event is what a metatable can have a handler for.
type event uint8

const (
	eventIndex event = iota
	eventNewIndex
	eventCall
	eventAdd // in the order of the operators
	eventSub
	eventMul
	eventDiv
	eventMod
	eventPow
	eventNegate
	eventLength
	eventConcat
	eventEqual
	eventLess
	eventLessEqual
)

var eventKeys = [...]Value{String("__index"), String("__newindex"), String("__call"), String("__add"), String("__sub"),
	String("__mul"), String("__div"), String("__mod"), String("__pow"), String("__unm"), String("__len"),
	String("__concat"), String("__eq"), String("__lt"), String("__le")}

// loopMax bounds chains of __index and the like.
const loopMax = 100

// handler returns what a metatable has for an event. It is remembered if that is nothing.
func (t *Table) handler(e event) Value {
	if t == nil || t.absent&(1<<e) != 0 {
		return Nil
	}
	if i := t.findString(eventKeys[e]); i >= 0 {
		if v := t.entries[i].value; !v.IsNil() {
			return v
		}
	}
	t.absent |= 1 << e
	return Nil
}

// metatable returns the metatable of any value.
func (m *Machine) metatable(v Value) *Table {
	switch v.Kind() {
	case KindTable:
		return (*Table)(v.p).meta
	case KindString:
		return m.stringMeta
	case KindUserdata:
		if v != Null {
			return (*userdata)(v.p).meta
		}
	}
	return nil
}

func (m *Machine) handler(v Value, e event) Value { return m.metatable(v).handler(e) }

// invoke calls a handler above everything that the running function uses.
func (t *thread) invoke(f Value, args ...Value) (Value, error) {
	at := t.frame.end()
	if _, err := t.callWith(at, f, args, 1); err != nil {
		return Nil, err
	}
	return t.stack[at], nil
}

// weigh spends steps for strings that take long to hash, compare, parse or copy.
func (m *Machine) weigh(v Value) {
	if v.isString() {
		m.steps -= v.length() >> 12
	}
}

// index returns v[k]. The register is where v lies, for messages.
func (t *thread) index(v, k Value, register int) (Value, error) {
	t.machine.weigh(k)
	for range loopMax {
		var handler Value
		if table := v.Table(); table != nil {
			if found := table.Get(k); !found.IsNil() {
				return found, nil
			}
			if handler = table.meta.handler(eventIndex); handler.IsNil() {
				return Nil, nil
			}
		} else if handler = t.machine.handler(v, eventIndex); handler.IsNil() {
			return Nil, t.typeFault("index", v, register)
		}
		if handler.isFunction() {
			return t.invoke(handler, v, k)
		}
		v, register = handler, -1
	}
	return Nil, t.fault("loop in gettable")
}

// setIndex does v[k] = value.
func (t *thread) setIndex(v, k, value Value, register int) error {
	t.machine.weigh(k)
	for range loopMax {
		var handler Value
		if table := v.Table(); table != nil {
			if !table.readOnly && table.meta != nil && table.Get(k).IsNil() {
				handler = table.meta.handler(eventNewIndex)
			}
			if handler.IsNil() {
				if err := t.machine.Set(table, k, value); err != nil {
					return t.failed(err)
				}
				return nil
			}
		} else if handler = t.machine.handler(v, eventNewIndex); handler.IsNil() {
			return t.typeFault("index", v, register)
		}
		if handler.isFunction() {
			_, err := t.invoke(handler, v, k, value)
			return err
		}
		v, register = handler, -1
	}
	return t.fault("loop in settable")
}

// arithmetic computes what the parser and the slow way need; run has the fast ones.
func arithmetic(o operator, a, b float64) float64 {
	switch o {
	case operatorAdd:
		return a + b
	case operatorSub:
		return a - b
	case operatorMul:
		return a * b
	case operatorDiv:
		return a / b
	case operatorMod:
		return modulo(a, b)
	}
	return power(a, b)
}

// modulo is defined in this way by the manual, with all that it means for infinity.
func modulo(a, b float64) float64 {
	return a - float64(math.Floor(a/b)*b) // converted, so that the product is rounded on every processor
}

func power(a, b float64) float64 {
	if b == 2 {
		return a * a
	}
	return math.Pow(a, b)
}

// calculate is arithmetic for any two values, which lie in these registers.
func (t *thread) calculate(o operator, a, b Value, registerA, registerB int) (Value, error) {
	t.machine.weigh(a)
	t.machine.weigh(b)
	x, okA := a.ToNumber()
	y, okB := b.ToNumber()
	if okA && okB {
		return number(arithmetic(o, x, y)), nil
	}
	if handler, ok := t.binaryHandler(eventAdd+event(o-operatorAdd), a, b); ok {
		return t.invoke(handler, a, b)
	}
	if !okA {
		return Nil, t.typeFault("perform arithmetic on", a, registerA)
	}
	return Nil, t.typeFault("perform arithmetic on", b, registerB)
}

// binaryHandler looks for a handler of either operand.
func (t *thread) binaryHandler(e event, a, b Value) (Value, bool) {
	handler := t.machine.handler(a, e)
	if handler.IsNil() {
		handler = t.machine.handler(b, e)
	}
	return handler, !handler.IsNil()
}

func (t *thread) negate(v Value, register int) (Value, error) {
	t.machine.weigh(v)
	if f, ok := v.ToNumber(); ok {
		return number(-f), nil
	}
	if handler := t.machine.handler(v, eventNegate); !handler.IsNil() {
		return t.invoke(handler, v, v)
	}
	return Nil, t.typeFault("perform arithmetic on", v, register)
}

// length is #v. Tables have no handler for it in Lua 5.1.
func (t *thread) length(v Value, register int) (Value, error) {
	if table := v.Table(); table != nil {
		return number(float64(table.Len())), nil
	}
	if v.isString() {
		return number(float64(v.length())), nil
	}
	if handler := t.machine.handler(v, eventLength); !handler.IsNil() {
		return t.invoke(handler, v)
	}
	return Nil, t.typeFault("get length of", v, register)
}

// equal compares with metamethods, which both have to have in common.
func (t *thread) equal(a, b Value) (bool, error) {
	t.machine.weigh(a)
	if Equal(a, b) {
		return true, nil
	}
	if a.w != b.w || a.w != wordTable && a.w != wordUserdata || a.isNumber() || b.isNumber() {
		return false, nil
	}
	handler := t.machine.handler(a, eventEqual)
	if handler.IsNil() || !Equal(handler, t.machine.handler(b, eventEqual)) {
		return false, nil
	}
	v, err := t.invoke(handler, a, b)
	return v.Truth(), err
}

func (t *thread) less(a, b Value) (bool, error) {
	if a.isNumber() && b.isNumber() {
		return a.Num() < b.Num(), nil
	}
	if a.isString() && b.isString() {
		t.machine.weigh(a)
		return a.Str() < b.Str(), nil
	}
	result, ok, err := t.order(eventLess, a, b)
	if !ok {
		return false, t.incomparable(a, b)
	}
	return result, err
}

func (t *thread) lessEqual(a, b Value) (bool, error) {
	if a.isNumber() && b.isNumber() {
		return a.Num() <= b.Num(), nil
	}
	if a.isString() && b.isString() {
		t.machine.weigh(a)
		return a.Str() <= b.Str(), nil
	}
	result, ok, err := t.order(eventLessEqual, a, b)
	if !ok {
		result, ok, err = t.order(eventLess, b, a)
		result = !result
	}
	if !ok {
		return false, t.incomparable(a, b)
	}
	return result, err
}

// order asks the handler that two values have in common. ok is false if there is none.
func (t *thread) order(e event, a, b Value) (result, ok bool, err error) {
	if a.Kind() != b.Kind() {
		return false, false, nil
	}
	handler := t.machine.handler(a, e)
	if handler.IsNil() || !Equal(handler, t.machine.handler(b, e)) {
		return false, false, nil
	}
	v, err := t.invoke(handler, a, b)
	return v.Truth(), true, err
}

func (t *thread) incomparable(a, b Value) error {
	if a.Kind() == b.Kind() {
		return t.fault("attempt to compare two %s values", a.TypeName())
	}
	return t.fault("attempt to compare %s with %s", a.TypeName(), b.TypeName())
}

// concat joins the values in a row of registers, from the right to the left as long as
// there are metamethods to ask.
func (t *thread) concat(first, last int) (Value, error) {
	base := t.frame.base
	result := t.stack[base+last]
	for last > first {
		row := t.stack[base+first : base+last]
		n := len(row)
		if isText(result) {
			for n > 0 && isText(row[n-1]) {
				n--
			}
		}
		if n < len(row) {
			v, err := t.machine.join(row[n:], result)
			if err != nil {
				return Nil, t.thrown(err)
			}
			result, last = v, first+n
			continue
		}
		left := row[n-1]
		handler, ok := t.binaryHandler(eventConcat, left, result)
		if !ok {
			if isText(left) {
				return Nil, t.typeFault("concatenate", result, last)
			}
			return Nil, t.typeFault("concatenate", left, last-1)
		}
		v, err := t.invoke(handler, left, result)
		if err != nil {
			return Nil, err
		}
		result, last = v, last-1
	}
	return result, nil
}

func isText(v Value) bool { return v.isNumber() || v.isString() }

const numberMax = 24 // bytes that a number takes as text

// join makes one string of strings and numbers.
func (m *Machine) join(row []Value, last Value) (Value, error) {
	size := numberMax
	if last.isString() {
		size = last.length()
	}
	for _, v := range row {
		if v.isString() {
			size += v.length()
		} else {
			size += numberMax
		}
	}
	if size > lengthMax {
		return Nil, errMemory
	}
	if err := m.charge(size); err != nil {
		return Nil, err
	}
	m.steps -= size >> 12
	text := m.scratch[:0]
	if size > len(m.scratch) {
		text = make([]byte, 0, size)
	}
	for _, v := range row {
		text = appendText(text, v)
	}
	text = appendText(text, last)
	if size > len(m.scratch) {
		return String(unsafe.String(unsafe.SliceData(text), len(text))), nil
	}
	return Bytes(text), nil
}

func appendText(text []byte, v Value) []byte {
	if v.isNumber() {
		return appendNumber(text, v.Num())
	}
	return append(text, v.Str()...)
}

// field is index for a key that a constant names. The instruction remembers where it was.
func (t *thread) field(v, key Value, register int, i *instruction) (Value, error) {
	if v.w == wordTable {
		table := (*Table)(v.p)
		if e := table.findString(key); e >= 0 {
			if found := table.entries[e].value; !found.IsNil() {
				i.remember(e)
				return found, nil
			}
		}
		if table.meta == nil {
			return Nil, nil
		}
	}
	return t.index(v, key, register)
}

// setField is setIndex for a key that a constant names.
func (t *thread) setField(v, key, value Value, register int, i *instruction) error {
	if v.w == wordTable {
		table := (*Table)(v.p)
		if table.readOnly {
			return t.failed(errReadOnly)
		}
		e := table.findString(key)
		if e >= 0 && !table.entries[e].value.IsNil() {
			table.entries[e].value = value
			i.remember(e)
			return nil
		}
		if e < 0 && table.meta == nil {
			if err := t.machine.insert(table, key, value); err != nil {
				return t.failed(err)
			}
			return nil
		}
	}
	return t.setIndex(v, key, value, register)
}

// compareK compares with a constant what is no number.
func (t *thread) compareK(op opcode, v, constant Value) (bool, error) {
	switch op {
	case opLessK:
		return t.less(v, constant)
	case opLessEqualK:
		return t.lessEqual(v, constant)
	case opGreaterK:
		return t.less(constant, v)
	}
	return t.lessEqual(constant, v)
}

// startLoop prepares the index, limit and step of a loop, and the variable behind them. It
// says whether there is a first turn.
func (t *thread) startLoop(r []Value) (bool, error) {
	for i, name := range [...]string{"initial value", "limit", "step"} {
		t.machine.weigh(r[i])
		f, ok := r[i].ToNumber()
		if !ok {
			return false, t.fault("'for' %s must be a number", name)
		}
		r[i] = number(f)
	}
	// The first index is one step behind the one before it, which rounding may change.
	step := r[2].Num()
	before := r[0].Num() - step
	index := before + step
	r[0], r[3] = number(index), number(index)
	if step > 0 {
		return index <= r[1].Num(), nil
	}
	return r[1].Num() <= index, nil
}

// setList puts values into a new table, at consecutive places from first on.
func (m *Machine) setList(t *Table, first int, values []Value) error {
	last := first + len(values) - 1
	if last > len(t.array) {
		if err := m.resize(t, last, len(t.entries)); err != nil {
			return err
		}
	}
	for i, v := range values {
		t.store(first-1+i, v)
	}
	return nil
}

// closure makes a function inside another one. The result will lie in a register, where a
// local function finds itself.
func (t *thread) closure(outer *function, b *body, register int) (Value, error) {
	captures := b.prototype.captures
	if err := t.machine.charge(functionBytes + len(captures)*valueBytes); err != nil {
		return Nil, err
	}
	f := newFunction(len(captures))
	f.body, f.globals = b, outer.globals
	v := Value{unsafe.Pointer(f), wordFunction}
	base := t.frame.base
	for i := range captures {
		switch c := &captures[i]; {
		case !c.local:
			f.captured[i] = outer.captured[c.index]
		case c.variable.shared():
			f.captured[i] = Value{p: unsafe.Pointer(t.share(base + c.variable.register))}
		case c.variable.register == register:
			f.captured[i] = v
		default:
			f.captured[i] = t.stack[base+c.variable.register]
		}
	}
	return v, nil
}

// newFunction allocates a function and what it captures together, if that is little.
func newFunction(captures int) *function {
	switch {
	case captures == 0:
		return &function{}
	case captures == 1:
		f := &struct {
			function
			room [1]Value
		}{}
		f.captured = f.room[:]
		return &f.function
	case captures <= 3:
		f := &struct {
			function
			room [3]Value
		}{}
		f.captured = f.room[:captures]
		return &f.function
	}
	return &function{captured: make([]Value, captures)}
}
