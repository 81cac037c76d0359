package packed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// A SyntaxError says where a text stops being JSON, in the words of Redis.
type SyntaxError struct {
	Problem      string
	Line, Column int
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s at line %d column %d", e.Problem, e.Line, e.Column)
}

// Parse appends the value of a JSON text. An integer beyond 64 bits becomes a float. The error is a *SyntaxError.
func Parse(dst, text []byte, precision Precision) ([]byte, error) {
	p := parser{text: text, out: dst, precision: precision}
	if p.value(0) {
		if _, more := p.peek(); !more {
			return p.out, nil
		}
		p.fail("trailing characters")
	}
	before := text[:min(p.at+1, len(text))]
	return dst, &SyntaxError{p.problem, 1 + bytes.Count(before, []byte{'\n'}), len(before) - 1 - bytes.LastIndexByte(before, '\n')}
}

// A parser descends recursively. Its methods return false after they have noted a problem at the current byte.
type parser struct {
	text      []byte
	at        int
	out       []byte
	precision Precision
	problem   string
}

const (
	endsInValue  = "EOF while parsing a value"
	endsInString = "EOF while parsing a string"
	badNumber    = "invalid number"
	badEscape    = "invalid escape"
)

func (p *parser) fail(problem string) bool {
	p.problem = problem
	return false
}

// peek passes over white space, and returns the next byte.
func (p *parser) peek() (c byte, more bool) {
	for ; p.at < len(p.text); p.at++ {
		if c = p.text[p.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c, true
		}
	}
	return 0, false
}

// take passes over the next byte if it is c.
func (p *parser) take(c byte) bool {
	if p.at < len(p.text) && p.text[p.at] == c {
		p.at++
		return true
	}
	return false
}

func (p *parser) value(depth int) bool {
	switch c, more := p.peek(); {
	case !more:
		return p.fail(endsInValue)
	case c == '"':
		return p.string()
	case c == '-' || isDigit(c):
		return p.number()
	case c == 'n':
		return p.word("null", tagNull)
	case c == 't':
		return p.word("true", tagTrue)
	case c == 'f':
		return p.word("false", tagFalse)
	case c != '[' && c != '{':
		return p.fail("expected value")
	case depth == DepthMax:
		return p.fail("recursion limit exceeded")
	case c == '[':
		return p.array(depth + 1)
	}
	return p.object(depth + 1)
}

func (p *parser) word(word string, tag byte) bool {
	for i := range len(word) {
		if p.at == len(p.text) {
			return p.fail(endsInValue)
		} else if !p.take(word[i]) {
			return p.fail("expected ident")
		}
	}
	p.out = append(p.out, tag)
	return true
}

// separator passes over what stands before an item, or over the end of the container.
func (p *parser) separator(first bool, end byte, container string) (item, ok bool) {
	switch _, more := p.peek(); {
	case !more:
		return false, p.fail("EOF while parsing " + container)
	case p.take(end):
		return false, true
	case first:
		return true, true
	case !p.take(','):
		return false, p.fail("expected `,` or `" + string(end) + "`")
	}
	switch c, more := p.peek(); {
	case !more:
		return false, p.fail(endsInValue)
	case c == end:
		return false, p.fail("trailing comma")
	}
	return true, true
}

func (p *parser) array(depth int) bool {
	var at int
	p.out, at = Open(p.out)
	p.at++
	rounds := p.precision != Exact // until the first element that is no number
	for count := 0; ; count++ {
		if item, ok := p.separator(count == 0, ']', "a list"); !item {
			p.out = CloseArray(p.out, at, count)
			return ok
		}
		start := len(p.out)
		if !p.value(depth) {
			return false
		}
		if rounds = rounds && Of(p.out[start:]).IsNumber(); rounds {
			if p.out, rounds = p.precision.appendRounded(p.out[:start], Of(p.out[start:]).Float()); !rounds {
				return p.fail("value out of range for " + precisionNames[p.precision])
			}
		}
	}
}

