package search

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/knn"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// From arrayDialect on, a JSON path returns all its values as an array. Later dialects only tune how Redis sorts.
const arrayDialect, dialectMax = 3, 4

// A request has the options that FT.SEARCH and FT.AGGREGATE share.
type request struct {
	*run
	text    string
	options query.Options
	scorer  inverted.Scorer
	// scorerName is in upper case. Two scorers are finished by scoreOf, and HAMMING compares with payload.
	scorerName, payload string
	query               *query.Query
}

func (r *run) newRequest(text string) request {
	options := query.Options{Dialect: int(r.server.engine.Params.Int("search_default_dialect")), Language: r.index.Language, Slop: query.AnySlop,
		Synonyms: r.synonyms()}
	return request{run: r, text: text, scorer: inverted.BM25Standard, options: options}
}

var scorers = map[string]inverted.Scorer{
	"BM25STD": inverted.BM25Standard, "BM25STD.TANH": inverted.BM25Standard, "BM25": inverted.BM25Legacy, "TFIDF": inverted.TFIDF,
	"TFIDF.DOCNORM": inverted.TFIDFByLength, "DISMAX": inverted.DisMax, "DOCSCORE": inverted.DocumentScore, "HAMMING": inverted.Unscored,
}

// readOption takes one option, or fails.
func (q *request) readOption(a *schema.Args) {
	switch o := &q.options; {
	case a.Is("DIALECT"):
		o.Dialect = a.Int(1, dialectMax)
	case a.Is("PARAMS"):
		q.readParams(a)
	case a.Is("TIMEOUT"):
		q.setTimeout(time.Duration(a.Int(0, math.MaxInt32)) * time.Millisecond)
	case a.Is("VERBATIM"):
		o.Verbatim = true
	case a.Is("NOSTOPWORDS"):
		o.KeepsStopWords = true
	case a.Is("LANGUAGE"):
		o.Language = a.Language()
	case a.Is("SLOP"):
		o.Slop = a.Int(query.AnySlop, math.MaxInt32)
	case a.Is("INORDER"):
		o.InOrder = true
	case a.Is("INFIELDS"):
		o.Fields = []int{}
		for _, name := range a.Counted() {
			if field := q.index.Field(name); field >= 0 && len(o.Fields) < schema.FieldsMax {
				o.Fields = append(o.Fields, field)
			}
		}
	case a.Is("SCORER"):
		name, known := strings.ToUpper(a.Text()), false
		if q.scorer, known = scorers[name]; !known {
			a.Fail(schema.Errorf("No such scorer %.64s", name))
		}
		q.scorerName = name
	case a.Is("PAYLOAD"):
		q.payload = a.Text()
	case a.Is("WITHCOUNT"), a.Is("WITHOUTCOUNT"): // counts are always exact
	case a.Is("FORMAT"):
		if !a.Is("STRING") {
			a.Fail(schema.Unsupported("another FORMAT than STRING"))
		}
	case a.Is("EXPANDER"):
		q.readExpander(a)
	case a.Peek(0, "EXPLAINSCORE"):
		a.Fail(schema.Unsupported(strings.ToUpper(a.Text())))
	default:
		a.Fail(schema.Errorf("Unknown argument `%.64s`", a.Text()))
	}
}

func (q *request) readParams(a *schema.Args) {
	pairs := a.Counted()
	if len(pairs)%2 != 0 {
		a.Fail(schema.Errorf("Parameters must be specified in PARAM VALUE pairs"))
	} else if q.options.Params != nil {
		a.Fail(schema.Errorf("Multiple PARAMS are not allowed. Parameters can be defined only once"))
	}
	q.options.Params = make(map[string]string, len(pairs)/2)
	for i := 0; i+1 < len(pairs); i += 2 {
		if _, isKnown := q.options.Params[pairs[i]]; isKnown {
			a.Fail(schema.Errorf("Duplicate parameter `%.64s`", pairs[i]))
		}
		q.options.Params[pairs[i]] = pairs[i+1]
	}
}

// parse ends the reading of the arguments.
func (q *request) parse(a *schema.Args) {
	q.check(a.Err)
	var err error
	q.query, err = query.Parse(q.index.Index, q.text, q.options)
	q.check(err)
	q.groups = append(q.groups, q.query.Groups...)
}

