package search

import (
	"cmp"
	"slices"
	"strings"

	"hyperkv/internal/clock"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

// A fused is a document that one or both searches of FT.HYBRID have found.
type fused struct {
	*hit
	// scores has a Missing value for a search that has not found the document.
	scores   [sideCount]aggregate.Value
	combined float64
}

// fusedBytes is about the size of a fused, with its entry in a map.
const fusedBytes = 200

// FT.HYBRID index SEARCH query [option ...] VSIM field vector [option ...] [COMBINE method ...] [step ...]
func hybrid(r *run, args []string, w *resp.Writer) { r.newHybridRequest(args).answer(w).end() }

// answer leaves the reply open, for a profile.
func (q *hybridRequest) answer(w *resp.Writer) *replyMap {
	var searches [sideCount]*searchRequest
	var args [sideCount][]string
	for side := range searches { // an error of the second should not wait for the first
		args[side] = q.searchArgs(side)
		searches[side] = q.newSearchRequest(args[side])
	}
	var pages [sideCount][]*hit
	for side, s := range searches {
		q.profile.beginSide(side)
		pages[side], _ = s.page(args[side])
		q.profile.endSide()
		clear(q.parts) // the next search reads other fields, and has to wait for those
		if q.gathering != nil {
			q.gathering.statistics = nil
		}
	}
	pipeline := q.begin(q.plan, "Hybrid Merger")
	q.eachRow(q.fuse(pages), func(row *aggregate.Row) { q.check(pipeline.Push(row)) })
	rows, total, err := pipeline.Finish()
	q.check(err)
	q.profile.notePipeline()

	m := beginMap(w)
	m.field("total_results").Int(int64(total))
	m.field("results").Array(len(rows))
	var properties []aggregate.Property
	for _, row := range rows {
		properties = row.AppendProperties(properties[:0], q.plan.Columns)
		replyProperties(w, properties)
	}
	m.field("warnings").Array(0)
	m.field("execution_time").Double(millisOf(clock.Monotonic() - q.began))
	return m
}

// fuse returns the documents of both pages, the best first. Keys decide ties.
func (q *hybridRequest) fuse(pages [sideCount][]*hit) (all []*fused) {
	byKey := map[string]*fused{}
	for side, page := range pages {
		for rank, h := range page {
			score := h.score
			if side == vectorSide {
				if h.sortKey.Kind != aggregate.Number { // the document has lost its vector meanwhile
					continue
				}
				score = similarity(q.index.Fields[q.field].Vector.Metric, h.sortKey.Number)
			}
			d := byKey[h.key]
			if q.Spend(10); d == nil {
				q.Charge(fusedBytes)
				d = &fused{hit: h}
				byKey[h.key], all = d, append(all, d)
			}
			if d.scores[side] = aggregate.NumberOf(score); q.isLinear {
				d.combined += q.weights[side] * score
			} else {
				d.combined += 1 / (q.rankConstant + float64(rank+1))
			}
		}
	}
	slices.SortFunc(all, func(a, b *fused) int {
		q.Spend(2)
		return cmp.Or(cmp.Compare(b.combined, a.combined), strings.Compare(a.key, b.key))
	})
	return all
}

// similarity is 1 for equal vectors of length 1, and falls with the distance.
func similarity(metric knn.Metric, distance float64) float64 {
	if metric == knn.L2 {
		return 1 / (1 + distance)
	}
	return 1 - distance/2
}

// computed returns a property that the command gives a document, and reports false for any other.
func (q *hybridRequest) computed(d *fused, name string) (_ aggregate.Value, isComputed bool) {
	switch side := slices.Index(q.scoreNames[:], name); {
	case name == "":
	case side >= 0:
		return d.scores[side], true
	case name == q.combinedName, name == aggregate.ScoreProperty:
		return aggregate.NumberOf(d.combined), true
	case name == aggregate.KeyProperty:
		return aggregate.StringOf(d.key), true
	}
	return aggregate.Value{}, false
}

func (q *hybridRequest) isInDocument(name string) bool {
	_, isComputed := q.computed(&fused{hit: new(hit)}, name)
	return !isComputed
}

// eachRow makes the rows of documents from the fields that the searches have returned: see searchArgs.
func (q *hybridRequest) eachRow(all []*fused, push func(*aggregate.Row)) {
	plan := q.plan
	// A search that returns a whole hash names the fields as the hash does, and has no numbers.
	isWholeHash := plan.LoadsAll && !q.index.OnJSON
	var computed []aggregate.Load
	columnsOf, isNumeric := map[string][]int{}, make([]bool, plan.Width)
	for _, load := range plan.Loads {
		name := load.Identifier
		if !q.isInDocument(name) {
			computed = append(computed, load)
			continue
		}
		if field := q.index.Field(name); isWholeHash && field >= 0 {
			name, isNumeric[load.Column] = q.index.Fields[field].Identifier, q.index.Fields[field].Type == schema.Numeric
		}
		columnsOf[name] = append(columnsOf[name], load.Column)
	}
	for _, d := range all {
		row := &aggregate.Row{Key: d.key, Values: make([]aggregate.Value, plan.Width)}
		for _, load := range computed {
			row.Values[load.Column], _ = q.computed(d, load.Identifier)
		}
		for _, p := range d.fields {
			for _, column := range columnsOf[p.Name] {
				if row.Values[column] = q.withFirstValue(p.Value); isNumeric[column] {
					row.Values[column] = asNumber(p.Value)
				}
			}
			if isRest := isWholeHash && p.Name != vsimName || plan.LoadsAll && p.Name == "$"; isRest && !slices.Contains(plan.Columns, p.Name) {
				row.Rest = append(row.Rest, p)
			}
			q.Spend(4 + len(plan.Columns)/4)
		}
		q.Spend(20 + plan.Width)
		push(row)
	}
}

// asNumber makes a Number of a String that spells one.
func asNumber(v aggregate.Value) aggregate.Value {
	if n, isNumber := v.AsNumber(); isNumber {
		v.Kind, v.Number = aggregate.Number, n
	}
	return v
}
