package search

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

// FT.HYBRID is two ordinary searches, whose hits are fused and then take the steps of FT.AGGREGATE:
//
//	SEARCH ─► FT.SEARCH, by score ────┐
//	                                  ├─► one row for each key, the best combined score first ─► aggregate.Plan
//	VSIM ───► FT.SEARCH, by distance ─┘
//
// So the other nodes of a cluster see only searches. This file reads the arguments, and fusion.go runs the command.
var hybridCommands = []engine.Command{{
	Name: "FT.HYBRID", Arity: -7, Start: reading(hybrid).start, Run: reading(hybrid).inUnit, Scope: engine.ScopeAll, Flags: queries, Databases: selected,
	InCluster: reading(hybrid).inCluster,
	Summary:   "Combines the best documents of a query with the nearest to a vector.",
	Since:     "8.4.0", Complexity: perMatch,
	Syntax: "index:string SEARCH query [SCORER scorer] [YIELD_SCORE_AS text-score] VSIM field vector [vector-option [vector-option ...]] " +
		"[COMBINE method(RRF | LINEAR) count [option [option ...]]] [step [step ...]] [NOSORT] [TIMEOUT milliseconds] " +
		"[PARAMS count parameter(name value) [(name value) ...]]",
}}

// The two searches, in the order of their arguments.
const (
	textSide = iota
	vectorSide
	sideCount
)

var sideNames = [sideCount]string{"SEARCH", "VSIM"}

const (
	// These are Redis' defaults.
	neighborsDefault, windowDefault, fusedRowsDefault = 10, 20, 10
	rankConstantDefault                               = 60
	textWeightDefault, vectorWeightDefault            = 0.3, 0.7

	// vsimName is the parameter that has the vector in the search of VSIM, and also the name of the distance there.
	vsimName = "__vsim"
)

// A hybridRequest is one FT.HYBRID. Its request has the query of SEARCH, and the options of the whole command.
type hybridRequest struct {
	request
	vsim
	plan *aggregate.Plan
	// scoreNames and combinedName are those of YIELD_SCORE_AS, or empty.
	scoreNames   [sideCount]string
	combinedName string
	// window is how many documents each search contributes at most. weights are those of LINEAR, and rankConstant is that of RRF.
	window       int
	isLinear     bool
	weights      [sideCount]float64
	rankConstant float64
}

// A vsim is the clause VSIM.
type vsim struct {
	field          int
	vector, filter string
	// neighbors is 0 for RANGE.
	neighbors int
	radius    float64
	// attributes are further options, in the syntax of a query.
	attributes []string
}

func (r *run) newHybridRequest(args []string) *hybridRequest {
	a := &schema.Args{Rest: args}
	if a.Is("2"); !a.Is("SEARCH") { // the number of searches may come first
		r.fail(schema.Errorf("SEARCH keyword is required"))
	}
	q := &hybridRequest{request: r.newRequest(a.Text()), plan: aggregate.NewPlan(r.index.Index),
		window: windowDefault, weights: [sideCount]float64{textWeightDefault, vectorWeightDefault}, rankConstant: rankConstantDefault}
	q.options.Dialect = max(q.options.Dialect, 2)
	q.readSearch(a)
	q.readVSIM(a)
	isSorted := q.readSteps(a)
	if q.parse(a); len(q.query.Vectors) > 0 {
		r.fail(schema.Errorf("Vector expressions are not allowed in FT.HYBRID SEARCH"))
	}
	q.checkVSIM()
	q.resolve(isSorted)
	return q
}

// refuse fails for an argument that has no place in a clause.
func refuse(a *schema.Args, clause string) {
	if a.Is("DIALECT") {
		a.Fail(schema.Errorf("DIALECT is not supported in FT.HYBRID or any of its subqueries: it follows search_default_dialect, from 2 on"))
	}
	a.Fail(schema.Errorf("Unknown argument `%.64s` in %s", a.Text(), clause))
}

func readScoreName(a *schema.Args, name *string) bool {
	if !a.Is("YIELD_SCORE_AS") {
		return false
	}
	if *name != "" {
		a.Fail(schema.Errorf("YIELD_SCORE_AS specified more than once"))
	}
	*name = a.Text()
	return true
}

// readCounted takes a count and so many words, which are options of a clause. readOption reports whether it has taken one.
func readCounted(a *schema.Args, clause string, readOption func(*schema.Args) bool) {
	options := &schema.Args{Rest: a.Counted()}
	for options.More() {
		if !readOption(options) {
			refuse(options, clause)
		}
	}
	a.Fail(options.Err)
}

func beginsWithCount(a *schema.Args) bool {
	return a.More() && a.Rest[0] != "" && strings.Trim(a.Rest[0], "0123456789") == ""
}

func (q *hybridRequest) readSearch(a *schema.Args) {
	for a.More() && !a.Peek(0, "VSIM") {
		if a.Peek(0, "SCORER") {
			q.readOption(a)
		} else if !readScoreName(a, &q.scoreNames[textSide]) {
			refuse(a, "SEARCH")
		}
	}
}

