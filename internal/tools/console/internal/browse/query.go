package browse

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/resp"
)

const (
	// matchesMax is the page of a query, and matchFieldsMax bounds the fields that are shown of one match.
	matchesMax     = 20
	matchFieldsMax = 12
)

// A QueryRequest asks for one page of the documents that match a query.
type QueryRequest struct {
	Database int
	Index    []byte
	// OnJSON is that of the Index, and decides only how values are shown.
	OnJSON bool
	// Query is empty for all documents.
	Query string
	// Parameters are names and values, quoted as on the command line. See vectors.go for the forms of a vector.
	Parameters string
	// Steps are those of FT.AGGREGATE, quoted likewise. Only Aggregate reads them, and it reads no SortBy or Page.
	Steps string
	// Dialect is 1 or 2. Later dialects read queries as 2 does.
	Dialect int
	// SortBy is nil for the order of the scores or distances.
	SortBy     *[]byte
	Descending bool
	// Page counts from 0.
	Page uint32
}

// Matches are one page of the documents that match a query.
type Matches struct {
	// Total counts the matches of all pages, and Offset those of the pages before.
	Total   int64   `json:"total"`
	Offset  int64   `json:"offset"`
	Matches []Match `json:"matches"`
	// Problem says why the matches have no fields, or no marks.
	Problem string `json:"problem,omitempty"`
}

// A Match is a key and the beginning of its value.
type Match struct {
	Key Cell `json:"key"`
	// Fields are names and values: the distances of a vector query, and then a hash's fields or a JSON object's members.
	Fields [][2]Cell `json:"fields"`
	// FieldCount includes the fields that are not listed.
	FieldCount int `json:"fieldCount"`
	// Indexed are the values of the index's fields, in the order of the schema.
	Indexed []Excerpt `json:"indexed"`
}

// Query runs FT.SEARCH. The error of a wrong query is the server's.
func Query(c *Client, q QueryRequest) (*Matches, error) {
	page := &Matches{Offset: int64(q.Page) * matchesMax, Matches: []Match{}}
	p, err := c.prepareQuery(&q)
	if err != nil {
		return nil, err
	}
	args := p.command("FT.SEARCH", "LIMIT", itoa(page.Offset), itoa(matchesMax))
	if q.SortBy != nil {
		if args = append(args, "SORTBY", string(*q.SortBy)); q.Descending {
			args = append(args, "DESC")
		}
	}
	v, err := c.search(args...)
	step := 2
	if errors.Is(err, errLongReply) || err != nil && strings.HasPrefix(err.Error(), "OOM") {
		page.Problem, step = "Only the keys and the indexed fields that fit are shown: "+err.Error(), 1
		v, err = c.search(append(args, "NOCONTENT")...)
	}
	if err != nil {
		return nil, err
	}
	page.Total = at(v, 0).Int
	var keys []string
	for i := 1; i < len(v.Elems); i += step {
		keys = append(keys, v.Elems[i].Text())
		m := Match{Key: cut(v.Elems[i].Str, nameBytesMax), Fields: [][2]Cell{}, Indexed: []Excerpt{}}
		if step == 2 {
			m.addFields(&q, at(v, i+1).Elems)
		}
		page.Matches = append(page.Matches, m)
	}
	if err := c.addExcerpts(p, keys, page.Matches); err != nil && page.Problem == "" {
		page.Problem = "Matching words are not marked: " + err.Error()
	}
	return page, nil
}

// A preparedQuery is what FT.SEARCH and FT.AGGREGATE have in common.
type preparedQuery struct {
	index, text string
	dialect     int
	parameters  []string
	schema      indexSchema
}

func (c *Client) prepareQuery(q *QueryRequest) (*preparedQuery, error) {
	if q.Dialect != 1 && q.Dialect != 2 {
		return nil, fmt.Errorf("%w: the dialect is 1 or 2", ErrRequest)
	}
	if err := c.use(q.Database); err != nil {
		return nil, err
	}
	p := &preparedQuery{index: string(q.Index), text: q.Query, dialect: q.Dialect} // not trimmed, because it may end in an escaped space
	if strings.TrimSpace(p.text) == "" {
		p.text = "*"
	}
	if c.Allows("FT.INFO", p.index) {
		var err error
		p.schema, err = c.schemaOf(p.index)
		if _, refused := errors.AsType[resp.Error](err); err != nil && !refused { // after a refusal, the query has its own error
			return nil, err
		}
	}
	return p, p.readParameters(q.Parameters)
}

func (p *preparedQuery) command(name string, options ...string) []string {
	args := []string{name, p.index, p.text, "DIALECT", strconv.Itoa(p.dialect)}
	if len(p.parameters) > 0 {
		args = append(append(args, "PARAMS", strconv.Itoa(len(p.parameters))), p.parameters...)
	}
	return append(args, options...)
}

func (m *Match) addFields(q *QueryRequest, pairs []resp.Value) {
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		switch name, value := pairs[0].Str, pairs[1].Str; {
		case q.OnJSON && string(name) == "$" && bytes.HasPrefix(value, []byte("{")):
			m.addMembers(value)
		case q.OnJSON && q.SortBy != nil && bytes.Equal(name, *q.SortBy): // the document has the value too
		default:
			m.add(name, value)
		}
	}
}

// addMembers copies the text of each value, so that numbers keep their digits.
func (m *Match) addMembers(object []byte) {
	d := json.NewDecoder(bytes.NewReader(object))
	_, _ = d.Token() // the brace
	for d.More() {
		var value json.RawMessage
		token, _ := d.Token()
		name, isName := token.(string)
		if !isName || d.Decode(&value) != nil {
			return
		}
		m.add([]byte(name), value)
	}
}

func (m *Match) add(name, value []byte) {
	if m.FieldCount++; m.FieldCount <= matchFieldsMax {
		m.Fields = append(m.Fields, [2]Cell{cut(name, previewBytes), cut(value, previewBytes)})
	}
}
