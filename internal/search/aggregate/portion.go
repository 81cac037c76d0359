package aggregate

import (
	"math"
	"slices"
	"unsafe"

	"hyperkv/internal/search/ranking"
)

// A result that does not fit in memory is computed in portions. Each portion runs the query again, and keeps the first rows
// behind those of the portion before, as many as fit. The order is that of SORTBY, or else that of the keys. So nothing but the last
// row has to be remembered, and no document that stays as it is gets lost or repeated.

// A Bookmark says where a portion begins. The zero Bookmark is the start of the result. Immutable.
type Bookmark struct {
	// last has only the key and the columns of the order. passed counts the rows up to that one.
	last   *Row
	passed int
}

// HasPortions reports whether the plan can be run in portions: all its steps work on single rows, but for one SORTBY or LIMIT.
func (p *Plan) HasPortions() bool {
	at := p.divider()
	return at == len(p.steps) || p.steps[at].kind != groupStep && !slices.ContainsFunc(p.steps[at+1:], (*step).needsAllRows)
}

// BeginPortion is Begin for the rows behind a bookmark. It keeps about bytesMax of them, and at least one.
func (p *Plan) BeginPortion(meter Meter, from Bookmark, bytesMax int) *Run {
	at := p.divider()
	order, after := &step{count: math.MaxInt64 / 2}, []*step(nil)
	if at < len(p.steps) {
		order, after = p.steps[at], p.steps[at+1:]
	}
	r := &Run{meter: meter, total: -1}
	r.portion = &portion{step: order, run: r, from: from, bytesLeft: bytesMax, best: ranking.New(order.offset+order.count-from.passed, order.compare)}
	isCounted := from.last != nil || !slices.ContainsFunc(p.steps[:at], func(s *step) bool { return s.kind == filterStep })
	r.portion.goesByKey = isCounted && len(order.columns) == 0
	r.addStages(p.steps[:at])
	r.stages = append(r.stages, r.portion)
	r.addStages(after)
	return r
}

// A portion is the stage in the place of the SORTBY or LIMIT.
type portion struct {
	*step
	run  *Run
	from Bookmark
	best *ranking.Top[*Row]
	// goesByKey reports whether a key alone tells that a row is not needed, also for the total.
	goesByKey       bool
	seen, bytesLeft int
	// isCut reports whether a row was dropped for want of memory. next is then where the next portion begins.
	isCut bool
	next  Bookmark
}

func (p *portion) admits(row *Row) bool {
	return (p.from.last == nil || p.compare(p.from.last, row) < 0) && p.best.Admits(row)
}

func (p *portion) charge(bytes int) {
	p.bytesLeft -= bytes
	p.run.meter.Charge(bytes)
}

func (p *portion) push(row *Row, _ func(*Row)) {
	if p.seen++; !p.admits(row) {
		return
	}
	if dropped, hasDropped := p.best.Add(row); hasDropped {
		p.charge(-dropped.Bytes())
	}
	for p.charge(row.Bytes()); p.bytesLeft < 0 && p.best.Len() > 1; p.isCut = true {
		p.charge(-p.best.Shrink().Bytes())
	}
}

func (p *portion) finish(next func(*Row)) {
	p.run.total = p.seen
	rows := p.best.Sorted()
	if p.isCut {
		last := rows[len(rows)-1]
		p.next = Bookmark{&Row{Key: last.Key, Values: make([]Value, len(last.Values))}, p.from.passed + len(rows)}
		for _, column := range p.columns {
			p.next.last.Values[column] = last.Values[column]
		}
	}
	for i, row := range rows {
		if p.charge(-row.Bytes()); p.from.passed+i >= p.offset {
			next(row)
		}
	}
}

// Wants reports false for the key of a document whose row a portion would only count, so that the caller need not load it.
func (r *Run) Wants(key []byte) bool {
	return !r.portion.goesByKey || r.portion.admits(&Row{Key: unsafe.String(unsafe.SliceData(key), len(key))})
}

// Rest returns where the next portion begins, after Finish, and reports false if the result is complete.
func (r *Run) Rest() (_ Bookmark, exists bool) { return r.portion.next, r.portion.isCut }
