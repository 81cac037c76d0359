package search

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unsafe"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/ranking"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
)

const (
	// resultsMax bounds the offset and the count of LIMIT together, and returnedMax the fields of RETURN.
	resultsMax  = 1_000_000
	returnedMax = 4096
	// spareHits is how many more documents are ranked than asked for, in place of those that change before they are loaded.
	spareHits = 4
)

// A searchRequest is one FT.SEARCH.
type searchRequest struct {
	request
	offset, count                                     int
	noContent, withScores, withPayloads, withSortKeys bool
	keys                                              map[string]bool
	// returned is nil without RETURN.
	returned []returnedField
	// sortBy is empty for the order of the scores.
	sortBy     string
	descending bool
	excerpts   excerpts
	// filters are the conditions of FILTER and GEOFILTER.
	filters []*query.Node
}

type returnedField struct {
	name, identifier string
	column           column
}

// A hit is a document of the reply.
type hit struct {
	found
	version uint64
	score   float64
	sortKey aggregate.Value
	payload []byte
	fields  []aggregate.Property
}

// hitBytes is about the size of a hit itself.
const hitBytes = 160

// FT.SEARCH index query [option ...]
func search(r *run, args []string, w *resp.Writer) {
	q := r.newSearchRequest(args)
	page, total := q.page(args)
	q.reply(w, page, total)
}

// page runs the request that was made from some arguments.
func (q *searchRequest) page(args []string) (page []*hit, total int) {
	if q.gathering == nil {
		return q.find(q.newFinder(q.query, q.neededScorer(), q.keys))
	}
	page, total = q.gatherPage(args)
	q.profile.note("Network", len(page))
	return page, total
}

func (q *searchRequest) neededScorer() inverted.Scorer {
	if !q.withScores && (q.sortBy != "" || q.count == 0) {
		return inverted.Unscored
	}
	return q.scorer
}

// find returns the documents of the reply, and how many match in all. It leaves the run without a turn.
func (q *searchRequest) find(f *finder) (page []*hit, total int) {
	for spare := spareHits; ; spare *= 8 {
		hits, total := q.rank(f, spare)
		q.profile.note("Index", total)
		ranked := len(hits)
		page, lost := q.load(f, hits[min(q.offset, ranked):])
		if !q.noContent {
			q.profile.note("Loader", len(page))
		}
		if len(page) == q.count || ranked == total {
			q.leave()
			return page, total - lost
		}
	}
}

func (r *run) newSearchRequest(args []string) *searchRequest {
	q := &searchRequest{request: r.newRequest(args[0]), count: 10}
	a := &schema.Args{Rest: args[1:]}
	for a.More() {
		q.readOption(a)
	}
	q.parse(a)
	for _, filter := range q.filters {
		q.query.Restrict(filter)
	}
	isDistance := func(v *query.VectorClause) bool { return v.Name == q.sortBy }
	switch {
	case q.offset+q.count > resultsMax:
		r.fail(schema.Errorf("LIMIT exceeds maximum of %d", resultsMax))
	case q.sortBy == "" && q.query.Nearest != nil:
		q.sortBy = q.query.Nearest.Name
	case q.sortBy != "" && q.index.Field(q.sortBy) < 0 && q.sortBy != aggregate.KeyProperty && !slices.ContainsFunc(q.query.Vectors, isDistance):
		r.fail(schema.Errorf("Property `%.64s` not loaded nor in schema", q.sortBy))
	}
	q.excerpts.check(r)
	return q
}

func (q *searchRequest) readOption(a *schema.Args) {
	switch {
	case a.Is("LIMIT"):
		q.offset, q.count = a.Int(0, math.MaxInt64/4), a.Int(0, math.MaxInt64/4)
	case a.Is("NOCONTENT"):
		q.noContent = true
	case a.Is("WITHSCORES"):
		q.withScores = true
	case a.Is("WITHPAYLOADS"):
		q.withPayloads = true
	case a.Is("WITHSORTKEYS"):
		q.withSortKeys = true
	case a.Is("SORTBY"):
		q.sortBy = strings.TrimPrefix(a.Text(), "@")
		q.descending = !a.Is("ASC") && a.Is("DESC")
	case a.Is("RETURN"):
		q.readReturn(a)
	case a.Is("INKEYS"):
		q.keys = map[string]bool{}
		for _, key := range a.Counted() {
			q.keys[key] = true
		}
	case a.Is("FILTER"):
		q.readFilter(a)
	case a.Is("GEOFILTER"):
		field, center := q.fieldOf(a, schema.Geo), schema.Point{Longitude: a.Float(-180, 180), Latitude: a.Float(-90, 90)}
		filter, err := query.Radius(q.index.Index, field, center, a.Float(0, math.MaxFloat64), a.Text())
		q.addFilter(a, filter, err)
	case !q.excerpts.readOption(a):
		q.request.readOption(a)
	}
}

