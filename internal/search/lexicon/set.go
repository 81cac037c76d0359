package lexicon

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
)

// BytesMax bounds the pages of a Set together.
const BytesMax = 64 << 20

// ErrTooLarge says that a Set would pass BytesMax.
var ErrTooLarge = fmt.Errorf("a dictionary, or the synonyms of an index, are limited to %d bytes", BytesMax)

// A Set is a set of pairs. The zero Set is empty. Immutable, and so are the bytes that its methods return.
type Set struct {
	pages                    *[PagesMax]*page
	pairs, bytes, pagesInUse int
}

// Len is the number of pairs.
func (s Set) Len() int { return s.pairs }

// StoredSize returns how many pages are not empty, and their bytes together.
func (s Set) StoredSize() (pages, bytes int) { return s.pagesInUse, s.bytes }

// MemoryBytes estimates the memory of the set.
func (s Set) MemoryBytes() int {
	const pointerBytes, pageBytes, startBytes = 8, 64, 4
	if s.pairs == 0 {
		return 0
	}
	return pointerBytes*PagesMax + pageBytes*s.pagesInUse + startBytes*s.pairs + s.bytes
}

func (s Set) page(number int) *page {
	if s.pages == nil {
		return nil
	}
	return s.pages[number]
}

// copied returns a set whose pages may be replaced by put.
func (s Set) copied() Set {
	pages := new([PagesMax]*page)
	if s.pages != nil {
		*pages = *s.pages
	}
	s.pages = pages
	return s
}

func (s *Set) put(number int, p *page) {
	old := s.pages[number]
	s.pairs, s.bytes = s.pairs+p.len()-old.len(), s.bytes+len(p.stored())-len(old.stored())
	s.pages[number], s.pagesInUse = p, s.pagesInUse+min(p.len(), 1)-min(old.len(), 1)
}

// All yields the pairs. Those of one key follow each other, in their order.
func (s Set) All() iter.Seq[Pair] {
	return func(yield func(Pair) bool) {
		for number := range PagesMax {
			for p, i := s.page(number), 0; i < p.len(); i++ {
				if !yield(p.at(i)) {
					return
				}
			}
		}
	}
}

// Values returns those of a key, in their order.
func (s Set) Values(key []byte) (values [][]byte) {
	p := s.page(pageOf(key))
	for i, _ := p.position(Pair{Key: key}); i < p.len() && bytes.Equal(p.at(i).Key, key); i++ {
		values = append(values, p.at(i).Value)
	}
	return values
}

// Groups returns a list for each key: the key, and then its values.
func (s Set) Groups() (groups [][][]byte) {
	for pair := range s.All() {
		if len(groups) == 0 || !bytes.Equal(groups[len(groups)-1][0], pair.Key) {
			groups = append(groups, [][]byte{pair.Key})
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], pair.Value)
	}
	return groups
}

// With returns the set with some more pairs, which it copies. The only error is ErrTooLarge.
func (s Set) With(pairs []Pair) (Set, error) {
	added := 0
	for _, pair := range pairs {
		if added += len(pair.Key) + len(pair.Value); added > BytesMax {
			return s, ErrTooLarge
		}
	}
	if next := s.changed(pairs, false); next.bytes <= BytesMax {
		return next, nil
	}
	return s, ErrTooLarge
}

// Without returns the set without some pairs.
func (s Set) Without(pairs []Pair) Set { return s.changed(pairs, true) }

func (s Set) changed(pairs []Pair, removes bool) Set {
	byPage := map[int][]Pair{}
	for _, pair := range pairs {
		number := pageOf(pair.Key)
		if _, exists := s.page(number).position(pair); exists == removes {
			byPage[number] = append(byPage[number], pair)
		}
	}
	if len(byPage) == 0 {
		return s
	}
	s = s.copied()
	for number, some := range byPage {
		slices.SortFunc(some, Pair.Compare)
		s.put(number, s.page(number).toggled(slices.CompactFunc(some, func(a, b Pair) bool { return a.Compare(b) == 0 })))
	}
	return s
}

// Since returns the pairs that an older set lacks. It reports false if the older set has a pair that this one lacks. Pages that the two
// share take no time.
func (s Set) Since(old Set) (added []Pair, hasOnlyGrown bool) {
	for number := range PagesMax {
		p, before, kept := s.page(number), old.page(number), 0
		if p == before {
			continue
		}
		for i := range p.len() {
			if pair := p.at(i); kept < before.len() && pair.Compare(before.at(kept)) == 0 {
				kept++
			} else {
				added = append(added, pair)
			}
		}
		if kept < before.len() {
			return nil, false
		}
	}
	return added, true
}

// Equal reports whether two sets have the same pairs.
func (s Set) Equal(other Set) bool {
	for number := 0; number < PagesMax && s.pages != other.pages; number++ {
		if !bytes.Equal(s.page(number).stored(), other.page(number).stored()) {
			return false
		}
	}
	return true
}

// Pages yields the number and the stored form of each page that is not empty.
func (s Set) Pages() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for number := 0; number < PagesMax && s.pairs > 0; number++ {
			if p := s.page(number); p != nil && !yield(number, p.bytes) {
				return
			}
		}
	}
}

// WithPages returns the set with some pages replaced. It keeps their bytes, which are empty or what Pages has yielded.
func (s Set) WithPages(pages map[int][]byte) (Set, error) {
	if len(pages) == 0 {
		return s, nil
	}
	next := s.copied()
	for number, stored := range pages {
		if number < 0 || number >= PagesMax || len(stored) > BytesMax {
			return s, errDamaged
		}
		p, err := parsePage(number, stored)
		if err != nil {
			return s, err
		}
		next.put(number, p)
	}
	if next.bytes > BytesMax {
		return s, ErrTooLarge
	}
	return next, nil
}
