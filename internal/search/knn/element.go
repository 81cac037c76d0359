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
		return float64At(blob)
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
	n := min(len(a), len(b)) &^ (e.Bytes() - 1)
	a, b = a[:n], b[:n]
	s := sums{metric: m}
	switch e {
	case Float64:
		s.addFloat64(a, b)
	case Float32:
		s.addFloat32(a, b)
	default:
		s.addNarrow(e, a, b)
	}
	distance := s.distance()
	switch {
	case math.IsNaN(distance):
		return math.Inf(1)
	case e == Float64:
		return distance
	}
	return float64(float32(distance))
}

// sums has the sums over two vectors a and b that a metric needs.
type sums struct {
	metric                  Metric
	differences, ab, aa, bb float64 // the differences are squared
}

func (s *sums) distance() float64 {
	switch {
	case s.metric == L2:
		return s.differences
	case s.metric == IP:
		return 1 - s.ab
	case s.aa*s.bb == 0:
		return 1
	}
	return 1 - min(max(s.ab/math.Sqrt(s.aa*s.bb), -1), 1)
}

func (s *sums) addFloat32(a, b []byte) {
	switch s.metric {
	case L2:
		s.differences += vector.SquaredDistanceFloat32(a, b)
	case IP:
		s.ab += vector.DotFloat32(a, b)
	default:
		s.ab += vector.DotFloat32(a, b)
		s.aa += vector.DotFloat32(a, a)
		s.bb += vector.DotFloat32(b, b)
	}
}

// addNarrow takes a type whose numbers float32 holds exactly through the kernels for float32, a piece at a time.
func (s *sums) addNarrow(e Element, a, b []byte) {
	const pieceNumbers = 128
	var wideA, wideB [4 * pieceNumbers]byte
	for len(a) > 0 {
		n := min(len(a), pieceNumbers*e.Bytes())
		s.addFloat32(e.widen(wideA[:0], a[:n]), e.widen(wideB[:0], b[:n]))
		a, b = a[n:], b[n:]
	}
}

// widen appends the numbers of a narrow type as Float32.
func (e Element) widen(wide, blob []byte) []byte {
	order := binary.LittleEndian
	switch e {
	case Float16:
		for ; len(blob) >= 2; blob = blob[2:] {
			wide = order.AppendUint32(wide, math.Float32bits(fromFloat16(order.Uint16(blob))))
		}
	case BFloat16:
		for ; len(blob) >= 2; blob = blob[2:] {
			wide = order.AppendUint32(wide, uint32(order.Uint16(blob))<<16)
		}
	case Int8:
		for _, x := range blob {
			wide = order.AppendUint32(wide, math.Float32bits(float32(int8(x))))
		}
	default:
		for _, x := range blob {
			wide = order.AppendUint32(wide, math.Float32bits(float32(x)))
		}
	}
	return wide
}

func (s *sums) addFloat64(a, b []byte) {
	scaleA, scaleB := 1.0, 1.0
	if s.metric == Cosine {
		scaleA, scaleB = safeScale(a), safeScale(b)
	}
	var differences, ab, aa, bb float64
	for ; len(a) >= 8; a, b = a[8:], b[8:] {
		x, y := float64At(a)*scaleA, float64At(b)*scaleB
		differences += (x - y) * (x - y)
		ab += x * y
		aa += x * x
		bb += y * y
	}
	*s = sums{s.metric, differences, ab, aa, bb}
}

func float64At(blob []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(blob)) }

// safeScale returns a power of two that keeps the fourth power of the largest Float64 of blob within range.
func safeScale(blob []byte) float64 {
	largest := 0x1p-1000
	for ; len(blob) >= 8; blob = blob[8:] {
		if x := math.Abs(float64At(blob)); x > largest {
			largest = x
		}
	}
	return math.Ldexp(1, -min(math.Ilogb(largest), 1000))
}
