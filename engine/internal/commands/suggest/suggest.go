package suggest

import (
	"cmp"
	"fmt"
	"math"
	"unicode/utf8"

	"hyperkv/engine"
	"hyperkv/internal/search/trierdb"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// Family is the table of the commands on suggestions. Since names the version of Redis' search module.
// As in Redis, they cause no keyspace events. No dictionary is left behind empty.
var Family = engine.Family{Name: "search", Module: "search", Commands: []engine.Command{{
	Name: "FT.SUGADD", Arity: -4, Run: add, Flags: engine.Write | engine.DenyOOM, Keys: engine.OneKey("RW update"),
	Summary: "Adds a suggestion to a dictionary, or changes its score or payload.",
	Since:   "1.0.0", Complexity: "O(log N) with the number of suggestions", Syntax: "key string score:double [INCR] [PAYLOAD payload]",
}, {
	Name: "FT.SUGGET", Arity: -3, Run: get, Flags: engine.Read | engine.Long, Quick: getIsQuick, Keys: engine.OneKey("RO access"),
	Summary: "Returns the best suggestions that begin with a prefix.",
	Since:   "1.0.0", Complexity: "O(log N + M) with the number of suggestions and of matches, most of which are skipped in blocks",
	Syntax: "key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max:integer] [TRIM]",
}, {
	Name: "FT.SUGDEL", Arity: 3, Run: del, Flags: engine.Write, Keys: engine.OneKey("RW delete"),
	Summary: "Removes a suggestion, and the key if that was the last one.",
	Since:   "1.0.0", Complexity: "O(log N) with the number of suggestions", Syntax: "key string",
}, {
	Name: "FT.SUGLEN", Arity: 2, Run: length, Flags: engine.Read, Keys: engine.OneKey("RO"),
	Summary: "Returns the number of suggestions in a dictionary.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "key",
}}}

// Redis' limits of a request.
const (
	addArgsMax, getArgsMax         = 7, 10
	prefixBytesMax, prefixRunesMax = 200, 100
	resultsDefault                 = 5
	// TRIM drops the results that are this many times less relevant than the first.
	trimFactor = 10
)

const (
	errScore          resp.Error = "ERR invalid score"
	errNoPayload      resp.Error = "Invalid payload: Expected an argument, but none provided"
	errLongPayload    resp.Error = "Payload too large"
	errPrefixBytes    resp.Error = "Invalid query length"
	errPrefixRunes    resp.Error = "Invalid query"
	errNoMax          resp.Error = "MAX: Expected an argument, but none provided"
	errMaxNoNumber    resp.Error = "MAX: Could not convert argument to expected type"
	errMaxOutOfBounds resp.Error = "MAX: Value is outside acceptable bounds"
)

// FT.SUGADD key string score [INCR] [PAYLOAD payload]
//
// As in Redis, a text that is empty or too long is passed over.
func add(c *shard.Call) error {
	if len(c.Args) > addArgsMax {
		return resp.WrongArity("ft.sugadd")
	}
	s, increments := trierdb.Suggestion{Text: trierdb.Cut(c.Args[2])}, false
	for rest := c.Args[4:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case resp.WordIs(rest[0], "INCR"):
			increments = true
		case !resp.WordIs(rest[0], "PAYLOAD"):
			return resp.Error(fmt.Sprintf("Unknown argument `%.128s`", rest[0]))
		case len(rest) == 1:
			return errNoPayload
		default:
			s.Payload, rest = rest[1], rest[1:]
		}
	}
	v, err := c.DB.OpenForWrite(c.Key(), object.Suggestions)
	score, isNumber := resp.ParseFloat(c.Args[3])
	switch s.Score = trierdb.Score(score); {
	case err != nil:
		return err
	case !isNumber:
		return errScore
	case len(s.Payload) > trierdb.PayloadBytesMax:
		return errLongPayload
	case !trierdb.Fits(s.Text):
		return replyLength(c, v)
	}
	if increments {
		if s.Score, err = incremented(c, v, s); err != nil {
			return err
		}
	}
	if v == nil {
		v = c.DB.Create(c.Key(), object.Suggestions, object.Raw, EmptyRoot, 0)
	}
	d := Open(v)
	defer d.Close()
	d.Set(s)
	return c.Reply.Int(int64(d.Len()))
}

// incremented returns the score after INCR. An increment that changes nothing is a plain write to other sites. So the score
// outlives a concurrent removal whenever the command's payload does.
func incremented(c *shard.Call, v *shard.Collection, by trierdb.Suggestion) (float32, error) {
	var old trierdb.Suggestion
	if v != nil {
		d := Open(v)
		old, _ = d.Get(by.Text)
		d.Close()
	}
	sum := old.Score + by.Score
	if math.IsNaN(float64(sum)) {
		return 0, resp.ErrScoreNaN
	}
	if sum != old.Score {
		c.Increments(c.Key())
	}
	return sum, nil
}

