package inverted

import (
	"math"
	"sync"
	"unsafe"

	"hyperkv/internal/search/query"
)

// A tally is what one document has of one leaf of a query: the weighted frequencies of the word itself, and of its stem.
type tally struct {
	frequencies [2]float64
	isFound     bool
}

func (t *tally) add(u use, frequency float64) {
	if t.isFound = true; u.itself {
		t.frequencies[0] += frequency
	}
	if u.byStem {
		t.frequencies[1] += frequency
	}
}

// windowTallies bounds the memory of a window, and windowLeavesMax keeps a window from having too few documents.
const windowTallies, windowLeavesMax = 4096, 128

// spareTallies has arrays that are all zero.
var spareTallies = sync.Pool{New: func() any { return new([windowTallies]tally) }}

// A window has the tallies of the candidates in a range of document numbers, from the postings. So the cost of a match does not
// depend on the length of the document. The tallies of a document that the matcher knows as stale are wrong, and are not used.
type window struct {
	matcher    *Matcher
	candidates *documentSet
	// tallies has a row for each document from begin up to end, with one tally for each leaf. It is nil without leaves.
	tallies    *[windowTallies]tally
	begin, end uint32
	// Only the tallies from takenEnd up to usedEnd may be other than zero.
	takenEnd, usedEnd int
	row               []tally
	// resumeAt has, beside Matcher.terms, a document before which the term has nothing for later windows.
	resumeAt [][]uint32
}

// newWindow returns nil if the candidates have to be tested against their records, or if that costs less. Otherwise close follows,
// unless the query fails.
func (m *Matcher) newWindow(candidates *documentSet) *window {
	s, w := m.search, &window{matcher: m, candidates: candidates}
	if len(s.leaves) == 0 {
		w.end = math.MaxUint32
		return w
	}
	count := m.part.indexed
	if candidates != nil {
		count = candidates.count
	}
	if s.needsRecords || len(s.leaves) > windowLeavesMax || count == 0 || m.tallyPairs(count) > count*m.testPairs() {
		return nil
	}
	w.tallies, w.resumeAt = spareTallies.Get().(*[windowTallies]tally), make([][]uint32, len(s.leaves))
	w.row = make([]tally, len(s.leaves))
	for leaf, terms := range m.terms {
		w.resumeAt[leaf] = make([]uint32, len(terms)) // later terms have only stale documents
	}
	s.pacer.Charge(w.bytes())
	return w
}

func (w *window) bytes() int { return int(unsafe.Sizeof(*w.tallies)) }

// tallyPairs is about how many postings can be read in the time that the tallies of so many candidates take.
func (m *Matcher) tallyPairs(candidates int) (pairs int) {
	const seekPairs = 32
	windows := min(1+int(m.part.documents.end)*len(m.terms)/windowTallies, candidates)
	for leaf, terms := range m.terms {
		pairs += min(m.postings[leaf], len(terms)*candidates*runPostingsMax/2) + seekPairs*min(m.postings[leaf], len(terms)*windows)
	}
	return pairs
}

func (w *window) close() {
	if w.tallies != nil {
		clear(w.tallies[w.takenEnd:max(w.takenEnd, w.usedEnd)])
		spareTallies.Put(w.tallies)
		w.matcher.search.pacer.Charge(-w.bytes())
	}
}

// take moves the tallies of a candidate out of the window. Candidates are taken in their order, which leaves the window zero.
func (w *window) take(document uint32) []tally {
	if w.tallies == nil {
		return nil
	}
	begin := int(document-w.begin) * len(w.row)
	for leaf := range w.row {
		w.row[leaf], w.tallies[begin+leaf] = w.tallies[begin+leaf], tally{}
	}
	w.takenEnd = begin + len(w.row)
	return w.row
}

// moveTo fills the window that begins with a document. It may pause.
func (w *window) moveTo(begin uint32) {
	m, leaves := w.matcher, len(w.resumeAt)
	w.begin, w.end, w.takenEnd, w.usedEnd = begin, begin+uint32(windowTallies/leaves), 0, 0
	for leaf, c := range m.search.leaves {
		m.search.pacer.Pause(len(w.resumeAt[leaf]) / 8)
		for i, resumeAt := range w.resumeAt[leaf] {
			if resumeAt >= w.end {
				continue
			}
			u := m.terms[leaf][i]
			w.resumeAt[leaf][i] = m.eachPosting(u, begin, w.end, w.candidates, func(postings []posting) {
				for _, a := range postings {
					frequency := 0.0
					if c.Kind == query.Word {
						frequency = m.part.weights[m.part.textFields[a.field]] * float64(a.count)
					}
					at := int(a.document-begin)*leaves + leaf
					w.tallies[at].add(u, frequency)
					w.usedEnd = max(w.usedEnd, at+1)
				}
			})
		}
	}
}

// eachPosting visits the postings of a term, a run at a time: those of a range of documents, within a set, in the fields of the
// term's leaf. It returns a document from end on, before which there is no further one. It may pause between two runs.
func (m *Matcher) eachPosting(u use, begin, end uint32, within *documentSet, visit func([]posting)) (resumeAt uint32) {
	for from := (posting{document: begin}); ; {
		document, exists := within.from(from.document)
		t := m.part.termOf(u.term)
		switch {
		case !exists || t == nil || t.space() != u.leaf.space():
			return math.MaxUint32
		case document >= end:
			return document
		case document > from.document:
			from = posting{document: document}
		}
		run, next, hasNext := m.part.runAt(t, from)
		found, a, at := m.search.run[:0], posting{}, 0
		for at < len(run) {
			if step, code := run[at], run[at+1]; step < 0x80 && code < nibbleMax<<4 && code&nibbleMax < nibbleMax { // most are so short
				a, at = posting{a.document + uint32(step), uint32(code >> 4), uint32(code & nibbleMax)}, at+2
			} else {
				a, at = nextPosting(run, at, a.document)
			}
			if a.document >= end {
				next, hasNext = a, true
				break
			}
			if within.has(a.document) && !a.precedes(from) && (u.leaf.postingFields == nil || u.leaf.postingFields.has(a.field)) {
				found = append(found, a)
			}
		}
		visit(found)
		if m.search.pacer.Pause(20 + at/4); !hasNext {
			return math.MaxUint32
		}
		from = next
	}
}
