package search

import (
	"strings"

	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/schema"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A source says where a value stands in a document. A path keeps state, so a source has one owner: a part or a query.
type source struct {
	// field is that of a hash, and path is nil for a name that no JSON document has.
	field []byte
	path  *jsonpath.Path
	// isNumeric reports whether the text of a hash's field is read as a number.
	isNumeric bool
}

func newSource(definition *schema.Index, identifier string) (s source, err error) {
	s.field = []byte(identifier)
	if definition.OnJSON {
		if len(identifier) > 1 && identifier[0] == '$' && identifier[1] != '.' && identifier[1] != '[' { // search, unlike JSON.GET, reads $a as $.a
			s.field = []byte("$." + identifier[1:])
		}
		if s.path = new(jsonpath.Path); s.path.Parse(s.field) != nil {
			return source{}, schema.Errorf("Invalid JSONPath '%.128s'", identifier)
		}
	}
	return s, nil
}

// namedSource is newSource for a name in a query or a filter, which may also be that of a field of the index.
func namedSource(definition *schema.Index, name string) (source, error) {
	if field := definition.Field(name); field >= 0 {
		s, err := newSource(definition, definition.Fields[field].Identifier)
		s.isNumeric = definition.Fields[field].Type == schema.Numeric
		return s, err
	}
	if definition.OnJSON && !strings.HasPrefix(name, "$") {
		return source{}, nil
	}
	return newSource(definition, name)
}

// sources are all that an index reads of a document.
type sources struct {
	fields, filter           []source
	language, score, payload *source
}

func newSources(definition *schema.Index, filter *aggregate.Condition) (all sources, err error) {
	must := func(s source, failure error) *source {
		if err == nil {
			err = failure
		}
		return &s
	}
	optional := func(identifier string) *source {
		if identifier == "" {
			return nil
		}
		return must(newSource(definition, identifier))
	}
	for _, f := range definition.Fields {
		all.fields = append(all.fields, *must(newSource(definition, f.Identifier)))
	}
	for i := 0; filter != nil && i < len(filter.Properties); i++ {
		all.filter = append(all.filter, *must(namedSource(definition, filter.Properties[i])))
	}
	all.language, all.score, all.payload = optional(definition.LanguageField), optional(definition.ScoreField), optional(definition.PayloadField)
	return all, err
}

// isDocument reports whether an entry is of the type that an index is on.
func (x *index) isDocument(e keyspace.Entry) bool {
	return e.Exists() && (x.OnJSON && e.Type() == object.JSON || !x.OnJSON && e.Type() == object.Hash)
}
