package aggregate

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"hyperkv/internal/search/ranking"
)

// Where documents lie on several nodes, a plan is divided at its first step that needs all rows:
//
//	each node        Partial:  APPLY and FILTER ─► its first rows of SORTBY or LIMIT, or its groups with the states of their reducers
//	the client's     Merging:  that step, over the rows of all nodes ─► the other steps
//
// So a node sends no more than it would have had to keep.

// divider returns the position of the first step that needs all rows, or the number of steps.
func (p *Plan) divider() int {
	if at := slices.IndexFunc(p.steps, (*step).needsAllRows); at >= 0 {
		return at
	}
	return len(p.steps)
}

func (s *step) needsAllRows() bool {
	return s.kind == groupStep || s.kind == sortStep || s.kind == limitStep
}

// Partial returns the part of a resolved plan that runs beside the documents. Run.Merge takes its result.
func (p *Plan) Partial() *Plan {
	part, at := *p, p.divider()
	if at == len(p.steps) {
		return p
	}
	s := *p.steps[at]
	s.offset, s.count, s.reducers = 0, s.offset+s.count, slices.Clone(s.reducers)
	for i, whole := range s.reducers {
		partial := *whole
		partial.begin, s.reducers[i] = dividedOf(whole).partial, &partial
	}
	part.steps = append(slices.Clone(p.steps[:at]), &s)
	return &part
}

// Merging returns the rest of a resolved plan. Its run is fed by Merge.
func (p *Plan) Merging() *Plan {
	rest := *p
	if rest.steps = slices.Clone(p.steps[p.divider():]); len(rest.steps) == 0 || rest.steps[0].kind != groupStep {
		return &rest
	}
	s := *rest.steps[0]
	s.columns, s.reducers = slices.Clone(s.columns), slices.Clone(s.reducers)
	for i := range s.columns {
		s.columns[i] = i
	}
	for i, whole := range s.reducers {
		merging := *whole
		merging.begin, merging.column, s.reducers[i] = dividedOf(whole).merge, len(s.columns)+i, &merging
		if merging.by >= 0 { // the state also has what the value was chosen by
			merging.by = merging.column
		}
	}
	rest.steps[0], rest.Width = &s, s.width
	return &rest
}

// Merge takes what Finish has returned for the Partial plan of one node. Each row must have the Width of the Merging plan.
func (r *Run) Merge(rows []*Row, total int) (err error) {
	defer catch(&err)
	var first stage
	if len(r.measured) > 1 {
		first = r.measured[1].stage
	} else if len(r.stages) > 0 {
		first = r.stages[0]
	}
	for _, row := range rows {
		if g, isGroup := first.(*grouping); isGroup {
			for _, column := range g.columns { // a key that is a list was spread already
				row.Values[column] = listOf(row.Values[column])
			}
		}
		r.meter.Spend(4)
		r.from(0)(row)
	}
	switch s := first.(type) {
	case *sorting:
		s.seen += total - len(rows)
	case *limiting: // which is full if the node has left rows out
		s.seen += total - len(rows)
	}
	return nil
}

func listOf(values ...Value) Value { return Value{Kind: List, List: values} }

// item reads as Missing beyond the end of a list, since a state comes from another node.
func (v Value) item(i int) Value {
	if i < len(v.List) {
		return v.List[i]
	}
	return Value{}
}

// A divided is a reducer in two halves. The result of partial is a state, and merge finds the states of the nodes in its column.
type divided struct {
	partial, merge func(*reducerCall, Meter) reducer
}

func dividedOf(c *reducerCall) divided {
	switch c.function {
	case "COUNT":
		return divided{c.begin, sumOr(NumberOf(0))}
	case "SUM":
		return divided{sumOr(null), c.begin}
	case "MIN", "MAX":
		return divided{c.begin, c.begin}
	case "AVG":
		return divided{partialAverage, mergeAverages}
	case "STDDEV":
		return divided{partialDeviation, mergeDeviations}
	case "FIRST_VALUE":
		return divided{partialFirst, mergeFirsts}
	case "RANDOM_SAMPLE":
		return divided{partialSample, mergeSamples}
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH", "TOLIST":
		return divided{keepValues(true), replayValues(c.begin)}
	}
	return divided{keepValues(false), replayValues(c.begin)}
}

// keepValues has a list of all values for its state, or of the different ones.
func keepValues(onlyDifferent bool) func(*reducerCall, Meter) reducer {
	return func(c *reducerCall, meter Meter) reducer {
		var values []Value
		var identity []byte
		seen := map[string]bool{}
		return reducer{func(row []Value) {
			v := row[c.column]
			if onlyDifferent {
				if identity = v.appendIdentity(identity[:0]); seen[string(identity)] {
					return
				}
				meter.Charge(len(identity))
				seen[string(identity)] = true
			}
			meter.Charge(v.Bytes())
			values = append(values, v)
		}, func() Value { return listOf(values...) }}
	}
}

