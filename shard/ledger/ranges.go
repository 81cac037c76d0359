package ledger

import (
	"encoding/binary"
	"slices"
)

// RangeCount is into how many ranges their hashes divide the keys of a partition. The division is a part of the formats.
const RangeCount = 1 << 10

// RangeOf is the range of a key with a hash.
func RangeOf(hash uint64) int { return int(hash / (1 << 64 / RangeCount)) }

// Ranges are those from From up to, but without, To.
type Ranges struct{ From, To int }

// AllRanges are all keys of a partition.
var AllRanges = Ranges{0, RangeCount}

// Ahead is what some ranges of a partition have seen beyond the partition's vector, because they have been merged and the others have
// not. It is empty as a rule. Otherwise the leads are in order, and the last one ends at RangeCount.
type Ahead []lead

// A lead is the ranges from the end of the lead before it.
type lead struct {
	to   int
	seen Vector
}

func (a Ahead) find(keyRange int) int {
	at, _ := slices.BinarySearchFunc(a, keyRange+1, func(l lead, to int) int { return l.to - to })
	return at
}

// At returns the further dots that a range has seen, borrowed, and where the ranges end that have seen the same.
func (a Ahead) At(keyRange int) (seen Vector, to int) {
	if at := a.find(keyRange); at < len(a) {
		return a[at].seen, a[at].to
	}
	return nil, RangeCount
}

// Any has the dots that some range has seen.
func (a Ahead) Any() (seen Vector) {
	for _, l := range a {
		seen.AddAll(l.seen)
	}
	return seen
}

// Add records that some ranges have seen a vector, and reports whether a lead has grown. What all ranges have seen then moves to common,
// the partition's vector.
func (a *Ahead) Add(r Ranges, seen Vector, common *Vector) (grown bool) {
	if r == AllRanges {
		common.AddAll(seen)
	} else if further := slices.DeleteFunc(slices.Clone(seen), common.hasSpan); len(further) > 0 {
		grown = a.addTo(r, further)
	}
	if len(*a) > 0 {
		a.collapse(common)
	}
	return grown
}

func (a *Ahead) addTo(r Ranges, seen Vector) (grown bool) {
	if len(*a) == 0 {
		*a = Ahead{{to: RangeCount}}
	}
	for _, bound := range []int{r.From, r.To} {
		if at := a.find(bound - 1); bound > 0 && (*a)[at].to != bound {
			*a = slices.Insert(*a, at, lead{bound, slices.Clone((*a)[at].seen)})
		}
	}
	for at := a.find(r.From); at < len(*a) && (*a)[at].to <= r.To; at++ {
		grown = grown || !(*a)[at].seen.Covers(seen)
		(*a)[at].seen.AddAll(seen)
	}
	return grown
}

func (a *Ahead) collapse(common *Vector) {
	leads := *a
	if !slices.ContainsFunc(leads, func(l lead) bool { return len(l.seen) == 0 }) {
		all := leads[0].seen
		for _, l := range leads[1:] {
			if !l.seen.Covers(all) {
				all = all.Intersection(l.seen)
			}
		}
		common.AddAll(all)
	}
	kept := leads[:0]
	for _, l := range leads {
		l.seen = slices.DeleteFunc(l.seen, common.hasSpan)
		if last := len(kept) - 1; last >= 0 && slices.Equal(kept[last].seen, l.seen) {
			kept[last].to = l.to
		} else {
			kept = append(kept, l)
		}
	}
	if *a = kept; len(kept) == 1 && len(kept[0].seen) == 0 {
		*a = nil
	}
}

// Append appends leads, of which there are some: (to │ vector) …
func (a Ahead) Append(dst []byte) []byte {
	for _, l := range a {
		dst = l.seen.Append(binary.AppendUvarint(dst, uint64(l.to)))
	}
	return dst
}

// Ahead reads one.
func (r *Reader) Ahead() (a Ahead) {
	for from := 0; from < RangeCount && !r.bad; from = a[len(a)-1].to {
		a = append(a, lead{r.Number(RangeCount), r.Vector(nil)})
		r.Require(a[len(a)-1].to > from)
	}
	return a
}
