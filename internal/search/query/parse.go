package query

import (
	"math"
	"strings"
	"unicode/utf8"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// The limits of a query string.
const (
	BytesMax = 1 << 20
	DepthMax = 128
	// NodesMax counts conditions. A list of tags is one, however long it is.
	NodesMax = 4096
	// PatternsMax counts prefixes, suffixes, wildcards and fuzzy words, each of which may walk the dictionary.
	PatternsMax = 256
	// patternBytesMax bounds one of them.
	patternBytesMax = 1024
)

// Options are the arguments of a command that say how its query string is read.
type Options struct {
	Dialect  int
	Params   map[string]string
	Language text.Language
	// Verbatim turns stemming and synonyms off, NoStems only stemming, and KeepsStopWords the removal of stop words.
	Verbatim, NoStems, KeepsStopWords bool
	// Synonyms may be nil.
	Synonyms *Synonyms
	// Fields are the text fields in which words are searched; nil for all.
	Fields []int
	// Slop and InOrder apply to all words that stand side by side.
	Slop    int
	InOrder bool
}

// A parser returns nil for a part of the query that consists of stop words.
type parser struct {
	Options
	index       *schema.Index
	text        string
	token, last token
	query       *Query
	// fields are the text fields of the words at hand, and inField reports whether the query has named them.
	fields  []int
	inField bool

	depth, nodes, patterns, synonyms int
	// groups has the position of each group in Query.Groups.
	groups map[string]int
	// paramBytes is what parameters have put into the query so far.
	paramBytes int
}

// Parse reads a query string. The error is a reply.
func Parse(index *schema.Index, queryText string, o Options) (q *Query, err error) {
	if len(queryText) > BytesMax {
		return nil, schema.Errorf("ERR the query is longer than %d bytes", BytesMax)
	}
	defer func() {
		switch thrown := recover().(type) {
		case nil:
		case failure:
			q, err = nil, thrown.err
		default:
			panic(thrown)
		}
	}()
	p := &parser{Options: o, index: index, text: queryText, query: new(Query), fields: o.Fields}
	if p.advance(); p.takeStar() {
		p.query.Root = p.node(Everything)
	} else if p.token.kind != tokenEnd {
		p.query.Root = p.expression()
	}
	if p.token.kind == tokenArrow {
		if p.Dialect == 1 {
			p.failAt(p.token, "Syntax error: KNN needs DIALECT 2,")
		}
		p.advance()
		p.nearest()
	}
	if p.expect(tokenEnd); p.query.Root == nil {
		p.query.Root = p.node(Nothing)
	}
	p.checkDistanceNames()
	return p.query, nil
}

// takeStar takes the query for all documents, which may stand in parentheses from dialect 2 on.
func (p *parser) takeStar() bool {
	t, depth := p.token, 0
	for ; t.kind == '(' && p.Dialect > 1; depth++ {
		t = p.scan(t.end)
	}
	if t.kind != '*' {
		return false
	}
	for range depth {
		if t = p.scan(t.end); t.kind != ')' {
			return false
		}
	}
	p.token = t
	p.advance()
	return true
}

func (p *parser) node(kind Kind, children ...*Node) *Node {
	if p.nodes++; p.nodes > NodesMax {
		p.fail("ERR the query has more than %d conditions", NodesMax)
	}
	n := &Node{Kind: kind, Children: children, Weight: 1, Slop: AnySlop}
	if kind == And {
		n.Slop, n.InOrder = p.Slop, p.InOrder
	}
	return n
}

// join makes one node of the parts that are not nil.
func (p *parser) join(kind Kind, parts []*Node) *Node {
	var children []*Node
	for _, n := range parts {
		if n != nil {
			children = append(children, n)
		}
	}
	switch len(children) {
	case 0:
		return nil
	case 1:
		return children[0]
	}
	return p.node(kind, children...)
}

func (p *parser) expression() *Node {
	if p.Dialect == 1 {
		return p.sequence(p.alternativesOfOperands, "")
	}
	return p.alternatives(func() *Node { return p.sequence(p.operand, "") })
}

func (p *parser) alternativesOfOperands() *Node { return p.alternatives(p.operand) }

func (p *parser) alternatives(part func() *Node) *Node {
	parts := []*Node{part()}
	for p.take('|') {
		parts = append(parts, part())
	}
	return p.join(Or, parts)
}

// sequence reads parts that stand side by side, up to one that begins with a sign among the ends.
func (p *parser) sequence(part func() *Node, ends string) *Node {
	parts := []*Node{part()}
	for p.beginsOperand() && strings.IndexByte(ends, p.text[p.token.begin]) < 0 {
		if n := part(); n != nil {
			parts = append(parts, n)
		}
	}
	return p.join(And, parts)
}

func (p *parser) beginsOperand() bool {
	switch p.token.kind {
	case tokenWord, tokenNumber, tokenQuoted, tokenPattern, tokenField, tokenParam, '(', '-', '~', '%':
		return true
	}
	return false
}

// operand reads one condition with its attributes.
func (p *parser) operand() *Node {
	if p.depth++; p.depth > DepthMax {
		p.fail("ERR the query is nested more than %d levels deep", DepthMax)
	}
	n := p.condition()
	for p.token.kind == tokenArrow && p.scan(p.token.end).kind == '{' {
		p.advance()
		p.attributes(func(name, value string) bool { return n == nil || p.setAttribute(n, name, value) })
	}
	p.depth--
	return n
}

func (p *parser) condition() *Node {
	switch t := p.token; t.kind {
	case '(':
		p.advance()
		n := p.expression()
		p.expect(')')
		return n
	case '-':
		return p.unary(Not, `-~"`)
	case '~':
		return p.unary(Optional, "~")
	case '%':
		return p.fuzzy()
	case tokenField:
		return p.fieldCondition()
	case tokenQuoted:
		return p.phrase(p.advance())
	case tokenPattern:
		return p.patternWord(p.advance())
	case tokenParam:
		return p.paramWords(p.param(p.advance()))
	case tokenWord, tokenNumber:
		if p.Dialect > 1 && strings.EqualFold(t.text, "ismissing") && p.scan(t.end).kind == '(' {
			return p.missing()
		}
		parts := []*Node{p.plainWord(p.advance())}
		for p.Dialect == 1 && (p.token.kind == tokenWord || p.token.kind == tokenNumber) {
			parts = append(parts, p.plainWord(p.advance()))
		}
		return p.join(And, parts)
	}
	p.syntaxError()
	return nil
}

// unary reads a negation or an optional part. In dialect 1 that part reaches up to one of the signs in ends.
func (p *parser) unary(kind Kind, ends string) *Node {
	p.advance()
	var n *Node
	if p.Dialect == 1 {
		n = p.sequence(p.alternativesOfOperands, ends)
	} else {
		n = p.operand()
	}
	if n == nil {
		return nil
	}
	return p.node(kind, n)
}

const errNotIndexEmpty = "Use `INDEXEMPTY` in field creation in order to index and query for empty strings"

func (p *parser) emptyText() *Node {
	n := p.word(Term{})
	for number, f := range p.index.Fields {
		if f.Type == schema.Text && f.IndexEmpty && n.Searches(number) {
			return n
		}
	}
	p.fail(errNotIndexEmpty)
	return nil
}

func (p *parser) pattern(t token, isCaseSensitive bool) Term {
	term := Term{Match: t.match, Text: t.text}
	if t.isParam {
		term.Text = p.param(t)
	}
	if p.patterns++; p.patterns > PatternsMax || len(term.Text) > patternBytesMax {
		p.fail("ERR a query is limited to %d patterns of %d bytes", PatternsMax, patternBytesMax)
	}
	if t.match != Wildcard {
		term.Text = unescape(term.Text)
	}
	if !isCaseSensitive {
		term.Text = text.Lower(term.Text)
	}
	return term
}

// editsMax is how many percent signs a fuzzy word may have on each side.
const editsMax = 3

func (p *parser) fuzzy() *Node {
	edits := 0
	for edits < editsMax && p.take('%') {
		edits++
	}
	if kind := p.token.kind; kind != tokenWord && kind != tokenNumber && kind != tokenParam {
		p.syntaxError()
	}
	t := p.pattern(p.advance(), true)
	if t.Text = text.Normalize(t.Text); utf8.RuneCountInString(t.Text) > text.FuzzyRunesMax {
		p.fail("ERR a fuzzy word is limited to %d characters", text.FuzzyRunesMax)
	}
	for range edits {
		p.expect('%')
	}
	return p.word(FuzzyTerm(t.Text, edits))
}

// FuzzyTerm takes a normalized word of at most text.FuzzyRunesMax characters.
func FuzzyTerm(word string, edits int) Term {
	return Term{Match: Fuzzy, Text: word, Edits: edits, runes: []rune(word)}
}

// paramBytesMax bounds what parameters put into one query, since a parameter may be named any number of times.
const paramBytesMax = 4 * BytesMax

func (p *parser) param(t token) string {
	if p.Dialect == 1 {
		p.failAt(t, "Syntax error: parameters need DIALECT 2,")
	}
	value, known := p.Params[t.text]
	if !known {
		p.fail("No such parameter `%.64s`", t.text)
	}
	if p.paramBytes += len(value); p.paramBytes > paramBytesMax {
		p.fail("ERR the parameters put more than %d bytes into the query", paramBytesMax)
	}
	return value
}

// value reads a word, a number or a parameter.
func (p *parser) value() string {
	switch p.token.kind {
	case tokenParam:
		return p.param(p.advance())
	case tokenWord, tokenNumber, tokenQuoted:
		return unescape(p.advance().text)
	}
	p.syntaxError()
	return ""
}

// attributes reads {$name: value; ...}. set reports whether it knows the name, which it gets in lower case.
func (p *parser) attributes(set func(name, value string) bool) {
	for p.expect('{'); !p.take('}'); p.take(';') {
		name := strings.ToLower(p.expect(tokenParam).text)
		if p.expect(':'); !set(name, p.value()) {
			p.fail("Invalid attribute %.64s", name)
		}
	}
}

func (p *parser) setAttribute(n *Node, name, value string) bool {
	switch name {
	case "weight":
		n.Weight = p.bounded(name, value, 0, math.MaxFloat32)
	case "slop":
		n.Slop = int(p.bounded(name, value, AnySlop, math.MaxInt32))
	case "inorder":
		n.InOrder = p.truth(name, value)
	case "phonetic":
		if p.truth(name, value) {
			panic(failure{schema.Unsupported("phonetic matching")})
		}
	default:
		return n.Kind == VectorRange && p.setVectorOption(n.Vector, name, value)
	}
	return true
}

func (p *parser) bounded(name, value string, least, most float64) float64 {
	n, ok := schema.ParseNumber(value)
	if !ok || n < least || n > most {
		p.fail("Invalid value (%.64s) for `%s`", value, name)
	}
	return n
}

func (p *parser) truth(name, value string) bool {
	if value == "1" || strings.EqualFold(value, "true") {
		return true
	}
	if value != "0" && !strings.EqualFold(value, "false") {
		p.fail("Invalid value (%.64s) for `%s`", value, name)
	}
	return false
}