// replayValues gives the values of such states to the undivided reducer.
func replayValues(begin func(*reducerCall, Meter) reducer) func(*reducerCall, Meter) reducer {
	return func(c *reducerCall, meter Meter) reducer {
		call := *c
		call.column = 0
		whole := begin(&call, meter)
		return reducer{func(row []Value) {
			for values := row[c.column].List; len(values) > 0; values = values[1:] {
				meter.Spend(4)
				whole.add(values)
			}
		}, whole.result}
	}
}

// partialAverage has the state [sum, count].
func partialAverage(c *reducerCall, _ Meter) reducer {
	total, count := 0.0, 0.0
	r := c.ofNumbers(func(n float64) { total, count = total+n, count+1 }, nil)
	return reducer{r.add, func() Value { return listOf(NumberOf(total), NumberOf(count)) }}
}

func mergeAverages(c *reducerCall, _ Meter) reducer {
	total, count := 0.0, 0.0
	return reducer{
		func(row []Value) {
			total, count = total+row[c.column].item(0).Number, count+row[c.column].item(1).Number
		},
		func() Value { return NumberOf(total / count) },
	}
}

// moments are those of some numbers. squares is the sum of their squared distances from the mean.
type moments struct{ count, mean, squares float64 }

func (m *moments) add(other moments) {
	if other.count == 0 {
		return
	}
	count, distance := m.count+other.count, other.mean-m.mean
	*m = moments{count, m.mean + distance*other.count/count, m.squares + other.squares + distance*m.count/count*distance*other.count}
}

func partialDeviation(c *reducerCall, _ Meter) reducer {
	var m moments
	r := c.ofNumbers(func(n float64) { m.add(moments{count: 1, mean: n}) }, nil)
	return reducer{r.add, func() Value { return listOf(NumberOf(m.count), NumberOf(m.mean), NumberOf(m.squares)) }}
}

func mergeDeviations(c *reducerCall, _ Meter) reducer {
	var m moments
	return reducer{func(row []Value) {
		state := row[c.column]
		m.add(moments{state.item(0).Number, state.item(1).Number, state.item(2).Number})
	}, func() Value { return NumberOf(math.Sqrt(m.squares / max(m.count-1, 1))) }}
}

// partialFirst has the state [value, what the value was chosen by].
func partialFirst(c *reducerCall, meter Meter) reducer {
	ofOrder := *c
	ofOrder.column = max(c.by, 0)
	value, by := first(c, meter), first(&ofOrder, meter)
	return reducer{func(row []Value) {
		value.add(row)
		by.add(row)
	}, func() Value { return listOf(value.result(), by.result()) }}
}

func mergeFirsts(c *reducerCall, meter Meter) reducer {
	call := *c
	if call.column = 0; c.by >= 0 {
		call.by = 1
	}
	whole := first(&call, meter)
	return reducer{func(row []Value) { whole.add([]Value{row[c.column].item(0), row[c.column].item(1)}) }, whole.result}
}

// A lottery keeps the entries [random number, value] with the lowest numbers. Those of a union are among those of its parts.
type lottery struct {
	best  *ranking.Top[Value]
	meter Meter
}

func newLottery(c *reducerCall, meter Meter) lottery {
	return lottery{ranking.New(int(c.number), func(a, b Value) int { return cmp.Compare(a.item(0).Number, b.item(0).Number) }), meter}
}

func (l lottery) add(entry Value) {
	if !l.best.Admits(entry) {
		return
	}
	if dropped, hasDropped := l.best.Add(entry); hasDropped {
		l.meter.Charge(-dropped.Bytes())
	}
	l.meter.Charge(entry.Bytes())
}

func partialSample(c *reducerCall, meter Meter) reducer {
	l := newLottery(c, meter)
	return reducer{func(row []Value) {
		if v := row[c.column]; !v.IsAbsent() {
			l.add(listOf(NumberOf(rand.Float64()), v))
		}
	}, func() Value { return listOf(l.best.Sorted()...) }}
}

func mergeSamples(c *reducerCall, meter Meter) reducer {
	l := newLottery(c, meter)
	return reducer{func(row []Value) {
		for _, entry := range row[c.column].List {
			l.add(entry)
		}
	}, func() Value {
		values := l.best.Sorted()
		for i, entry := range values {
			values[i] = entry.item(1)
		}
		return listOf(values...)
	}}
}
