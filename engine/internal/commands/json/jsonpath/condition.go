package jsonpath

import (
	"bytes"
	"unicode/utf8"

	"hyperkv/internal/json/packed"
)

// holds tests a value against a filter.
func (s *Search) holds(c *condition, current packed.Value) bool {
	if !s.spend(2) {
		return false
	}
	switch c.op {
	case not:
		return !s.holds(c.parts[0], current)
	case anyOf, allOf:
		for _, part := range c.parts {
			if s.holds(part, current) == (c.op == anyOf) {
				return c.op == anyOf
			}
		}
		return c.op == allOf
	}
	base, locates := len(s.matches), s.locates
	s.locates = false
	s.push(c.left, current)
	middle := len(s.matches)
	result := middle > base
	if c.op != exists {
		s.push(c.right, current)
		result = s.anyPair(c, s.matches[base:middle], s.matches[middle:]) != (c.op == unequal)
	}
	s.matches, s.locates = s.matches[:base], locates
	return result
}

// push puts the values of an operand on the stack of matches.
func (s *Search) push(o *operand, current packed.Value) {
	switch o.kind {
	case literal:
		s.found(o.value)
	case fromCurrent:
		s.walk(o.query.segments, current)
	case fromRoot:
		s.walk(o.query.segments, s.root)
	default:
		s.call(o, current)
	}
}

// call is push for a function.
func (s *Search) call(o *operand, current packed.Value) {
	base := len(s.matches)
	s.push(o.argument, current)
	arguments := s.matches[base:]
	s.matches = s.matches[:base]
	n := len(arguments)
	if o.kind != countOf {
		if n != 1 {
			return
		}
		switch v := arguments[0].Value; {
		case o.kind == valueOf:
			s.found(v)
			return
		case v.IsContainer():
			n = s.d.Len(v)
		case v.Kind() == packed.String && s.spend(v.Bytes()/4):
			n = utf8.RuneCount(v.Text())
		default:
			return
		}
	}
	s.spend(4)
	s.found(packed.Of(packed.AppendInt(nil, int64(n))))
}

// anyPair reports whether a comparison holds for any two values. For unequal it tests equality.
func (s *Search) anyPair(c *condition, left, right []Match) bool {
	for _, a := range left {
		for _, b := range right {
			if !s.spend(2) {
				return false
			}
			if s.compare(c, a.Value, b.Value) {
				return true
			}
		}
	}
	return false
}

func (s *Search) compare(c *condition, a, b packed.Value) bool {
	switch c.op {
	case equal, unequal:
		return s.equal(a, b, false)
	case searches, matches:
		return a.Kind() == packed.String && b.Kind() == packed.String && s.matchesPattern(c, a.Text(), b.Text())
	}
	order, ok := s.order(a, b)
	if order == 0 {
		return (c.op == atMost || c.op == atLeast) && ok
	}
	return order < 0 == (c.op == atMost || c.op == below)
}

// order compares two scalars. Without an order between them, it returns 0 and false.
func (s *Search) order(a, b packed.Value) (order int, ok bool) {
	switch {
	case a.IsNumber() && b.IsNumber():
		if a.Kind() == packed.Float || b.Kind() == packed.Float {
			s.spend(8) // the shortest decimal of a float32 is computed
		}
		return packed.CompareNumbers(a, b), true
	case a.Kind() != b.Kind() || a.IsContainer():
		return 0, false
	case a.Kind() == packed.String:
		s.spend(min(a.Bytes(), b.Bytes()) / bytesPerStep)
		return bytes.Compare(a.Text(), b.Text()), true
	case a.Bool() == b.Bool(): // or both are null
		return 0, true
	case a.Bool():
		return 1, true
	}
	return -1, true
}

// Identical reports whether a value of the document equals another value, with integers and floats kept apart. The order of
// members does not matter. The answer counts only if Spend then returns no error.
func (s *Search) Identical(v, other packed.Value) bool { return s.equal(v, other, true) }

func (s *Search) equal(a, b packed.Value, sameKinds bool) bool {
	switch {
	case !s.spend(1) || a.Kind() != b.Kind() && (sameKinds || a.IsContainer()):
		return false
	case !a.IsContainer():
		order, ok := s.order(a, b)
		return ok && order == 0
	case s.d.Len(a) != s.d.Len(b):
		return false
	}
	for ours, theirs := s.Children(a, 0), s.Children(b, 0); theirs.More(); {
		ourName, our := ours.Next()
		name, their := theirs.Next()
		found := s.spend(1+len(name)/bytesPerStep) && bytes.Equal(ourName, name)
		if !found {
			our, _, found = s.Member(a, name)
		}
		if !found || !s.equal(our, their, sameKinds) {
			return false
		}
	}
	return true
}
