package jsonpath

import (
	"fmt"
	"math"
	"unicode/utf8"

	"hyperkv/internal/json/packed"
)

const (
	// BytesMax is the length of the longest path.
	BytesMax = 64 << 10
	// nestingMax bounds how deep filters, parentheses, negations and calls are nested.
	nestingMax = 64
	// indexMax is beyond any array. Larger indexes are read as indexMax.
	indexMax = math.MaxInt32
)

// A Path is a parsed path. It borrows the text, and its memory is used again by the next Parse.
type Path struct {
	// Legacy reports whether the path lacks "$". Commands answer such a path with one value instead of all.
	Legacy bool
	// AnyLength lets Parse take a text beyond BytesMax.
	AnyLength bool

	segments  []segment
	selectors []selector // of all segments
}

type segment struct {
	descends  bool
	selectors []selector
}

type selectorKind uint8

const (
	byName selectorKind = iota
	byIndex
	bySlice
	byWildcard
	byFilter
)

type selector struct {
	kind selectorKind
	// hasStart and hasEnd say which bounds a slice names. An index is in start.
	hasStart, hasEnd bool
	start, end, step int32
	name             []byte
	filter           *condition
}

// A SyntaxError says where a text stops being a path.
type SyntaxError struct {
	Position int
	Problem  string
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("Error occurred at position %d, %s", e.Position, e.Problem)
}

// IsLegacy reports whether a text is read as a legacy path.
func IsLegacy(text []byte) bool {
	return len(text) == 0 || text[0] != '$' || len(text) > 1 && text[1] != '.' && text[1] != '['
}

// Parse makes p the path of a text. The error is a *SyntaxError.
func (p *Path) Parse(text []byte) error {
	p.Reset()
	p.Legacy = IsLegacy(text)
	r := parser{text: text}
	switch {
	case len(text) > BytesMax && !p.AnyLength:
		return &SyntaxError{BytesMax, "the path is too long"}
	case !utf8.Valid(text):
		return &SyntaxError{0, "the path is not UTF-8"}
	case !p.Legacy || string(text) == ".":
		r.at = 1
	case len(text) == 0 || text[0] != '.':
		r.dotted(p, false)
	}
	if r.segments(p); r.at < len(text) {
		r.fail(oneOf + "'.', '..', '['")
	}
	if r.err != nil {
		return r.err
	}
	return nil
}

// selectorsKept bounds the memory that a Path keeps.
const selectorsKept = 64

// Reset lets go of the text.
func (p *Path) Reset() {
	clear(p.segments)
	clear(p.selectors)
	if p.segments, p.selectors = p.segments[:0], p.selectors[:0]; cap(p.selectors) > selectorsKept {
		p.segments, p.selectors = nil, nil
	}
}

// IsRoot reports whether the path is "$" or ".".
func (p *Path) IsRoot() bool { return len(p.segments) == 0 }

// IsDefinite reports whether the path consists of single names and indexes, and so selects one value at most.
func (p *Path) IsDefinite() bool {
	for _, s := range p.segments {
		if s.descends || len(s.selectors) > 1 || s.selectors[0].kind > byIndex {
			return false
		}
	}
	return true
}

// Split returns a definite path, which is not the root, without its last segment, and the name in that segment. named is
// false if the segment is an index. The parent borrows from p.
func (p *Path) Split() (parent Path, name []byte, named bool) {
	last := len(p.segments) - 1
	s := &p.segments[last].selectors[0]
	return Path{Legacy: p.Legacy, segments: p.segments[:last]}, s.name, s.kind == byName
}

// A parser descends recursively. After its first error it is at the end of the text, so that all loops end.
type parser struct {
	text    []byte
	at      int
	nesting int
	err     *SyntaxError
}

const oneOf = "expected one of the following: "

func (r *parser) fail(problem string) {
	if r.err == nil {
		r.err = &SyntaxError{r.at, problem}
	}
	r.at = len(r.text)
}

