package sorting

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// A place stands for a row while these are put in order: with as much of what it is sorted by
// as fits a number, so that most comparisons need not look at the row.
type place struct {
	first uint64
	row   int
}

// sort puts the wanted rows in order, and nothing else is left. Rows of equal scores are in the
// order of their elements, rows of equal weights stay as they are.
func (s *sorter) sort() {
	if s.count == 0 {
		s.rows, s.from = nil, 0
		return
	}
	o := s.options
	weighed := o.alpha && o.by != nil
	text := func(i int) []byte {
		if weighed {
			return s.weights[i]
		}
		return s.rows[i].element
	}
	skip := 0 // what all texts begin with says nothing
	if o.alpha {
		skip = common(len(s.rows), text)
	}
	sign, flip := 1, uint64(0)
	if o.descending {
		sign, flip = -1, math.MaxUint64
	}
	places := slices.Grow(s.few.places[:0], len(s.rows))[:len(s.rows)]
	for i := range places {
		first := uint64(0)
		if !o.alpha {
			first = ordered(s.rows[i].score)
		} else if t := text(i); len(t) > skip {
			first = prefix(t[skip:])
		}
		places[i] = place{first ^ flip, i}
	}
	sortPart(places, s.from, s.from+s.count, func(a, b place) int {
		if a.first != b.first {
			if a.first < b.first {
				return -1
			}
			return 1
		}
		if !weighed {
			return sign * bytes.Compare(s.rows[a.row].element, s.rows[b.row].element)
		}
		if order := compareWeights(s.weights[a.row], s.weights[b.row]); order != 0 {
			return sign * order
		}
		return a.row - b.row
	})
	wanted := s.few.takeRows(s.count)
	for i := range wanted {
		wanted[i] = s.rows[places[s.from+i].row]
	}
	s.rows, s.from = wanted, 0
}

// common is how many bytes all of a number of texts begin with; those that are nil do not count.
func common(n int, text func(i int) []byte) int {
	var first []byte
	for i := range n {
		switch t := text(i); {
		case t == nil:
		case first == nil:
			first = t
		case bytes.HasPrefix(t, first):
		default:
			same := 0
			for same < min(len(t), len(first)) && t[same] == first[same] {
				same++
			}
			first = first[:same]
		}
		if first != nil && len(first) == 0 {
			return 0
		}
	}
	return len(first)
}

// prefix is the beginning of a text as a number that has the order of texts.
func prefix(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.BigEndian.Uint64(text)
	}
	var all [8]byte
	copy(all[:], text)
	return binary.BigEndian.Uint64(all[:])
}

// ordered is a score as a number with the same order; zero has one sign.
func ordered(score float64) uint64 {
	b := math.Float64bits(score + 0)
	return b ^ (uint64(int64(b)>>63) | 1<<63)
}

// sortFew is the length up to which it is not worth leaving something out.
const sortFew = 64

// sortPart moves those items to the places from one up to another that would be there if all
// were sorted. The others are on the right side of them, in any order.
func sortPart[T any](all []T, from, to int, compare func(a, b T) int) {
	for bad := 2 * bits.Len(uint(len(all))); from < to; bad-- {
		// bad bounds how often a division may go wrong.
		if from <= 0 && to >= len(all) || len(all) <= sortFew || bad == 0 {
			slices.SortFunc(all, compare)
			return
		}
		middle := divide(all, compare)
		if to > middle {
			sortPart(all[middle:], max(from-middle, 0), to-middle, compare)
		}
		if from >= middle {
			return
		}
		all, to = all[:middle], min(to, middle)
	}
}

// divide moves items so that none before the place that it returns, which is neither the first
// nor the end, comes after one behind it.
func divide[T any](all []T, compare func(a, b T) int) int {
	// Places that no order of the items has in mind.
	at := func(salt uint64) int {
		high, _ := bits.Mul64((uint64(len(all))+salt)*0x9e3779b97f4a7c15, uint64(len(all)))
		return int(high)
	}
	a, b, c := at(1), at(2), at(3)
	if compare(all[a], all[b]) > 0 {
		a, b = b, a
	}
	if compare(all[b], all[c]) > 0 {
		if b = c; compare(all[a], all[b]) > 0 {
			b = a
		}
	}
	all[0], all[b] = all[b], all[0]
	pivot := all[0]
	low, high := -1, len(all)
	for {
		for low++; compare(all[low], pivot) < 0; low++ {
		}
		for high--; compare(all[high], pivot) > 0; high-- {
		}
		if low >= high {
			return high + 1
		}
		all[low], all[high] = all[high], all[low]
	}
}
