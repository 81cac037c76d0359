package inverted

import (
	"math"
	"slices"

	"hyperkv/internal/search/query"
)

// EachWord visits the words, but no tokens, that fit each leaf of a search for words. It tells how many documents have a word in any field,
// and whether one has it in the leaf's fields. A word comes once for each stemmer that it was indexed with. EachWord may pause.
func (m *Matcher) EachWord(visit func(leaf *query.Node, word string, documents int, isInFields bool)) {
	for _, uses := range slices.Clone(m.terms) { // without the terms that come meanwhile
		for _, u := range uses {
			m.search.pacer.Pause(20)
			m.takeNewTerms()
			if t := m.part.termOf(u.term); t != nil && !t.isToken() && t.documents() > 0 && slices.Contains(m.uses[u.term], u) {
				word, documents := string(t.text()), int(t.documents())
				visit(u.leaf.Node, word, documents, u.leaf.postingFields == nil || m.hasPosting(u))
			}
		}
	}
}

// hasPosting reports whether a term is in the fields of its leaf. It reads a range of documents at a time, and stops at the first.
func (m *Matcher) hasPosting(u use) (has bool) {
	const rangeDocuments = 1024
	for begin := uint32(0); !has && begin < math.MaxUint32-rangeDocuments; {
		begin = m.eachPosting(u, begin, begin+rangeDocuments, nil, func(postings []posting) { has = has || len(postings) > 0 })
	}
	return has
}
