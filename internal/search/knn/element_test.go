package knn

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

var (
	elements = []Element{Float32, Float64, Float16, BFloat16, Int8, Uint8}
	metrics  = []Metric{L2, IP, Cosine}
)

func blobOf[T float32 | float64](e Element, numbers ...T) (blob []byte) {
	for _, x := range numbers {
		blob = e.AppendNumber(blob, float64(x))
	}
	return blob
}

func TestNumbersAreRounded(t *testing.T) {
	f := func(e Element, x float64, want float32) {
		t.Helper()
		unaligned := e.AppendNumber([]byte{0}, x)[1:]
		if got := e.Decode([]float32{7}, unaligned); !slices.Equal(got, []float32{7, want}) || len(unaligned) != e.Bytes() {
			t.Errorf("element %d, %g: %v, want %g", e, x, got, want)
		}
	}
	infinity := float32(math.Inf(1))
	f(Float32, 0.1, 0.1)
	f(Float64, 1e300, infinity)
	f(Float64, -1e-300, -math.SmallestNonzeroFloat32)
	f(Float16, 0.1, 0.0999755859375)
	f(Float16, 65519, 65504)
	f(Float16, 65520, infinity)
	f(Float16, -1e300, -infinity)
	f(Float16, 0x1p-24, 0x1p-24)
	f(BFloat16, 3.14159, 3.140625)
	f(Int8, -2.5, -2)
	f(Int8, 200, 127)
	f(Int8, math.NaN(), 0)
	f(Uint8, -1, 0)
	f(Uint8, 254.6, 255)
}

func TestEveryShortFloat(t *testing.T) {
	for _, e := range []Element{Float16, BFloat16} {
		number := func(bits int) float64 { return e.first(binary.LittleEndian.AppendUint16(nil, uint16(bits))) }
		bitsOf := func(x float64) int { return int(binary.LittleEndian.Uint16(e.AppendNumber(nil, x))) }
		for bits := range 1<<16 - 1 {
			x, next := number(bits), number(bits+1)
			if math.IsNaN(x) && !math.IsNaN(number(bitsOf(x))) || !math.IsNaN(x) && bitsOf(x) != bits {
				t.Fatalf("element %d: %#x comes back as %#x", e, bits, bitsOf(x))
			}
			middle := (x + next) / 2
			if isFinite(middle) && (bitsOf(middle) != (bits+1)&^1 || bitsOf(math.Nextafter(middle, next)) != bits+1) {
				t.Fatalf("element %d: wrong rounding after %#x", e, bits)
			}
		}
	}
}

func TestIsFinite(t *testing.T) {
	for _, e := range []Element{Float32, Float64, Float16, BFloat16} {
		for _, x := range []float64{60000, math.NaN(), math.Inf(1), math.Inf(-1)} {
			for at := range 10 {
				numbers := make([]float64, 10)
				numbers[at] = x
				if got := IsFinite(e, blobOf(e, numbers...)); got != (x == 60000) {
					t.Errorf("element %d, %v: %v", e, numbers, got)
				}
			}
		}
	}
}

func TestDistance(t *testing.T) {
	f := func(m Metric, e Element, a, b []float64, want float64) {
		t.Helper()
		if e != Float64 {
			want = float64(float32(want))
		}
		blobA, blobB := blobOf(e, a...), blobOf(e, b...)
		var got float64
		allocations := testing.AllocsPerRun(1, func() { got = Distance(m, e, blobA, blobB) })
		if got != want && !(math.Abs(got-want) < 1e-15) || allocations > 0 {
			t.Errorf("metric %d, element %d, %v and %v: %g with %g allocations, want %g", m, e, a, b, got, allocations, want)
		}
	}
	for _, e := range elements {
		f(L2, e, []float64{3, 4}, []float64{5, 12}, 68)
		f(IP, e, []float64{3, 4}, []float64{5, 12}, -62)
		f(Cosine, e, []float64{3, 4}, []float64{5, 12}, 2.0/65)
		f(Cosine, e, []float64{3, 7}, []float64{3, 7}, 0)
		f(Cosine, e, []float64{3, 4}, []float64{0, 0}, 1)
		f(L2, e, []float64{3, 4}, []float64{5}, 4)
		f(L2, e, slices.Repeat([]float64{1, 2, 3}, 100), slices.Repeat([]float64{2, 4, 6}, 100), 1400)
	}
	f(Cosine, Float64, []float64{3e300, 4e300}, []float64{5e-300, 12e-300}, 2.0/65)
	f(L2, Float32, []float64{math.NaN()}, []float64{1}, math.Inf(1))
	f(IP, Float64, []float64{1e300, 1e300}, []float64{math.Inf(1), math.Inf(-1)}, math.Inf(1))
}

func TestBoundsHold(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	scales := []float64{1, 1, 1, 100, 0, 1e-5, 1e-20, 1e-29, 1e-33, 1e-44, 1e-200, 1e16, 1e19, 1e37, 1e200, math.Inf(1), math.NaN()}
	for _, dim := range []int{1, 3, 63, 64, 100} {
		for _, e := range elements {
			// Each vector comes with a near one, and with a constant one, which int8 holds without an error.
			var blobs [][]byte
			for _, scale := range scales {
				v, near := make([]float64, dim), make([]float64, dim)
				for i := range v {
					v[i] = random.NormFloat64() * scale
					near[i] = v[i] * (1 + 1e-7*random.NormFloat64())
				}
				blobs = append(blobs, blobOf(e, v...), blobOf(e, near...), slices.Repeat(blobOf(e, v[0]), dim))
			}
			for _, m := range metrics {
				x := New(Options{Dim: dim, Metric: m})
				for i, blob := range blobs {
					if _, err := x.Add(e.Decode(nil, blob), uint64(i)); err != nil {
						t.Fatal(err)
					}
				}
				for _, query := range blobs {
					s := x.Begin(e.Decode(nil, query), nil)
					found, exhausted, err := s.Nearest(math.MaxInt, 0)
					s.End()
					if len(found) != len(blobs) || !exhausted || err != nil {
						t.Fatal(len(found), exhausted, err)
					}
					for _, c := range found {
						if d := Distance(m, e, query, blobs[c.Owner]); !(c.Least <= d && d <= c.Most) {
							t.Fatalf("dim %d, element %d, metric %d: %g is outside %+v", dim, e, m, d, c)
						}
					}
				}
				x.Close()
			}
		}
	}
}