func (q *hybridRequest) readVSIM(a *schema.Args) {
	if !a.Is("VSIM") {
		a.Fail(schema.Errorf("VSIM argument is required"))
	}
	name, hasPrefix := strings.CutPrefix(a.Text(), "@")
	switch q.field, q.vector, q.neighbors = q.index.Field(name), a.Text(), neighborsDefault; {
	case !hasPrefix:
		a.Fail(schema.Errorf("Missing @ prefix for vector field name"))
	case q.field < 0 || q.index.Fields[q.field].Type != schema.Vector:
		a.Fail(schema.Errorf("Expected a VECTOR field `%.64s`", name))
	case a.Is("KNN"):
		q.neighbors = 0
		if readCounted(a, "KNN", q.readNearestOption); q.neighbors == 0 {
			a.Fail(schema.Errorf("Missing required argument K"))
		}
	case a.Is("RANGE"):
		q.neighbors, q.radius = 0, -1
		if readCounted(a, "RANGE", q.readRangeOption); q.radius < 0 {
			a.Fail(schema.Errorf("Missing required argument RADIUS"))
		}
	}
	if a.Peek(0, "SHARD_K_RATIO") { // where go-redis puts it
		q.readNearestOption(a)
	}
	if a.Is("FILTER") {
		q.readFilter(a)
	}
	for readScoreName(a, &q.scoreNames[vectorSide]) {
		continue
	}
}

func (q *hybridRequest) readNearestOption(a *schema.Args) bool {
	switch {
	case a.Is("K"):
		q.neighbors = a.Int(1, math.MaxInt32)
	case a.Is("EF_RUNTIME"):
		q.attributes = append(q.attributes, "$ef_runtime:"+strconv.Itoa(a.Int(1, schema.EFMax)))
	case a.Is("SHARD_K_RATIO"): // each node reports all its K
		a.Float(math.SmallestNonzeroFloat64, 1)
	default:
		return readScoreName(a, &q.scoreNames[vectorSide])
	}
	return true
}

func (q *hybridRequest) readRangeOption(a *schema.Args) bool {
	switch {
	case a.Is("RADIUS"):
		q.radius = min(a.Float(0, math.Inf(1)), math.MaxFloat64)
	case a.Is("EPSILON"):
		q.attributes = append(q.attributes, "$epsilon:"+formatScore(a.Float(math.SmallestNonzeroFloat32, math.MaxFloat32)))
	default:
		return readScoreName(a, &q.scoreNames[vectorSide])
	}
	return true
}

// readFilter takes a query, or a count and a query with its options.
func (q *hybridRequest) readFilter(a *schema.Args) {
	if !beginsWithCount(a) {
		q.filter = a.Text()
		return
	}
	isFirst := true
	readCounted(a, "FILTER", func(a *schema.Args) bool {
		switch {
		case isFirst:
			q.filter, isFirst = a.Text(), false
		case a.Is("BATCH_SIZE"):
			a.Int(1, math.MaxInt32)
		case !a.Is("POLICY"):
			return false
		case a.Is("ADHOC"), a.Is("ADHOC_BF"):
			q.attributes = append(q.attributes, "$hybrid_policy:ADHOC_BF")
		case !a.Is("BATCHES"):
			a.Bad("expected ADHOC or BATCHES")
		}
		return true
	})
}

// readSteps takes all that follows VSIM, and reports false for NOSORT.
func (q *hybridRequest) readSteps(a *schema.Args) (isSorted bool) {
	hasOrder := false
	for isSorted = true; a.More(); {
		switch {
		case a.Is("COMBINE"):
			q.readCombine(a)
		case a.Peek(0, "SORTBY") && a.Peek(1, "0"): // NOSORT, as Redis 8.4 spells it
			a.Rest, isSorted = a.Rest[2:], false
		case a.Is("NOSORT"):
			isSorted = false
		case a.Peek(0, "SORTBY"):
			hasOrder = q.plan.Read(a)
		case a.Peek(0, "PARAMS"), a.Peek(0, "TIMEOUT"), a.Peek(0, "FORMAT"), a.Peek(0, "EXPLAINSCORE"):
			q.readOption(a)
		case a.Is("WITHCURSOR"):
			a.Fail(schema.Unsupported("WITHCURSOR of FT.HYBRID"))
		case !q.plan.Read(a):
			refuse(a, "FT.HYBRID")
		}
	}
	if hasOrder && !isSorted {
		a.Fail(schema.Errorf("NOSORT is not allowed with SORTBY"))
	}
	return isSorted
}

