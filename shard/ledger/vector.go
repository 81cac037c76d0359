package ledger

import (
	"fmt"
	"slices"
)

// A Span is the dots of one writer whose numbers lie above After, up to that of Last. A span of life 0 also has those of the
// site's other lives.
//
// Numbers are clock times, and each start of a site begins a span at its own time. So a start claims no dot of an earlier one,
// which the site may have lost.
type Span struct {
	After uint64
	Last  Dot
}

func (s Span) isEmpty() bool { return s.Last.Number() <= s.After }

func (s Span) has(d Dot) bool {
	return s.Last.Writer().includes(d.Writer()) && s.After < d.Number() && d.Number() <= s.Last.Number()
}

func (s Span) String() string {
	if s.After == 0 {
		return s.Last.String()
	}
	return fmt.Sprintf("%v(since %d)", s.Last, Dot(s.After).Millis())
}

// A Vector is a set of dots: spans in the order of their last dots. The spans of one writer do not touch.
type Vector []Span

// Has reports whether a dot is in the vector. Settled always is.
func (v Vector) Has(d Dot) bool {
	for _, s := range v {
		if s.has(d) {
			return true
		}
	}
	return d.Number() == 0
}

// HasAll reports whether each of some dots is in the vector.
func (v Vector) HasAll(dots []Dot) bool {
	return !slices.ContainsFunc(dots, func(d Dot) bool { return !v.Has(d) })
}

// Covers reports whether the vector has all dots of another.
func (v Vector) Covers(other Vector) bool {
	for _, s := range other {
		if !v.hasSpan(s) {
			return false
		}
	}
	return true
}

func (v Vector) hasSpan(rest Span) bool {
	for !rest.isEmpty() {
		first := DotOf(rest.Last.Writer(), rest.After+1)
		at := 0
		for at < len(v) && !v[at].has(first) {
			at++
		}
		if at == len(v) {
			return false
		}
		rest.After = v[at].Last.Number()
	}
	return true
}

// Last is the greatest number of any life of a site.
func (v Vector) Last(site uint8) (number uint64) {
	for _, s := range v {
		if s.Last.Site() == site {
			number = max(number, s.Last.Number())
		}
	}
	return number
}

// Of is a vector with the dots of one site.
func (v Vector) Of(site uint8) Vector {
	return slices.DeleteFunc(slices.Clone(v), func(s Span) bool { return s.Last.Site() != site })
}

// Add adds the dots of a span.
func (v *Vector) Add(s Span) {
	if sole := v.soleOf(s.Last.Site()); sole != nil && sole.Last.Writer() == s.Last.Writer() && sole.After <= s.After && s.After <= sole.Last.Number() {
		sole.Last = max(sole.Last, s.Last)
		return
	}
	if v.hasSpan(s) {
		return
	}
	for _, old := range *v {
		if old.Last.Writer() == s.Last.Writer() && old.After <= s.Last.Number() && s.After <= old.Last.Number() {
			s = Span{min(s.After, old.After), max(s.Last, old.Last)}
		}
	}
	kept := slices.DeleteFunc(*v, Vector{s}.hasSpan)
	at := 0
	for at < len(kept) && kept[at].Last < s.Last {
		at++
	}
	*v = slices.Insert(kept, at, s)
}

// soleOf is the span of a site if the vector has exactly one, as it has but for a short while after a start.
func (v Vector) soleOf(site uint8) (sole *Span) {
	for i := range v {
		if v[i].Last.Site() == site {
			if sole != nil {
				return nil
			}
			sole = &v[i]
		}
	}
	return sole
}

// AddAll adds the dots of another vector.
func (v *Vector) AddAll(other Vector) {
	for _, s := range other {
		v.Add(s)
	}
}

// Extend lets the last span of a dot's writer reach up to the dot. Without such a span, the dot stands for all before it.
func (v *Vector) Extend(d Dot) {
	extended := Span{Last: d}
	for _, s := range *v {
		if s.Last.Writer() == d.Writer() && s.After < d.Number() {
			extended.After = s.After
		}
	}
	v.Add(extended)
}

// Intersection has the dots that are in both vectors.
func (v Vector) Intersection(other Vector) (both Vector) {
	for _, a := range v {
		for _, b := range other {
			if x, y := a.Last.Writer(), b.Last.Writer(); x.includes(y) || y.includes(x) {
				both.Add(Span{max(a.After, b.After), DotOf(max(x, y), min(a.Last.Number(), b.Last.Number()))})
			}
		}
	}
	return both
}

// Bridge joins the spans of a site, but for the latest few, into one of life 0 that also has the numbers between them.
func (v *Vector) Bridge(site uint8, spared int) {
	own := v.Of(site)
	if len(own) <= spared {
		return
	}
	slices.SortFunc(own, func(a, b Span) int { return int(a.Last.Number()) - int(b.Last.Number()) })
	own = own[:len(own)-spared]
	bridge := Span{own[0].After, DotOf(WriterOf(site, 0), own.Last(site))}
	for _, s := range own {
		bridge.After = min(bridge.After, s.After)
	}
	v.Add(bridge)
}

// IsWide reports whether Widen would change nothing.
func (v Vector) IsWide() bool {
	return !slices.ContainsFunc(v, func(s Span) bool { return s.After != 0 })
}

// Widen lets each span begin at 0, as those of releases up to 0.6.0 do.
func (v *Vector) Widen() {
	spans := slices.Clone(*v)
	*v = (*v)[:0]
	for _, s := range spans {
		v.Add(Span{Last: s.Last})
	}
}
