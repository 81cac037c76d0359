package inverted

import (
	"math"
	"slices"
	"sync/atomic"

	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// A Pacer divides the work of a query into slices.
type Pacer interface {
	// Pause counts work, in units of about ten nanoseconds. It may give the shard's turn away for a while, and reports whether it has.
	// It ends the query by a panic, which passes through this package.
	Pause(work int) (hasPaused bool)
	// Charge counts memory that the query keeps, and ends the query likewise.
	Charge(bytes int)
	// Fail ends the query with a reply.
	Fail(reply error)
}

// A Scorer is a way to rank the documents that match words.
type Scorer uint8

// The scorers. Unscored gives each document 0.
const (
	Unscored Scorer = iota
	BM25Standard
	BM25Legacy
	TFIDF
	TFIDFByLength
	DisMax
	DocumentScore
)

// NeedsStatistics reports whether scores depend on the other documents.
func (s Scorer) NeedsStatistics() bool { return s >= BM25Standard && s <= TFIDFByLength }

// Statistics are what scores need to know of all documents. They are sums, so they do not depend on how the documents are divided.
type Statistics struct {
	Documents int64
	// Words has the number of words in each field.
	Words []int64
	// Frequencies has, for each Word of the query, how many documents have the word itself, and how many have a word of its stem.
	// A document counts once for each word that fits.
	Frequencies [][2]int64
}

// A Search is a query on its way through the Parts of an index. Owned by the query's goroutine, but for hasEnded.
type Search struct {
	Statistics Statistics
	// Distance returns how far a document is from the vector of a VectorRange, or false if the document is out of reach.
	Distance func(d *Match, v *query.VectorClause) (float64, bool)

	layout *Layout
	pacer  Pacer
	scorer Scorer
	root   *condition
	// leaves are the conditions of the kinds Word and Tags.
	leaves []*condition
	// termFields are the fields that the leaves look at, and valueFields those of the other conditions.
	termFields, valueFields []int
	// needsRecords reports whether postings say too little: about positions, or about the other words of a document.
	needsRecords bool
	// size is the number of conditions, and averageLength the weighted number of words of an average document.
	size          int
	averageLength float64
	hasEnded      atomic.Bool

	match Match
	// tallies are those of the document at hand, by leaf: a row of a window, or else ownTallies, of which touched have been found.
	tallies, ownTallies []tally
	touched             []*condition
	run                 [runPostingsMax]posting
	// isLong reports whether the test of the document at hand may pause. The match then has longRecord, a copy of its record.
	isLong, hasPaused bool
	longRecord        record
}

// A condition is a node of the query with its state.
type condition struct {
	*query.Node
	children []*condition
	// leaf is the position in Search.leaves.
	leaf int
	// tags has the exact terms of a list of tags by their texts, and others the remaining terms of a leaf. So a long list is not gone
	// through for each term that is new to a Part.
	tags   map[string]*query.Term
	others []*query.Term
	// needsPositions reports whether the condition or one above it has a slop or an order.
	needsPositions bool
	// postingFields are the text fields of a Word as postings count them, or nil for all.
	postingFields *documentSet
	// weights are the inverse document frequencies of a word and of its stem.
	weights [2]float64

	// positions are those of what has matched in the document at hand.
	positions []int32
}

// NewSearch prepares a query. End has to follow.
func NewSearch(l *Layout, root *query.Node, scorer Scorer, pacer Pacer) *Search {
	s := &Search{layout: l, pacer: pacer, scorer: scorer}
	s.match = Match{layout: l, columns: make([][]byte, len(l.stored))}
	s.root = s.prepare(root, false)
	if !slices.ContainsFunc(s.leaves, func(c *condition) bool { return c.Kind == query.Word }) && scorer != Unscored {
		s.scorer = DocumentScore
	}
	s.chooseTermFields()
	s.needsRecords, s.ownTallies = s.needsRecords || s.scorer == TFIDF, make([]tally, len(s.leaves))
	s.Statistics = Statistics{Words: make([]int64, len(l.Fields)), Frequencies: make([][2]int64, len(s.leaves))}
	return s
}

func (s *Search) prepare(n *query.Node, needsPositions bool) *condition {
	c := &condition{Node: n, needsPositions: needsPositions || n.Kind == query.And && (n.Slop != query.AnySlop || n.InOrder)}
	if s.size++; n.Kind == query.Word || n.Kind == query.Tags {
		c.leaf, s.leaves = len(s.leaves), append(s.leaves, c)
		s.divideTerms(c)
	}
	switch n.Kind {
	case query.Word:
		if s.needsRecords = s.needsRecords || c.needsPositions; n.Fields != nil {
			c.postingFields = s.postingFieldsOf(n)
		}
	case query.NumericRange, query.GeoRadius:
		s.valueFields = append(s.valueFields, n.Field)
	}
	for _, child := range n.Children {
		c.children = append(c.children, s.prepare(child, c.needsPositions))
	}
	return c
}

func (s *Search) postingFieldsOf(n *query.Node) *documentSet {
	set := new(documentSet)
	for _, field := range n.Fields {
		if s.layout.Fields[field].Type == schema.Text {
			set.add(s.layout.postingFields[field])
		}
	}
	return set
}

// chooseTermFields also takes the text fields between two searched ones if positions matter, since those count towards a slop.
func (s *Search) chooseTermFields() {
	isSearched, first, last := make([]bool, len(s.layout.Fields)), math.MaxInt, -1
	for _, c := range s.leaves {
		fields := c.Fields
		if c.Kind == query.Tags {
			isSearched[c.Field] = true
			continue
		} else if fields == nil {
			fields = s.layout.textFields
		}
		for _, field := range fields {
			isSearched[field], first, last = s.layout.Fields[field].Type == schema.Text || isSearched[field], min(first, field), max(last, field)
		}
	}
	for field := range s.layout.Fields {
		if isSearched[field] || s.needsRecords && first < field && field < last && s.layout.Fields[field].Type == schema.Text {
			s.termFields = append(s.termFields, field)
		}
	}
}

// tagBytes is about what a query keeps for each tag of a list.
const tagBytes = 128

func (s *Search) divideTerms(c *condition) {
	if c.Kind == query.Tags {
		s.pacer.Charge(tagBytes * len(c.Terms))
		c.tags = make(map[string]*query.Term, len(c.Terms))
	}
	for i := range c.Terms {
		if t := &c.Terms[i]; c.tags != nil && t.Match == query.Exact {
			c.tags[t.Text] = t
		} else {
			c.others = append(c.others, t)
		}
	}
}

// NeedsStatistics reports whether all Parts have to be counted, and Weigh called, before the first document is tested.
func (s *Search) NeedsStatistics() bool { return s.scorer.NeedsStatistics() }

// Weigh takes in the Statistics.
func (s *Search) Weigh() {
	documents := float64(max(s.Statistics.Documents, 1))
	s.averageLength = 0
	for field, words := range s.Statistics.Words {
		s.averageLength += s.layout.Fields[field].Weight * float64(words) / documents
	}
	for i, c := range s.leaves {
		for class, frequency := range s.Statistics.Frequencies[i] {
			n := min(float64(max(frequency, 1)), documents)
			if s.scorer == BM25Standard {
				c.weights[class] = math.Log(1 + (documents-n+0.5)/(n+0.5))
			} else {
				c.weights[class] = math.Logb(1 + (documents+1)/n)
			}
		}
	}
}

// End lets the Parts forget the search. Any goroutine may call it, without a turn.
func (s *Search) End() { s.hasEnded.Store(true) }