func (q *searchRequest) readReturn(a *schema.Args) {
	fields := &schema.Args{Rest: a.Counted()}
	q.noContent = q.noContent || len(fields.Rest) == 0
	for fields.More() && len(q.returned) <= returnedMax {
		field := returnedField{identifier: fields.Text()}
		if field.name = field.identifier; fields.Is("AS") {
			field.name = fields.Text()
		}
		if !slices.ContainsFunc(q.returned, func(other returnedField) bool { return other.name == field.name }) {
			q.returned = append(q.returned, field)
		}
	}
	if fields.Err != nil {
		a.Fail(schema.Errorf("RETURN path AS name - must be accompanied with NAME"))
	} else if len(q.returned) > returnedMax {
		a.Fail(schema.Errorf("ERR RETURN is limited to %d fields", returnedMax))
	}
}

// fieldOf takes the name of a field, and returns -1 unless the index has one of a type.
func (q *searchRequest) fieldOf(a *schema.Args, t schema.Type) int {
	if field := q.index.Field(a.Text()); field >= 0 && q.index.Fields[field].Type == t {
		return field
	}
	return -1
}

func (q *searchRequest) readFilter(a *schema.Args) {
	field := q.fieldOf(a, schema.Numeric)
	bound := func() (n float64, isExcluded bool) {
		text, isExcluded := strings.CutPrefix(a.Text(), "(")
		n, ok := schema.ParseNumber(text)
		if !ok {
			a.Fail(schema.Errorf("Bad range: %.64s", text))
		}
		return n, isExcluded
	}
	least, excludesLeast := bound()
	most, excludesMost := bound()
	q.addFilter(a, query.Range(q.index.Index, field, least, most, excludesLeast, excludesMost), nil)
}

func (q *searchRequest) addFilter(a *schema.Args, filter *query.Node, err error) {
	if q.filters = append(q.filters, filter); len(q.filters) > query.DepthMax {
		err = schema.Errorf("ERR a query is limited to %d filters", query.DepthMax)
	}
	a.Fail(err)
}

// compare is the order of the reply. Keys decide ties, so that the order does not depend on the number of shards.
func (q *searchRequest) compare(a, b *hit) (order int) {
	if q.sortBy == "" {
		order = cmp.Compare(b.score, a.score)
	} else {
		order = aggregate.Compare(a.sortKey, b.sortKey, q.descending)
	}
	if order != 0 {
		return order
	}
	return strings.Compare(a.key, b.key)
}

// rank returns the first documents in their order, and how many match in all.
func (q *searchRequest) rank(f *finder, spare int) (hits []*hit, total int) {
	if f.passedOver = 0; q.count == 0 {
		if q.query.Nearest == nil {
			f.isFull = func() bool { return true }
		}
		f.each(func(*inverted.Match) { total++ })
		return nil, total + f.passedOver
	}
	wanted := q.offset + q.count + spare
	best, probe := ranking.New(wanted, q.compare), new(hit)
	var by column
	if q.sortBy != "" {
		by = q.newColumn(q.sortBy, true)
	}
	offer := func(d *inverted.Match) {
		total++
		probe.score = q.scoreOf(d)
		if last, isFull := best.Last(); isFull && q.sortBy == "" && probe.score < last.score {
			return // without a look at the document's record
		}
		key := d.Key()
		probe.key = unsafe.String(unsafe.SliceData(key), len(key))
		if q.sortBy != "" {
			probe.sortKey = q.valueOf(f, d, &by, false)
		}
		if !best.Admits(probe) {
			probe.key = ""
			return
		}
		probe.found, probe.version, probe.payload = f.foundOf(d), d.Version(), slices.Clone(d.Payload())
		q.Charge(probe.bytes())
		q.work += 20
		if dropped, hasDropped := best.Add(probe); hasDropped {
			q.Charge(-dropped.bytes())
			probe = dropped
		} else {
			probe = new(hit)
		}
	}
	switch {
	case q.sortBy != "" && by.needsValue():
		f.eachWithValue(offer, nil)
	case q.sortBy != "" && by.field >= 0 && q.index.Fields[by.field].Type == schema.Numeric && q.query.Nearest == nil:
		f.eachFirst(wanted, by.field, q.descending, offer)
	default:
		f.each(offer)
	}
	f.leave()
	total += f.passedOver
	seen := map[string]bool{} // a key that is deleted and made again during the query may have been found twice
	return slices.DeleteFunc(best.Sorted(), func(h *hit) bool {
		isKnown := seen[h.key]
		if seen[h.key] = true; isKnown {
			total--
		}
		return isKnown
	}), total
}

