package knn

import (
	"encoding/binary"
	"math"
	"unsafe"

	"hyperkv/internal/vector"
)

const (
	// quantizedDimMin is the dimension from which slots hold int8. Shorter vectors stay float32: they are small anyway, and
	// their neighbours lie closer together than int8 can tell.
	quantizedDimMin = 64

	// A vector that is longer than normMax has distances beyond float32. One that is shorter than normMin may have lost its
	// direction in Decode, and its scale would underflow.
	normMax = 1e18
	normMin = 1e-30

	// roundingMax is a generous bound on the relative error of a few roundings to float32, and underflowMax on the absolute
	// error of a vector whose numbers underflow there.
	roundingMax  = 0x1p-21
	underflowMax = 1e-40

	// cancellationMax bounds the absolute error of a cosine that Distance computes.
	cancellationMax = 1e-9
)

// A shape says how an encoded vector relates to the true one, which for Cosine is normalized first. The encoded vector
// is its stored numbers times scale.
type shape struct {
	scale float32
	norm  float32 // of the encoded vector
	// residual bounds the Euclidean distance between the encoded vector and the true one. It is +Inf, and the encoded
	// vector is zero, for a vector that cannot be encoded.
	residual float32
}

func (s *shape) isUnbounded() bool { return s.residual > math.MaxFloat32 }

// A codec encodes vectors, and estimates their distances. Immutable.
type codec struct {
	metric    Metric
	quantized bool
	codeBytes int // of the stored numbers, padded with zeros for the kernels
}

func newCodec(m Metric, dim int) codec {
	if dim < quantizedDimMin {
		return codec{metric: m, codeBytes: 4 * roundUp(dim, vector.FloatLanes)}
	}
	return codec{metric: m, quantized: true, codeBytes: roundUp(dim, vector.IntegerLanes)}
}

func roundUp(n, grain int) int { return (n + grain - 1) / grain * grain }

// measure returns the factor that makes the true vector of v, and the largest magnitude in the true vector. The factor is
// 0 for a vector that is to be encoded as zero, with the returned shape.
func (c *codec) measure(v []float32) (factor, largest float64, zero shape) {
	var squares float64
	var largestBits uint32
	for _, x := range v {
		squares += float64(x) * float64(x)
		largestBits = max(largestBits, math.Float32bits(x)&^(1<<31))
	}
	norm, largest := math.Sqrt(squares), float64(math.Float32frombits(largestBits))
	switch {
	case norm == 0:
		return 0, 0, shape{}
	case c.metric == Cosine && norm >= normMin && isFinite(norm):
		return 1 / norm, largest / norm, shape{}
	case c.metric == Cosine || !(norm <= normMax):
		return 0, 0, shape{residual: float32(math.Inf(1))}
	case norm < normMin:
		return 0, 0, shape{residual: 2 * normMin}
	}
	return 1, largest, shape{}
}

// newShape takes the sums of the squares of the encoded numbers, and of their errors. The residual also covers Decode,
// which rounds a Float64.
func newShape(scale float32, squares, errorSquares float64) shape {
	norm := math.Sqrt(squares)
	return shape{scale, float32(norm), float32(math.Sqrt(errorSquares)*(1+roundingMax) + norm*roundingMax + underflowMax)}
}

// quantize encodes v as integers up to limit.
func quantize[T int8 | int16](c *codec, code []T, v []float32, limit float64) shape {
	factor, largest, zero := c.measure(v)
	if factor == 0 {
		clear(code)
		return zero
	}
	clear(code[len(v):])
	scale := float64(float32(largest / limit))
	toSteps := factor / scale
	var squares, errorSquares float64
	for i, x := range v {
		exact := float64(x) * toSteps
		steps := math.RoundToEven(exact)
		code[i] = T(steps)
		squares += steps * steps
		errorSquares += (exact - steps) * (exact - steps)
	}
	return newShape(float32(scale), squares*scale*scale, errorSquares*scale*scale)
}

