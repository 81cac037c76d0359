package knn

import (
	"encoding/binary"
	"math"
	"slices"

	"hyperkv/internal/vector"
)

// A Metric is a distance between two vectors, as Redis defines it.
type Metric uint8

const (
	L2     Metric = iota // the squared Euclidean distance
	IP                   // 1 - the dot product
	Cosine               // 1 - the cosine; 1 if either vector is zero
)

// An Element is the type of the numbers in a blob. Blobs are little-endian, and need no alignment.
type Element uint8

const (
	Float32 Element = iota
	Float64
	Float16
	BFloat16
	Int8
	Uint8
)

// Bytes returns the size of one number.
func (e Element) Bytes() int {
	switch e {
	case Float32:
		return 4
	case Float64:
		return 8
	case Float16, BFloat16:
		return 2
	}
	return 1
}

// first returns the number at the start of blob.
func (e Element) first(blob []byte) float64 {
	switch e {
	case Float32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(blob)))
	case Float64:
		return math.Float64frombits(binary.LittleEndian.Uint64(blob))
	case Float16:
		return float64(fromFloat16(binary.LittleEndian.Uint16(blob)))
	case BFloat16:
		return float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(blob)) << 16))
	case Int8:
		return float64(int8(blob[0]))
	}
	return float64(blob[0])
}

func fromFloat16(bits uint16) float32 {
	moved := uint32(bits&0x8000)<<16 | uint32(bits&0x7fff)<<13
	if bits&0x7c00 == 0x7c00 {
		return math.Float32frombits(moved | 0x7f800000)
	}
	return math.Float32frombits(moved) * 0x1p112 // the difference between the biases of the exponents
}

// Decode appends the numbers of blob to dst. A Float64 that is too large becomes infinite. One that is too small becomes
// the smallest float32 and not zero, so that an Index can tell a zero vector from one whose direction was lost.
func (e Element) Decode(dst []float32, blob []byte) []float32 {
	size := e.Bytes()
	dst = slices.Grow(dst, len(blob)/size)
	if e == Float32 {
		for ; len(blob) >= 4; blob = blob[4:] {
			dst = append(dst, math.Float32frombits(binary.LittleEndian.Uint32(blob)))
		}
		return dst
	}
	for ; len(blob) >= size; blob = blob[size:] {
		x := e.first(blob)
		if float32(x) == 0 && x != 0 {
			x = math.Copysign(math.SmallestNonzeroFloat32, x)
		}
		dst = append(dst, float32(x))
	}
	return dst
}

// AppendNumber appends the number of the type that is nearest to x; of two, the even one. Beyond the range of the type a
// float becomes infinite, and an integer saturates. NaN is the integer 0.
func (e Element) AppendNumber(blob []byte, x float64) []byte {
	switch e {
	case Float32:
		return binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(x)))
	case Float64:
		return binary.LittleEndian.AppendUint64(blob, math.Float64bits(x))
	case Float16:
		return binary.LittleEndian.AppendUint16(blob, toShortFloat(x, 10, 15))
	case BFloat16:
		return binary.LittleEndian.AppendUint16(blob, toShortFloat(x, 7, 127))
	}
	switch {
	case math.IsNaN(x):
		return append(blob, 0)
	case e == Int8:
		return append(blob, byte(int8(math.RoundToEven(min(max(x, math.MinInt8), math.MaxInt8)))))
	}
	return append(blob, byte(math.RoundToEven(min(max(x, 0), math.MaxUint8))))
}

// toShortFloat rounds x to a float of 16 bits. Going through float32 would round twice.
func toShortFloat(x float64, fractionBits, bias int) uint16 {
	sign := uint16(math.Float64bits(x)>>48) & 0x8000
	infinity := (2*bias + 1) << fractionBits
	switch {
	case math.IsNaN(x):
		return uint16(infinity | 1<<(fractionBits-1))
	case math.IsInf(x, 0):
		return sign | uint16(infinity)
	}
	exponent := max(math.Ilogb(x), 1-bias)
	significand := int(math.RoundToEven(math.Ldexp(math.Abs(x), fractionBits-exponent)))
	// The leading bit of the significand, and a carry of the rounding, add to the exponent.
	return sign | uint16(min((exponent+bias-1)<<fractionBits+significand, infinity))
}

// IsFinite reports whether blob has neither a NaN nor an infinity.
func IsFinite(e Element, blob []byte) bool {
	if e == Float32 {
		return isFinite(vector.DotFloat32(blob, blob))
	}
	for size := e.Bytes(); len(blob) >= size; blob = blob[size:] {
		if !isFinite(e.first(blob)) {
			return false
		}
	}
	return true
}

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

// Distance returns the distance between two blobs, over the numbers that both have. It computes in float64, and rounds
// the result to float32 unless e is Float64. A distance that is not defined is +Inf, so that all distances can be sorted.
func Distance(m Metric, e Element, a, b []byte) float64 {
	n := min(len(a), len(b))
	a, b = a[:n], b[:n]
	var distance float64
	switch m {
	case L2:
		distance = e.squaredDistance(a, b)
	case IP:
		distance = 1 - e.dot(a, b, 1, 1)
	default:
		distance = 1 - e.cosine(a, b)
	}
	switch {
	case math.IsNaN(distance):
		return math.Inf(1)
	case e == Float64:
		return distance
	}
	return float64(float32(distance))
}

func (e Element) squaredDistance(a, b []byte) (sum float64) {
	if e == Float32 {
		return vector.SquaredDistanceFloat32(a, b)
	}
	for size := e.Bytes(); len(a) >= size; a, b = a[size:], b[size:] {
		difference := e.first(a) - e.first(b)
		sum += difference * difference
	}
	return sum
}

// dot returns the dot product of a times scaleA and b times scaleB.
func (e Element) dot(a, b []byte, scaleA, scaleB float64) (sum float64) {
	if e == Float32 {
		return vector.DotFloat32(a, b) * scaleA * scaleB
	}
	for size := e.Bytes(); len(a) >= size; a, b = a[size:], b[size:] {
		sum += (e.first(a) * scaleA) * (e.first(b) * scaleB)
	}
	return sum
}

func (e Element) cosine(a, b []byte) float64 {
	scaleA, scaleB := e.safeScale(a), e.safeScale(b)
	squares := e.dot(a, a, scaleA, scaleA) * e.dot(b, b, scaleB, scaleB)
	if squares == 0 {
		return 0
	}
	return min(max(e.dot(a, b, scaleA, scaleB)/math.Sqrt(squares), -1), 1)
}

// safeScale returns a power of two that keeps the fourth powers of the largest numbers of blob within float64.
func (e Element) safeScale(blob []byte) float64 {
	if e != Float64 {
		return 1
	}
	largest := 0x1p-1000
	for ; len(blob) >= 8; blob = blob[8:] {
		if x := math.Abs(e.first(blob)); x > largest {
			largest = x
		}
	}
	return math.Ldexp(1, -min(math.Ilogb(largest), 1000))
}
