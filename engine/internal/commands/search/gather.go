package search

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/clock"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// In a cluster the node of the client parses a query, has each leading node run it as an errand, and merges the reports:
//
//	scored words?   ─► each node reports its statistics, and is sent the errand again with their sum
//	FT.SEARCH       ─► each node reports its first hits. For a deep page they lack their fields, and another errand names the winners
//	FT.AGGREGATE    ─► each node reports the rows of the plan's partial steps (aggregate/parts.go)
//	KNN             ─► each node reports its K nearest, of which K remain
//
// A node keeps nothing between two errands. engine/replicated/search.go chooses the nodes, and repeats an errand that has met an
// election or a move. errand.go is the other side, and wire.go has the messages.

// A gathering is the state of a command that goes to the whole cluster. Owned by the command's goroutine.
type gathering struct {
	node    engine.Cluster
	reading engine.Reading
	// statistics are those that the attempt has summed so far, or nil.
	statistics *inverted.Statistics
	// giveUpAt is the monotonic time until which the command waits for nodes to agree on the definition; 0 before it has waited.
	giveUpAt int64
}

const (
	// reportGrace is how much longer than a query's time the sender waits, so that a node can say why it is late.
	reportGrace = time.Second
	// watchPoll is how often the sender looks at its client and its time meanwhile.
	watchPoll = 100 * time.Millisecond
	// A node that lacks a definition is asked again every definitionPoll, for definitionPatience.
	definitionPoll, definitionPatience = 5 * time.Millisecond, 10 * time.Second
	// loadedAheadMax is how many documents a node may load beyond the size of the page. Loading more costs more than another errand.
	loadedAheadMax = 100

	errDefinitionDiffers resp.Error = "TRYAGAIN A node of the cluster lacks the definition of the index"
)

func callerInCluster(s *engine.Session, c *engine.Command) *caller {
	return &caller{session: s, account: s.Account(), database: s.DB(), command: c.ID(), gathering: &gathering{node: s.Engine().Cluster(), reading: *s.Reading()}}
}

// inCluster is start for a node of a cluster.
func (body reading) inCluster(s *engine.Session, c *engine.Command, args [][]byte) bool {
	by, own, server := callerInCluster(s, c), schema.Strings(args), serverOf(s.Engine().Shards)
	engine.Query(s, c, args, func(w *resp.Writer) error { return body.on(server, by, own, w) })
	return true
}

// gather returns the reports of all nodes. The run holds no turn.
func (r *run) gather(e errand) []*report {
	e.database, e.index, e.fingerprint, e.bytesMax = r.database, r.index.name, r.index.fingerprint(), r.bytesMax
	e.groups = r.groups
	if e.takesShown = true; r.profile != nil {
		e.isProfiled, e.isLimited, e.proto = true, r.profile.isLimited, r.profile.proto
	}
	for {
		e.nanosLeft, e.statistics = r.nanosLeft(), cmp.Or(r.statistics, r.gathering.statistics)
		reports := r.send(&e)
		if !slices.ContainsFunc(reports, func(p *report) bool { return p.statistics != nil }) {
			return reports
		}
		if e.statistics != nil {
			r.fail(errMalformed)
		}
		r.gathering.statistics = r.sumStatistics(reports)
	}
}

func (r *run) send(e *errand) (reports []*report) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	r.watch(ctx, cancel, r.deadline)
	g := r.gathering
	var answers [][]byte
	var err error
	r.aside(func() { answers, err = g.node.Gather(ctx, g.reading, encode(e)) })
	r.check(err)
	for _, answer := range answers {
		r.Charge(len(answer))
		p := new(report)
		switch r.check(decode(answer, p)); {
		case p.lacksIndex:
			r.awaitDefinition()
		case p.failure != "":
			r.fail(resp.Error(p.failure))
		}
		r.profile.noteNode(p.texts)
		reports = append(reports, p)
	}
	return reports
}

// watch ends the wait for reports when nobody wants them any more, or reportGrace after the deadline.
func (r *run) watch(ctx context.Context, cancel context.CancelCauseFunc, deadline int64) {
	time.AfterFunc(watchPoll, func() {
		switch now := clock.Monotonic(); {
		case ctx.Err() != nil:
		case r.session != nil && r.session.Killed():
			cancel(resp.Error("ERR " + errGivenUp.Error()))
		case now-int64(reportGrace) > deadline || r.isAbandoned(now):
			cancel(errTimeout)
		default:
			r.watch(ctx, cancel, deadline)
		}
	})
}

// awaitDefinition has the command begin again, by when this node or the other may have adopted the newest topology.
func (r *run) awaitDefinition() {
	g := r.gathering
	if g.giveUpAt == 0 {
		g.giveUpAt = clock.Monotonic() + int64(definitionPatience)
	}
	if r.isLate() != nil || clock.Monotonic() > g.giveUpAt {
		r.fail(errDefinitionDiffers)
	}
	r.aside(func() { time.Sleep(definitionPoll) })
	r.beginAgain()
}

func (r *run) beginAgain() {
	r.gathering.statistics = nil
	r.fail(errAgain)
}