// encode writes v as a slot holds it.
func (c *codec) encode(code []byte, v []float32) shape {
	if c.quantized {
		return quantize(c, asInt8(code), v, math.MaxInt8)
	}
	clear(code)
	factor, _, zero := c.measure(v)
	if factor == 0 {
		return zero
	}
	for i, x := range v {
		binary.LittleEndian.PutUint32(code[4*i:], math.Float32bits(float32(float64(x)*factor)))
	}
	return newShape(1, vector.DotFloat32(code, code), 0)
}

func asInt8(b []byte) []int8 {
	return unsafe.Slice((*int8)(unsafe.Pointer(unsafe.SliceData(b))), len(b))
}

// A probe is a vector to which slots are compared: a query, or another slot. A quantized query has wide numbers instead of
// a code, so that it adds little to the error of the slots.
type probe struct {
	shape
	code []byte
	wide []int16
}

func (c *codec) code(h *header) []byte {
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(h), headerBytes)), c.codeBytes)
}

func (c *codec) probeOf(h *header) probe { return probe{shape: h.shape, code: c.code(h)} }

// estimate returns the distance between the encoded vectors, which is never NaN. Between unit vectors, the cosine distance
// is half of the squared Euclidean distance. Cosine is estimated in that way because the error then shrinks with the distance.
func (c *codec) estimate(p *probe, h *header) float64 {
	if p.norm == 0 || h.norm == 0 {
		if p.isUnbounded() || h.isUnbounded() {
			return math.Inf(1)
		}
		if c.metric == Cosine {
			return 1
		}
	}
	var product, squared float64
	switch code := c.code(h); {
	case c.quantized:
		if p.wide != nil {
			product = float64(vector.DotInt16(p.wide, asInt8(code)))
		} else {
			product = float64(vector.DotInt8(asInt8(p.code), asInt8(code)))
		}
		product *= float64(p.scale) * float64(h.scale)
		if squared = squaredNorms(&p.shape, &h.shape) - 2*product; squared < 0 {
			squared = 0
		}
	case c.metric == IP:
		product = vector.DotFloat32(p.code, code)
	default:
		squared = vector.SquaredDistanceFloat32(p.code, code)
	}
	switch c.metric {
	case L2:
		return squared
	case IP:
		return 1 - product
	}
	return squared / 2
}

func squaredNorms(a, b *shape) float64 {
	return float64(a.norm)*float64(a.norm) + float64(b.norm)*float64(b.norm)
}

// bounds returns an interval that holds the Distance of two vectors with that estimate. For IP it follows from the
// Cauchy-Schwarz inequality, and otherwise from the triangle inequality.
func (c *codec) bounds(estimate float64, a, b *shape) (least, most float64) {
	residualA, residualB := float64(a.residual), float64(b.residual)
	switch {
	case a.isUnbounded() || b.isUnbounded():
		return math.Inf(-1), math.Inf(1)
	case c.metric == Cosine && (a.norm == 0 || b.norm == 0):
		return 1, 1
	case c.metric == IP:
		margin := float64(a.norm)*residualB + float64(b.norm)*residualA + residualA*residualB
		margin += (margin+math.Abs(estimate))*roundingMax + 0x1p-50
		return estimate - margin, estimate + margin
	}
	unit, absolute := 1.0, underflowMax
	if c.metric == Cosine {
		unit, absolute = 0.5, cancellationMax
	}
	var slack float64
	if c.quantized {
		slack = squaredNorms(a, b) * roundingMax * unit // the estimate was computed from rounded norms
	}
	margin := (residualA + residualB) * math.Sqrt(unit)
	near := max(math.Sqrt(max(estimate-slack, 0))-margin, 0)
	far := math.Sqrt(estimate+slack) + margin
	return max(near*near*(1-roundingMax)-absolute, 0), far*far*(1+roundingMax) + absolute
}
