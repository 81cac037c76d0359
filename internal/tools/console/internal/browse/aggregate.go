package browse

import (
	"fmt"
	"strings"

	"hyperkv/resp"
)

// tableRowsMax and tableColumnsMax bound a Table. The rows of FT.AGGREGATE may have no order, so all are read at once.
const (
	tableRowsMax    = 1000
	tableColumnsMax = 32
)

// A Table has the rows of FT.AGGREGATE, with a column for each property.
type Table struct {
	Columns []Cell `json:"columns"`
	// Rows have nil, or end early, where a property is missing.
	Rows [][]*Cell `json:"rows"`
	// MoreRows and MoreColumns report that the reply had more.
	MoreRows    bool `json:"moreRows"`
	MoreColumns bool `json:"moreColumns"`
}

// Aggregate runs FT.AGGREGATE. Without steps it loads all fields. A hash's vector is written as numbers.
func Aggregate(c *Client, q QueryRequest) (*Table, error) {
	words, ok := resp.SplitArgs([]byte(q.Steps), nil)
	if !ok {
		return nil, fmt.Errorf("%w: the quotes of the steps do not match", ErrRequest)
	}
	var steps []string
	limited := false // a further LIMIT would replace the user's
	for i, word := range words {
		switch name := strings.ToUpper(string(word)); {
		case name == "WITHCURSOR":
			return nil, fmt.Errorf("%w: the table needs no WITHCURSOR", ErrRequest)
		case name == "GROUPBY":
			limited = false
		case name == "LIMIT", name == "MAX" && i > 0 && !strings.EqualFold(steps[i-1], "REDUCE") && !strings.EqualFold(steps[i-1], "AS"):
			limited = true
		}
		steps = append(steps, string(word))
	}
	if steps == nil {
		steps = []string{"LOAD", "*"}
	}
	if !limited {
		steps = append(steps, "LIMIT", "0", itoa(tableRowsMax+1))
	}
	p, err := c.prepareQuery(&q)
	if err != nil {
		return nil, err
	}
	v, err := c.search(p.command("FT.AGGREGATE", steps...)...)
	if err != nil {
		return nil, err
	}
	for _, row := range v.Elems[:min(len(v.Elems), 1+tableRowsMax)] {
		for i := 0; i+1 < len(row.Elems) && !p.schema.onJSON; i += 2 {
			if f, value := p.schema.vectorField(row.Elems[i].Text()), &row.Elems[i+1]; f != nil && len(value.Str) == f.dimensions*f.element.Bytes() {
				value.Str = f.printVector(value.Str, false)
			}
		}
	}
	return TableOf(v), nil
}

// TableOf takes the reply of an FT.AGGREGATE without a cursor, in RESP2.
func TableOf(reply resp.Value) *Table {
	rows := reply.Elems[min(len(reply.Elems), 1):]
	t := &Table{Columns: []Cell{}, Rows: [][]*Cell{}, MoreRows: len(rows) > tableRowsMax}
	columns := map[string]int{}
	for _, row := range rows[:min(len(rows), tableRowsMax)] {
		cells := []*Cell{}
		for pairs := row.Elems; len(pairs) >= 2; pairs = pairs[2:] {
			column, known := columns[string(pairs[0].Str)]
			if !known && len(columns) == tableColumnsMax {
				t.MoreColumns = true
				continue
			} else if !known {
				column, t.Columns = len(columns), append(t.Columns, cut(pairs[0].Str, previewBytes))
				columns[string(pairs[0].Str)] = column
			}
			for len(cells) <= column {
				cells = append(cells, nil)
			}
			if !pairs[1].Null {
				cells[column] = new(cut(appendProperty(nil, pairs[1]), previewBytes))
			}
		}
		t.Rows = append(t.Rows, cells)
	}
	return t
}

// appendProperty writes a list, such as that of TOLIST, in brackets.
func appendProperty(text []byte, v resp.Value) []byte {
	if v.Kind != resp.KindArray {
		return append(text, v.Str...)
	}
	text = append(text, '[')
	for i, element := range v.Elems {
		if i > 0 {
			text = append(text, ", "...)
		}
		text = appendProperty(text, element)
	}
	return append(text, ']')
}
