package autoindex

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"hyperkv/resp"
)

// The kinds of fields.
const text, tag, numeric, geo, vector = "TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"

type field struct {
	identifier, name, kind string
	separator              string // of tags, unless it is the default
	dimensions             int
	column                 *column
}

// An Index is the definition that fits a Profile. Immutable.
type Index struct {
	Name   string
	onJSON bool
	prefix string
	fields []field
}

func (x *Index) keyType() string {
	if x.onJSON {
		return "JSON"
	}
	return "HASH"
}

// Args returns the arguments of FT.CREATE behind the name.
func (x *Index) Args() []string {
	args := []string{"ON", x.keyType(), "PREFIX", "1", x.prefix, "SCHEMA"}
	for _, f := range x.fields {
		args = append(args, f.identifier)
		// Without AS, such a word would be read as an option of the field before.
		if f.name != f.identifier || isOneOf(f.name, "as weight nostem phonetic separator casesensitive withsuffixtrie indexempty indexmissing sortable unf noindex") {
			args = append(args, "AS", f.name)
		}
		if args = append(args, f.kind); f.separator != "" {
			args = append(args, "SEPARATOR", f.separator)
		} else if f.kind == vector {
			args = append(args, "HNSW", "6", "TYPE", "FLOAT32", "DIM", strconv.Itoa(f.dimensions), "DISTANCE_METRIC", "COSINE")
		}
	}
	return args
}

// Create returns the line that makes the index in hyperkv cli.
func (x *Index) Create() string { return line(append([]string{"FT.CREATE", x.Name}, x.Args()...)) }

// Example returns the line of a query that finds a record.
func (x *Index) Example() string {
	const returnedMax = 5
	words := []string{"FT.SEARCH", x.Name, x.exampleQuery()}
	var short []string
	for _, f := range x.fields {
		if f.kind != vector && f.column.longest <= tagBytesMax {
			short = append(short, f.name)
		}
	}
	if len(short) < len(x.fields) { // long texts and vectors would fill the screen
		short = slices.DeleteFunc(short, func(name string) bool { return strings.EqualFold(name, "AS") })
		short = short[:min(len(short), returnedMax)]
		words = append(append(words, "RETURN", strconv.Itoa(len(short))), short...)
	}
	return line(words)
}

func (x *Index) exampleQuery() string {
	for _, kind := range []string{text, tag, numeric} {
		for _, f := range x.fields {
			switch c := f.column; {
			case f.kind != kind:
			case kind == text && c.word != "":
				return "@" + f.name + ":" + c.word
			case kind == tag && c.tag != "":
				return "@" + f.name + ":{" + c.tag + "}"
			case kind == numeric:
				return fmt.Sprintf("@%s:[%s %s]", f.name, strconv.FormatFloat(c.least, 'f', -1, 64), strconv.FormatFloat(c.greatest, 'f', -1, 64))
			}
		}
	}
	return "*"
}

// line quotes words for the prompt of hyperkv cli. A shell reads the line alike, unless a word needs an escape.
func line(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		switch {
		case word != "" && !strings.ContainsFunc(word, func(r rune) bool {
			return !unicode.In(r, unicode.Letter, unicode.Digit) && !strings.ContainsRune("_-.:@/", r)
		}):
			quoted[i] = word
		case !strings.ContainsFunc(word, func(r rune) bool { return r == '\'' || r == '\\' || unicode.IsControl(r) }):
			quoted[i] = "'" + word + "'"
		default:
			quoted[i] = escaped(word)
		}
	}
	return strings.Join(quoted, " ")
}

func escaped(word string) string {
	quoted := []byte{'"'}
	for _, c := range []byte(word) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		} else {
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + `"`
}

// Difference says how an existing index differs, given its FT.INFO in RESP2. It is empty if the index covers the same keys with the
// same fields. Options such as weights do not count, since they keep no document out.
func (x *Index) Difference(info resp.Value) string {
	definition := property(info, "index_definition")
	prefixes := property(definition, "prefixes").Elems
	switch {
	case property(definition, "key_type").Text() != x.keyType():
		return "it is not ON " + x.keyType()
	case len(prefixes) != 1 || prefixes[0].Text() != x.prefix:
		return fmt.Sprintf("its prefix is not %q", x.prefix)
	case property(definition, "filter").Text() != "":
		return "it has a FILTER"
	}
	existing := property(info, "attributes").Elems
	for _, f := range x.fields {
		at := slices.IndexFunc(existing, func(a resp.Value) bool {
			return property(a, "identifier").Text() == f.identifier && property(a, "attribute").Text() == f.name
		})
		if at < 0 {
			return fmt.Sprintf("it has no field %s", f.name)
		} else if kind := property(existing[at], "type").Text(); kind != f.kind {
			return fmt.Sprintf("its field %s is %s and not %s", f.name, kind, f.kind)
		} else if dimensions := property(existing[at], "dim").Int; dimensions != int64(f.dimensions) {
			return fmt.Sprintf("its field %s has %d dimensions and not %d", f.name, dimensions, f.dimensions)
		}
	}
	if len(existing) > len(x.fields) {
		return "it has further fields"
	}
	return ""
}

// property returns the value behind a name in an array of pairs, or the zero value.
func property(pairs resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(pairs.Elems); i += 2 {
		if pairs.Elems[i].Text() == name {
			return pairs.Elems[i+1]
		}
	}
	return resp.Value{}
}
