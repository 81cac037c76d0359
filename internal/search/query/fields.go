package query

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// field returns the number of the field that a token names. In dialect 1 it is -1 if the index has no such field of the type.
func (p *parser) field(t token, wanted schema.Type) int {
	number := p.index.Field(unescape(t.text))
	switch {
	case number >= 0 && p.index.Fields[number].Type == wanted:
		return number
	case p.Dialect == 1:
	case number < 0:
		p.failAt(t, "Unknown field")
	default:
		p.failAt(t, "Expected a "+wanted.String()+" field")
	}
	return -1
}

// on returns a node for a condition on a field. Nothing matches on a field that is unknown or not indexed.
func (p *parser) on(kind Kind, field int) *Node {
	if field < 0 || p.index.Fields[field].NoIndex {
		kind = Nothing
	}
	n := p.node(kind)
	n.Field = field
	return n
}

// fieldCondition reads what begins with the name of a field.
func (p *parser) fieldCondition() *Node {
	name := p.token
	if p.inField && p.Dialect > 1 {
		p.syntaxError()
	}
	if n := p.comparison(name); n != nil {
		return n
	}
	names := []token{p.advance()}
	for p.take('|') {
		names = append(names, p.expect(tokenWord))
	}
	switch p.expect(':'); {
	case len(names) == 1 && p.token.kind == '{':
		return p.tags(p.field(name, schema.Tag))
	case len(names) == 1 && p.take('['):
		return p.brackets(name)
	case len(names) == 1 && p.token.kind == '(' && p.scan(p.token.end).kind == '{': // as LangChain.js writes a list of tags
		p.advance()
		n := p.alternatives(func() *Node { return p.tags(p.field(name, schema.Tag)) })
		p.expect(')')
		return n
	case p.Dialect > 1 && p.token.kind == '(' && p.scan(p.token.end).kind == tokenField:
		p.failAt(p.scan(p.token.end), "Syntax error")
	}
	outer, wasInField := p.fields, p.inField
	defer func() { p.fields, p.inField = outer, wasInField }()
	p.fields, p.inField = []int{}, true
	for _, t := range names {
		number := p.field(t, schema.Text)
		if number >= 0 && !slices.Contains(p.fields, number) && (p.Fields == nil || slices.Contains(p.Fields, number)) {
			p.fields = append(p.fields, number)
		}
	}
	if p.Dialect == 1 {
		return p.alternativesOfOperands()
	}
	return p.operand()
}

// comparison reads a condition such as @n>=3, and returns nil if there is none.
func (p *parser) comparison(name token) *Node {
	rest := strings.TrimLeft(p.text[name.end:], " \t\r\n")
	for _, operator := range [...]string{"==", "!=", ">=", "<=", ">", "<"} {
		if p.Dialect == 1 || !strings.HasPrefix(rest, operator) {
			continue
		}
		p.token.end = len(p.text) - len(rest) + len(operator)
		p.advance()
		field, x := p.field(name, schema.Numeric), p.number()
		switch operator {
		case "==":
			return p.numericRange(field, x, x, false, false)
		case "!=":
			return p.node(Or, p.numericRange(field, math.Inf(-1), x, false, true), p.numericRange(field, x, math.Inf(1), true, false))
		case ">=", ">":
			return p.numericRange(field, x, math.Inf(1), operator == ">", false)
		}
		return p.numericRange(field, math.Inf(-1), x, false, operator == "<")
	}
	return nil
}

func (p *parser) numericRange(field int, least, most float64, excludesLeast, excludesMost bool) *Node {
	p.node(Nothing) // counts the condition
	return Range(p.index, field, least, most, excludesLeast, excludesMost)
}

// Range returns the condition that a numeric field has a value between two bounds. The field may be -1, for an unknown one.
func Range(index *schema.Index, field int, least, most float64, excludesLeast, excludesMost bool) *Node {
	n := &Node{Kind: NumericRange, Weight: 1, Field: field, Least: least, Most: most}
	if excludesLeast {
		n.Least = math.Nextafter(least, math.Inf(1))
	}
	if excludesMost {
		n.Most = math.Nextafter(most, math.Inf(-1))
	}
	beyondInfinity := excludesLeast && math.IsInf(least, 1) || excludesMost && math.IsInf(most, -1)
	if field < 0 || index.Fields[field].NoIndex || n.Least > n.Most || beyondInfinity {
		n.Kind = Nothing
	}
	return n
}

func (p *parser) number() float64 {
	sign := 1.0
	for p.take('-') {
		sign = -sign
	}
	t := p.token
	value := p.value()
	n, ok := schema.ParseNumber(value)
	if !ok && t.kind == tokenParam {
		p.fail("Invalid numeric value (%.64s) for parameter `%.64s`", value, t.text)
	} else if !ok {
		p.failAt(t, "Syntax error")
	}
	return sign * n
}

