package search

import (
	"math"
	"slices"
	"time"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// An aggregateRequest is one FT.AGGREGATE.
type aggregateRequest struct {
	request
	plan       *aggregate.Plan
	addsScores bool
	// pageRows is 0 without WITHCURSOR.
	pageRows int
	idleMax  time.Duration
}

// FT.AGGREGATE index query [option ...] [step ...]
func aggregation(r *run, args []string, w *resp.Writer) {
	q := r.newAggregateRequest(args)
	if r.profile != nil && q.pageRows > 0 {
		r.fail(schema.Errorf("FT.PROFILE does not support cursor"))
	}
	if r.keepsPortions {
		q.reply(q.portion(q.errandArgs(args), aggregate.Bookmark{}), w)
		return
	}
	r.mayKeepPortions = q.pageRows > 0 && q.query.Nearest == nil && q.plan.HasPortions()
	if r.gathering != nil {
		q.reply(q.finish(q.gatherRows(args)), w)
		return
	}
	scorer := q.neededScorer()
	pipeline := r.begin(q.plan, "Index")
	if f := r.newFinder(q.query, scorer, nil); q.query.Nearest == nil {
		q.feed(f, pipeline)
	} else {
		q.eachNeighbor(f, func(row *aggregate.Row) { r.check(pipeline.Push(row)) })
	}
	q.reply(q.finish(pipeline), w)
}

func (q *aggregateRequest) neededScorer() inverted.Scorer {
	if q.addsScores {
		return q.scorer
	}
	return inverted.Unscored
}

// finish ends a pipeline that has been given all rows.
func (q *aggregateRequest) finish(pipeline *aggregate.Run) *result {
	q.endLease()
	q.leave()
	rows, total, err := pipeline.Finish()
	q.check(err)
	q.profile.notePipeline()
	return &result{columns: q.plan.Columns, rows: rows, total: total}
}

func (q *aggregateRequest) reply(result *result, w *resp.Writer) {
	r := q.run
	if q.pageRows == 0 {
		result.reply(w, len(result.rows))
		return
	}
	r.check(r.server.cursors.begin(r, result, q.pageRows, q.idleMax, w))
}

func (r *run) newAggregateRequest(args []string) *aggregateRequest {
	q := &aggregateRequest{request: r.newRequest(args[0]), plan: aggregate.NewPlan(r.index.Index)}
	a := &schema.Args{Rest: args[1:]}
	for a.More() {
		switch {
		case a.Is("ADDSCORES"):
			q.addsScores = true
		case a.Is("WITHCURSOR"):
			q.readCursor(a)
		case !q.plan.Read(a):
			q.readOption(a)
		}
	}
	q.parse(a)
	var given []string
	for _, v := range q.query.Vectors {
		if v.Name != "" {
			given = append(given, v.Name)
		}
	}
	if q.addsScores {
		given = append(given, aggregate.ScoreProperty)
	}
	r.check(q.plan.Resolve(given, q.options.Params))
	return q
}

func (q *aggregateRequest) readCursor(a *schema.Args) {
	for q.pageRows, q.idleMax = pageRowsDefault, cursorIdleMax; ; {
		if a.Is("COUNT") {
			q.pageRows = a.Int(1, math.MaxInt32)
		} else if a.Is("MAXIDLE") {
			q.idleMax = min(time.Duration(a.Int(1, math.MaxInt32))*time.Millisecond, cursorIdleMax)
		} else {
			return
		}
	}
}

// feed gives a pipeline the rows of a query without KNN, as far as it needs them.
func (q *aggregateRequest) feed(f *finder, pipeline *aggregate.Run) {
	f.isFull = pipeline.IsFull
	q.eachRow(f, func(row *aggregate.Row) { q.check(pipeline.Push(row)) })
	pipeline.PassOver(f.passedOver)
}

// eachRow loads the row of each document that the query finds. push may pause.
func (q *aggregateRequest) eachRow(f *finder, push func(*aggregate.Row)) {
	plan := q.plan
	columns, needsValues := make([]column, len(plan.Loads)), plan.LoadsAll
	withArrays := q.hasArrays()
	for i, load := range plan.Loads {
		if columns[i].isScore = q.addsScores && load.Identifier == aggregate.ScoreProperty; !columns[i].isScore {
			columns[i] = q.newColumn(load.Identifier, load.IsImplicit)
		}
		if withArrays && !columns[i].isScore && columns[i].field >= 0 { // the index has only the first value
			columns[i] = q.newColumn(load.Identifier, false)
		}
		needsValues = needsValues || columns[i].needsValue()
	}
	root := q.newColumn("$", false)
	var row *aggregate.Row
	load := func(d *inverted.Match) {
		row = &aggregate.Row{Values: make([]aggregate.Value, plan.Width), Key: string(d.Key())}
		bytes := 0
		for i, load := range plan.Loads {
			v := q.valueOf(f, d, &columns[i], withArrays || q.options.Dialect >= arrayDialect && !load.IsImplicit)
			bytes += len(v.Text)
			if q.Charge(len(v.Text)); withArrays && columns[i].needsValue() {
				v = q.loadedFromArray(f, d, load, &columns[i], v)
			}
			row.Values[load.Column] = v
		}
		if plan.LoadsAll {
			row.Rest = q.appendAll(f, nil, &root, func(name string) bool { return slices.Contains(plan.Columns, name) })
		}
		q.Charge(-bytes) // the pipeline charges what it keeps
		q.work += 20 + plan.Width
	}
	if needsValues {
		f.eachWithValue(load, func() { push(row) })
		return
	}
	f.each(func(d *inverted.Match) {
		load(d)
		push(row)
	})
}

// eachNeighbor is eachRow for KNN, whose rows come in the order of their distances.
func (q *aggregateRequest) eachNeighbor(f *finder, push func(*aggregate.Row)) {
	var rows []*aggregate.Row
	q.eachRow(f, func(row *aggregate.Row) {
		q.Charge(row.Bytes())
		rows = append(rows, row)
	})
	f.leave()
	v := f.vectors[q.query.Nearest.Number]
	slices.SortFunc(rows, func(a, b *aggregate.Row) int { return v.compare(a.Key, b.Key) })
	for _, row := range rows {
		q.Charge(-row.Bytes())
		push(row)
	}
}

// A result is the rows of an FT.AGGREGATE that were not sent yet.
type result struct {
	columns []string
	rows    []*aggregate.Row
	total   int
	// remainder is nil if there are no other rows.
	remainder *remainder
}

func (r *result) isEmpty() bool { return len(r.rows) == 0 && r.remainder == nil }

// reply takes so many rows, or all that are left.
func (r *result) reply(w *resp.Writer, count int) {
	rows := r.rows[:min(count, len(r.rows))]
	r.rows = r.rows[len(rows):]
	defer clear(rows)
	var properties []aggregate.Property
	replyRow := func(i int) {
		properties = rows[i].AppendProperties(properties[:0], r.columns)
		replyProperties(w, properties)
	}
	if w.Proto >= 3 {
		replyResults(w, len(rows), r.total, func(i int) {
			w.Map(2)
			w.Simple("extra_attributes")
			replyRow(i)
			w.Simple("values")
			w.Array(0)
		})
		return
	}
	w.Array(1 + len(rows))
	w.Int(int64(r.total))
	for i := range rows {
		replyRow(i)
	}
}
