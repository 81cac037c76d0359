package ledger

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"
)

// RangeCount is into how many ranges their hashes divide the keys of a partition. The division is a part of the formats.
const RangeCount = 1 << 10

// RangeOf is the range of a key with a hash.
func RangeOf(hash uint64) int { return int(hash / (1 << 64 / RangeCount)) }

// A Bound is a position among the keys and members of a partition: the beginning of a range, or a member of a key in the range.
type Bound struct {
	Range int
	// Within is empty, or from AppendPosition with a member.
	Within string
}

// End is the Bound behind all.
var End = Bound{Range: RangeCount}

// Compare orders bounds.
func (b Bound) Compare(other Bound) int {
	return cmp.Or(b.Range-other.Range, strings.Compare(b.Within, other.Within))
}

// AppendPosition appends the position of a member in its range, or that of the key's head without a name.
func AppendPosition(dst []byte, database int, key, member []byte) []byte {
	return append(append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, uint16(database)), uint32(len(key))), key...), member...)
}

const positionKeyAt = 6

// Member is the opposite of AppendPosition, for a bound within a range.
func (b Bound) Member() (database int, key, member []byte) {
	p := []byte(b.Within)
	end := positionKeyAt + int(binary.BigEndian.Uint32(p[2:]))
	return int(binary.BigEndian.Uint16(p)), p[positionKeyAt:end], p[end:]
}

// Append appends the bound.
func (b Bound) Append(dst []byte) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(b.Range)), uint64(len(b.Within))), b.Within...)
}

// Bound reads one.
func (r *Reader) Bound() Bound {
	number, within := r.Number(RangeCount), r.Text()
	r.Require(len(within) == 0 || number < RangeCount && len(within) > positionKeyAt && len(within) > positionKeyAt+int(binary.BigEndian.Uint32(within[2:])))
	if r.bad {
		return Bound{}
	}
	return Bound{number, string(within)}
}

// Ranges are the keys and members from From up to, but without, To.
type Ranges struct{ From, To Bound }

// AllRanges are all keys of a partition.
var AllRanges = Ranges{To: End}

// IsAll is a quick comparison with AllRanges.
func (r Ranges) IsAll() bool { return r.To.Range == RangeCount && r.From.IsZero() }

// IsZero reports whether the bound is the beginning of the partition.
func (b Bound) IsZero() bool { return b.Range == 0 && b.Within == "" }

// Has reports whether a position in a range lies between the bounds.
func (r Ranges) Has(keyRange int, position []byte) bool {
	return (keyRange > r.From.Range || keyRange == r.From.Range && string(position) >= r.From.Within) &&
		(keyRange < r.To.Range || keyRange == r.To.Range && string(position) < r.To.Within)
}

// Ahead is what some ranges of a partition have seen beyond the partition's vector, because they have been merged and the others have
// not. It is empty as a rule. Otherwise the leads are in order, and the last one reaches to End.
type Ahead []lead

// A lead is the ranges from the end of the lead before it.
type lead struct {
	to   Bound
	seen Vector
}

// find is the index of the lead that has a position.
func (a Ahead) find(position Bound) int {
	return sort.Search(len(a), func(i int) bool { return position.Compare(a[i].to) < 0 })
}

// At returns the further dots that a position has seen, borrowed, and where the positions end that have seen the same.
func (a Ahead) At(position Bound) (seen Vector, to Bound) {
	if at := a.find(position); at < len(a) {
		return a[at].seen, a[at].to
	}
	return nil, End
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
	if r.IsAll() {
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
		*a = Ahead{{to: End}}
	}
	for _, bound := range []Bound{r.From, r.To} {
		if at := a.find(bound); !bound.IsZero() && (at == 0 || (*a)[at-1].to != bound) {
			*a = slices.Insert(*a, at, lead{bound, slices.Clone((*a)[at].seen)})
		}
	}
	for at := a.find(r.From); at < len(*a) && (*a)[at].to.Compare(r.To) <= 0; at++ {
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
		dst = l.seen.Append(l.to.Append(dst))
	}
	return dst
}

// Ahead reads one.
func (r *Reader) Ahead() (a Ahead) {
	for from := (Bound{}); from != End && !r.bad; from = a[len(a)-1].to {
		a = append(a, lead{r.Bound(), r.Vector(nil)})
		r.Require(a[len(a)-1].to.Compare(from) > 0)
	}
	return a
}