func (p *parser) object(depth int) bool {
	var at int
	p.out, at = Open(p.out)
	p.at++
	for count := 0; ; count++ {
		if item, ok := p.separator(count == 0, '}', "an object"); !item {
			p.out = CloseObject(p.out, at, count)
			return ok
		}
		if p.text[p.at] != '"' {
			return p.fail("key must be a string")
		}
		if !p.string() {
			return false
		}
		if _, more := p.peek(); !more {
			return p.fail("EOF while parsing an object")
		}
		if !p.take(':') {
			return p.fail("expected `:`")
		}
		if !p.value(depth) {
			return false
		}
	}
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// digits takes at least one digit, and returns n with the digits behind it. The result saturates.
func (p *parser) digits(n uint64) (_ uint64, ok bool) {
	start := p.at
	for ; p.at < len(p.text) && isDigit(p.text[p.at]); p.at++ {
		if n >= math.MaxInt64/10 {
			n = math.MaxUint64
		} else {
			n = n*10 + uint64(p.text[p.at]-'0')
		}
	}
	switch {
	case p.at > start:
		return n, true
	case p.at == len(p.text):
		return 0, p.fail(endsInValue)
	}
	return 0, p.fail(badNumber)
}

func (p *parser) number() bool {
	start := p.at
	negative := p.take('-')
	first := p.at
	n, ok := p.digits(0)
	if ok && p.text[first] == '0' && p.at > first+1 {
		p.at = first + 1
		return p.fail(badNumber)
	}
	decimals := 0
	if point := p.at; ok && p.take('.') {
		n, ok = p.digits(n)
		decimals = p.at - point - 1
	}
	exponent := ok && (p.take('e') || p.take('E'))
	if exponent {
		_ = p.take('+') || p.take('-')
		_, ok = p.digits(0)
	}
	signed := int64(n)
	if negative {
		signed = -signed
	}
	switch {
	case !ok:
		return false
	case exponent || negative && n == 0:
	case decimals == 0 && n <= math.MaxInt64:
		p.out = AppendInt(p.out, signed)
		return true
	case decimals == 0:
		if p.longInteger(string(p.text[start:p.at])) {
			return true
		}
	case decimals < len(powersOfTen) && n < decimalMax:
		p.out = binary.AppendVarint(append(p.out, tagDecimal+byte(decimals)), signed)
		return true
	}
	f, err := strconv.ParseFloat(string(p.text[start:p.at]), 64)
	if err != nil {
		p.at--
		return p.fail("number out of range")
	}
	p.out = AppendFloat(p.out, f)
	return true
}

// longInteger appends an integer of 19 digits or more, if it fits 64 bits.
func (p *parser) longInteger(text string) bool {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		p.out = AppendInt(p.out, n)
	} else if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		p.out = AppendUint(p.out, n)
	} else {
		return false
	}
	return true
}

// plainRun takes the bytes of a string up to its end or its next escape.
func (p *parser) plainRun() (run []byte, ok bool) {
	text, end, seen := p.text, p.at, byte(0)
	for ; end < len(text) && !needsEscape[text[end]]; end++ {
		seen |= text[end]
	}
	run, p.at = text[p.at:end], end
	switch {
	case end == len(text):
		return nil, p.fail(endsInString)
	case text[end] < ' ':
		return nil, p.fail(`control character (\u0000-\u001F) found while parsing a string`)
	case seen >= utf8.RuneSelf && !utf8.Valid(run):
		return nil, p.fail("invalid unicode code point")
	}
	return run, true
}

func (p *parser) string() bool {
	p.at++
	run, ok := p.plainRun()
	if ok && p.take('"') {
		p.out = AppendString(p.out, run)
		return true
	}
	var at int
	for p.out, at = Open(p.out); ok; run, ok = p.plainRun() {
		if p.out = appendBytes(p.out, run); p.take('"') {
			p.out = moveDown(p.out, at, StringOf(p.out[at+openBytes:]))
			return true
		}
		r, size, problem := Unescape(p.text[p.at:])
		if p.at += size; problem != "" {
			return p.fail(problem)
		}
		p.out = utf8.AppendRune(p.out, r)
	}
	return false
}

// Unescape reads the escape sequence that text begins with. After a problem, size is the position of the wrong byte.
func Unescape(text []byte) (r rune, size int, problem string) {
	if len(text) < 2 {
		return 0, len(text), endsInString
	}
	if i := bytes.IndexByte([]byte(`"\/bfnrt`), text[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2, ""
	} else if text[1] != 'u' {
		return 0, 1, badEscape
	}
	const one, pair = len(`\u0000`), 2 * len(`\u0000`)
	const lone = "lone leading surrogate in hex escape"
	switch r, problem = hexEscape(text); {
	case problem != "" || r >= 0xdc00 && r <= 0xdfff:
		if problem == "" {
			problem = lone
		}
		return 0, one - 1, problem
	case !utf16.IsSurrogate(r):
		return r, one, ""
	case !bytes.HasPrefix(text[one:], []byte(`\u`)):
		return 0, one, "unexpected end of hex escape"
	}
	low, problem := hexEscape(text[one:])
	if r = utf16.DecodeRune(r, low); problem != "" {
		return 0, pair - 1, problem
	} else if r == utf8.RuneError {
		return 0, pair - 1, lone
	}
	return r, pair, ""
}

func hexEscape(text []byte) (r rune, problem string) {
	if len(text) < len(`\u0000`) {
		return 0, endsInString
	}
	n, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	if err != nil {
		return 0, badEscape
	}
	return rune(n), ""
}
