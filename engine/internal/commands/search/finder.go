package search

import (
	"cmp"
	"math"
	"slices"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/query"
)

// A finder takes one query through the shards. Owned by its run.
type finder struct {
	*run
	query  *query.Query
	search *inverted.Search
	// keys, unless nil, are the only ones that may be found.
	keys     map[string]bool
	matchers []*inverted.Matcher // beside run.shards
	reader   reader
	vectors  []*vectorSearch // beside query.Vectors
	// isFull, unless nil, reports whether further matches are only to be counted, in passedOver. It is not for KNN.
	isFull func() bool
	// wants, unless nil, says the same of one match.
	wants      func(key []byte) bool
	passedOver int
}

// A found names a document that has matched.
type found struct {
	at  int // the position of its shard
	key string
	// document is the number that the key had then.
	document uint32
}

func (f *finder) foundOf(d *inverted.Match) found { return found{f.at, string(d.Key()), d.Document} }

// newFinder returns when the parts of all shards have what was written before.
func (r *run) newFinder(q *query.Query, scorer inverted.Scorer, keys map[string]bool) *finder {
	if !r.isCounted { // FT.HYBRID has two finders
		r.index.queries.Add(1)
	}
	r.isCounted, r.fields = true, q.FieldsRead(r.index.Index)
	f := &finder{run: r, query: q, keys: keys, matchers: make([]*inverted.Matcher, len(r.shards))}
	if r.profile != nil {
		defer r.profile.prepare(f)()
	}
	f.search = inverted.NewSearch(r.index.Layout, q.Root, scorer, r)
	f.search.Distance = f.distanceInRange
	r.ends = append(r.ends, f.search.End)
	if !f.search.NeedsStatistics() && len(q.Vectors) == 0 {
		return f // each shard is visited once
	}
	for at := range r.shards {
		if f.search.NeedsStatistics() || q.Root.Kind != query.Everything {
			f.on(at)
		} else if !r.isCurrent(at) {
			r.catchUp(at)
		}
	}
	r.shareStatistics(f.search)
	f.search.Weigh()
	f.beginVectors()
	return f
}

// on enters a shard, and returns its matcher.
func (f *finder) on(at int) *inverted.Matcher {
	if f.parts[at] == nil {
		f.catchUp(at)
	}
	if p := f.enter(at); f.matchers[at] == nil {
		f.matchers[at] = f.search.On(p.Part)
	}
	return f.matchers[at]
}

// each visits all documents that the query finds, with their shards' turns. visit may pause, and must not use the Match after that.
func (f *finder) each(visit func(*inverted.Match)) {
	if f.query.Nearest == nil {
		f.eachMatch(visit)
		return
	}
	neighbors := f.nearest()
	slices.SortStableFunc(neighbors, func(a, b found) int { return cmp.Compare(a.at, b.at) })
	for _, n := range neighbors {
		m := f.on(n.at)
		if document, exists := f.parts[n.at].FindAgain([]byte(n.key), n.document); exists {
			if d := f.visible(m.Test(document)); d != nil {
				visit(d)
			}
		}
		f.Pause(50)
	}
}

// eachMatch is each without KNN.
func (f *finder) eachMatch(visit func(*inverted.Match)) {
	for at := range f.shards {
		m, seen := f.on(at), 0
		m.Each(func(d *inverted.Match) {
			switch d = f.visible(d); {
			case d == nil:
				return
			case f.wants != nil && !f.wants(d.Key()):
				f.passedOver++
			case f.isFull == nil || !f.isFull():
				visit(d)
			case f.findsAll():
				f.passedOver += max(f.parts[at].Len()-seen, 1)
				m.Stop()
			default:
				f.passedOver++
			}
			seen++
		})
	}
}

// findsAll reports whether the query finds each document of the shard that the run is on, so that counting them takes no time.
func (f *finder) findsAll() bool {
	return f.query.Root.Kind == query.Everything && f.query.Nearest == nil && f.keys == nil && !f.mayHide
}

// firstMax bounds the page for which eachFirst uses the order of a field, since it finds the end of the page in one step.
const firstMax = 10_000

// eachFirst is each for a caller that keeps only the first n matches in the order of a numeric field. It may pass over others.
func (f *finder) eachFirst(n, field int, descending bool, visit func(*inverted.Match)) {
	for at := range f.shards {
		m, seen := f.on(at), 0
		visitVisible := func(d *inverted.Match) bool {
			if d = f.visible(d); d != nil {
				visit(d)
				seen++
			}
			return d != nil
		}
		if documents := f.parts[at].Len(); !f.findsAll() || n > firstMax || f.index.Fields[field].NoIndex {
			m.Each(func(d *inverted.Match) { visitVisible(d) })
		} else if m.EachFirst(n, field, descending, visitVisible) {
			f.passedOver += max(documents-seen, 0)
		}
	}
}

