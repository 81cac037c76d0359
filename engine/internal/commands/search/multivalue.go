package search

import (
	"encoding/json"
	"strings"

	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/internal/search/aggregate"
)

// From arrayDialect on, a reply shows all values of a JSON path as one array. As in Redis, the steps of a pipeline still compute
// and sort with the first of those values. Groups and distinct values go by the whole array, so that each is shown as it is.

// hasArrays reports whether the values that the request reads are such arrays.
func (q *request) hasArrays() bool { return q.index.OnJSON && q.options.Dialect >= arrayDialect }

// withFirstValue takes a value as the request has read it, and returns the value for a pipeline.
func (q *request) withFirstValue(v aggregate.Value) aggregate.Value {
	if q.hasArrays() {
		v, _ = firstValueOf(v)
	}
	return v
}

// loadedFromArray is withFirstValue for FT.AGGREGATE. A step that names a field which LOAD has not named gets a single value bare, as
// in earlier dialects and in 0.5.0: that of a sortable field as the index has it.
func (q *request) loadedFromArray(f *finder, d *inverted.Match, load aggregate.Load, from *column, array aggregate.Value) aggregate.Value {
	first, isOnly := firstValueOf(array)
	if q.work += 50 + len(first.Text)/4; !isOnly || !load.IsImplicit {
		return first
	}
	if field := q.index.Field(load.Identifier); field >= 0 && q.index.Fields[field].Sortable && q.index.KeepsValue(field) {
		from = &column{field: field}
	}
	return q.valueOf(f, d, from, false)
}

// firstValueOf returns the first value of an array, or of the array that it begins with, to be shown as the whole array. An object
// stays as it is. isOnly reports whether the path has selected nothing but that value.
func firstValueOf(array aggregate.Value) (first aggregate.Value, isOnly bool) {
	text, isNested := array.Text, strings.HasPrefix(array.Text, "[[")
	tokens := json.NewDecoder(strings.NewReader(text))
	token, err := tokens.Token()
	for depth := 0; token == json.Delim('[') && depth < 2; depth++ {
		token, err = tokens.Token()
	}
	switch token := token.(type) {
	case string:
		first = aggregate.StringOf(token)
	case float64:
		first = aggregate.NumberOf(token)
	case bool:
		if first = aggregate.NumberOf(0); token {
			first.Number = 1
		}
	case nil:
		first.Kind = aggregate.Null
	}
	if err != nil || first.Kind == aggregate.Missing {
		return array, false
	}
	first.Shown = &text
	return first, !isNested && !tokens.More()
}
