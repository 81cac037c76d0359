//go:build unix

package vector

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"unsafe"
)

func numbersOf[T int8 | int16](b []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/int(unsafe.Sizeof(T(0))))
}

// All vectors end at an unreadable page, so their lengths take them through every alignment.
func TestIntegerProducts(t *testing.T) {
	forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
		a, b, wide := numbersOf[int8](fresh(n)), numbersOf[int8](fresh(n + n%7))[:n], numbersOf[int16](fresh(2*n))
		var want, wantWide int64
		for i := range n {
			wide[i] %= Int16Max + 1
			want += int64(a[i]) * int64(b[i])
			wantWide += int64(wide[i]) * int64(b[i])
		}
		if got, gotWide := DotInt8(a, b), DotInt16(wide, b); got != want || gotWide != wantWide {
			t.Fatalf("%d numbers: %d and %d, want %d and %d", n, got, gotWide, want, wantWide)
		}
	})
}

func TestIntegerProductsDoNotOverflow(t *testing.T) {
	const n = 3 * productsMax
	least := slices.Repeat([]int8{-128}, n)
	if got := DotInt8(least, least); got != n*128*128 {
		t.Errorf("int8: %d", got)
	}
	if got := DotInt16(slices.Repeat([]int16{-Int16Max}, n), least); got != n*128*Int16Max {
		t.Errorf("int16: %d", got)
	}
}

func TestFloatProducts(t *testing.T) {
	forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
		a, b := fresh(4*n), fresh(4*n + n%7)[:4*n]
		// Every order of additions gives the same sum of these numbers, whose products overflow float32.
		const unit = 0x1p100
		var dot, squared float64
		for i := 0; i < 4*n; i += 4 {
			x, y := float64(int8(a[i]))*unit, float64(int8(b[i]))*unit
			binary.LittleEndian.PutUint32(a[i:], math.Float32bits(float32(x)))
			binary.LittleEndian.PutUint32(b[i:], math.Float32bits(float32(y)))
			dot += x * y
			squared += (x - y) * (x - y)
		}
		if gotDot, gotSquared := DotFloat32(a, b), SquaredDistanceFloat32(a, b); gotDot != dot || gotSquared != squared {
			t.Fatalf("%d numbers: %g and %g, want %g and %g", n, gotDot, gotSquared, dot, squared)
		}
	})
}
