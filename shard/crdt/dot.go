package crdt

import (
	"fmt"
	"slices"
)

// A Site is a place that makes changes one after the other. Sites are numbered from 1.
type Site uint16

// A Dot names a change: its site in the highest two bytes, and its number there, from 1.
type Dot uint64

// Settled is the dot of everything that all sites have seen.
const Settled Dot = 0

const numberBits = 48

// DotOf is the dot of a site's change.
func DotOf(site Site, number uint64) Dot { return Dot(site)<<numberBits | Dot(number) }

// Site is where the change was made.
func (d Dot) Site() Site { return Site(d >> numberBits) }

// Number says how many changes its site had made with it.
func (d Dot) Number() uint64 { return uint64(d) & (1<<numberBits - 1) }

func (d Dot) String() string { return fmt.Sprintf("%d:%d", d.Site(), d.Number()) }

// A Vector is a set of dots that has, with each, all earlier ones of its site. It lists the last of each site, in
// the order of the sites. Immutable.
type Vector []Dot

func (v Vector) find(site Site) (at int, found bool) {
	at, _ = slices.BinarySearch(v, DotOf(site, 0))
	return at, at < len(v) && v[at].Site() == site
}

// Count is how many dots of a site it has.
func (v Vector) Count(site Site) uint64 {
	if at, found := v.find(site); found {
		return v[at].Number()
	}
	return 0
}

// Has says whether a dot is in it. Settled always is.
func (v Vector) Has(d Dot) bool { return d.Number() <= v.Count(d.Site()) }

// Covers says that it has all dots of another.
func (v Vector) Covers(other Vector) bool {
	return !slices.ContainsFunc(other, func(d Dot) bool { return !v.Has(d) })
}

// With is the vector that has a dot too.
func (v Vector) With(d Dot) Vector {
	if v.Has(d) {
		return v
	}
	at, found := v.find(d.Site())
	if found {
		return slices.Concat(v[:at], Vector{d}, v[at+1:])
	}
	return slices.Concat(v[:at], Vector{d}, v[at:])
}

// Union has the dots of both.
func (v Vector) Union(other Vector) Vector {
	if len(v) < len(other) { // each new dot makes a copy
		v, other = other, v
	}
	for _, d := range other {
		v = v.With(d)
	}
	return v
}

// Intersection has the dots that are in both.
func (v Vector) Intersection(other Vector) (both Vector) {
	for _, d := range v {
		if number := min(d.Number(), other.Count(d.Site())); number > 0 {
			both = append(both, DotOf(d.Site(), number))
		}
	}
	return both
}
