package search

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
)

// A vector index is shared by all shards, and is searched without a turn. So it only proposes documents. Their shards test them,
// and compute the distances from the documents' own numbers.

// A vectorSearch is the state of one query.VectorClause.
type vectorSearch struct {
	*knn.Search
	field  *schema.Field
	source source
	// nearest has the exact distances of the candidates for KNN that match, by key.
	nearest map[string]neighbor
	// inRange has those of the documents within the radius of a VectorRange.
	inRange map[rangeKey]float64
	reader  reader
}

// A neighbor is the distance of one version of a document.
type neighbor struct {
	distance float64
	version  uint64
}

// compare orders two candidates for KNN, by their keys.
func (v *vectorSearch) compare(a, b string) int {
	return cmp.Or(cmp.Compare(v.nearest[a].distance, v.nearest[b].distance), strings.Compare(a, b))
}

// A rangeKey names one version of a document.
type rangeKey struct {
	shard    int
	document uint32
	version  uint64
}

// candidateBytes is about what a query keeps for a candidate, beside its key.
const candidateBytes = 96

// A KNN query without a filter that reads up to loopSearchBytesMax has its event loop for loopSearchNanos more. It would otherwise leave
// the loop just before its end, and begin again.
const loopSearchBytesMax, loopSearchNanos = 2 << 20, 3 * loopNanos

// beginVectors begins the search of each clause, and gives the matchers the candidates of ranges.
func (f *finder) beginVectors() {
	f.leave()
	for _, clause := range f.query.Vectors {
		v := &vectorSearch{field: &f.index.Fields[clause.Field], nearest: map[string]neighbor{}, inRange: map[rangeKey]float64{}}
		v.source, _ = newSource(f.index.Index, v.field.Identifier) // newIndex has checked it
		v.Search = f.index.Vectors[clause.Field].Begin(v.field.Element.Decode(nil, clause.Vector), func() bool { return f.isLate() != nil })
		f.vectors, f.ends = append(f.vectors, v), append(f.ends, v.End)
	}
	if c := f.query.Nearest; c != nil && f.isOnLoop && f.wantsAllVectors() && f.index.Vectors[c.Field].SearchBytes(max(c.K, c.EF)) <= loopSearchBytesMax {
		f.sliceEnd += loopSearchNanos
	}
	for _, clause := range f.query.Vectors {
		if clause != f.query.Nearest {
			f.proposeRange(clause)
		}
	}
}

func (f *finder) checkWalk(err error) {
	if err != nil {
		f.fail(cmp.Or(f.isLate(), schema.Errorf("ERR %s", err)))
	}
}

// byShard returns the documents of candidates, by the positions of their shards.
func (f *finder) byShard(candidates []knn.Candidate) map[int][]uint32 {
	documents := map[int][]uint32{}
	for _, c := range candidates {
		owner, document := inverted.Owner(c.Owner)
		if at, isSearched := slices.BinarySearchFunc(f.shards, owner, func(s *shard.Shard, index int) int { return s.Index - index }); isSearched {
			documents[at] = append(documents[at], document)
		}
	}
	return documents
}

func (f *finder) proposeRange(clause *query.VectorClause) {
	f.leave()
	candidates, err := f.vectors[clause.Number].Within(clause.Radius, clause.Epsilon)
	f.checkWalk(err)
	f.Charge(len(candidates) * candidateBytes)
	for at, documents := range f.byShard(candidates) {
		f.on(at).Propose(clause, documents)
		if f.server.engine.Shards.Backend() != nil {
			f.measureStubs(clause, at, documents)
		}
	}
}

// measureStubs notes the distances of the candidates for a range while their values are in memory.
func (f *finder) measureStubs(clause *query.VectorClause, at int, documents []uint32) {
	for len(documents) > 0 {
		var b batch
		for more := true; more && b.keys < len(documents); {
			var key []byte
			if d := f.matchers[at].Open(documents[b.keys]); d != nil {
				key = d.Key()
			}
			more = b.add(f.shards[at], f.database, key)
		}
		f.fetch(&b)
		for _, document := range documents[:b.keys] {
			if d := f.matchers[at].Open(document); d != nil {
				f.measure(d, clause, true)
			}
			f.Pause(100)
		}
		documents = documents[b.keys:]
	}
	f.endLease()
}

// distanceInRange is inverted.Search.Distance. A value on disk that was no candidate is out of reach.
func (f *finder) distanceInRange(d *inverted.Match, clause *query.VectorClause) (float64, bool) {
	return f.measure(d, clause, false)
}

func (f *finder) measure(d *inverted.Match, clause *query.VectorClause, mayBlock bool) (distance float64, known bool) {
	v, key := f.vectors[clause.Number], rangeKey{d.Shard, d.Document, d.Version()}
	if distance, known = v.inRange[key]; known {
		return distance, true
	}
	if distance, known = f.exactDistance(d, clause, mayBlock); known && distance <= clause.Radius {
		f.Charge(candidateBytes)
		v.inRange[key] = distance
	}
	return distance, known
}

// exactDistance reads the vectors that the key of a match has now. Without mayBlock, a value on disk has none.
func (f *finder) exactDistance(d *inverted.Match, clause *query.VectorClause, mayBlock bool) (distance float64, exists bool) {
	v, e := f.vectors[clause.Number], f.shards[f.at].Stored(f.database, d.Key())
	if !f.index.isDocument(e) || shard.OnDisk(e) && !mayBlock {
		return 0, false
	}
	f.openValue(&v.reader, e)
	defer v.reader.close()
	f.work += 20 + v.field.Vector.Dim/4
	return v.reader.distance(&v.source, v.field, clause.Vector)
}