// peek passes over white space, and returns the next byte, or 0 at the end.
func (r *parser) peek() byte {
	for ; r.at < len(r.text); r.at++ {
		if c := r.text[r.at]; c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return 0
}

// take passes over a token if it comes next.
func (r *parser) take(token string) bool {
	if r.peek() != token[0] || len(r.text)-r.at < len(token) || string(r.text[r.at:r.at+len(token)]) != token {
		return false
	}
	r.at += len(token)
	return true
}

func (r *parser) expect(token string) {
	if !r.take(token) {
		r.fail("expected '" + token + "'")
	}
}

// segments reads segments for as long as they come.
func (r *parser) segments(p *Path) {
	for {
		switch r.peek() {
		case '.':
			r.at++
			descends := r.at < len(r.text) && r.text[r.at] == '.'
			if descends {
				r.at++
			}
			r.dotted(p, descends)
		case '[':
			r.dotted(p, false)
		default:
			return
		}
	}
}

// inName marks the bytes of a name that needs no quotes.
var inName = func() (marks [256]bool) {
	for c := range marks {
		marks[c] = c >= utf8.RuneSelf || isDigit(byte(c)) || c|0x20 >= 'a' && c|0x20 <= 'z'
	}
	for _, c := range "-_`~+#%$^/:" {
		marks[c] = true
	}
	return marks
}()

func isDigit(c byte) bool { return c-'0' <= 9 }

// dotted reads a segment behind its dots.
func (r *parser) dotted(p *Path, descends bool) {
	first := len(p.selectors)
	switch c := r.peek(); {
	case inName[c]:
		start := r.at
		for r.at < len(r.text) && inName[r.text[r.at]] {
			r.at++
		}
		p.selectors = append(p.selectors, selector{name: r.text[start:r.at]})
	case r.take("*"):
		p.selectors = append(p.selectors, selector{kind: byWildcard})
	case r.take("["):
		for more := true; more; more = r.take(",") {
			p.selectors = append(p.selectors, r.selector())
		}
		r.expect("]")
	default:
		r.fail(oneOf + "a name, '*', '['")
		return
	}
	p.segments = append(p.segments, segment{descends, p.selectors[first:]})
}

func (r *parser) selector() (s selector) {
	switch c := r.peek(); {
	case c == '"' || c == '\'':
		return selector{name: r.quoted()}
	case r.take("*"):
		return selector{kind: byWildcard}
	case r.take("?"):
		return selector{kind: byFilter, filter: r.disjunction()}
	}
	s.kind, s.step = byIndex, 1
	if s.start, s.hasStart = r.integer(); !r.take(":") {
		if !s.hasStart {
			r.fail(oneOf + "an index, a slice, a quoted name, '*', '?'")
		}
		return s
	}
	s.kind = bySlice
	if s.end, s.hasEnd = r.integer(); r.take(":") {
		if step, given := r.integer(); given {
			s.step = step
		}
	}
	return s
}

// integer reads an integer if one comes next.
func (r *parser) integer() (_ int32, given bool) {
	negative := r.take("-")
	start, n := r.at, int64(0)
	for ; r.at < len(r.text) && isDigit(r.text[r.at]); r.at++ {
		n = min(n*10+int64(r.text[r.at]-'0'), indexMax)
	}
	if given = r.at > start; negative && !given || r.at > start+1 && r.text[start] == '0' {
		r.fail("expected an integer")
	}
	if negative {
		n = -n
	}
	return int32(n), given
}

// quoted reads a string in either kind of quotes.
func (r *parser) quoted() []byte {
	quote := r.text[r.at]
	r.at++
	var unescaped []byte
	for start := r.at; r.at < len(r.text); {
		switch run := r.text[start:r.at]; r.text[r.at] {
		case quote:
			if r.at++; unescaped == nil {
				return run
			}
			return append(unescaped, run...)
		case '\\':
			char, size, problem := packed.Unescape(r.text[r.at:])
			if r.at+1 < len(r.text) && r.text[r.at+1] == '\'' {
				char, size = '\'', 2
			} else if problem != "" {
				r.fail(problem)
				return nil
			}
			unescaped = utf8.AppendRune(append(unescaped, run...), char)
			r.at += size
			start = r.at
		default:
			r.at++
		}
	}
	r.fail("expected the end of the string")
	return nil
}
