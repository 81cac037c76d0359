package aggregate

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/search/schema"
)

// The properties that every document has.
const (
	KeyProperty   = "__key"
	ScoreProperty = "__score"
)

// A plan has at most stepsMax steps, and a row at most columnsMax columns.
const stepsMax, columnsMax = 256, 2048

// sortedRowsDefault is how many rows SORTBY keeps if neither MAX nor a later LIMIT says, as in Redis.
const sortedRowsDefault = 10

// A Plan is the steps of one FT.AGGREGATE. It is built in two passes, because parameters and the names of distances may come
// behind the steps that use them: Read takes the steps' arguments, and Resolve parses the expressions and assigns columns.
type Plan struct {
	// Loads are the first columns of a row that is pushed. LoadsAll asks for all other fields of the document, too.
	Loads    []Load
	LoadsAll bool
	// HasScores lets steps name ScoreProperty although it is neither given nor loaded.
	HasScores bool
	// Width is the number of columns of a row that is pushed.
	Width int
	// Columns are the names of the columns of a result.
	Columns []string

	index     *schema.Index
	steps     []*step
	isGrouped bool
}

// A Load says what a column of a pushed row holds.
type Load struct {
	Column int
	// Identifier is the name of a field of the index or of a distance, a field of the hash, a JSON path, KeyProperty or ScoreProperty.
	Identifier string
	// IsImplicit reports whether only a step asks for the column. Such a column has a sortable field as the index has it.
	IsImplicit bool
}

type stepKind uint8

const (
	loadStep stepKind = iota
	applyStep
	filterStep
	groupStep
	sortStep
	limitStep
)

type step struct {
	kind stepKind
	// words are the arguments of LOAD and SORTBY, the properties of GROUPBY, or the expression with its name.
	words         []string
	offset, count int // count is -1 for a SORTBY without MAX
	reducers      []*reducerCall

	expression expression
	// columns are the result of APPLY, or the keys of GROUPBY and SORTBY.
	columns    []int
	descending []bool
	// width is the number of columns of the rows that a GROUPBY makes.
	width int
}

// NewPlan begins a plan without steps.
func NewPlan(index *schema.Index) *Plan { return &Plan{index: index} }

// Read takes one step from the arguments, and reports false if they do not begin with one.
func (p *Plan) Read(a *schema.Args) bool {
	s := &step{count: -1}
	switch {
	case a.Is("LOAD"):
		if s.kind = loadStep; a.Is("*") {
			p.LoadsAll = true
		} else {
			s.words = a.Counted()
		}
	case a.Is("APPLY"):
		s.kind, s.words = applyStep, slices.Repeat([]string{a.Text()}, 2)
		if a.Is("AS") {
			s.words[1] = a.Text()
		}
	case a.Is("FILTER"):
		s.kind, s.words = filterStep, []string{a.Text()}
	case a.Is("GROUPBY"):
		for s.kind, s.words = groupStep, a.Counted(); a.Is("REDUCE"); {
			s.reducers = append(s.reducers, readReducer(a))
		}
	case a.Is("SORTBY"):
		if s.kind, s.words = sortStep, a.Counted(); a.Is("MAX") {
			if s.count = a.Int(0, math.MaxInt32); s.count == 0 {
				s.count = -1
			}
		}
	case a.Is("LIMIT"):
		s.kind, s.offset, s.count = limitStep, a.Int(0, math.MaxInt32), a.Int(0, math.MaxInt64/2)
	default:
		return false
	}
	if p.steps = append(p.steps, s); len(p.steps) > stepsMax {
		a.Fail(schema.Errorf("ERR FT.AGGREGATE is limited to %d steps", stepsMax))
	}
	return true
}

// HasLoad reports whether a LOAD has been read.
func (p *Plan) HasLoad() bool {
	return slices.ContainsFunc(p.steps, func(s *step) bool { return s.kind == loadStep })
}

// LimitByDefault adds a LIMIT, unless a SORTBY or LIMIT cuts the rows of the result.
func (p *Plan) LimitByDefault(count int) {
	isCut := false
	for _, s := range p.steps {
		if s.needsAllRows() {
			isCut = s.kind != groupStep
		}
	}
	if !isCut {
		p.steps = append(p.steps, &step{kind: limitStep, count: count})
	}
}