// brackets reads a numeric range, a radius or a vector range behind its opening bracket.
func (p *parser) brackets(name token) *Node {
	switch word := strings.ToUpper(p.token.text); {
	case p.token.kind != tokenWord:
	case word == "VECTOR_RANGE":
		return p.vectorRange(name)
	case word == "WITHIN", word == "CONTAINS", word == "INTERSECTS", word == "DISJOINT":
		panic(failure{schema.Unsupported("a query for shapes")})
	}
	excludesLeast, least := p.take('('), p.number()
	if !excludesLeast && p.Dialect > 1 && p.take(']') {
		return p.numericRange(p.field(name, schema.Numeric), least, least, false, false)
	}
	excludesMost, most := p.take('('), p.number()
	if p.take(']') {
		return p.numericRange(p.field(name, schema.Numeric), least, most, excludesLeast, excludesMost)
	}
	radius, unit := p.number(), p.value()
	p.expect(']')
	p.node(Nothing) // counts the condition
	n, err := Radius(p.index, p.field(name, schema.Geo), schema.Point{Longitude: least, Latitude: most}, radius, unit)
	if err != nil {
		panic(failure{err})
	}
	return n
}

// Radius returns the condition that a GEO field has a point within a circle. The field may be -1, for an unknown one.
func Radius(index *schema.Index, field int, center schema.Point, radius float64, unit string) (*Node, error) {
	meters, known := schema.MetersPer(unit)
	switch {
	case !known:
		return nil, schema.Errorf("Invalid GeoFilter unit")
	case !center.IsValid():
		return nil, schema.Errorf("Invalid GeoFilter lat/lon")
	case radius <= 0:
		return nil, schema.Errorf("Invalid GeoFilter radius")
	case field < 0 || index.Fields[field].NoIndex:
		return &Node{Kind: Nothing}, nil
	}
	return &Node{Kind: GeoRadius, Weight: 1, Field: field, Center: center, Meters: radius * meters}, nil
}

// missing reads ismissing(@field).
func (p *parser) missing() *Node {
	p.advance()
	p.advance()
	name := p.expect(tokenField)
	p.expect(')')
	field := p.index.Field(unescape(name.text))
	if field < 0 {
		p.failAt(name, "Unknown field")
	}
	if f := &p.index.Fields[field]; !f.IndexMissing {
		p.fail("'ismissing' requires defining the field '%.64s' with 'INDEXMISSING'", f.Name)
	}
	return p.on(Missing, field)
}

// tags reads {a | b}. Inside the braces only | and } need a backslash, and * and $ at the ends of a tag. Redis refuses or drops
// other punctuation there.
func (p *parser) tags(field int) *Node {
	if p.token.kind != '{' {
		p.syntaxError()
	}
	n := p.on(Tags, field)
	f := &schema.Field{IndexEmpty: true}
	if field >= 0 {
		f = &p.index.Fields[field]
	}
	for at := p.token.end; ; {
		t := p.scanTag(at)
		if t.kind == tokenPattern {
			n.Terms = append(n.Terms, p.pattern(t, f.CaseSensitive))
		} else {
			tag := t.text
			if t.isParam {
				tag = p.param(t)
			} else if t.kind == tokenWord && p.Dialect > 1 && strings.Contains(tag, "$") {
				tag = p.withParams(t)
			}
			if tag = strings.TrimSpace(unescape(tag)); !f.CaseSensitive {
				tag = text.Lower(tag)
			}
			if tag == "" && !f.IndexEmpty {
				p.fail(errNotIndexEmpty)
			}
			n.Terms = append(n.Terms, Term{Text: tag})
		}
		if at = t.end + 1; p.text[t.end] == '}' {
			p.token = token{kind: '}', begin: t.end, end: at, text: t.text}
			p.advance()
			return n
		}
	}
}

// withParams returns a tag of several words, with the values of those words that name a parameter.
func (p *parser) withParams(t token) string {
	var tag strings.Builder
	for word := range strings.SplitAfterSeq(t.text, " ") {
		bare := strings.TrimSuffix(word, " ")
		name, isParam := strings.CutPrefix(bare, "$")
		if _, isKnown := p.Params[name]; isParam && isKnown {
			t.text = name
			word = p.param(t) + word[len(bare):]
		}
		tag.WriteString(word)
	}
	return tag.String()
}

// scanTag returns the tag that begins at a position. The token ends at the | or } behind the tag.
func (p *parser) scanTag(begin int) token {
	s := p.text
	skipBlanks := func(at int) int {
		for at < len(s) && s[at] <= ' ' {
			at++
		}
		return at
	}
	endsTag := func(at int) bool { return at < len(s) && (s[at] == '|' || s[at] == '}') }
	if begin = skipBlanks(begin); begin < len(s) {
		if t, found := p.scanValue(begin, s[begin] == '*'); found && endsTag(skipBlanks(t.end)) {
			t.end = skipBlanks(t.end)
			return t
		}
	}
	t := token{kind: tokenWord, begin: begin, end: begin}
	last, endsInStar := begin, false // behind the last byte that is no blank
	for ; t.end < len(s) && !endsTag(t.end) && s[t.end] != '{'; t.end++ {
		if c := s[t.end]; c == '\\' && t.end+1 < len(s) {
			t.end++
			last, endsInStar = t.end+1, false
		} else if c > ' ' {
			last, endsInStar = t.end+1, c == '*'
		}
	}
	t.text = s[begin:last]
	if !endsTag(t.end) || strings.Trim(t.text, "*") == "" {
		p.failAt(t, "Syntax error")
	}
	if t.match = matchOf(t.text[0] == '*', endsInStar); t.match != Exact {
		if t.kind, t.text = tokenPattern, strings.TrimPrefix(t.text, "*"); endsInStar {
			t.text = t.text[:len(t.text)-1]
		}
	}
	return t
}
