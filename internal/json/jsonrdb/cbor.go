package jsonrdb

import (
	"encoding/binary"
	"errors"
	"math"
	"unicode/utf8"

	"hyperkv/internal/json/packed"
)

// The major types of CBOR (RFC 8949).
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// The additional information of cborSimple, and the first one that is followed by an argument.
const (
	cborFalse, cborTrue, cborNull         = 20, 21, 22
	cborFloat16, cborFloat32, cborFloat64 = 25, 26, 27
	cborArgument8                         = 24
)

var errCBOR = errors.New("the CBOR is damaged, or is no JSON value")

// parseCBOR appends the value of a CBOR item, as Redis writes a document since version 8.8: with definite lengths, and with
// the little-endian typed arrays of RFC 8746. A float that is not finite becomes null.
func parseCBOR(dst, data []byte) ([]byte, error) {
	r := cborReader{rest: data, out: dst}
	if !r.value(0) || len(r.rest) > 0 {
		return dst, errCBOR
	}
	return r.out, nil
}

type cborReader struct{ rest, out []byte }

func (r *cborReader) take(n uint64) (taken []byte, ok bool) {
	if n > uint64(len(r.rest)) {
		return nil, false
	}
	taken, r.rest = r.rest[:n], r.rest[n:]
	return taken, true
}

// head takes the first byte of an item, and the argument behind it.
func (r *cborReader) head() (major, info byte, argument uint64, ok bool) {
	first, ok := r.take(1)
	if !ok {
		return 0, 0, 0, false
	}
	if major, info = first[0]>>5, first[0]&31; info < cborArgument8 {
		return major, info, uint64(info), true
	}
	digits, ok := r.take(1 << (info - cborArgument8))
	for _, digit := range digits {
		argument = argument<<8 | uint64(digit)
	}
	return major, info, argument, ok && info <= cborFloat64
}

func (r *cborReader) value(depth int) bool {
	major, info, argument, ok := r.head()
	switch {
	case !ok || major == cborBytes:
		return false
	case major == cborUnsigned:
		r.out = packed.AppendUint(r.out, argument)
		return true
	case major == cborNegative:
		r.out = packed.AppendInt(r.out, ^int64(argument))
		return argument <= math.MaxInt64
	case major == cborText:
		text, ok := r.take(argument)
		r.out = packed.AppendString(r.out, text)
		return ok && utf8.Valid(text)
	case major == cborSimple:
		return r.simple(info, argument)
	case depth == packed.DepthMax:
		return false
	case major == cborTag:
		return r.typedArray(argument)
	}
	var at int
	r.out, at = packed.Open(r.out)
	for range argument { // each item takes a byte, so a wrong count ends with the data
		if major == cborMap && (len(r.rest) == 0 || r.rest[0]>>5 != cborText || !r.value(depth)) || !r.value(depth+1) {
			return false
		}
	}
	if major == cborMap {
		r.out = packed.CloseObject(r.out, at, int(argument))
	} else {
		r.out = packed.CloseArray(r.out, at, int(argument))
	}
	return true
}

func (r *cborReader) simple(info byte, bits uint64) bool {
	switch info {
	case cborFalse, cborTrue:
		r.out = packed.AppendBool(r.out, info == cborTrue)
	case cborNull:
		r.out = packed.AppendNull(r.out)
	case cborFloat16:
		r.float(fromFloat16(uint16(bits)))
	case cborFloat32:
		r.float(float64(math.Float32frombits(uint32(bits))))
	case cborFloat64:
		r.float(math.Float64frombits(bits))
	default:
		return false
	}
	return true
}

func (r *cborReader) float(f float64) {
	if packed.IsFinite(f) {
		r.out = packed.AppendFloat(r.out, f)
	} else {
		r.out = packed.AppendNull(r.out)
	}
}

func fromFloat16(bits uint16) float64 {
	exponent, fraction, sign := int(bits>>10&31), float64(bits&1023), 1-2*float64(bits>>15)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		return math.Inf(1)
	}
	return sign * math.Ldexp(fraction+1024, exponent-25)
}

// An elementFormat says how the elements of a typed array are written.
type elementFormat struct {
	bytes  int
	signed bool
	float  byte // the additional information of such a float, 0 for an integer
	shift  int  // by which a bfloat16 becomes a float32
}

// typedArrays has the formats by their tags. 65536 is Redis' own tag for bfloat16.
var typedArrays = map[uint64]elementFormat{
	64: {bytes: 1}, 69: {bytes: 2}, 70: {bytes: 4}, 71: {bytes: 8},
	72: {bytes: 1, signed: true}, 77: {bytes: 2, signed: true}, 78: {bytes: 4, signed: true}, 79: {bytes: 8, signed: true},
	84: {bytes: 2, float: cborFloat16}, 85: {bytes: 4, float: cborFloat32}, 86: {bytes: 8, float: cborFloat64},
	65536: {bytes: 2, float: cborFloat32, shift: 16},
}

func (r *cborReader) typedArray(tag uint64) bool {
	format, known := typedArrays[tag]
	major, _, length, ok := r.head()
	data, there := r.take(length)
	if !known || !ok || !there || major != cborBytes || len(data)%format.bytes != 0 {
		return false
	}
	var at int
	r.out, at = packed.Open(r.out)
	for i := 0; i < len(data); i += format.bytes {
		var word [8]byte
		copy(word[:], data[i:i+format.bytes])
		switch bits, unused := binary.LittleEndian.Uint64(word[:]), 64-8*format.bytes; {
		case format.float != 0:
			r.simple(format.float, bits<<format.shift)
		case format.signed:
			r.out = packed.AppendInt(r.out, int64(bits<<unused)>>unused)
		default:
			r.out = packed.AppendUint(r.out, bits)
		}
	}
	r.out = packed.CloseArray(r.out, at, len(data)/format.bytes)
	return true
}