// visible returns nil for a match that the client must not see. A replica keeps keys and fields beyond their time, until its
// primary removes them. d may be nil.
func (f *finder) visible(d *inverted.Match) *inverted.Match {
	if d == nil || f.keys != nil && !f.keys[string(d.Key())] {
		return nil
	}
	if !f.mayHide {
		return d
	}
	f.work += 10
	s := f.shards[f.at]
	switch e := s.Stored(f.database, d.Key()); {
	case s.Hides(e, f.now):
		return nil
	case f.index.isDocument(e) && !e.IsStub() && e.MemberDeadline() != 0 && e.MemberDeadline() <= f.now:
		return f.retested(d.Document)
	}
	return d
}

// retested indexes a document of the shard that the run is on as its key is now, and tests it.
func (f *finder) retested(document uint32) *inverted.Match {
	f.check(indexerOf(f.shards[f.at]).updateNow(f.parts[f.at], document))
	f.work += workPerLook
	return f.matchers[f.at].Test(document)
}

// eachValue opens the values of some documents in f.reader, and visits those that still match. The index of a document is its
// position in the list. visit must not pause, but after may: it follows each visit, when the value is closed. The run may
// have left its shard afterwards.
func (f *finder) eachValue(documents []found, visit func(i int, d *inverted.Match), after func()) {
	order := make([]int, len(documents))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(documents[a].at, documents[b].at) })
	hasBackend, fetched := f.server.engine.Shards.Backend() != nil, 0
	for n, i := range order {
		at := documents[i].at
		if f.on(at); hasBackend && n == fetched {
			var b batch
			for more := true; more && fetched < len(order) && documents[order[fetched]].at == at; fetched++ {
				more = b.add(f.shards[at], f.database, []byte(documents[order[fetched]].key))
			}
			f.fetch(&b)
		}
		if d := f.open(documents[i]); d != nil {
			visit(i, d)
			if f.reader.close(); after != nil {
				after()
			}
		}
		f.Pause(100)
	}
	f.endLease() // another fetch may have to wait for it
}

// open returns nil, and opens nothing, unless the document matches as its key is now.
func (f *finder) open(wanted found) *inverted.Match {
	s, key := f.shards[wanted.at], []byte(wanted.key)
	d := f.testCurrent(key, wanted.document)
	if d == nil {
		return nil
	}
	e := s.Stored(f.database, key)
	if !f.index.isDocument(e) {
		return nil
	}
	f.openValue(&f.reader, e)
	return d
}

// testCurrent tests the value that a key has now, on the shard that the run is on.
func (f *finder) testCurrent(key []byte, earlier uint32) (d *inverted.Match) {
	for p, m := f.parts[f.at], f.matchers[f.at]; ; {
		document, exists := p.FindAgain(key, earlier)
		if !exists {
			return nil
		}
		pauses := f.pauses
		if p.IsPending(document) {
			d = f.retested(document)
		} else {
			d = m.Test(document)
		}
		if d = f.visible(d); d == nil || f.pauses == pauses || !p.IsPending(document) {
			return d
		}
		version := d.Version() // the value may have changed during a pause of the test
		f.check(indexerOf(f.shards[f.at]).updateNow(p, document))
		if m.Open(document) != nil && d.Version() == version {
			return d
		}
	}
}

// eachWithValue reads the values of valueBatchMin matches first, and then of twice as many each time, up to valueBatchMax.
const valueBatchMin, valueBatchMax = 16, fetchDocumentsMax

// eachWithValue is each with the document open in f.reader; see eachValue.
func (f *finder) eachWithValue(visit func(*inverted.Match), after func()) {
	documents := make([]found, 0, valueBatchMin)
	size := valueBatchMin
	flush := func() {
		at := f.at
		f.eachValue(documents, func(_ int, d *inverted.Match) { visit(d) }, after)
		if documents = documents[:0]; at >= 0 {
			f.enter(at)
		}
	}
	f.each(func(d *inverted.Match) {
		if documents = append(documents, f.foundOf(d)); len(documents) == size {
			flush()
			size = min(2*size, valueBatchMax)
		}
	})
	flush()
}

// distanceOf returns the distance of a match from the vector of a clause, or NaN if it has none.
func (f *finder) distanceOf(d *inverted.Match, v *query.VectorClause) float64 {
	if v == f.query.Nearest {
		if n, known := f.vectors[v.Number].nearest[string(d.Key())]; known && n.version == d.Version() {
			return n.distance
		} else if known {
			return f.measureAgain(d)
		}
	} else if distance, known := f.distanceInRange(d, v); known && distance <= v.Radius {
		return distance
	}
	return math.NaN()
}
