package search

import (
	"cmp"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
	"hyperkv/resp"
)

// A cursor whose result does not fit in the memory of queries holds one portion of the rows at a time: see aggregate/portion.go.

// portionShare is which part of the room for cursors a portion takes. A larger portion runs the query less often.
const portionShare = 3

const errNeedsPortion resp.Error = "ERR the cursor has to run its query again, which it cannot do inside MULTI"

// A remainder is the rows of a result that are not computed yet. Immutable.
type remainder struct {
	args []string
	from aggregate.Bookmark
	// statistics stay the same for all portions, or else any write would change all scores, and so the order. They are nil without scores.
	statistics *inverted.Statistics
	// bytesMax is that of the first portion's run, and gathering is nil outside a cluster. A read through another node has no session.
	bytesMax  int64
	gathering *gathering
}

// portion returns the rows behind a bookmark: at least one, unless none is left.
func (q *aggregateRequest) portion(args []string, from aggregate.Bookmark) *result {
	var f *finder
	if q.gathering == nil {
		f = q.newFinder(q.query, q.neededScorer(), nil)
	}
	for bytes := int(min(max(q.server.cursors.room(q.run)/portionShare, 1), math.MaxInt32)); ; {
		var pipeline *aggregate.Run
		if f != nil {
			pipeline = q.feedPortion(f, q.plan, from, bytes)
		} else {
			pipeline = q.gatherPortion(args, from, bytes)
		}
		result := q.finish(pipeline)
		var hasRest bool
		if from, hasRest = pipeline.Rest(); !hasRest {
			return result
		} else if len(result.rows) > 0 {
			for _, arg := range args {
				q.Charge(len(arg))
			}
			result.remainder = &remainder{args, from, q.statistics, q.bytesMax, q.gathering}
			return result
		}
	}
}

// keepStatistics notes the statistics of a first portion, and gives them to a later one.
func (r *run) keepStatistics(own *inverted.Statistics) {
	switch {
	case !r.keepsPortions:
	case r.statistics == nil:
		r.statistics = &inverted.Statistics{Documents: own.Documents, Words: slices.Clone(own.Words), Frequencies: slices.Clone(own.Frequencies)}
	default:
		copyStatistics(own, r.statistics)
	}
}

func (q *aggregateRequest) feedPortion(f *finder, plan *aggregate.Plan, from aggregate.Bookmark, bytes int) *aggregate.Run {
	pipeline := plan.BeginPortion(q.run, from, bytes)
	f.wants, f.passedOver = pipeline.Wants, 0
	q.eachRow(f, func(row *aggregate.Row) { q.check(pipeline.Push(row)) })
	pipeline.PassOver(f.passedOver)
	return pipeline
}

// gatherPortion is feedPortion for the whole cluster.
func (q *aggregateRequest) gatherPortion(args []string, from aggregate.Bookmark, bytes int) *aggregate.Run {
	nodes, before := 1, q.bytes
	if t := q.gathering.node.Status().Topology; t != nil {
		nodes = max(len(t.Nodes), 1)
	}
	reports, plan := q.gather(errand{kind: aggregateErrand, args: args, portionBytes: max(bytes/nodes, 1), from: from}), q.plan.Merging()
	q.checkWidths(reports, plan)
	q.statistics = cmp.Or(q.statistics, q.gathering.statistics)
	q.Charge(int(before - q.bytes)) // the pipeline charges what it keeps of the reports
	pipeline := plan.BeginPortion(q.run, from, bytes)
	for _, p := range reports {
		q.check(pipeline.MergePortion(p.rows, p.total, p.isCut))
	}
	return pipeline
}

// reportPortion is a node's part of gatherPortion.
func (a *assignment) reportPortion(q *aggregateRequest, f *finder) {
	if last := a.from.Last; !q.plan.HasPortions() || last != nil && len(last.Values) != q.plan.Width {
		q.fail(errMalformed)
	}
	pipeline := q.feedPortion(f, q.plan.Partial(), a.from, a.portionBytes)
	result := q.finish(pipeline)
	a.report.rows, a.report.total = result.rows, result.total
	_, a.report.isCut = pipeline.Rest()
}

// startCursorRead is FT.CURSOR READ outside MULTI, where the next portion can be computed.
func startCursorRead(s *engine.Session, c *engine.Command, args [][]byte) bool {
	server, by := serverOf(s.Engine().Shards), caller{session: s, account: s.Account(), database: s.DB(), command: c.Ruled().ID()}
	if engine.QueryOnLoop(s, c, args, func(w *resp.Writer) bool {
		err := server.cursors.read(by, args, w)
		if err != nil && err != errNeedsPortion {
			w.Error(err)
		}
		return err != errNeedsPortion
	}) {
		return true
	}
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = slices.Clone(arg)
	}
	engine.Query(s, c, args, func(w *resp.Writer) error { return server.readCursor(by, own, w) })
	return true
}

// readCursor is cursors.read that computes the next portion if need be.
func (s *server) readCursor(by caller, args [][]byte, w *resp.Writer) error {
	for {
		if err := s.cursors.read(by, args, w); err != errNeedsPortion {
			return err
		} else if err := s.nextPortion(by, args); err != nil {
			return err
		}
	}
}

// nextPortion runs the query of the cursor that a command names, if the cursor has used its portion up.
func (s *server) nextPortion(by caller, args [][]byte) error {
	all := &s.cursors
	var id int64
	var x *index
	var rest *remainder
	err := all.with(by, args, func(found int64) error {
		if c := all.byID[found]; len(c.rows) == 0 && !c.isRunning {
			id, x, rest, c.isRunning = found, c.index, c.remainder, true
			c.idle.Stop()
			s.queryBytes.add(by.database, -c.bytes)
			c.bytes = 0
		}
		return nil
	})
	if x == nil {
		return err
	}
	defer all.endRun(id)
	if g := rest.gathering; g != nil {
		by.gathering = &gathering{node: g.node, reading: g.reading}
	}
	s.engine.Shards.LongAhead()
	return s.execute(&by, x.name, errNoCursor, func(r *run) {
		if r.index.lineage != x.lineage {
			r.fail(errNoCursor)
		}
		if r.keepsPortions, r.bytesMax = true, min(r.bytesMax, rest.bytesMax); rest.statistics != nil {
			r.statistics = new(*rest.statistics)
			r.statistics.Words = make([]int64, len(r.index.Fields)) // FT.ALTER may have added some
			copy(r.statistics.Words, rest.statistics.Words)
		}
		next := r.newAggregateRequest(rest.args).portion(rest.args, rest.from)
		r.check(r.countBytes())
		all.refill(id, next, r)
	})
}

// refill gives a cursor its next portion, with the run's memory. The total stays that of the first portion.
func (all *cursors) refill(id int64, next *result, r *run) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if c := all.byID[id]; c != nil {
		c.rows, c.remainder, c.bytes, r.counted = next.rows, next.remainder, r.counted, 0
	}
}

// endRun leaves a cursor whose query has failed as it was, so that the read can be repeated.
func (all *cursors) endRun(id int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if c := all.byID[id]; c != nil {
		c.isRunning = false
		c.idle.Reset(c.idleMax)
	}
}
