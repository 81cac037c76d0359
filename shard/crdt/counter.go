package crdt

import (
	"cmp"
	"slices"
)

// A Counter adds up what all sites add. Clear takes away what it has seen, once, however many sites do that.
type Counter struct {
	runs []run // in the order of their first dots
	// replaces says of a change that the runs go which it has seen and does not have.
	replaces bool
}

// A run is additions of one site, as one sum however many they are. A Clear may have seen only the first of them,
// so it leaves behind what their sum was.
//
// A site ends its run once it knows that the last addition is common, and begins another with the next. So a run
// behind the horizon is complete, and can be added to the one run whose dots are Settled.
type run struct {
	first, last Dot
	total       Amount
	// cleared is the last addition that does not count any more, Settled for none, and gone is the total up to it.
	cleared Dot
	gone    Amount
}

func (r run) counts() bool { return r.last == Settled || r.cleared != r.last }

// Add is the change that adds an amount.
func (c Counter) Add(e Event, amount Amount) Counter {
	own := run{first: e.Dot}
	for _, r := range c.runs {
		if r.last.Site() == e.Dot.Site() && !e.common.Has(r.last) {
			own = r
		}
	}
	own.last, own.total = e.Dot, own.total.Plus(amount)
	return Counter{runs: []run{own}}
}

// Sum is what it stands at.
func (c Counter) Sum() (sum Amount) {
	for _, r := range c.runs {
		sum = sum.Plus(r.total).Minus(r.gone)
	}
	return sum
}

func (c Counter) find(first Dot) (at int, found bool) {
	return slices.BinarySearchFunc(c.runs, first, func(r run, first Dot) int { return cmp.Compare(r.first, first) })
}

// Merge implements Value.
func (c Counter) Merge(other Counter, m Meeting) (both Counter) {
	c, other, m = c.Settle(m.Horizon), other.Settle(m.theirHorizon()), m.Within(other.replaces)
	for _, r := range c.runs {
		if at, found := other.find(r.first); found {
			both.runs = append(both.runs, r.merge(other.runs[at]))
		} else if !m.Removed(r.last) {
			both.runs = append(both.runs, r)
		}
	}
	for _, r := range other.runs {
		if at, found := both.find(r.first); !found && m.New(r.last) {
			both.runs = slices.Insert(both.runs, at, r)
		}
	}
	return both
}

func (r run) merge(other run) run {
	if other.last > r.last {
		r.last, r.total = other.last, other.total
	}
	if other.cleared > r.cleared {
		r.cleared, r.gone = other.cleared, other.gone
	}
	return r
}

// Settle implements Value.
func (c Counter) Settle(h Horizon) Counter {
	var behind, beyond Counter
	for _, r := range c.runs {
		if h.Settled.Has(r.last) {
			behind.runs = append(behind.runs, r)
		} else {
			beyond.runs = append(beyond.runs, r)
		}
	}
	if beyond.replaces = c.replaces; behind.Exists() {
		beyond.runs = slices.Insert(beyond.runs, 0, run{total: behind.Sum()})
	}
	return beyond
}

// Clear implements Value.
func (c Counter) Clear(Event) Counter {
	change := Counter{replaces: true}
	for _, r := range c.runs {
		if r.cleared, r.gone = r.last, r.total; r.last != Settled {
			change.runs = append(change.runs, r)
		}
	}
	return change
}

// Exists implements Value. A counter that stands at 0 may.
func (c Counter) Exists() bool { return slices.ContainsFunc(c.runs, run.counts) }

// IsZero implements Value.
func (c Counter) IsZero() bool { return len(c.runs) == 0 }

// Encode implements Value.
func (c Counter) Encode(e *Encoder) {
	e.Flag(c.replaces)
	e.Count(len(c.runs))
	for _, r := range c.runs {
		e.Dot(r.first)
		e.Dot(r.last)
		e.Text(r.total.String())
		e.Dot(r.cleared)
		e.Text(r.gone.String())
	}
}

// Decode implements Value.
func (Counter) Decode(d *Decoder) Counter {
	c := Counter{replaces: d.Flag()}
	d.Each(func() {
		r := run{d.Dot(), d.Dot(), decodeAmount(d), d.Dot(), decodeAmount(d)}
		d.Require(r.first.Site() == r.last.Site() && r.first <= r.last && r.cleared <= r.last)
		d.Require(c.IsZero() || c.runs[len(c.runs)-1].first < r.first)
		c.runs = append(c.runs, r)
	})
	return c
}