func (q *hybridRequest) readCombine(a *schema.Args) {
	if q.isLinear = a.Is("LINEAR"); !q.isLinear && !a.Is("RRF") {
		a.Fail(schema.Errorf("Unknown COMBINE method `%.64s`", a.Text()))
	}
	var hasWeight [sideCount]bool
	readOption := func(a *schema.Args) bool {
		switch {
		case a.Is("WINDOW"):
			q.window = min(a.Int(1, math.MaxInt32), resultsMax)
		case !q.isLinear && a.Is("CONSTANT"):
			q.rankConstant = a.Float(0, math.MaxFloat64)
		case q.isLinear && a.Is("ALPHA"):
			q.weights[textSide], hasWeight[textSide] = a.Float(-math.MaxFloat32, math.MaxFloat32), true
		case q.isLinear && a.Is("BETA"):
			q.weights[vectorSide], hasWeight[vectorSide] = a.Float(-math.MaxFloat32, math.MaxFloat32), true
		default:
			return readScoreName(a, &q.combinedName)
		}
		return true
	}
	if beginsWithCount(a) { // go-redis leaves a count of 0 out
		readCounted(a, "COMBINE", readOption)
	}
	if readScoreName(a, &q.combinedName); hasWeight[textSide] && !hasWeight[vectorSide] {
		a.Fail(schema.Errorf("Missing value for BETA"))
	} else if hasWeight[vectorSide] && !hasWeight[textSide] {
		a.Fail(schema.Errorf("Missing value for ALPHA"))
	}
}

// checkVSIM puts the vector in the place of its parameter. It parses the filter by itself, so that no text of the filter can reach
// beyond its parentheses in vectorQuery.
func (q *hybridRequest) checkVSIM() {
	if name, isParam := strings.CutPrefix(q.vector, "$"); isParam {
		if vector, isKnown := q.options.Params[name]; isKnown {
			q.vector = vector
		} else if len(q.vector) != q.index.Fields[q.field].VectorBytes() { // else it is the vector itself, which Redis 8.4 takes too
			q.fail(schema.Errorf("No such parameter `%.64s`", name))
		}
	}
	if q.filter == "" {
		return
	}
	filter, err := query.Parse(q.index.Index, q.filter, q.options)
	if q.check(err); len(filter.Vectors) > 0 {
		q.fail(schema.Errorf("Vector expressions are not allowed in FT.HYBRID VSIM FILTER"))
	} else if filter.Root.Kind == query.Everything {
		q.filter = ""
	}
}

// resolve ends the plan. Without LOAD, a row has its key and its combined score.
func (q *hybridRequest) resolve(isSorted bool) {
	var given []string
	for _, name := range []string{q.scoreNames[textSide], q.scoreNames[vectorSide], q.combinedName} {
		if slices.Contains(given, name) {
			q.fail(schema.Errorf("Could not create score alias, name already exists in query: %.64s", name))
		} else if name != "" {
			given = append(given, name)
		}
	}
	if hasLoad := q.plan.HasLoad(); !hasLoad && q.combinedName == "" {
		given = slices.Insert(given, 0, aggregate.KeyProperty, aggregate.ScoreProperty)
	} else if !hasLoad {
		given = slices.Insert(given, 0, aggregate.KeyProperty)
	}
	if q.plan.HasScores = true; isSorted {
		q.plan.LimitByDefault(fusedRowsDefault)
	}
	q.check(q.plan.Resolve(given, q.options.Params))
}

// searchArgs returns the arguments of the FT.SEARCH of one side.
func (q *hybridRequest) searchArgs(side int) []string {
	args := []string{q.text, "WITHSCORES"}
	var params []string
	for name, value := range q.options.Params {
		params = append(params, name, value)
	}
	if side == vectorSide {
		args, params = []string{q.vectorQuery(), "SORTBY", vsimName}, append(params, vsimName, q.vector)
	} else if q.scorerName != "" {
		args = append(args, "SCORER", q.scorerName)
	}
	args = append(args, "LIMIT", "0", strconv.Itoa(q.window), "DIALECT", strconv.Itoa(q.options.Dialect), "PARAMS", strconv.Itoa(len(params)))
	if args = append(args, params...); q.plan.LoadsAll && !q.index.OnJSON {
		return args
	}
	var returned []string
	for _, load := range q.plan.Loads {
		if q.isInDocument(load.Identifier) {
			returned = append(returned, load.Identifier, "AS", load.Identifier)
		}
	}
	if q.plan.LoadsAll {
		returned = append(returned, "$")
	}
	return slices.Concat(args, []string{"RETURN", strconv.Itoa(len(returned))}, returned)
}

// vectorQuery is VSIM in the syntax of a query.
func (q *hybridRequest) vectorQuery() string {
	field := []byte{'@'}
	for _, c := range []byte(q.index.Fields[q.field].Name) {
		if text.IsSeparator(c) || c == '\\' {
			field = append(field, '\\')
		}
		field = append(field, c)
	}
	filter, attributes := "", "=>{$yield_distance_as:"+vsimName+";"+strings.Join(q.attributes, ";")+"}"
	if q.filter != "" {
		filter = "(" + q.filter + "  )" // a backslash at the end takes the first space
	} else if q.neighbors > 0 {
		filter = "*"
	}
	if q.neighbors == 0 {
		return filter + string(field) + ":[VECTOR_RANGE " + formatScore(q.radius) + " $" + vsimName + "]" + attributes
	}
	return filter + "=>[KNN " + strconv.Itoa(min(q.neighbors, q.window)) + " " + string(field) + " $" + vsimName + "]" + attributes
}
