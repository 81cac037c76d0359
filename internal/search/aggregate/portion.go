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
//
// In a cluster each node computes a portion of the Partial plan. Their merger ends at the first row behind which a node has left rows out.

// A Bookmark says where a portion begins. The zero Bookmark is the start of the result. Immutable.
type Bookmark struct {
	// Last has only the key and the columns of the order. Passed counts the rows up to that one.
	Last   *Row
	Passed int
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
	r.portion = &portion{step: order, run: r, from: from, bytesLeft: bytesMax, best: ranking.New(order.offset+order.count-from.Passed, order.compare)}
	isCounted := from.Last != nil || !slices.ContainsFunc(p.steps[:at], func(s *step) bool { return s.kind == filterStep })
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
	// end is the last row that a merger may have, or nil.
	end *Row
}

func (p *portion) admits(row *Row) bool {
	return (p.from.Last == nil || p.compare(p.from.Last, row) < 0) && p.best.Admits(row)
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
	for ; p.end != nil && len(rows) > 0 && p.compare(rows[len(rows)-1], p.end) > 0; rows = rows[:len(rows)-1] {
		p.charge(-rows[len(rows)-1].Bytes())
	}
	if p.isCut = (p.isCut || p.end != nil) && len(rows) > 0 && p.from.Passed+len(rows) < p.offset+p.count; p.isCut {
		last := rows[len(rows)-1]
		p.next = Bookmark{&Row{Key: last.Key, Values: make([]Value, len(last.Values))}, p.from.Passed + len(rows)}
		for _, column := range p.columns {
			p.next.Last.Values[column] = last.Values[column]
		}
	}
	for i, row := range rows {
		if p.charge(-row.Bytes()); p.from.Passed+i >= p.offset {
			next(row)
		}
	}
}

// MergePortion is Merge for a node's portion. isCut reports whether the node has further rows.
func (r *Run) MergePortion(rows []*Row, total int, isCut bool) error {
	p := r.portion
	if p.seen += total - len(rows); isCut && len(rows) > 0 && (p.end == nil || p.compare(rows[len(rows)-1], p.end) < 0) {
		p.end = rows[len(rows)-1]
	}
	return r.Merge(rows, total)
}

// Wants reports false for the key of a document whose row a portion would only count, so that the caller need not load it.
func (r *Run) Wants(key []byte) bool {
	return !r.portion.goesByKey || r.portion.admits(&Row{Key: unsafe.String(unsafe.SliceData(key), len(key))})
}

// Rest returns where the next portion begins, after Finish, and reports false if the result is complete.
func (r *Run) Rest() (_ Bookmark, exists bool) { return r.portion.next, r.portion.isCut }
