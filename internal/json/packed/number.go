package packed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
)

// powersOfTen are the divisors of floats that are stored as digits. Such digits and these powers are exact as float64, so
// their quotient is the correctly rounded value.
var powersOfTen = [16]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

// decimalMax bounds the digits of such a float. More would take as much room as a float64.
const decimalMax = 1 << 48

// Int returns the value of an integer. ok is false for any other value, and for an integer above the signed range.
func (v Value) Int() (n int64, ok bool) {
	switch {
	case v.Kind() != Integer || v.tag == tagUint:
		return 0, false
	case v.tag < tagInt:
		return int64(v.tag - tagSmallInt), true
	}
	var word [8]byte
	copy(word[8-len(v.body):], v.body)
	return int64(binary.LittleEndian.Uint64(word[:])) >> (64 - 8*len(v.body)), true
}

// Uint returns the value of an integer above the signed range. ok is false for any other value.
func (v Value) Uint() (n uint64, ok bool) {
	if v.tag != tagUint {
		return 0, false
	}
	return binary.LittleEndian.Uint64(v.body), true
}

// Float returns a number as a float64.
func (v Value) Float() float64 {
	switch v.tag {
	case tagFloat64:
		return math.Float64frombits(binary.LittleEndian.Uint64(v.body))
	case tagFloat32:
		return float64(v.float32())
	case tagShort32:
		return shortestOf(v.float32())
	case tagUint:
		return float64(binary.LittleEndian.Uint64(v.body))
	}
	if n, ok := v.Int(); ok {
		return float64(n)
	}
	digits, _ := binary.Varint(v.body)
	return float64(digits) / powersOfTen[v.tag-tagDecimal]
}

func (v Value) float32() float32 { return math.Float32frombits(binary.LittleEndian.Uint32(v.body)) }

// shortestOf returns the float64 of the shortest decimal that rounds to f.
func shortestOf(f float32) float64 {
	var room [24]byte
	wide, _ := strconv.ParseFloat(string(strconv.AppendFloat(room[:0], float64(f), 'e', -1, 32)), 64)
	return wide
}

// CompareNumbers orders two numbers. Two integers are compared exactly.
func CompareNumbers(a, b Value) int {
	if a.Kind() != Integer || b.Kind() != Integer {
		return cmp.Compare(a.Float(), b.Float())
	}
	x, xSigned := a.Int()
	y, ySigned := b.Int()
	switch {
	case xSigned && ySigned:
		return cmp.Compare(x, y)
	case xSigned:
		return -1
	case ySigned:
		return 1
	}
	return cmp.Compare(binary.LittleEndian.Uint64(a.body), binary.LittleEndian.Uint64(b.body))
}

// AppendInt appends an integer.
func AppendInt(dst []byte, n int64) []byte {
	if n >= 0 && n <= smallIntMax {
		return append(dst, tagSmallInt+byte(n))
	}
	size := bits.Len64(uint64(n^n>>63))/8 + 1
	dst = binary.LittleEndian.AppendUint64(append(dst, tagInt+byte(size-1)), uint64(n))
	return dst[:len(dst)-8+size]
}

// AppendUint appends an integer that may be above the signed range.
func AppendUint(dst []byte, n uint64) []byte {
	if n <= math.MaxInt64 {
		return AppendInt(dst, int64(n))
	}
	return binary.LittleEndian.AppendUint64(append(dst, tagUint), n)
}

// AppendFloat appends a float, which must be finite.
func AppendFloat(dst []byte, f float64) []byte {
	if narrow := float32(f); float64(narrow) == f {
		return binary.LittleEndian.AppendUint32(append(dst, tagFloat32), math.Float32bits(narrow))
	}
	return binary.LittleEndian.AppendUint64(append(dst, tagFloat64), math.Float64bits(f))
}

// IsFinite reports whether JSON has a float.
func IsFinite(f float64) bool { return math.Abs(f) <= math.MaxFloat64 }

// appendAs appends the content that a float has under another tag. ok is false if the value would change.
func (v Value) appendAs(dst []byte, tag byte) (_ []byte, ok bool) {
	if v.tag == tag {
		return append(dst, v.body...), true
	}
	f := v.Float()
	if tag == tagFloat64 {
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f)), true
	}
	narrow := float32(f)
	if ok = float64(narrow) == f; tag == tagShort32 {
		ok = shortestOf(narrow) == f
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(narrow)), ok
}

// AppendNumberText appends a number as JSON text that reads as the same number, and as the same Kind.
func (v Value) AppendNumberText(dst []byte) []byte {
	switch n, ok := v.Int(); {
	case ok:
		return strconv.AppendInt(dst, n, 10)
	case v.tag == tagUint:
		return strconv.AppendUint(dst, binary.LittleEndian.Uint64(v.body), 10)
	case v.tag == tagShort32:
		return appendFloatText(dst, float64(v.float32()), 32)
	}
	return appendFloatText(dst, v.Float(), 64)
}

// appendFloatText writes the shortest digits as Redis does: 1.0, 0.00001, 1e-6, 1.5e16.
func appendFloatText(dst []byte, f float64, bitSize int) []byte {
	low, high := 1e-5, 1e16
	if bitSize == 32 {
		low, high = float64(float32(low)), float64(float32(high))
	}
	start := len(dst)
	if size := math.Abs(f); size == 0 || size >= low && size < high {
		if dst = strconv.AppendFloat(dst, f, 'f', -1, bitSize); bytes.IndexByte(dst[start:], '.') < 0 {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, bitSize)
	sign := start + bytes.IndexByte(dst[start:], 'e') + 1
	digits := bytes.TrimLeft(dst[sign+1:], "0")
	if dst[sign] == '-' {
		sign++
	}
	return append(dst[:sign], digits...)
}
