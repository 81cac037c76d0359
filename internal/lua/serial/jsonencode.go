package serial

import (
	"math"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/library"
	"hyperkv/internal/lua/printf"
)

// cjson.encode(value)
func (l *jsonLibrary) encode(c *lua.Call) error {
	if c.N() != 1 {
		return c.ArgError(1, "expected 1 argument")
	}
	e := jsonEncoder{jsonLibrary: l, call: c, b: l.buffer.Take()}
	if err := e.value(c.Arg(1), 0); err != nil {
		return err
	}
	if err := c.Steps((len(e.b) - e.paid) / bytesPerStep); err != nil {
		return err
	}
	c.Push(l.buffer.Value(e.b))
	return nil
}

// jsonEncoder writes one value.
type jsonEncoder struct {
	*jsonLibrary
	call *lua.Call
	b    []byte
	paid int // how much of b has been paid for
}

// grow makes room for n more bytes, and pays for what is written.
func (e *jsonEncoder) grow(n int) (err error) {
	if len(e.b)-e.paid > bytesPerStep*64 {
		if err := e.call.Steps((len(e.b) - e.paid) / bytesPerStep); err != nil {
			return err
		}
		e.paid = len(e.b)
	}
	e.b, err = library.Grow(e.call, e.b, n)
	return err
}

// refuse is the error for a value that JSON does not have.
func (e *jsonEncoder) refuse(v lua.Value, reason string) error {
	return e.call.Errorf("Cannot serialise %s: %s", v.TypeName(), reason)
}

// smallBytes is more than a word, a number or a bracket takes.
const smallBytes = 32

// value writes v, which lies in depth tables.
func (e *jsonEncoder) value(v lua.Value, depth int) error {
	if err := e.grow(smallBytes); err != nil {
		return err
	}
	switch v.Kind() {
	case lua.KindString:
		return e.text(v.Str())
	case lua.KindNumber:
		return e.number(v)
	case lua.KindTable:
		depth++
		if depth > e.encodeDepth || depth > nestedMax {
			return e.call.Errorf("Cannot serialise, excessive nesting (%d)", depth)
		}
		if t := v.Table(); t.Meta() != nil && t.Meta().GetStr(arrayMark).Truth() {
			return e.array(t, t.Len(), depth)
		}
		n, err := e.arrayLength(v)
		if err != nil {
			return err
		}
		if n > 0 {
			return e.array(v.Table(), n, depth)
		}
		return e.object(v.Table(), depth)
	case lua.KindBool:
		if v.Bool() {
			e.b = append(e.b, "true"...)
		} else {
			e.b = append(e.b, "false"...)
		}
		return nil
	case lua.KindNil:
		e.b = append(e.b, "null"...)
		return nil
	case lua.KindUserdata:
		if lua.Equal(v, lua.Null) {
			e.b = append(e.b, "null"...)
			return nil
		}
	}
	return e.refuse(v, "type not supported")
}

func (e *jsonEncoder) number(v lua.Value) error {
	f := v.Num()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.encodeInvalid == invalidRefused:
			return e.refuse(v, "must not be NaN or Inf")
		case e.encodeInvalid == invalidNull:
			e.b = append(e.b, "null"...)
			return nil
		case f != f:
			e.b = append(e.b, "nan"...)
			return nil
		}
	}
	e.b = printf.AppendGeneral(e.b, f, e.encodePrecision)
	return nil
}

// arrayLength is the last index of an array, and 0 for an object.
func (e *jsonEncoder) arrayLength(v lua.Value) (int, error) {
	t := v.Table()
	last, n := 0.0, 0
	key, _, more, err := t.Next(lua.Nil)
	for ; more && err == nil; key, _, more, err = t.Next(key) {
		if key.Kind() != lua.KindNumber {
			return 0, nil
		}
		index := key.Num()
		if index < 1 || index > math.MaxInt32 || index != math.Floor(index) {
			return 0, nil
		}
		last = max(last, index)
		if n++; n%keysPerPayment == 0 {
			if err := e.call.Steps(keysPerPayment); err != nil {
				return 0, err
			}
		}
	}
	if err != nil {
		return 0, err
	}
	if e.sparseRatio > 0 && last > float64(n*e.sparseRatio) && last > float64(e.sparseSafe) {
		if !e.sparseConvert {
			return 0, e.refuse(v, "excessively sparse array")
		}
		return 0, nil
	}
	return int(last), nil
}

// keysPerPayment is how many keys are looked at before they are paid for.
const keysPerPayment = 256

func (e *jsonEncoder) array(t *lua.Table, n, depth int) error {
	e.b = append(e.b, '[')
	for i := 1; i <= n; i++ {
		if i > 1 {
			e.b = append(e.b, ',')
		}
		if err := e.value(t.GetInt(i), depth); err != nil {
			return err
		}
	}
	e.b = append(e.b, ']')
	return nil
}

func (e *jsonEncoder) object(t *lua.Table, depth int) error {
	e.b = append(e.b, '{')
	first := true
	key, value, more, err := t.Next(lua.Nil)
	for ; more && err == nil; key, value, more, err = t.Next(key) {
		if !first {
			e.b = append(e.b, ',')
		}
		first = false
		switch key.Kind() {
		case lua.KindString:
			err = e.text(key.Str())
		case lua.KindNumber:
			e.b = append(e.b, '"')
			err = e.number(key)
			e.b = append(e.b, '"')
		default:
			err = e.refuse(key, "table key must be a number or string")
		}
		if err != nil {
			return err
		}
		e.b = append(e.b, ':')
		if err := e.value(value, depth); err != nil {
			return err
		}
	}
	e.b = append(e.b, '}')
	return err
}

// text writes s between quotes. Bytes that are no UTF-8 stay as they are.
func (e *jsonEncoder) text(s string) error {
	if err := e.grow(len(s) + smallBytes); err != nil {
		return err
	}
	b := append(e.b, '"')
	plain := 0 // what lies before it is written
	for i := 0; i < len(s); i++ {
		c := s[i]
		letter := jsonEscapes[c]
		if letter == 0 {
			continue
		}
		if rest := len(s) - plain + smallBytes; rest > cap(b)-len(b) {
			e.b = b
			if err := e.grow(rest); err != nil {
				return err
			}
			b = e.b
		}
		b = append(b, s[plain:i]...)
		plain = i + 1
		b = append(b, '\\', letter)
		if letter == 'u' {
			const digits = "0123456789abcdef"
			b = append(b, '0', '0', digits[c>>4], digits[c&15])
		}
	}
	b = append(b, s[plain:]...)
	e.b = append(b, '"')
	return nil
}

// jsonEscapes has the letter behind the backslash for each character that needs one.
var jsonEscapes = func() (letters [256]byte) {
	for c := range 0x20 {
		letters[c] = 'u'
	}
	letters[0x7f] = 'u'
	for i, c := range "\"\\/\b\t\n\f\r" {
		letters[c] = "\"\\/btnfr"[i]
	}
	return letters
}()