func (q *request) scoreOf(d *inverted.Match) float64 {
	switch q.scorerName {
	case "BM25STD.TANH":
		return math.Tanh(d.Score / 4)
	case "HAMMING":
		q.work += len(d.Payload()) / 8
		return hammingScore(d.Payload(), q.payload)
	}
	return d.Score
}

// hammingScore is 1 for equal payloads, and falls with each bit in which they differ. It is 0 unless they have one length.
func hammingScore(a []byte, b string) float64 {
	if len(a) == 0 || len(a) != len(b) {
		return 0
	}
	differing := 0
	for i := range a {
		differing += bits.OnesCount8(a[i] ^ b[i])
	}
	return 1 / float64(1+differing)
}

// A column is a value that a query wants of each document.
type column struct {
	// clause is set for a distance. field is that of the index, if the index has the value, and otherwise -1.
	clause         *query.VectorClause
	field          int
	isKey, isScore bool
	source         source
}

// newColumn takes the name of a distance or of a field of the index, or an identifier. With mayBeNormalized, a sortable text may
// be in lower case.
func (q *request) newColumn(name string, mayBeNormalized bool) (c column) {
	c.field = -1
	for _, v := range q.query.Vectors {
		if v.Name == name && name != "" {
			c.clause = v
			return c
		}
	}
	field := q.index.Field(name)
	if c.isKey = name == aggregate.KeyProperty && field < 0; c.isKey {
		return c
	}
	if field >= 0 && mayBeNormalized && q.index.KeepsValue(field) {
		q.needField(field)
		c.field = field
		return c
	}
	var err error
	c.source, err = namedSource(q.index.Index, name)
	q.check(err)
	return c
}

// needsValue reports whether the column has to be read from the key's value.
func (c *column) needsValue() bool { return c.clause == nil && c.field < 0 && !c.isKey && !c.isScore }

// valueOf reads a column of a match, whose value is open if the column needs it.
func (q *request) valueOf(f *finder, d *inverted.Match, c *column, asArray bool) (v aggregate.Value) {
	switch {
	case c.isKey:
		return aggregate.StringOf(string(d.Key()))
	case c.isScore:
		return aggregate.NumberOf(q.scoreOf(d))
	case c.clause != nil:
		if distance := f.distanceOf(d, c.clause); distance == distance {
			return distanceValue(distance, q.index.Fields[c.clause.Field].Element)
		}
	case c.field < 0:
		v, err := f.reader.value(&c.source, asArray, q.bytesLeft())
		q.check(err)
		q.work += 10 + len(v.Text)/16
		return v
	case q.index.Fields[c.field].Type == schema.Numeric:
		if n, exists := d.Number(c.field); exists {
			return aggregate.NumberOf(n)
		}
	case d.SortKey(c.field) != nil:
		return aggregate.StringOf(string(d.SortKey(c.field)))
	}
	return v
}

// distanceValue has the twelve digits that Redis shows, of a float32 unless the vectors are more exact.
func distanceValue(distance float64, element knn.Element) aggregate.Value {
	if element != knn.Float64 {
		distance = float64(float32(distance))
	}
	return aggregate.NumberOf(distance)
}

// appendAll appends the whole open value: the fields of a hash that are not shown otherwise, or the text of a JSON document.
func (q *request) appendAll(f *finder, to []aggregate.Property, root *column, isShown func(name string) bool) []aggregate.Property {
	if q.index.OnJSON {
		if !isShown("$") {
			to = append(to, aggregate.Property{Name: "$", Value: q.valueOf(f, nil, root, q.options.Dialect >= arrayDialect)})
		}
		return to
	}
	left := q.bytesLeft()
	f.reader.eachField(func(name, content []byte) bool {
		if left -= len(name) + len(content) + propertyBytes; left >= 0 && !isShown(string(name)) && string(name) != q.index.PayloadField {
			to = append(to, aggregate.Property{Name: string(name), Value: aggregate.StringOf(string(content))})
		}
		q.work += 10 + len(content)/64
		return left >= 0
	})
	if left < 0 {
		q.fail(errQueryMemory)
	}
	return to
}

// propertyBytes is about the size of an aggregate.Property itself.
const propertyBytes = 80

// formatScore has the digits that tell a float64 from all others.
func formatScore(score float64) string { return strconv.FormatFloat(score, 'g', -1, 64) }
