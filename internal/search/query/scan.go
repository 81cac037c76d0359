package query

import (
	"strings"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// A tokenKind is a sign of the query language, as its byte, or one of the constants below.
type tokenKind byte

const (
	tokenEnd tokenKind = iota
	tokenWord
	tokenNumber
	tokenQuoted
	tokenPattern // a prefix, suffix, infix or wildcard
	tokenField
	tokenParam
	tokenArrow
)

// signs are the tokens of one byte. Other punctuation separates words, as a blank does.
const signs = `|(){}[]:;-~*%"`

type token struct {
	kind       tokenKind
	begin, end int
	// text has its backslashes, and lacks the signs around it. Of a pattern, isParam says that text names a parameter.
	text    string
	match   Match
	isParam bool
}

// A failure is the panic that ends parsing.
type failure struct{ err error }

func (p *parser) fail(format string, args ...any) { panic(failure{schema.Errorf(format, args...)}) }

func (p *parser) failAt(t token, problem string) {
	near := t.text
	if near == "" {
		near = p.last.text
	}
	p.fail("%s at offset %d near %.64s", problem, t.begin, near)
}

func (p *parser) syntaxError() { p.failAt(p.token, "Syntax error") }

// advance makes the next token the current one, and returns the one that was current.
func (p *parser) advance() token {
	p.last, p.token = p.token, p.scan(p.token.end)
	return p.last
}

// take advances if the current token is of a kind.
func (p *parser) take(kind tokenKind) bool {
	if p.token.kind != kind {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(kind tokenKind) token {
	if p.token.kind != kind {
		p.syntaxError()
	}
	return p.advance()
}

// scan returns the first token from a position on.
func (p *parser) scan(at int) token {
	for s := p.text; at < len(s); at++ {
		c := s[at]
		if t, found := p.scanValue(at, c == '*'); found {
			return t
		}
		switch end := wordEnd(s, at+1); {
		case c == '@' && end > at+1:
			end = p.dottedEnd(at+1, end)
			return token{kind: tokenField, begin: at, end: end, text: s[at+1 : end]}
		case strings.HasPrefix(s[at:], "=>"):
			return token{kind: tokenArrow, begin: at, end: at + 2}
		case strings.IndexByte(signs, c) >= 0:
			return token{kind: tokenKind(c), begin: at, end: at + 1}
		}
	}
	return token{begin: len(p.text), end: len(p.text)}
}

// dottedEnd returns the end of a field's name that has dots, if the index has such a field, and otherwise the end of its first word.
// Redis wants the dots escaped, and LangChain.js does not escape them.
func (p *parser) dottedEnd(begin, firstEnd int) int {
	s, end := p.text, firstEnd
	for end < min(len(s), begin+schema.NameBytesMax) && s[end] == '.' && wordEnd(s, end+1) > end+1 {
		end = wordEnd(s, end+1)
	}
	if end > firstEnd && p.index.Field(unescape(s[begin:end])) >= 0 {
		return end
	}
	return firstEnd
}

// scanValue scans a word, number, parameter or quoted text, with the stars that make it a pattern.
func (p *parser) scanValue(begin int, hasStar bool) (t token, found bool) {
	s, at := p.text, begin
	if hasStar {
		at++
	}
	word, number := wordEnd(s, at), numberEnd(s, at, p.Dialect)
	quoted, wildcard := p.quotedEnd(at), 0
	if !hasStar && p.Dialect > 1 && s[at] == 'w' {
		wildcard = p.quotedEnd(at + 1)
	}
	switch {
	case wildcard > 0:
		t = token{kind: tokenPattern, begin: begin, end: wildcard, text: s[at+2 : wildcard-1], match: Wildcard}
		if name, isParam := strings.CutPrefix(t.text, "$"); isParam {
			t.text, t.isParam = name, true
		}
		return t, true
	case quoted > 0:
		t = token{kind: tokenQuoted, end: quoted, text: s[at+1 : quoted-1]}
	case number > at && number >= word:
		t = token{kind: tokenNumber, end: number, text: s[at:number]}
	case word > at:
		t = token{kind: tokenWord, end: word, text: s[at:word]}
	case at < len(s) && s[at] == '$' && wordEnd(s, at+1) > at+1:
		t = token{kind: tokenParam, end: wordEnd(s, at+1), isParam: true}
		t.text = s[at+1 : t.end]
	default:
		return t, false
	}
	t.begin = begin
	endsInStar := t.end < len(s) && s[t.end] == '*'
	if t.match = matchOf(hasStar, endsInStar); t.match != Exact {
		t.kind = tokenPattern
	}
	if endsInStar {
		t.end++
	}
	return t, true
}

func matchOf(beginsWithStar, endsInStar bool) Match {
	switch {
	case beginsWithStar && endsInStar:
		return Infix
	case beginsWithStar:
		return Suffix
	case endsInStar:
		return Prefix
	}
	return Exact
}

// wordEnd returns at if no word begins there. A backslash escapes only what would end the word.
func wordEnd(s string, at int) int {
	for at < len(s) && !text.IsSeparator(s[at]) {
		if s[at] == '\\' {
			if at+1 == len(s) || !isEscapable(s[at+1]) {
				break
			}
			at++
		}
		at++
	}
	return at
}

func isEscapable(c byte) bool { return text.IsSeparator(c) || c == '\\' || c == '_' }

// numberEnd returns at if no number begins there. An infinity counts only with a sign: without one it is also a word.
func numberEnd(s string, at, dialect int) int {
	digits := func(from int) int {
		for from < len(s) && '0' <= s[from] && s[from] <= '9' {
			from++
		}
		return from
	}
	first := at
	if at < len(s) && (s[at] == '-' || s[at] == '+') {
		if first++; strings.EqualFold(s[first:wordEnd(s, first)], "inf") {
			return first + len("inf")
		}
	}
	end := digits(first)
	if end < len(s) && s[end] == '.' && digits(end+1) > end+1 && (end > first || dialect > 1) {
		end = digits(end + 1)
	}
	if end == first {
		return at
	}
	if exponent := end + 1; exponent < len(s) && s[end]|0x20 == 'e' {
		if s[exponent] == '-' || s[exponent] == '+' {
			exponent++
		}
		if digits(exponent) > exponent {
			end = digits(exponent)
		}
	}
	return end
}

// quotedEnd returns the position behind the quote that closes the one at a position, or 0.
func (p *parser) quotedEnd(at int) int {
	s := p.text
	if at >= len(s) || s[at] != '"' && (s[at] != '\'' || p.Dialect == 1) {
		return 0
	}
	for end := at + 1; end < len(s); end++ {
		if s[end] == '\\' {
			end++
		} else if s[end] == s[at] {
			return end + 1
		}
	}
	return 0
}

// unescape removes the backslashes before signs.
func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) && isEscapable(s[i+1]) {
			i++
		}
		out = append(out, s[i])
	}
	return string(out)
}
