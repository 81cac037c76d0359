package packed

import (
	"encoding/binary"
	"math"
	"strconv"
)

// A Precision is a float format to which the parser rounds the numbers of arrays, as JSON.SET's option FPHA asks.
type Precision uint8

// The precisions. The zero Precision rounds nothing.
const (
	Exact Precision = iota
	BF16
	FP16
	FP32
	FP64
)

var precisionNames = [...]string{BF16: "BF16", FP16: "F16", FP32: "F32", FP64: "F64"}

// round returns the nearest value of a format of 16 bits, or an infinity.
func (p Precision) round(f float64) float64 {
	significantBits, exponentMin, largest := 11, -13, 65504.0
	if p == BF16 {
		significantBits, exponentMin, largest = 8, -125, 0x1.fep127
	}
	_, exponent := math.Frexp(f)
	unit := max(exponent, exponentMin) - significantBits
	if f = math.Ldexp(math.RoundToEven(math.Ldexp(f, -unit)), unit); math.Abs(f) > largest {
		return math.Inf(1)
	}
	return f
}

// appendRounded appends the shortest decimal that stands for the float nearest to f. ok is false if f is out of range.
func (p Precision) appendRounded(dst []byte, f float64) (_ []byte, ok bool) {
	if p == FP64 {
		return AppendFloat(dst, f), true
	}
	if p != FP32 {
		if f = p.round(f); f == math.Trunc(f) {
			return AppendFloat(dst, f), IsFinite(f)
		}
		var room [24]byte
		for decimals := 0; ; decimals++ {
			short, _ := strconv.ParseFloat(string(strconv.AppendFloat(room[:0], f, 'e', decimals, 64)), 64)
			if p.round(short) == f {
				f = short
				break
			}
		}
	}
	narrow := float32(f)
	return binary.LittleEndian.AppendUint32(append(dst, tagShort32), math.Float32bits(narrow)), IsFinite(float64(narrow))
}