func (r *run) sumStatistics(reports []*report) *inverted.Statistics {
	sum := reports[0].statistics
	for _, p := range reports[1:] {
		if sum == nil || p.statistics == nil || !haveOneShape(sum, p.statistics) {
			r.fail(errMalformed)
		}
		sum.Documents += p.statistics.Documents
		for i, words := range p.statistics.Words {
			sum.Words[i] += words
		}
		for i, pair := range p.statistics.Frequencies {
			sum.Frequencies[i][0] += pair[0]
			sum.Frequencies[i][1] += pair[1]
		}
	}
	return sum
}

// errandArgs are the arguments of a query with its dialect spelled out, since the default is each node's own.
func (q *request) errandArgs(args []string) []string {
	return slices.Concat(args[:1], []string{"DIALECT", strconv.Itoa(q.options.Dialect)}, args[1:])
}

// nearestOf returns the K nearest among the hits or rows of all reports, the nearest first.
func nearestOf[T any](q *request, reports []*report, itemsOf func(*report) []T, keyOf func(T) string) []T {
	type neighbor struct {
		item     T
		distance float64
	}
	var all []neighbor
	for _, p := range reports {
		if len(itemsOf(p)) != len(p.distances) {
			q.fail(errMalformed)
		}
		for i, item := range itemsOf(p) {
			all = append(all, neighbor{item, p.distances[i]})
		}
	}
	slices.SortFunc(all, func(a, b neighbor) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), strings.Compare(keyOf(a.item), keyOf(b.item)))
	})
	nearest := make([]T, min(len(all), q.query.Nearest.K))
	for i := range nearest {
		nearest[i] = all[i].item
	}
	return nearest
}

// gatherPage is find for the whole cluster.
func (q *searchRequest) gatherPage(args []string) (page []*hit, total int) {
	e := errand{kind: searchErrand, args: q.errandArgs(args), hits: q.offset + q.count}
	if q.count == 0 {
		e.hits = 0
	} else if q.query.Nearest != nil {
		e.hits = q.query.Nearest.K
	}
	isDeep := !q.noContent && e.hits > q.count+loadedAheadMax
	if e.withContent = !q.noContent && !isDeep; isDeep && q.query.Nearest == nil {
		e.hits += spareHits
	}
	hits, total := q.gatherHits(e)
	hits = hits[min(q.offset, len(hits)):]
	if !isDeep || len(hits) == 0 {
		return hits[:min(q.count, len(hits))], total
	}
	for _, h := range hits[:min(q.count+spareHits, len(hits))] {
		e.keys = append(e.keys, h.key)
	}
	e.hits, e.withContent = len(e.keys), true
	page, _ = q.gatherHits(e)
	if len(page) < q.count && q.offset+len(e.keys) < total { // too many of the winners match no more
		q.check(q.isLate())
		q.beginAgain()
	}
	return page[:min(q.count, len(page))], total - (len(e.keys) - len(page))
}

// gatherHits returns the hits of all nodes in their order, and how many documents match in all.
func (q *searchRequest) gatherHits(e errand) (hits []*hit, total int) {
	reports := q.gather(e)
	for _, p := range reports {
		hits, total = append(hits, p.hits...), total+p.total
	}
	if clause := q.query.Nearest; clause != nil {
		hits = nearestOf(&q.request, reports, func(p *report) []*hit { return p.hits }, func(h *hit) string { return h.key })
		total = min(total, clause.K)
	}
	q.Charge(len(hits) * hitBytes)
	slices.SortFunc(hits, q.compare)
	return hits, total
}

// gatherRows returns a pipeline that has been given the rows of the whole cluster.
func (q *aggregateRequest) gatherRows(args []string) *aggregate.Run {
	reports, plan := q.gather(errand{kind: aggregateErrand, args: q.errandArgs(args)}), q.plan
	if q.query.Nearest == nil {
		plan = plan.Merging()
	}
	q.checkWidths(reports, plan)
	pipeline := q.begin(plan, "Network")
	if q.query.Nearest == nil {
		for _, p := range reports {
			q.check(pipeline.Merge(p.rows, p.total))
			p.rows = nil
		}
		return pipeline
	}
	for _, row := range nearestOf(&q.request, reports, func(p *report) []*aggregate.Row { return p.rows }, func(row *aggregate.Row) string { return row.Key }) {
		q.check(pipeline.Push(row))
	}
	return pipeline
}

func (r *run) checkWidths(reports []*report, plan *aggregate.Plan) {
	for _, p := range reports {
		if slices.ContainsFunc(p.rows, func(row *aggregate.Row) bool { return len(row.Values) != plan.Width }) {
			r.fail(errMalformed)
		}
	}
}

// gatherCensus is takeCensus for the whole cluster. Its progress is that of the slowest node.
func (r *run) gatherCensus() census {
	c := census{progress: 1}
	for _, p := range r.gather(errand{kind: censusErrand}) {
		part := p.census.sums()
		for i, sum := range c.sums() {
			*sum += *part[i]
		}
		if p.census.lastFailure != "" {
			c.lastFailure, c.lastFailedKey = p.census.lastFailure, p.census.lastFailedKey
		}
		c.progress, c.obstacle = min(c.progress, p.census.progress), cmp.Or(c.obstacle, p.census.obstacle)
	}
	return c
}

// gatherTags is tagsOf for the whole cluster.
func (r *run) gatherTags(field string) map[string]bool {
	tags := map[string]bool{}
	for _, p := range r.gather(errand{kind: tagsErrand, args: []string{field}}) {
		for _, tag := range p.texts {
			tags[tag] = true
		}
	}
	return tags
}
