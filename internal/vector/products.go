package vector

import (
	"encoding/binary"
	"math"
)

const (
	// Int16Max bounds the magnitude of the wide numbers of DotInt16.
	Int16Max = 4095

	// IntegerLanes and FloatLanes are how many numbers a kernel takes in one step. Plain Go takes the rest, so vectors
	// that are padded to a multiple are fastest.
	IntegerLanes = 16
	FloatLanes   = 8

	// productsMax bounds the numbers in one call of a kernel, so that 32 bits hold a sum of products of 128 and Int16Max.
	productsMax = 4096
)

// productsOf returns how many of n numbers a kernel is to take next; 0 leaves them to plain Go.
func productsOf(n, lanes int) int {
	if !hasKernels || !hasVectors {
		return 0
	}
	return min(n, productsMax) &^ (lanes - 1)
}

// DotInt8 returns the dot product of a and as many numbers of b.
func DotInt8(a, b []int8) (sum int64) {
	b = b[:len(a)]
	for n := productsOf(len(a), IntegerLanes); n > 0; n = productsOf(len(a), IntegerLanes) {
		sum += int64(dotInt8Blocks(&a[0], &b[0], n))
		a, b = a[n:], b[n:]
	}
	for i, x := range a {
		sum += int64(x) * int64(b[i])
	}
	return sum
}

// DotInt16 returns the dot product of a and as many numbers of b. No number of a may exceed Int16Max in magnitude.
func DotInt16(a []int16, b []int8) (sum int64) {
	b = b[:len(a)]
	for n := productsOf(len(a), IntegerLanes); n > 0; n = productsOf(len(a), IntegerLanes) {
		sum += int64(dotInt16Blocks(&a[0], &b[0], n))
		a, b = a[n:], b[n:]
	}
	for i, x := range a {
		sum += int64(x) * int64(b[i])
	}
	return sum
}

// DotFloat32 returns the dot product of the little-endian float32 numbers in a and as many in b. It computes in float64,
// so finite numbers cannot overflow. The order of the additions, and so the last bits, depend on the processor.
func DotFloat32(a, b []byte) (sum float64) {
	b = b[:len(a)]
	for n := productsOf(len(a)/4, FloatLanes); n > 0; n = productsOf(len(a)/4, FloatLanes) {
		sum += dotFloat32Blocks(&a[0], &b[0], n)
		a, b = a[4*n:], b[4*n:]
	}
	for ; len(a) >= 4; a, b = a[4:], b[4:] {
		sum += float32At(a) * float32At(b)
	}
	return sum
}

// SquaredDistanceFloat32 returns the sum of the squared differences of a and b, which it reads as DotFloat32 does.
func SquaredDistanceFloat32(a, b []byte) (sum float64) {
	b = b[:len(a)]
	for n := productsOf(len(a)/4, FloatLanes); n > 0; n = productsOf(len(a)/4, FloatLanes) {
		sum += squaredDistanceFloat32Blocks(&a[0], &b[0], n)
		a, b = a[4*n:], b[4*n:]
	}
	for ; len(a) >= 4; a, b = a[4:], b[4:] {
		difference := float32At(a) - float32At(b)
		sum += difference * difference
	}
	return sum
}

func float32At(b []byte) float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(b))) }
