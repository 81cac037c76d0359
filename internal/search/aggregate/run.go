package aggregate

import (
	"slices"
	"strings"

	"hyperkv/internal/search/ranking"
)

// A Row is the values of one document or group.
type Row struct {
	Values []Value
	// Key is that of the document, and orders rows that are equal otherwise. A group has its identity there.
	Key string
	// Rest are the fields that LOAD * has found beyond the columns.
	Rest []Property
}

// A Property is a value with its name.
type Property struct {
	Name  string
	Value Value
}

// rowBytes is about the size of a Row itself.
const rowBytes = 64

// Bytes is about how much memory the row takes.
func (r *Row) Bytes() int {
	n := rowBytes + len(r.Key) + bytesOf(r.Values)
	for _, p := range r.Rest {
		n += len(p.Name) + p.Value.Bytes()
	}
	return n
}

// AppendProperties appends what a reply shows of the row, whose columns have some names.
func (r *Row) AppendProperties(to []Property, columns []string) []Property {
	for column, name := range columns {
		if v := r.Values[column]; v.Kind != Missing {
			to = append(to, Property{name, v})
		}
	}
	return append(to, r.Rest...)
}

// A Meter bounds a Run. Its methods end the run by a panic, which passes through this package.
type Meter interface {
	// Charge counts memory that is kept, or given back if the number is negative.
	Charge(bytes int)
	// Spend counts work, in units of about ten nanoseconds.
	Spend(work int)
}

// A Run is one execution of a Plan. Owned by one goroutine.
type Run struct {
	meter   Meter
	stages  []stage
	limit   *limiting // see firstLimit
	portion *portion  // nil unless BeginPortion has made the run
	rows    []*Row
	// measured is nil, or has the stages: see Measure.
	measured []*measuring
	// total is how many rows have come to the last SORTBY or LIMIT, or -1 if a GROUPBY follows that.
	total int
}

// A stage is a step with its state. push takes a row, and finish ends the input. Both hand rows to next.
type stage interface {
	push(row *Row, next func(*Row))
	finish(next func(*Row))
}

// Begin starts a run of a resolved plan.
func (p *Plan) Begin(meter Meter) *Run {
	r := &Run{meter: meter, total: -1}
	r.addStages(p.steps)
	r.limit = r.firstLimit()
	return r
}

func (r *Run) addStages(steps []*step) {
	for _, s := range steps {
		switch s.kind {
		case applyStep, filterStep:
			r.stages = append(r.stages, &computing{s, evaluation{meter: r.meter}})
		case groupStep:
			r.stages = append(r.stages, &grouping{step: s, run: r, meter: r.meter, groups: map[string]*group{}})
		case sortStep:
			r.stages = append(r.stages, &sorting{step: s, run: r, best: ranking.New(s.offset+s.count, s.compare)})
		case limitStep:
			r.stages = append(r.stages, &limiting{step: s, run: r})
		}
	}
}

// from returns the function that takes a row into the stage with a number.
func (r *Run) from(number int) func(*Row) {
	return func(row *Row) {
		if number < len(r.stages) {
			r.stages[number].push(row, r.from(number+1))
			return
		}
		r.meter.Charge(row.Bytes())
		r.rows = append(r.rows, row)
	}
}

// Push takes the row of a document, which has Plan.Width values and belongs to the run from now on. The error is a reply.
func (r *Run) Push(row *Row) (err error) {
	defer catch(&err)
	r.from(0)(row)
	return nil
}

// firstLimit returns the LIMIT that every row comes to, or nil.
func (r *Run) firstLimit() *limiting {
	for _, s := range r.stages {
		if c, computes := s.(*computing); !computes || c.kind != applyStep {
			l, _ := s.(*limiting)
			return l
		}
	}
	return nil
}

// IsFull reports whether further rows would only be counted, so that the caller need not load them: see PassOver.
func (r *Run) IsFull() bool { return r.limit != nil && r.limit.seen-r.limit.offset >= r.limit.count }

// PassOver counts rows that were not pushed because of IsFull or Wants.
func (r *Run) PassOver(rows int) {
	if r.measured != nil {
		r.measured[0].Rows += rows
	}
	if r.portion != nil {
		r.portion.seen += rows
	} else if rows > 0 {
		r.limit.seen += rows
	}
}

// Finish returns the result, and how many rows there were before SORTBY or LIMIT cut them.
func (r *Run) Finish() (rows []*Row, total int, err error) {
	defer catch(&err)
	for number, s := range r.stages {
		s.finish(r.from(number + 1))
	}
	if r.total < 0 {
		r.total = len(r.rows)
	}
	return r.rows, r.total, nil
}