func (h *hit) bytes() int { return hitBytes + len(h.key) + len(h.sortKey.Text) + len(h.payload) }

// load gives the first hits their fields. It passes over those that match no more, and counts them. A document that has changed
// since it was ranked stays on the page, and takes its place there anew.
func (q *searchRequest) load(f *finder, hits []*hit) (page []*hit, lost int) {
	if q.noContent {
		return hits[:min(len(hits), q.count)], 0
	}
	fields, root, hasChanged := q.shownFields(), q.newColumn("$", false), false
	for len(page) < q.count && len(hits) > 0 {
		some := hits[:min(len(hits), q.count-len(page))]
		documents := make([]found, len(some))
		for i, h := range some {
			documents[i] = h.found
		}
		f.eachValue(documents, func(i int, d *inverted.Match) {
			h := some[i]
			if h.fields = q.fieldsOf(f, d, fields, &root); h.version == d.Version() {
				return
			}
			if h.score, h.payload, hasChanged = q.scoreOf(d), slices.Clone(d.Payload()), true; q.sortBy != "" {
				by := q.newColumn(q.sortBy, true)
				h.sortKey = q.valueOf(f, d, &by, false)
			}
		}, nil)
		f.leave()
		for _, h := range some {
			if h.fields == nil {
				lost++
				continue
			}
			q.excerpts.apply(&q.request, h.fields)
			page = append(page, h)
		}
		hits = hits[len(some):]
	}
	if hasChanged {
		slices.SortFunc(page, q.compare)
	}
	return page, lost
}

// shownFields are those of RETURN. Without it they are the distances and the sort key, which come before the whole value.
func (q *searchRequest) shownFields() (fields []returnedField) {
	if fields = q.returned; fields == nil {
		for _, v := range q.query.Vectors {
			if v.Name != "" {
				fields = append(fields, returnedField{name: v.Name, identifier: v.Name})
			}
		}
		if q.index.Field(q.sortBy) >= 0 {
			fields = append(fields, returnedField{name: q.sortBy, identifier: q.sortBy})
		}
	}
	for i := range fields {
		fields[i].column = q.newColumn(fields[i].identifier, false)
	}
	return fields
}

// fieldsOf never returns nil.
func (q *searchRequest) fieldsOf(f *finder, d *inverted.Match, fields []returnedField, root *column) []aggregate.Property {
	shown := make([]aggregate.Property, 0, len(fields))
	charged := 0
	charge := func() {
		for ; charged < len(shown); charged++ {
			q.Charge(propertyBytes + len(shown[charged].Name) + len(shown[charged].Value.Text))
		}
	}
	for i := range fields {
		if v := q.valueOf(f, d, &fields[i].column, q.options.Dialect >= arrayDialect); v.Kind != aggregate.Missing {
			shown = append(shown, aggregate.Property{Name: fields[i].name, Value: v})
			charge()
		}
	}
	if q.returned == nil {
		first := shown
		shown = q.appendAll(f, shown, root, func(name string) bool {
			return slices.ContainsFunc(first, func(p aggregate.Property) bool { return p.Name == name })
		})
		charge()
	}
	return shown
}

// FT.EXPLAIN index query [option ...]
func explain(r *run, args []string, w *resp.Writer) {
	w.BulkString(r.newSearchRequest(args).query.Explain(r.index.Index))
}

// FT.EXPLAINCLI index query [option ...]
func explainLines(r *run, args []string, w *resp.Writer) {
	w.BulkStrings(strings.Split(r.newSearchRequest(args).query.Explain(r.index.Index), "\n")...)
}
