package packed

import (
	"errors"

	"hyperkv/internal/longcopy"
)

// Steps is shown a long value piece by piece. At first it is inside an array, whose only element is the value.
type Steps interface {
	// Add is shown the next items of the current container, as a borrowed container of that kind. A name may repeat one of an earlier call.
	Add(items Value)
	// Enter makes an empty container that the last Add has brought the current one: the member with a name, or the last element.
	Enter(name []byte)
	// Leave makes the parent of the current container the current one.
	Leave()
}

// ParseInSteps is Parse for a text whose pieces next returns, and then nil. It holds a few times stepBytes of the text and of the value,
// or else the longest string. After an error, steps has been shown a part of the value.
func ParseInSteps(next func() []byte, stepBytes int, steps Steps) error {
	s := stepper{next: next, stepBytes: stepBytes, steps: steps}
	s.out, _ = Open(nil)
	if s.item(Array, 0) {
		if s.flush(Array); !s.skipSpace() {
			return nil
		}
		s.fail("trailing characters")
	}
	return errors.New(s.problem)
}

// A stepper tries to parse each item whole within a window of the text, and enters a container that does not end there. Its out is an
// open container with the items that have not been shown.
type stepper struct {
	parser
	next      func() []byte // nil after the last piece
	stepBytes int
	steps     Steps
	count     int // of the items in out
}

// lookAhead reads until the text has so many bytes left, or has ended.
func (s *stepper) lookAhead(bytes int) {
	if len(s.text)-s.at >= bytes || s.next == nil {
		return
	}
	s.text, s.at = s.text[:longcopy.Copy(s.text, s.text[s.at:])], 0
	for len(s.text) < bytes+s.stepBytes && s.next != nil {
		if piece := s.next(); piece != nil {
			s.text = appendBytes(s.text, piece)
		} else {
			s.next = nil
		}
	}
}

// skipSpace passes over white space, and reports whether the text goes on.
func (s *stepper) skipSpace() (more bool) {
	for _, more = s.peek(); !more && s.next != nil; _, more = s.peek() {
		s.lookAhead(1)
	}
	return more
}

// takes passes over white space, and over the next byte if it is c.
func (s *stepper) takes(c byte) bool { return s.skipSpace() && s.take(c) }

// cutBytesMax is how far before the end of a window a problem may lie that the rest of the text solves: a pair of escapes.
const cutBytesMax = 12

// whole parses a value if that ends within a window of so many bytes, and otherwise takes nothing. isCut reports whether a longer window may help.
func (s *stepper) whole(depth, windowBytes int) (ok, isCut bool) {
	s.lookAhead(windowBytes)
	text, at, had := s.text, s.at, len(s.out)
	s.text = text[:min(len(text), at+windowBytes)]
	ok = s.value(depth)
	isCut = (s.next != nil || len(s.text) < len(text)) && s.at >= len(s.text)-cutBytesMax
	if s.text = text; ok && !isCut {
		return true, false
	}
	s.at, s.out = at, s.out[:had]
	return false, isCut
}

// scalar parses a value that is no container, however long it is.
func (s *stepper) scalar() bool {
	for windowBytes := s.stepBytes; ; windowBytes *= 2 {
		if ok, isCut := s.whole(0, windowBytes); !isCut {
			return ok
		}
	}
}

// item parses the next item of a container of a kind, which lies at a depth.
func (s *stepper) item(kind Kind, depth int) bool {
	nameAt := len(s.out)
	if kind == Object {
		switch {
		case !s.skipSpace() || s.text[s.at] != '"':
			return s.fail("key must be a string")
		case !s.scalar():
			return false
		case !s.takes(':'):
			return s.fail("expected `:`")
		}
	}
	if s.count++; !s.skipSpace() {
		return s.fail(endsInValue)
	}
	inner, end := Array, byte(']')
	switch s.text[s.at] {
	case '[':
	case '{':
		inner, end = Object, '}'
	default:
		return s.scalar()
	}
	if ok, isCut := s.whole(depth, s.stepBytes); !isCut {
		return ok
	} else if depth == DepthMax {
		return s.fail("recursion limit exceeded")
	}
	var name []byte
	if kind == Object {
		name = appendBytes(nil, Of(s.out[nameAt:]).Text())
	}
	s.out = Run(inner, nil, 0).Append(s.out)
	s.flush(kind)
	s.steps.Enter(name)
	s.at++
	for more := !s.takes(end); more; more = !s.takes(end) {
		if len(s.out) >= s.stepBytes {
			s.flush(inner)
		}
		if !s.item(inner, depth+1) {
			return false
		}
		if s.takes(',') {
			if s.takes(end) {
				return s.fail("trailing comma")
			}
		} else if !s.skipSpace() || s.text[s.at] != end {
			return s.fail("expected `,` or `" + string(end) + "`")
		}
	}
	s.flush(inner)
	s.steps.Leave()
	return true
}

// flush shows the items in out.
func (s *stepper) flush(kind Kind) {
	if s.count == 0 {
		return
	}
	if kind == Object {
		s.out = CloseObject(s.out, 0, s.count)
	} else {
		s.out = Close(s.out, 0, Array, s.count)
	}
	s.steps.Add(Of(s.out))
	s.out, _ = Open(s.out[:0])
	s.count = 0
}
