package jsonpath

import (
	"bytes"

	"hyperkv/internal/json/packed"
)

// The grammar of a filter:
//
//	disjunction   conjunction { "||" conjunction }
//	conjunction   test { "&&" test }
//	test          "!" test │ "(" disjunction ")" │ operand [ comparison operand ] │ ("match" │ "search") "(" operand "," operand ")"
//	operand       literal │ "@" segments │ "$" segments │ ("length" │ "count" │ "value") "(" operand ")"

type operator uint8

const (
	anyOf operator = iota
	allOf
	not
	exists
	equal
	unequal
	atMost
	atLeast
	below
	above
	searches // a regular expression matches a part of a string
	matches  // or all of it
)

// A condition is a node of a filter.
type condition struct {
	op          operator
	parts       []*condition // of anyOf, allOf and not
	left, right *operand
	pattern     pattern
}

type operandKind uint8

const (
	literal operandKind = iota
	fromCurrent
	fromRoot
	lengthOf
	countOf
	valueOf
)

type operand struct {
	kind     operandKind
	value    packed.Value
	query    Path
	argument *operand
}

var (
	comparisons = []struct {
		token string
		op    operator
	}{{"==", equal}, {"!=", unequal}, {"<=", atMost}, {">=", atLeast}, {"<", below}, {">", above}, {"=~", searches}}
	functions = map[string]operandKind{"length(": lengthOf, "count(": countOf, "value(": valueOf}
)

func (r *parser) disjunction() *condition { return r.list(anyOf, "||", r.conjunction) }
func (r *parser) conjunction() *condition { return r.list(allOf, "&&", r.test) }

func (r *parser) list(op operator, token string, part func() *condition) *condition {
	parts := []*condition{part()}
	for r.take(token) {
		parts = append(parts, part())
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return &condition{op: op, parts: parts}
}

// enter counts a level of nesting until leave.
func (r *parser) enter() {
	if r.nesting++; r.nesting > nestingMax {
		r.fail("the filter is nested too deeply")
	}
}

func (r *parser) leave() { r.nesting-- }

func (r *parser) test() *condition {
	r.enter()
	defer r.leave()
	switch {
	case r.take("!"):
		return &condition{op: not, parts: []*condition{r.test()}}
	case r.take("("):
		c := r.disjunction()
		r.expect(")")
		return c
	case r.take("match("):
		return r.patternCall(matches)
	case r.take("search("):
		return r.patternCall(searches)
	}
	c := &condition{op: exists, left: r.operand()}
	for _, comparison := range comparisons {
		if r.take(comparison.token) {
			c.op, c.right = comparison.op, r.operand()
			break
		}
	}
	return c
}

func (r *parser) patternCall(op operator) *condition {
	c := &condition{op: op, left: r.operand()}
	r.expect(",")
	c.right = r.operand()
	r.expect(")")
	return c
}

func (r *parser) operand() *operand {
	o := new(operand)
	switch c := r.peek(); c {
	case '@', '$':
		if o.kind = fromCurrent; c == '$' {
			o.kind = fromRoot
		}
		if r.at++; r.at < len(r.text) && (inName[r.text[r.at]] || r.text[r.at] == '*') {
			r.dotted(&o.query, false)
		}
		r.segments(&o.query)
		return o
	case '"', '\'':
		o.value = packed.StringOf(r.quoted())
		return o
	}
	for token, kind := range functions {
		if r.take(token) {
			r.enter()
			o.kind, o.argument = kind, r.operand()
			r.leave()
			r.expect(")")
			return o
		}
	}
	rest := r.text[r.at:]
	word := rest[:len(rest)-len(bytes.TrimLeft(rest, "+-.0123456789Eaeflnrstu"))]
	value, err := packed.Parse(nil, word, packed.Exact)
	if err != nil {
		r.fail(oneOf + "a literal, a function, '@', '$'")
		return o
	}
	o.value, r.at = packed.Of(value), r.at+len(word)
	return o
}
