package aggregate

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// A Kind is the type of a Value.
type Kind uint8

// A Missing value is left out of a reply, and Null is shown.
const (
	Missing Kind = iota
	Null
	Number
	String
	List
)

// A Value is that of one property in one row. Immutable.
type Value struct {
	Kind   Kind
	Number float64
	// Text is that of a String. A Number that was read from a document keeps its digits here.
	Text string
	List []Value
	// Shown, unless nil, is what a reply has in place of the value: the JSON array whose first value this is.
	Shown *string
}

// NumberOf returns a Number.
func NumberOf(n float64) Value { return Value{Kind: Number, Number: n} }

// StringOf returns a String.
func StringOf(text string) Value { return Value{Kind: String, Text: text} }

var null = Value{Kind: Null}

func truthOf(holds bool) Value {
	if holds {
		return NumberOf(1)
	}
	return NumberOf(0)
}

// IsAbsent reports whether the value is Missing or Null.
func (v Value) IsAbsent() bool { return v.Kind <= Null }

// IsTrue reports whether FILTER lets a row pass for the value.
func (v Value) IsTrue() bool {
	return v.Kind == Number && v.Number != 0 || v.Kind == String && v.Text != "" || len(v.List) > 0
}

// AsNumber also reads a String that spells a number.
func (v Value) AsNumber() (float64, bool) {
	if v.Kind == String {
		return schema.ParseNumber(v.Text)
	}
	return v.Number, v.Kind == Number
}

// String returns the text of a Number or String, and is empty for other values.
func (v Value) String() string {
	if v.Kind == Number && v.Text == "" {
		return FormatNumber(v.Number)
	}
	return v.Text
}

// FormatNumber writes a number as Redis does in results: an integer in full, and otherwise twelve digits.
func FormatNumber(n float64) string {
	switch {
	case n != n:
		return "nan"
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	case n == math.Trunc(n) && math.Abs(n) < 1<<63:
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatFloat(n, 'g', 12, 64)
}

// valueBytes is the size of a Value itself.
const valueBytes = 64

// Bytes is about how much memory the value takes.
func (v Value) Bytes() int {
	if v.Shown != nil {
		return valueBytes + len(v.Text) + len(*v.Shown)
	}
	return valueBytes + len(v.Text) + bytesOf(v.List)
}

func bytesOf(values []Value) (n int) {
	for i := range values {
		n += values[i].Bytes()
	}
	return n
}

// Reply writes the value. A number is text, also in RESP3.
func (v Value) Reply(w *resp.Writer) {
	switch {
	case v.Shown != nil:
		w.BulkString(*v.Shown)
	case v.IsAbsent():
		w.Null()
	case v.Kind == List:
		w.Array(len(v.List))
		for _, element := range v.List {
			element.Reply(w)
		}
	default:
		w.BulkString(v.String())
	}
}

// Compare is the order of SORTBY: numbers, then strings by their bytes, then lists. Absent values come last in both directions.
func Compare(a, b Value, descending bool) (order int) {
	switch {
	case a.IsAbsent() || b.IsAbsent():
		return cmp.Compare(min(b.Kind, Number)/Number, min(a.Kind, Number)/Number)
	case a.Kind != b.Kind:
		order = cmp.Compare(a.Kind, b.Kind)
	case a.Kind == Number:
		order = cmp.Compare(a.Number, b.Number)
	case a.Kind == String:
		order = strings.Compare(a.Text, b.Text)
	default:
		order = slices.CompareFunc(a.List, b.List, func(a, b Value) int { return Compare(a, b, false) })
	}
	if descending {
		return -order
	}
	return order
}

// appendIdentity appends bytes that are equal for equal values, and that no other value's begin with.
func (v Value) appendIdentity(dst []byte) []byte {
	if v.Shown != nil {
		v = StringOf(*v.Shown)
	}
	dst = append(dst, byte(max(v.Kind, Null)))
	switch v.Kind {
	case Number:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Number+0)) // adding 0 makes -0 a 0
	case String:
		return append(binary.AppendUvarint(dst, uint64(len(v.Text))), v.Text...)
	case List:
		dst = binary.AppendUvarint(dst, uint64(len(v.List)))
		for _, element := range v.List {
			dst = element.appendIdentity(dst)
		}
	}
	return dst
}