// Resolve ends the plan. given are the properties that the query adds to each row. The error is a reply.
func (p *Plan) Resolve(given []string, params map[string]string) (err error) {
	defer catch(&err)
	for _, name := range given {
		p.load(name, name, false)
	}
	p.steps = withLimitsBehindSorts(p.steps)
	width := &p.Width
	for _, s := range p.steps {
		switch s.kind {
		case loadStep:
			p.resolveLoad(s.words)
		case applyStep:
			s.expression = parseExpression(s.words[0], params, p.column)
			s.columns = []int{p.define(s.words[1])}
		case filterStep:
			s.expression = parseExpression(s.words[0], params, p.column)
		case sortStep:
			p.resolveSort(s)
		case groupStep:
			names := p.resolveGroup(s)
			*width, width = len(p.Columns), &s.width
			p.Columns, p.isGrouped = names, true
		}
	}
	*width = len(p.Columns)
	return nil
}

// withLimitsBehindSorts gives each SORTBY the number of rows that it has to keep. As in Redis, a SORTBY and a LIMIT with no
// GROUPBY between them are one step, in whichever order they are written.
func withLimitsBehindSorts(steps []*step) (ordered []*step) {
	var sort, limit *step
	for _, s := range steps {
		switch {
		case s.kind == groupStep:
			sort, limit = nil, nil
		case s.kind == limitStep && sort != nil:
			sort.offset, sort.count = s.offset, s.count
			continue
		case s.kind == limitStep:
			limit = s
		case s.kind == sortStep:
			if sort = s; limit != nil {
				s.offset, s.count = limit.offset, limit.count
				ordered = slices.DeleteFunc(ordered, func(earlier *step) bool { return earlier == limit })
				limit = nil
			}
		}
		ordered = append(ordered, s)
	}
	return ordered
}

// define returns the column of a name, which is new unless the name has one.
func (p *Plan) define(name string) int {
	if column := slices.Index(p.Columns, name); column >= 0 {
		return column
	}
	if len(p.Columns) == columnsMax {
		fail("ERR a row is limited to %d properties", columnsMax)
	}
	p.Columns = append(p.Columns, name)
	return len(p.Columns) - 1
}

func (p *Plan) load(name, identifier string, isImplicit bool) int {
	if column := slices.Index(p.Columns, name); column >= 0 {
		return column
	}
	p.Loads = append(p.Loads, Load{p.define(name), identifier, isImplicit})
	return len(p.Columns) - 1
}

// column returns that of a property which a step reads. A field of the index need not be loaded by name.
func (p *Plan) column(name string) int {
	if column := slices.Index(p.Columns, name); column >= 0 {
		return column
	}
	isCommon := name == KeyProperty || name == ScoreProperty && p.HasScores
	if p.isGrouped || p.index.Field(name) < 0 && !isCommon && !p.LoadsAll {
		fail("Property `%.64s` not loaded nor in schema", name)
	}
	return p.load(name, name, !p.LoadsAll)
}

func (p *Plan) property(word string) int { return p.column(strings.TrimPrefix(word, "@")) }

func (p *Plan) resolveLoad(words []string) {
	if p.isGrouped {
		fail("LOAD cannot be applied after projectors or reducers")
	}
	for a := (&schema.Args{Rest: words}); a.More(); {
		identifier := strings.TrimPrefix(a.Text(), "@")
		name := identifier
		if a.Is("AS") {
			if name = a.Text(); a.Err != nil {
				fail("LOAD path AS name - must be accompanied with NAME")
			}
		}
		p.load(name, identifier, false)
	}
}

func (p *Plan) resolveSort(s *step) {
	for a := (&schema.Args{Rest: s.words}); a.More(); {
		if !strings.HasPrefix(a.Rest[0], "@") {
			fail("MISSING ASC or DESC after sort field (%.64s)", a.Rest[0])
		}
		column, isDescending := p.property(a.Text()), !a.Is("ASC") && a.Is("DESC")
		if !slices.Contains(s.columns, column) { // a second comparison would decide nothing
			s.columns, s.descending = append(s.columns, column), append(s.descending, isDescending)
		}
	}
	if s.count < 0 && len(s.columns) == 0 { // SORTBY 0 cuts nothing
		s.count = math.MaxInt64 / 2
	} else if s.count < 0 {
		s.count = sortedRowsDefault
	}
}

// resolveGroup returns the names of the columns that the groups have.
func (p *Plan) resolveGroup(s *step) (names []string) {
	for _, word := range s.words {
		if !strings.HasPrefix(word, "@") {
			fail("Bad arguments for GROUPBY: Unknown property `%.64s`. Did you mean `@%.64s`?", word, word)
		}
		s.columns, names = append(s.columns, p.property(word)), append(names, word[1:])
	}
	for _, r := range s.reducers {
		r.resolve(p)
		names = append(names, r.name)
	}
	if len(names) > columnsMax {
		fail("ERR a row is limited to %d properties", columnsMax)
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			fail("Property `%.64s` specified more than once", name)
		}
	}
	return names
}
