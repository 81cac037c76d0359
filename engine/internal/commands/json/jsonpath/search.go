package jsonpath

import (
	"errors"
	"math"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/internal/json/packed"
)

// A step is about the work of passing over one item. A limited Search may take stepsFree steps, and stepsPerByte more for
// each byte of the document, so that a large document can be searched all through.
const (
	stepsFree    = 1 << 22
	stepsPerByte = 16
	// lookupSteps is the cost of a search in the trees of a large document.
	lookupSteps = 24
	// bytesPerStep is how much of a string one step compares.
	bytesPerStep = 32
	// A limited Search may hold matchesFree values, and matchesPerNode more for each node of a large document.
	matchesFree    = 1 << 18
	matchesPerNode = 2
)

// ErrTooMuchWork says that a Search has reached its limit.
var ErrTooMuchWork = errors.New("the path needs too many steps, or matches too many values, for a document of this size")

// A Match is a value that a path selects.
type Match struct {
	Value packed.Value
	// from and to are where the Search keeps the location.
	from, to int
}

// A Search finds values in one document. Its memory is used again after Begin.
type Search struct {
	d          *document.Document
	root       packed.Value
	steps      int // that are left; below 0 the Search has failed
	matchesMax int
	// locates reports whether matches get locations. It is false within a filter.
	locates bool

	here      document.Location
	locations document.Location // of all matches
	// matches is a stack: a filter's queries put their values on top of those of the path, and take them off again.
	matches []Match
}

// Begin turns to a document. All searches until End share one limit, to which each document adds. A command that a log or a
// primary brings has run before, and so is not limited.
func (s *Search) Begin(d *document.Document, limited bool) { s.BeginAgain(d, limited, d.Bytes()) }

// BeginAgain is Begin for a document of which only some bytes have not added to the limit yet.
func (s *Search) BeginAgain(d *document.Document, limited bool, newBytes int) {
	if s.d == nil {
		s.steps = stepsFree
	}
	if s.d = d; !limited {
		s.steps, s.matchesMax = math.MaxInt, math.MaxInt
		return
	}
	if s.steps, s.matchesMax = s.steps+stepsPerByte*newBytes, matchesFree; d.IsLarge() {
		s.matchesMax += matchesPerNode * d.Nodes()
	}
}

// matchesKept bounds the memory that a Search keeps after End.
const matchesKept = 1 << 10

// End lets go of the document, and of the memory that many matches have needed.
func (s *Search) End() {
	clear(s.matches)
	if s.d, s.root, s.matches = nil, (packed.Value{}), s.matches[:0]; cap(s.matches) > matchesKept || cap(s.locations) > 8*matchesKept {
		s.matches, s.locations = nil, nil
	}
}

// Find returns the values that a path selects, valid until the next Find or change.
func (s *Search) Find(p *Path) ([]Match, error) { return s.run(p, false) }

// Locate is Find for matches that have a Location.
func (s *Search) Locate(p *Path) ([]Match, error) { return s.run(p, true) }

// Location returns where a match of the last Locate is.
func (s *Search) Location(m Match) document.Location { return s.locations[m.from:m.to:m.to] }

// Spend counts steps that the caller takes, and returns ErrTooMuchWork beyond the limit.
func (s *Search) Spend(steps int) error {
	if !s.spend(steps) {
		return ErrTooMuchWork
	}
	return nil
}

func (s *Search) spend(steps int) bool {
	s.steps -= steps
	return s.steps >= 0
}

func (s *Search) run(p *Path, locates bool) ([]Match, error) {
	s.root, s.locates = s.d.Root(), locates
	s.here, s.locations, s.matches = append(s.here[:0], 0), s.locations[:0], s.matches[:0]
	s.walk(p.segments, s.root)
	return s.matches, s.Spend(0)
}

// walk applies segments to a value.
func (s *Search) walk(segments []segment, v packed.Value) {
	if len(segments) == 0 {
		s.found(v)
		return
	}
	if !v.IsContainer() {
		return
	}
	first := &segments[0]
	for i := 0; i < len(first.selectors) && s.spend(2); i++ {
		s.apply(&first.selectors[i], segments[1:], v)
	}
	if first.descends && !v.IsUntagged() {
		s.each(segments, v, nil)
	}
}

