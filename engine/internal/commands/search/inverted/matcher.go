package inverted

import (
	"bytes"
	"math"
	"slices"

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
	// terms has the terms of each leaf, and postings the sum of their documents.
	terms    [][]use
	postings []int
	// ranges has the candidates of each VectorRange, by the number of its clause.
	ranges map[int][]uint32
	// The part appends to these: the terms that are new, and the documents whose postings or records have changed.
	newTerms, changed []uint32
	// stale has the documents that have been in changed. Only their records tell whether they match.
	stale     documentSet
	isStopped bool
}

const filterWords = 32

// A use says that a term fits a leaf: as the word itself, by its stem, or both.
type use struct {
	leaf           *condition
	term           uint32
	itself, byStem bool
}

// useBytes is about what a Matcher keeps for a use.
const useBytes = 80

// On begins the search on a part: it finds the terms that the query asks for, and adds to the search's Statistics.
func (s *Search) On(p *Part) *Matcher {
	m := &Matcher{part: p, search: s, terms: make([][]use, len(s.leaves)), postings: make([]int, len(s.leaves))}
	if p.sliced != nil {
		m.stale.add(p.sliced.document)
	}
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
	byText := func(name string) {
		m.search.pacer.Pause(30)
		for t := p.firstInBucket(hashIn(c.space(), []byte(name))); t != nil; t = p.nextInBucket(t) {
			if string(t.text()) == name {
				m.consider(c, wanted, t.number())
			}
		}
	}
	if wanted.Match != query.Exact {
		least, most := leadOrder([]byte(wanted.Lead()))
		m.scan(p.orderOf(c.space()), least, most, 10+len(wanted.Text), consider)
		return
	}
	if byText(wanted.Text); wanted.Stem != "" {
		hash := hashIn(wordSpace, []byte(wanted.Stem))
		if m.scan(&p.termsByStem, hash, hash, 20, consider); wanted.Stem != wanted.Text {
			byText(wanted.Stem)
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
	if t == nil || t.space() != c.space() || t.isToken() && !wanted.SeesTokens() {
		return
	}
	fits, isDecided := wanted.Fits(t.text())
	if !isDecided {
		m.search.pacer.Fail(schema.Errorf("ERR the wildcard needs too many steps for the long word or tag that begins with %.32q", t.text()))
	}
	u := use{leaf: c, term: number, itself: fits}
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
	m.uses[number], m.terms[c.leaf] = append(m.uses[number], u), append(m.terms[c.leaf], u)
	m.postings[c.leaf] += int(t.documents())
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
		for _, u := range terms {
			m.search.pacer.Pause(10)
			if m.takeNewTerms(); m.part.termOf(u.term) != nil && m.uses[u.term] != nil {
				visit(m.part.termOf(u.term).text())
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
	m.takeNewTerms()
	m.eachOf(m.candidates(m.search.root), visit)
}

// Stop ends the Each that is under way.
func (m *Matcher) Stop() { m.isStopped = true }

// EachFirst is Each for a caller that wants only the first n matches in the order of a numeric field. It may leave out other
// matches, and reports whether it has. visit reports whether the match counts.
func (m *Matcher) EachFirst(n, field int, descending bool, visit func(*Match) bool) (hasLeftOut bool) {
	numbers, least, most, first := m.part.values[field], uint64(0), uint64(math.MaxUint64), new(documentSet)
	if bound := numbers.boundOf(n, descending); descending {
		least = bound
	} else {
		most = bound
	}
	m.scan(numbers, least, most, 2, func(found pair) { first.add(found.low) })
	visited := new(documentSet)
	m.eachOf(first, func(d *Match) {
		number, exists := d.Number(field) // the order goes by a document's first number, which need not be the one in the bounds
		if visited.add(d.Document); visit(d) && exists && least <= numberOrder(number) && numberOrder(number) <= most {
			n--
		}
	})
	if n > 0 {
		m.Each(func(d *Match) {
			if !visited.has(d.Document) {
				visit(d)
			}
		})
	}
	return n <= 0
}

// eachOf visits the candidates that match, and the documents that match after a change.
func (m *Matcher) eachOf(candidates *documentSet, visit func(*Match)) {
	w := m.newWindow(candidates)
	m.isStopped = false
	for next := uint32(0); !m.isStopped; {
		for _, document := range m.changed {
			if m.stale.add(document); document >= next {
				candidates.add(document)
			}
		}
		m.changed = m.changed[:0]
		var exists bool
		if next, exists = candidates.from(next); !exists || next >= m.part.documents.end {
			break
		} else if w != nil && next >= w.end {
			w.moveTo(next)
			continue // for the changes meanwhile
		}
		d, work := m.testCandidate(w, next)
		if d != nil {
			visit(d)
		}
		m.search.pacer.Pause(work)
		next++
	}
	if w != nil {
		w.close()
	}
}

// testCandidate is Test, by the tallies of a window where that is possible. w may be nil.
func (m *Matcher) testCandidate(w *window, document uint32) (d *Match, work int) {
	s := m.search
	if w != nil {
		row := w.take(document)
		length, isIndexed := m.part.lengthOf(document)
		if !isIndexed {
			return nil, 1
		}
		d, work = m.matchOf(document), 2+s.size
		for _, field := range s.valueFields {
			work += 4 + len(d.column(field))/4
		}
		if !m.stale.has(document) && work < shortTestWorkMax/4 {
			s.tallies, s.isLong = row, false
			matches, score := s.evaluate(s.root, length)
			if !matches {
				return nil, work
			}
			d.Score = s.finishScore(score, length)
			return d, work
		}
	}
	work = 8 + s.size + len(m.part.recordOf(document))/4
	return m.Test(document), work
}

func (m *Matcher) matchOf(document uint32) *Match {
	d := &m.search.match
	d.Shard, d.Document, d.part, d.record, d.isParsed = m.part.shard, document, m.part, nil, false
	return d
}

// Open returns the document with a number whether it matches or not, and nil if there is none. The Match is valid until the next
// Open, Test, pause or change.
func (m *Matcher) Open(document uint32) *Match {
	r := m.part.recordOf(document)
	if !r.has(isIndexed) {
		return nil
	}
	d := m.matchOf(document)
	d.record = r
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
		length, _ := m.part.lengthOf(document)
		m.noteTerms(d)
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