// A query is the arguments of FT.SUGGET.
type query struct {
	prefix                                 []byte
	max                                    int
	fuzzy, trims, withScores, withPayloads bool
}

func parseQuery(args [][]byte) (q query, err error) {
	if len(args) > getArgsMax {
		return q, resp.WrongArity("ft.sugget")
	}
	if len(args[2]) > prefixBytesMax {
		return q, errPrefixBytes
	}
	q.prefix, q.max = trierdb.Cut(args[2]), resultsDefault
	for rest := args[3:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch word := rest[0]; {
		case resp.WordIs(word, "FUZZY"):
			q.fuzzy = true
		case resp.WordIs(word, "WITHSCORES"):
			q.withScores = true
		case resp.WordIs(word, "WITHPAYLOADS"):
			q.withPayloads = true
		case resp.WordIs(word, "TRIM"):
			q.trims = true
		case resp.WordIs(word, "OPTIMIZE"): // which does nothing in Redis either
		case !resp.WordIs(word, "MAX"):
			err = resp.Error(fmt.Sprintf("Unrecognized argument: %.128s", word))
		case len(rest) == 1:
			err = errNoMax
		default:
			rest = rest[1:]
			q.max, err = parseMax(rest[0])
		}
	}
	return q, err
}

// parseMax drops a fraction, as Redis does.
func parseMax(text []byte) (int, error) {
	switch f, ok := resp.ParseFloat(text); {
	case !ok:
		return 0, errMaxNoNumber
	case f < 1 || f >= math.MaxUint32+1:
		return 0, errMaxOutOfBounds
	default:
		return int(min(f, math.MaxInt32)), nil
	}
}

// FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max] [TRIM]
func get(c *shard.Call) error {
	q, err := parseQuery(c.Args)
	if err != nil {
		return err
	}
	v, err := c.DB.Open(c.Key(), object.Suggestions)
	switch {
	case v == nil:
		return cmp.Or(err, c.Reply.Array(0))
	case utf8.RuneCount(q.prefix) > prefixRunesMax:
		return errPrefixRunes
	}
	d := Open(v)
	defer d.Close()
	results := d.complete(&q)
	for q.trims && len(results) > 1 && results[0].relevance > 0 && float64(results[len(results)-1].relevance) < float64(results[0].relevance)/trimFactor {
		results = results[:len(results)-1]
	}
	elements := len(results)
	if q.withScores {
		elements += len(results)
	}
	if q.withPayloads {
		elements += len(results)
	}
	c.Reply.Array(elements)
	for _, result := range results {
		s := suggestionOf(d.items.At(result.from))
		if c.Reply.Bulk(s.Text); q.withScores {
			c.Reply.Double(float64(result.relevance))
		}
		if q.withPayloads && len(s.Payload) > 0 {
			c.Reply.Bulk(s.Payload)
		} else if q.withPayloads {
			c.Reply.Null()
		}
	}
	return nil
}

// What FT.SUGGET may do on an event loop. Any query may run on a small dictionary.
const (
	quickItemsMax   = 1 << 10
	quickMatchesMax = 1 << 18
	quickResultsMax = 50
)

func getIsQuick(c *shard.Call) bool {
	q, err := parseQuery(c.Args)
	e := c.DB.Shallow().Held(c.Key())
	switch {
	case err != nil || !e.Exists() || e.Type() != object.Suggestions:
		return true
	case e.IsStub():
		return false
	}
	d := Open(c.DB.OpenEntry(c.Key(), e))
	defer d.Close()
	switch {
	case d.Len() <= quickItemsMax:
		return true
	case q.fuzzy || q.max > quickResultsMax:
		return false
	case d.Len() <= quickMatchesMax:
		return true
	}
	matches := d.spanOf(appendFolded(make([]byte, 0, prefixBytesMax), q.prefix), nil, nil)
	return matches.to-matches.from <= quickMatchesMax
}

// FT.SUGDEL key string
func del(c *shard.Call) error {
	v, err := c.DB.OpenForWrite(c.Key(), object.Suggestions)
	text := trierdb.Cut(c.Args[2])
	if v == nil || !trierdb.Fits(text) {
		return cmp.Or(err, c.Reply.Int(0))
	}
	d := Open(v)
	defer d.Close()
	if !d.Remove(text) {
		return c.Reply.Int(0)
	}
	if d.Len() == 0 {
		c.DB.Drop(v)
	}
	return c.Reply.Int(1)
}

// FT.SUGLEN key
func length(c *shard.Call) error {
	v, err := c.DB.Open(c.Key(), object.Suggestions)
	return cmp.Or(err, replyLength(c, v))
}

func replyLength(c *shard.Call, v *shard.Collection) error {
	if v == nil {
		return c.Reply.Int(0)
	}
	return c.Reply.Int(int64(object.Suggestions.Layout().Len(v, nil, 0)))
}