// computing is APPLY or FILTER.
type computing struct {
	*step
	evaluation
}

func (c *computing) push(row *Row, next func(*Row)) {
	c.values = row.Values
	v := c.expression(&c.evaluation)
	c.values = nil
	if c.release(); c.kind == applyStep {
		v.Kind = max(v.Kind, Null)
		row.Values[c.columns[0]] = c.keep(v) // until a later step has kept the row, or dropped it
		next(row)
		c.release()
	} else if v.IsTrue() {
		next(row)
	}
}

func (*computing) finish(func(*Row)) {}

type limiting struct {
	*step
	run  *Run
	seen int
}

func (l *limiting) push(row *Row, next func(*Row)) {
	if l.seen++; l.seen > l.offset && l.seen-l.offset <= l.count {
		next(row)
	}
}

func (l *limiting) finish(func(*Row)) { l.run.total = l.seen }

type sorting struct {
	*step
	run  *Run
	best *ranking.Top[*Row]
	seen int
}

func (s *step) compare(a, b *Row) int {
	for i, column := range s.columns {
		if order := Compare(a.Values[column], b.Values[column], s.descending[i]); order != 0 {
			return order
		}
	}
	return strings.Compare(a.Key, b.Key)
}

func (s *sorting) push(row *Row, _ func(*Row)) {
	if s.seen++; !s.best.Admits(row) {
		return
	}
	if dropped, any := s.best.Add(row); any {
		s.run.meter.Charge(-dropped.Bytes())
	}
	s.run.meter.Charge(row.Bytes())
}

func (s *sorting) finish(next func(*Row)) {
	s.run.total = s.seen
	for i, row := range s.best.Sorted() {
		if s.run.meter.Charge(-row.Bytes()); i >= s.offset {
			next(row)
		}
	}
}

type grouping struct {
	*step
	run      *Run
	meter    Meter
	groups   map[string]*group
	identity []byte
	keys     []Value
}

type group struct {
	row      *Row
	reducers []reducer
}

// reducerBytes is about the size of a reducer that has kept no value.
const reducerBytes = 96

func (g *grouping) push(row *Row, _ func(*Row)) {
	g.identity, g.keys = g.identity[:0], g.keys[:0]
	g.spread(row)
}

// spread adds a row to its groups: a row whose key is a list belongs to the group of each element.
func (g *grouping) spread(row *Row) {
	level, identityBytes := len(g.keys), len(g.identity)
	if g.meter.Spend(4); level == len(g.columns) {
		g.add(row)
		return
	}
	v := row.Values[g.columns[level]]
	keys := v.List
	if v.Kind != List {
		keys = []Value{v}
	} else if len(keys) == 0 {
		keys = []Value{null}
	}
	for _, key := range keys {
		key.Kind = max(key.Kind, Null)
		g.keys, g.identity = append(g.keys[:level], key), key.appendIdentity(g.identity[:identityBytes])
		g.spread(row)
	}
}

func (g *grouping) add(row *Row) {
	g.meter.Spend(len(g.identity) / bytesPerWork)
	to := g.groups[string(g.identity)]
	if to == nil {
		to = &group{row: &Row{Values: make([]Value, g.width), Key: string(g.identity)}}
		copy(to.row.Values, g.keys)
		for _, call := range g.reducers {
			to.reducers = append(to.reducers, call.begin(call, g.meter))
		}
		g.meter.Charge(to.row.Bytes() + reducerBytes*(1+len(to.reducers)))
		g.groups[to.row.Key] = to
	}
	for i, r := range to.reducers {
		g.meter.Spend(g.reducers[i].work(row.Values))
		r.add(row.Values)
	}
}

// finish hands the groups on in an order that does not depend on the order of the rows.
func (g *grouping) finish(next func(*Row)) {
	rows := make([]*Row, 0, len(g.groups))
	for _, group := range g.groups {
		g.meter.Spend(16)
		g.meter.Charge(-group.row.Bytes())
		for i, r := range group.reducers {
			group.row.Values[len(g.columns)+i] = r.result()
		}
		rows = append(rows, group.row)
	}
	g.groups, g.run.total = nil, -1
	slices.SortFunc(rows, func(a, b *Row) int { return strings.Compare(a.Key, b.Key) })
	for _, row := range rows {
		next(row)
	}
}
