package inverted

import (
	"bytes"
	"encoding/binary"
	"slices"

	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// A Matcher is a Search on one Part. Its methods are called under the part's turn, and may pause.
type Matcher struct {
	part   *Part
	search *Search
	// uses has the leaves that each term fits. filter has a bit for those terms, which spares most words of a document the map.
	uses   map[uint32][]use
	filter [filterWords]uint64
	// terms has the terms of each leaf.
	terms [][]uint32
	// ranges has the candidates of each VectorRange, by the number of its clause.
	ranges map[int][]uint32
	// The part appends to these: the terms that are new, and the documents whose records were replaced.
	newTerms, changed []uint32
}

const filterWords = 32

// A use says that a term fits a leaf: as the word itself, by its stem, or both.
type use struct {
	leaf           *condition
	itself, byStem bool
}

// useBytes is about what a Matcher keeps for a use.
const useBytes = 64

// On begins the search on a part: it finds the terms that the query asks for, and adds to the search's Statistics.
func (s *Search) On(p *Part) *Matcher {
	m := &Matcher{part: p, search: s, terms: make([][]uint32, len(s.leaves))}
	p.eachMatcher(func(*Matcher) {})
	p.matchers = append(p.matchers, m)
	for _, c := range s.leaves {
		for i := range c.Terms {
			m.resolve(c, &c.Terms[i])
		}
	}
	s.Statistics.Documents += int64(p.indexed)
	for field, words := range p.wordCounts {
		s.Statistics.Words[field] += words
	}
	return m
}

func (c *condition) space() int {
	if c.Kind == query.Word {
		return wordSpace
	}
	return 1 + c.Field
}

// resolve finds the terms of the dictionary that fit one term of the query.
func (m *Matcher) resolve(c *condition, wanted *query.Term) {
	p := m.part
	consider := func(found pair) { m.consider(c, wanted, found.low) }
	byHash := func(t *tree, name string) {
		hash := hashIn(c.space(), []byte(name))
		m.scan(t, hash, hash, 20, consider)
	}
	if wanted.Match != query.Exact {
		least, most := leadOrder([]byte(wanted.Lead()))
		m.scan(p.orderOf(c.space()), least, most, 10+len(wanted.Text), consider)
		return
	}
	if byHash(&p.termsByHash, wanted.Text); wanted.Stem != "" {
		if byHash(&p.termsByStem, wanted.Stem); wanted.Stem != wanted.Text {
			byHash(&p.termsByHash, wanted.Stem)
		}
	}
}

// scan visits the pairs of a tree whose highs lie between two bounds, each at the cost of some work.
func (m *Matcher) scan(t *tree, least, most uint64, work int, visit func(pair)) {
	m.search.pacer.Pause(30)
	for c, spent := t.seek(pair{high: least}), 0; c.upTo(most); c.next() {
		if spent += work; spent > 256 {
			if m.search.pacer.Pause(spent) {
				if c = t.seek(c.pair); !c.upTo(most) {
					return
				}
			}
			spent = 0
		}
		visit(c.pair)
	}
}

// consider notes a term of the dictionary if it fits a term of a leaf.
func (m *Matcher) consider(c *condition, wanted *query.Term, number uint32) {
	t := m.part.termOf(number)
	if t == nil || t.space() != c.space() {
		return
	}
	fits, isDecided := wanted.Fits(t.text())
	if !isDecided {
		m.search.pacer.Fail(schema.Errorf("ERR the wildcard needs too many steps for the long word or tag that begins with %.32q", t.text()))
	}
	u := use{leaf: c, itself: fits}
	if wanted.Stem != "" {
		stem := t.stem()
		u.byStem = stem == wanted.Stem || !u.itself && string(t.text()) == wanted.Stem
	}
	if !u.itself && !u.byStem || slices.ContainsFunc(m.uses[number], func(known use) bool { return known.leaf == c }) {
		return
	}
	m.search.pacer.Charge(useBytes)
	if m.uses == nil {
		m.uses = map[uint32][]use{}
	}
	m.uses[number], m.terms[c.leaf] = append(m.uses[number], u), append(m.terms[c.leaf], number)
	m.filter[number/64%filterWords] |= 1 << (number % 64)
	frequencies := &m.search.Statistics.Frequencies[c.leaf]
	if u.itself {
		frequencies[0] += int64(t.documents())
	}
	if u.itself || u.byStem {
		frequencies[1] += int64(t.documents())
	}
}

// takeNewTerms looks at the terms that were added while the search paused. Their numbers may have been those of other terms.
func (m *Matcher) takeNewTerms() {
	for _, number := range m.newTerms {
		delete(m.uses, number)
		t := m.part.termOf(number)
		if t == nil {
			continue
		}
		for _, c := range m.search.leaves {
			if wanted := c.tags[string(t.text())]; wanted != nil {
				m.consider(c, wanted, number)
			}
			for _, wanted := range c.others {
				m.consider(c, wanted, number)
			}
		}
	}
	m.newTerms = m.newTerms[:0]
}

// EachTerm visits the text of each term that fits a leaf, borrowed.
func (m *Matcher) EachTerm(visit func(text []byte)) {
	for _, terms := range m.terms {
		for _, number := range terms {
			m.search.pacer.Pause(10)
			if m.takeNewTerms(); m.part.termOf(number) != nil && m.uses[number] != nil {
				visit(m.part.termOf(number).text())
			}
		}
	}
}

// Propose gives a VectorRange its candidates.
func (m *Matcher) Propose(v *query.VectorClause, documents []uint32) {
	if m.ranges == nil {
		m.ranges = map[int][]uint32{}
	}
	m.ranges[v.Number] = documents
}

// Each visits the documents that match, in the order of their numbers. visit may pause, and must not use the Match after that.
func (m *Matcher) Each(visit func(*Match)) {
	pacer := m.search.pacer
	m.takeNewTerms()
	candidates := m.candidates(m.search.root)
	for next := uint32(0); ; next++ {
		for _, document := range m.changed {
			if document >= next {
				candidates.add(document)
			}
		}
		m.changed = m.changed[:0]
		var exists bool
		if next, exists = candidates.from(next); !exists || next >= m.part.documents.end {
			return
		}
		work := 8 + m.search.size + len(m.part.recordOf(next))/4
		if d := m.Test(next); d != nil {
			visit(d)
		}
		pacer.Pause(work)
	}
}

// Open returns the document with a number whether it matches or not, and nil if there is none. The Match is valid until the next
// Open, Test, pause or change.
func (m *Matcher) Open(document uint32) *Match {
	r, d := m.part.recordOf(document), &m.search.match
	if !r.has(isIndexed) {
		return nil
	}
	d.Shard, d.Document, d.record = m.part.shard, document, r
	r.columns(d.columns)
	return d
}

// Test is Open that returns nil unless the document matches, and gives it its score. It may pause inside a long document. The
// answer is for the record that the document has when Test returns.
func (m *Matcher) Test(document uint32) *Match {
	for {
		s, d := m.search, m.Open(document)
		if d == nil {
			return nil
		}
		if len(m.newTerms) > 0 {
			m.takeNewTerms()
		}
		s.beginTest()
		length := m.noteTerms(d)
		matches, score := s.evaluate(s.root, length)
		if matches {
			d.Score = s.finishScore(score, length)
		}
		if s.hasPaused {
			if r := m.part.recordOf(document); !r.has(isIndexed) || !bytes.Equal(r.key(), d.Key()) {
				return nil
			} else if r.hash() != d.Version() {
				continue
			}
		}
		if !matches {
			return nil
		}
		return d
	}
}

// A Match is a document that matches, borrowed from its Part.
type Match struct {
	Shard    int
	Document uint32
	Score    float64

	layout  *Layout
	record  record
	columns [][]byte
}

// Key is borrowed too.
func (d *Match) Key() []byte { return d.record.key() }

// Version differs between two records of one key if any indexed value does.
func (d *Match) Version() uint64 { return d.record.hash() }

// Payload is nil if the document has none.
func (d *Match) Payload() []byte {
	if d.layout.payloadColumn < 0 {
		return nil
	}
	return d.columns[d.layout.payloadColumn]
}

// KeepsValue reports whether Number or SortKey have the first value of a field, so that the key's value need not be read.
func (l *Layout) KeepsValue(field int) bool {
	return l.Fields[field].Type == schema.Numeric || l.sortColumns[field] >= 0
}

// Number returns the first number of a numeric field.
func (d *Match) Number(field int) (_ float64, exists bool) {
	if d.columns[field] == nil {
		return 0, false
	}
	return floatAt(d.columns[field]), true
}

// SortKey returns the first value of a sortable text or tag field, in lower case unless the field says otherwise. It is nil if
// the document lacks the field.
func (d *Match) SortKey(field int) []byte { return d.columns[d.layout.sortColumns[field]] }

// AppendSlots appends the slots of the vectors of a field.
func (d *Match) AppendSlots(slots []knn.Slot, field int) []knn.Slot {
	for column := d.columns[field]; len(column) > 0; column = column[vectorBytes:] {
		slots = append(slots, knn.Slot(binary.LittleEndian.Uint32(column)))
	}
	return slots
}
