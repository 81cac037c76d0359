package crdt

// A Sequence has elements in an order that is the same at all sites. It keeps everybody's insertions; runs that
// were inserted at one place at the same time may be interleaved. Two sites can remove the same element.
//
// An index out of range panics, as that of a slice does.
type Sequence struct{ elements Map[Register] } // by position

// Insert is the change that puts elements before the one at an index, or at the end if that is Len.
func (s Sequence) Insert(e Event, index int, elements ...string) Sequence {
	return s.Splice(e, index, index, elements...)
}

// Splice is the change that replaces the elements from one index up to another. What replaces an element is a new
// one: if two sites do that at once, the sequence has both.
func (s Sequence) Splice(e Event, from, to int, elements ...string) (change Sequence) {
	if from < 0 || from > to || to > s.Len() {
		panic("crdt: index out of range")
	}
	for index := from; index < to; index++ {
		change.elements = change.elements.With(string(s.positionAt(index)), Register{removed})
	}
	left, right := s.positionAt(from-1), s.positionAt(to)
	for i, at := range between(left, right, e.Dot.Site(), len(elements)) {
		change.elements = change.elements.With(string(at), Register{written(e.Dot, 0, elements[i])})
	}
	return change
}

// positionAt is "" outside the sequence.
func (s Sequence) positionAt(index int) position {
	if index < 0 || index >= s.Len() {
		return ""
	}
	return position(s.elements.root.at(index).key)
}

// At is the element at an index.
func (s Sequence) At(index int) string {
	if index < 0 || index >= s.Len() {
		panic("crdt: index out of range")
	}
	text, _ := s.elements.root.at(index).value.Get()
	return text
}

// Len is how many there are.
func (s Sequence) Len() int { return s.elements.Len() }

// Elements yields them in their order.
func (s Sequence) Elements(yield func(string) bool) {
	s.elements.All(func(_ string, r Register) bool {
		text, _ := r.Get()
		return yield(text)
	})
}

// Merge implements Value.
func (s Sequence) Merge(other Sequence, m Meeting) Sequence {
	return Sequence{s.elements.Merge(other.elements, m)}
}

// Settle implements Value.
func (s Sequence) Settle(h Horizon) Sequence { return Sequence{s.elements.Settle(h)} }

// Clear implements Value.
func (s Sequence) Clear(e Event) Sequence { return Sequence{s.elements.Clear(e)} }

// Exists implements Value.
func (s Sequence) Exists() bool { return s.elements.Exists() }

// IsZero implements Value.
func (s Sequence) IsZero() bool { return s.elements.IsZero() }

// Encode implements Value.
func (s Sequence) Encode(e *Encoder) { s.elements.encode(e, encodePosition) }

// Decode implements Value.
func (Sequence) Decode(d *Decoder) Sequence { return Sequence{decodeMap[Register](d, decodePosition)} }
