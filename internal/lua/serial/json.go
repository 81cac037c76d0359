package serial

import (
	"math"
	"slices"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/library"
)

// OpenCJSON puts the library cjson into the globals. It returns the library's settings, which the machine's owner may
// read and replace between two scripts.
func OpenCJSON(m *lua.Machine) *JSONSettings {
	t, settings := newJSON(m)
	library.Set(m, m.Globals(), "cjson", t.Value())
	return settings
}

// jsonLibrary is one instance of cjson, of which cjson.new makes more: its settings, and
// what its functions keep from call to call.
type jsonLibrary struct {
	buffer library.Buffer
	values []lua.Value // of arrays and objects that are being read
	JSONSettings
}

// JSONSettings are what scripts can set in an instance of cjson.
type JSONSettings struct {
	// A table with holes is an array if its last index is at most sparseSafe, or at most
	// sparseRatio times the number of its elements. Otherwise it is an object, or an error
	// if sparseConvert is false. With a ratio of 0 all are arrays.
	sparseConvert bool
	sparseRatio   int
	sparseSafe    int

	encodeDepth     int
	decodeDepth     int
	encodePrecision int  // digits of a number
	keepBuffer      bool // has no effect, as far as a script can see
	encodeInvalid   int  // what is done with numbers that JSON does not have: one of invalidNumbers
	decodeInvalid   bool
	markArrays      bool // decoded arrays get a metatable with arrayMark
}

// Adopt takes over each setting that differs between before and after.
func (s *JSONSettings) Adopt(before, after *JSONSettings) {
	adopt(&s.sparseConvert, before.sparseConvert, after.sparseConvert)
	adopt(&s.sparseRatio, before.sparseRatio, after.sparseRatio)
	adopt(&s.sparseSafe, before.sparseSafe, after.sparseSafe)
	adopt(&s.encodeDepth, before.encodeDepth, after.encodeDepth)
	adopt(&s.decodeDepth, before.decodeDepth, after.decodeDepth)
	adopt(&s.encodePrecision, before.encodePrecision, after.encodePrecision)
	adopt(&s.keepBuffer, before.keepBuffer, after.keepBuffer)
	adopt(&s.encodeInvalid, before.encodeInvalid, after.encodeInvalid)
	adopt(&s.decodeInvalid, before.decodeInvalid, after.decodeInvalid)
	adopt(&s.markArrays, before.markArrays, after.markArrays)
}

func adopt[T comparable](setting *T, before, after T) {
	if before != after {
		*setting = after
	}
}

// arrayMark is the field of a metatable that makes encode write the table as an array, even an empty one.
const arrayMark = "__is_cjson_array"

// invalidNumbers are the names of what encode_invalid_numbers chooses from.
var invalidNumbers = []string{"off", "on", "null"}

const (
	invalidRefused = iota
	invalidWritten
	invalidNull
)

func newJSON(m *lua.Machine) (*lua.Table, *JSONSettings) {
	l := &jsonLibrary{JSONSettings: JSONSettings{
		sparseRatio:     2,
		sparseSafe:      10,
		encodeDepth:     1000,
		decodeDepth:     1000,
		encodePrecision: 14,
		keepBuffer:      true,
		decodeInvalid:   true,
	}}
	t := m.NewTable(0, 16)
	library.Fill(m, t, []library.Function{
		{Name: "encode", Run: l.encode},
		{Name: "decode", Run: l.decode},
		{Name: "encode_sparse_array", Run: l.setSparseArray},
		{Name: "encode_max_depth", Run: setInteger(&l.encodeDepth, 1, math.MaxInt32)},
		{Name: "decode_max_depth", Run: setInteger(&l.decodeDepth, 1, math.MaxInt32)},
		{Name: "encode_number_precision", Run: setInteger(&l.encodePrecision, 1, 14)},
		{Name: "encode_keep_buffer", Run: setSwitch(&l.keepBuffer)},
		{Name: "encode_invalid_numbers", Run: l.setEncodeInvalid},
		{Name: "decode_invalid_numbers", Run: setSwitch(&l.decodeInvalid)},
		{Name: "decode_array_with_array_mt", Run: setSwitch(&l.markArrays)},
		{Name: "new", Run: func(c *lua.Call) error {
			instance, _ := newJSON(c.Machine())
			c.Push(instance.Value())
			return nil
		}},
	})
	library.Set(m, t, "null", lua.Null)
	library.Set(m, t, "_NAME", lua.String("cjson"))
	library.Set(m, t, "_VERSION", lua.String("2.1.0"))
	return t, &l.JSONSettings
}

// The functions for settings take new values, where an argument is not nil, and return what
// is then set.

func checkArguments(c *lua.Call, most int) error {
	if c.N() > most {
		return c.ArgError(most+1, "found too many arguments")
	}
	return nil
}

func setInteger(setting *int, least, most int) lua.GoFunction {
	return func(c *lua.Call) error {
		if err := checkArguments(c, 1); err != nil {
			return err
		}
		return integerOption(c, 1, setting, least, most)
	}
}

func integerOption(c *lua.Call, i int, setting *int, least, most int) error {
	if !c.Arg(i).IsNil() {
		n, err := c.CheckInt(i)
		if err != nil {
			return err
		}
		if n < least || n > most {
			return c.ArgError(1, "expected integer between "+decimal(least)+" and "+decimal(most))
		}
		*setting = n
	}
	c.Push(lua.Number(float64(*setting)))
	return nil
}

func decimal(n int) string {
	text, _ := lua.Number(float64(n)).ToString()
	return text
}

func setSwitch(setting *bool) lua.GoFunction {
	return func(c *lua.Call) error {
		if err := checkArguments(c, 1); err != nil {
			return err
		}
		return switchOption(c, 1, setting)
	}
}

func switchOption(c *lua.Call, i int, setting *bool) error {
	number := 0
	if *setting {
		number = 1
	}
	err := nameOption(c, i, &number, invalidNumbers[:2])
	*setting = number == 1
	return err
}

// nameOption takes one of the names, or a boolean for the first two.
func nameOption(c *lua.Call, i int, setting *int, names []string) error {
	switch v := c.Arg(i); v.Kind() {
	case lua.KindNil:
	case lua.KindBool:
		*setting = 0
		if v.Bool() {
			*setting = 1
		}
	default:
		name, err := c.CheckString(i)
		if err != nil {
			return err
		}
		n := slices.Index(names, name)
		if n < 0 {
			return c.ArgError(i, "invalid option '"+name+"'")
		}
		*setting = n
	}
	if *setting < 2 {
		c.Push(lua.Bool(*setting == 1))
	} else {
		c.Push(lua.String(names[*setting]))
	}
	return nil
}

// cjson.encode_sparse_array([convert [, ratio [, safe]]])
func (l *jsonLibrary) setSparseArray(c *lua.Call) error {
	if err := checkArguments(c, 3); err != nil {
		return err
	}
	if err := switchOption(c, 1, &l.sparseConvert); err != nil {
		return err
	}
	if err := integerOption(c, 2, &l.sparseRatio, 0, math.MaxInt32); err != nil {
		return err
	}
	return integerOption(c, 3, &l.sparseSafe, 0, math.MaxInt32)
}

// cjson.encode_invalid_numbers([setting])
func (l *jsonLibrary) setEncodeInvalid(c *lua.Call) error {
	if err := checkArguments(c, 1); err != nil {
		return err
	}
	return nameOption(c, 1, &l.encodeInvalid, invalidNumbers)
}
