package crdt

import (
	"slices"

	"hyperkv/internal/cardinality"
)

// A HyperLogLog estimates how many different elements all sites have added, as PFCOUNT of Redis does. It has no
// dots, so a Clear also takes what other sites add at the same time.
type HyperLogLog struct {
	// marks are the registers that are not 0, in their order: the number of each above its value. nil if the
	// sketch does not exist.
	marks  []uint32
	clears clears
}

const markValueBits = 8

// Add is the change that adds elements. It makes the sketch exist also if there are none.
func (HyperLogLog) Add(_ Event, elements ...string) HyperLogLog {
	marks := make([]uint32, len(elements))
	for i, element := range elements {
		register, value := cardinality.Place([]byte(element))
		marks[i] = uint32(register)<<markValueBits | uint32(value)
	}
	slices.Sort(marks)
	return HyperLogLog{marks: highestMarks(marks, nil)}
}

// highestMarks keeps the highest of each register, of two lists that are in order.
func highestMarks(a, b []uint32) []uint32 {
	marks := make([]uint32, 0, len(a)+len(b))
	for len(a)+len(b) > 0 {
		if len(a) == 0 || len(b) > 0 && b[0] < a[0] {
			a, b = b, a
		}
		if last := len(marks) - 1; last >= 0 && marks[last]>>markValueBits == a[0]>>markValueBits {
			marks = marks[:last]
		}
		marks, a = append(marks, a[0]), a[1:]
	}
	return marks
}

// Count is the estimate.
func (s HyperLogLog) Count() int64 {
	h := cardinality.Histogram{0: cardinality.Registers - len(s.marks)}
	for _, mark := range s.marks {
		h[uint8(mark)]++
	}
	return h.Estimate()
}

// Merge implements Value.
func (s HyperLogLog) Merge(other HyperLogLog, m Meeting) HyperLogLog {
	if s.clears = mergeClears(s.clears, other.clears, m, &s.marks, &other.marks); other.Exists() {
		s.marks = highestMarks(s.marks, other.marks)
	}
	return s
}

// Settle implements Value.
func (s HyperLogLog) Settle(h Horizon) HyperLogLog { return HyperLogLog{s.marks, s.clears.settle(h)} }

// Clear implements Value.
func (s HyperLogLog) Clear(e Event) HyperLogLog {
	return HyperLogLog{clears: s.clears.with(e, s.Exists())}
}

// Exists implements Value.
func (s HyperLogLog) Exists() bool { return s.marks != nil }

// IsZero implements Value.
func (s HyperLogLog) IsZero() bool { return !s.Exists() && len(s.clears) == 0 }

// Encode implements Value.
func (s HyperLogLog) Encode(e *Encoder) {
	e.Vector(Vector(s.clears))
	if e.Flag(s.Exists()); !s.Exists() {
		return
	}
	e.Count(len(s.marks))
	var before uint32
	for _, mark := range s.marks {
		e.Number(uint64(mark - before))
		before = mark
	}
}

// Decode implements Value.
func (HyperLogLog) Decode(d *Decoder) HyperLogLog {
	s := HyperLogLog{clears: clears(d.Vector())}
	if !d.Flag() {
		return s
	}
	const markMax = cardinality.Registers<<markValueBits - 1
	var before uint32
	s.marks = []uint32{}
	d.Each(func() {
		mark := before + uint32(d.Number(uint64(markMax-before)))
		d.Require(uint8(mark) > 0 && uint8(mark) <= cardinality.ValueMax && (before == 0 || mark>>markValueBits > before>>markValueBits))
		s.marks, before = append(s.marks, mark), mark
	})
	return s
}
