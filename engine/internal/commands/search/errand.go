package search

import (
	"errors"
	"hash/fnv"
	"maps"
	"slices"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/clock"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/query"
	"hyperkv/shard"
)

// This file is the part of a node that is sent an errand: see gather.go. The sender has checked the client's permissions.

// An assignment is an errand that a node runs, on some of its shards.
type assignment struct {
	errand
	shards []*shard.Shard
	// isOnly reports whether the shards have all documents of the cluster.
	isOnly    bool
	isGivenUp func() bool
	report    report
}

var (
	errLacksIndex      = errors.New("the node has another definition of the index")
	errNeedsStatistics = errors.New("the statistics of the cluster are missing")
	errGivenUp         = errors.New("the errand was given up")
)

// fingerprint tells the definitions of one name apart.
func (x *index) fingerprint() int64 {
	sum := fnv.New64a()
	for _, text := range append([]string{x.name}, x.Args...) {
		sum.Write(append([]byte(text), 0))
	}
	return int64(sum.Sum64() >> 1)
}

// RunErrand is for engine/replicated, which decides whether the answer counts. It takes the turns of the shards, one at a time.
func (s *server) RunErrand(message []byte, shards []*shard.Shard, isOnly bool, isGivenUp func() bool) (answer []byte) {
	a := &assignment{shards: shards, isOnly: isOnly, isGivenUp: isGivenUp}
	err := decode(message, &a.errand)
	switch {
	case err != nil:
	case a.kind == cursorErrand:
		err = s.answerCursor(a)
	default:
		s.engine.Shards.LongAhead()
		err = s.execute(&caller{database: a.database, assignment: a}, a.index, errLacksIndex, func(r *run) {
			a.report = report{}
			a.run(r)
			r.leave()
			answer = encode(&a.report) // while the run's memory counts
		})
	}
	switch {
	case err == nil && answer != nil:
		return answer
	case err == errLacksIndex:
		a.report = report{lacksIndex: true}
	case err != nil && err != errNeedsStatistics:
		a.report = report{failure: err.Error()}
	}
	return encode(&a.report)
}

func (a *assignment) run(r *run) {
	if r.index.fingerprint() != a.fingerprint {
		r.fail(errLacksIndex)
	}
	if a.limit(r); a.isProfiled && a.kind <= aggregateErrand {
		r.beginProfile(a.proto, a.isLimited)
	}
	switch hasArgs := len(a.args) > 0; {
	case a.kind == searchErrand && hasArgs:
		a.search(r.newSearchRequest(a.args))
	case a.kind == aggregateErrand && hasArgs:
		a.aggregate(r.newAggregateRequest(a.args))
	case a.kind == tagsErrand && hasArgs:
		a.report.texts = slices.Collect(maps.Keys(r.tagsOf(a.args[0])))
	case a.kind == spellingErrand && hasArgs:
		a.report.spellings, a.report.total = r.newSpellCheck(a.args).lookInIndex()
	case a.kind == censusErrand:
		a.report.census = r.takeCensus()
	case a.kind == keysErrand:
		f := r.newFinder(&query.Query{Root: &query.Node{Kind: query.Everything}}, inverted.Unscored, nil)
		f.each(func(d *inverted.Match) { a.report.texts = append(a.report.texts, string(d.Key())) })
	default:
		r.fail(errMalformed)
	}
	if r.profile != nil {
		a.report.texts = r.profile.texts()
	}
}

// limit gives a run the time and the memory that the sender has left.
func (a *assignment) limit(r *run) {
	r.deadline, r.bytesMax = r.began+min(a.nanosLeft, never-max(r.began, 0)), a.bytesMax
}

// nanosLeft is the time that a run has left.
func (r *run) nanosLeft() int64 {
	if r.deadline == never {
		return never
	}
	return max(r.deadline-clock.Monotonic(), 0)
}

// shareStatistics is called when a search has counted this node's shards. It puts the statistics of the whole cluster in their
// place, or else ends the errand, which then reports the node's own.
func (r *run) shareStatistics(s *inverted.Search) {
	switch a := r.assignment; {
	case !s.NeedsStatistics():
	case a == nil:
		r.keepStatistics(&s.Statistics)
	case a.isOnly && a.portionBytes == 0:
	case a.statistics == nil:
		a.report.statistics = &s.Statistics
		r.fail(errNeedsStatistics)
	case !haveOneShape(a.statistics, &s.Statistics):
		r.fail(errMalformed)
	default:
		copyStatistics(&s.Statistics, a.statistics)
	}
}

func copyStatistics(to, from *inverted.Statistics) {
	to.Documents = from.Documents
	copy(to.Words, from.Words)
	copy(to.Frequencies, from.Frequencies)
}

func haveOneShape(a, b *inverted.Statistics) bool {
	return len(a.Words) == len(b.Words) && len(a.Frequencies) == len(b.Frequencies)
}

func (a *assignment) search(q *searchRequest) {
	a.limit(q.run) // again, behind TIMEOUT
	scorer := q.neededScorer()
	q.offset, q.count, q.noContent = 0, min(a.hits, 2*resultsMax), !a.withContent
	if a.keys != nil {
		q.keys = map[string]bool{}
		for _, key := range a.keys {
			q.keys[key] = true
		}
	}
	f := q.newFinder(q.query, scorer, q.keys)
	a.report.hits, a.report.total = q.find(f)
	for _, h := range a.report.hits {
		a.noteDistance(f, h.key)
	}
}

func (a *assignment) noteDistance(f *finder, key string) {
	if clause := f.query.Nearest; clause != nil {
		a.report.distances = append(a.report.distances, f.vectors[clause.Number].nearest[key].distance)
	}
}

// aggregate runs the plan's partial steps. With KNN it runs none, since the sender has yet to choose among the nodes' neighbors.
func (a *assignment) aggregate(q *aggregateRequest) {
	a.limit(q.run) // again, behind TIMEOUT
	f := q.newFinder(q.query, q.neededScorer(), nil)
	if q.query.Nearest != nil {
		q.eachRow(f, func(row *aggregate.Row) {
			q.Charge(row.Bytes())
			a.report.rows = append(a.report.rows, row)
			a.noteDistance(f, row.Key)
		})
		q.profile.note("Index", len(a.report.rows))
		return
	}
	if a.portionBytes > 0 {
		a.reportPortion(q, f)
		return
	}
	pipeline := q.begin(q.plan.Partial(), "Index")
	q.feed(f, pipeline)
	q.endLease()
	q.leave()
	var err error
	a.report.rows, a.report.total, err = pipeline.Finish()
	q.check(err)
	q.profile.notePipeline()
}