// nearest returns the K nearest documents that match. With a narrow filter it looks at the vectors of all matches. Otherwise the
// vector index proposes more and more documents, until enough of those match or that has cost as much.
func (f *finder) nearest() []found {
	clause := f.query.Nearest
	v, all := f.vectors[clause.Number], f.index.Vectors[clause.Field].Len()
	if clear(v.nearest); clause.K == 0 {
		return nil
	}
	matches := f.estimate(all)
	propose := func(k int) ([]knn.Candidate, bool, error) { return v.Nearest(k, clause.EF) }
	r := ranked{seen: map[uint64]bool{}}
	for k, isAmong := clause.K*all/max(matches, 1), false; ; k *= 4 {
		if !isAmong && f.scansFilter(k, matches, all) {
			slots := f.slotsOfMatches(clause.Field)
			propose = func(k int) ([]knn.Candidate, bool, error) {
				candidates, err := v.NearestAmong(k, slots)
				return candidates, len(candidates) >= len(slots) || k >= len(slots), err
			}
			k, isAmong = clause.K, true
		}
		f.leave()
		k = max(k, clause.K)
		candidates, isExhausted, err := propose(k)
		f.checkWalk(err)
		f.rank(&r, candidates)
		if isExhausted || len(candidates) < k || len(r.neighbors) == clause.K && v.nearest[r.neighbors[clause.K-1].key].distance <= reach(candidates, k) {
			return r.neighbors
		}
	}
}

// wantsAllVectors reports whether there is no filter. The groups that a node only follows count as one.
func (f *finder) wantsAllVectors() bool {
	return f.query.Root.Kind == query.Everything && f.keys == nil && (f.assignment == nil || f.assignment.isOnly)
}

// estimate returns about how many of all vectors belong to documents that match.
func (f *finder) estimate(all int) (matches int) {
	if f.keys != nil {
		return min(len(f.keys), all)
	} else if f.wantsAllVectors() {
		return all
	}
	for at := range f.shards {
		matches += f.on(at).Estimate()
	}
	return min(matches, all)
}

// scansFilter reports whether testing all matches is cheaper than asking the vector index for k candidates. A walk through a
// graph costs about as much for each candidate as eight matches do.
func (f *finder) scansFilter(k, matches, all int) bool {
	if f.wantsAllVectors() {
		return false
	}
	return f.query.Nearest.ScansFilter || !f.index.Fields[f.query.Nearest.Field].Vector.Graph || 8*k >= matches || 16*k >= all
}

func (f *finder) slotsOfMatches(field int) (slots []knn.Slot) {
	f.eachMatch(func(d *inverted.Match) {
		slots = d.AppendSlots(slots, field)
		f.Charge(8)
	})
	return slots
}

// reach returns a distance within which k candidates surely lie. A vector that was not proposed lies beyond it.
func reach(candidates []knn.Candidate, k int) float64 {
	bounds := make([]float64, len(candidates))
	for i, c := range candidates {
		bounds[i] = c.Most
	}
	slices.Sort(bounds)
	return bounds[k-1]
}

// ranked is the best documents among the candidates so far.
type ranked struct {
	seen      map[uint64]bool // owners
	neighbors []found         // at most K, the nearest first
}

// rank tests the candidates that are new, and takes those that match among the neighbors.
func (f *finder) rank(r *ranked, candidates []knn.Candidate) {
	clause := f.query.Nearest
	v := f.vectors[clause.Number]
	fresh := slices.DeleteFunc(slices.Clone(candidates), func(c knn.Candidate) bool {
		isKnown := r.seen[c.Owner]
		r.seen[c.Owner] = true
		return isKnown
	})
	f.Charge(len(fresh) * candidateBytes)
	var matches []found
	for at, documents := range f.byShard(fresh) {
		for _, document := range documents {
			if d := f.visible(f.on(at).Test(document)); d != nil {
				matches = append(matches, f.foundOf(d))
				f.Charge(len(d.Key()))
			}
			f.Pause(30)
		}
	}
	f.eachValue(matches, func(i int, d *inverted.Match) {
		f.work += v.field.Vector.Dim / 4
		_, isKnown := v.nearest[matches[i].key]
		if distance, exists := f.reader.distance(&v.source, v.field, clause.Vector); exists && !isKnown {
			v.nearest[matches[i].key], r.neighbors = neighbor{distance, d.Version()}, append(r.neighbors, matches[i])
		}
	}, nil)
	f.leave()
	slices.SortFunc(r.neighbors, func(a, b found) int { return v.compare(a.key, b.key) })
	r.neighbors = r.neighbors[:min(len(r.neighbors), clause.K)]
}

// measureAgain returns the distance of a neighbor that has changed since it was ranked, or NaN if it has no vector any more.
func (f *finder) measureAgain(d *inverted.Match) float64 {
	distance, exists := f.exactDistance(d, f.query.Nearest, true)
	if !exists {
		return math.NaN()
	}
	f.vectors[f.query.Nearest.Number].nearest[string(d.Key())] = neighbor{distance, d.Version()}
	return distance
}