func (s *Search) found(v packed.Value) {
	m := Match{Value: v}
	if s.locates {
		m.from = len(s.locations)
		s.locations = append(s.locations, s.here...)
		m.to = len(s.locations)
	}
	if s.spend(2 + m.to - m.from); len(s.matches) == s.matchesMax {
		s.steps = -1
		return
	}
	s.matches = append(s.matches, m)
}

// enter applies segments to the item with a rank.
func (s *Search) enter(segments []segment, child packed.Value, rank int) {
	s.here = append(s.here, int32(rank))
	s.walk(segments, child)
	s.here = s.here[:len(s.here)-1]
}

// each applies segments to the items of a container that pass a filter, or to all without one.
func (s *Search) each(segments []segment, v packed.Value, filter *condition) {
	children := s.Children(v, 0)
	for rank := 0; children.More() && s.spend(2); rank++ {
		if _, child := children.Next(); filter == nil || s.holds(filter, child) {
			s.enter(segments, child, rank)
		}
	}
}

// Children is Document.Children, with its cost.
func (s *Search) Children(v packed.Value, from int) document.Children {
	if v.IsReference() {
		s.spend(2*lookupSteps + min(from, 256))
	} else if !v.IsUntagged() {
		s.spend(from)
	}
	return s.d.Children(v, from)
}

// Member is Document.Member, with its cost. The rank is valid after Locate.
func (s *Search) Member(v packed.Value, name []byte) (member packed.Value, rank int, found bool) {
	if member, rank, found = s.d.Member(v, name, s.locates); v.IsReference() {
		s.spend(2*lookupSteps + len(name)/bytesPerStep)
	} else {
		s.spend(rank + len(name)/bytesPerStep)
	}
	return member, rank, found
}

func (s *Search) apply(by *selector, rest []segment, v packed.Value) {
	switch isArray := v.Kind() == packed.Array; {
	case by.kind == byName && !isArray:
		if member, rank, found := s.Member(v, by.name); found {
			s.enter(rest, member, rank)
		}
	case by.kind == byIndex && isArray:
		length := s.d.Len(v)
		if rank := bound(by.start, length, 0); rank < length {
			children := s.Children(v, rank)
			_, element := children.Next()
			s.enter(rest, element, rank)
		}
	case by.kind == bySlice && isArray:
		s.slice(by, rest, v)
	case by.kind == byWildcard || by.kind == byFilter:
		s.each(rest, v, by.filter)
	}
}

// bound makes an index, which counts from the end if it is negative, a rank from low to low+length.
func bound(index int32, length, low int) int {
	rank := int(index)
	if rank < 0 {
		rank += length
	}
	return max(low, min(rank, low+length))
}

func (s *Search) slice(by *selector, rest []segment, v packed.Value) {
	length, step := s.d.Len(v), int(by.step)
	start, end, low := 0, length, 0
	if step < 0 {
		start, end, low = length-1, -1, -1
	}
	if by.hasStart {
		start = bound(by.start, length, low)
	}
	if by.hasEnd {
		end = bound(by.end, length, low)
	}
	if step > 0 {
		children := s.Children(v, start)
		for rank := start; rank < end && s.spend(2); rank++ {
			if _, element := children.Next(); (rank-start)%step == 0 {
				s.enter(rest, element, rank)
			}
		}
	} else if step < 0 && start > end && s.spend(2*(start-end)) {
		// Items can only be read forwards.
		var elements []packed.Value
		for children, rank := s.Children(v, end+1), end+1; rank <= start; rank++ {
			if _, element := children.Next(); (start-rank)%step == 0 {
				elements = append(elements, element)
			}
		}
		for i := 0; i < len(elements) && s.spend(2); i++ {
			s.enter(rest, elements[len(elements)-1-i], start+i*step)
		}
	}
}
