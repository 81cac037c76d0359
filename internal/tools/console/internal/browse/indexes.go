package browse

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/search/knn"
	"hyperkv/resp"
)

const (
	// indexesMax bounds the indexes that are listed, and prefixesMax the prefixes of one.
	indexesMax  = 200
	prefixesMax = 20
	// searchPatience is above the default of search_timeout, so that the user gets the server's error for a slow query.
	searchPatience = 15 * time.Second
)

// An IndexesRequest asks for the search indexes of a database, and with Name for the Definition of one.
type IndexesRequest struct {
	Database int
	Name     *[]byte
}

// Indexes are the search indexes of a database, sorted by name.
type Indexes struct {
	Indexes []Index `json:"indexes"`
	// Count includes the indexes that are not listed.
	Count int `json:"count"`
	// Definition is nil unless the index of the request is listed without a Problem.
	Definition *Definition `json:"definition"`
}

// An Index is the state of one index, from FT.INFO.
type Index struct {
	Name Cell `json:"name"`
	// Problem says why only the name is known.
	Problem   string `json:"problem,omitempty"`
	OnJSON    bool   `json:"onJSON"`
	Documents int64  `json:"documents"`
	Bytes     int64  `json:"bytes"`
	// Progress is that of the build, from 0 to 1.
	Progress float64 `json:"progress"`
	// Obstacle is the server's reason why indexing has stopped.
	Obstacle string `json:"obstacle,omitempty"`
	Failures int64  `json:"failures"`
}

// A Definition says which keys an index has, and which of their fields.
type Definition struct {
	Prefixes []Cell `json:"prefixes"`
	// PrefixCount includes the prefixes that are not listed.
	PrefixCount int          `json:"prefixCount"`
	Filter      Cell         `json:"filter"`
	Fields      []IndexField `json:"fields"`
	// LastError is why LastErrorKey could not be indexed. Both are nil without failures.
	LastError    *Cell `json:"lastError"`
	LastErrorKey *Cell `json:"lastErrorKey"`
}

// An IndexField is a field of a schema. Queries use its Name, and Identifier is the field of a hash or the path in a document.
type IndexField struct {
	Name       Cell   `json:"name"`
	Identifier Cell   `json:"identifier"`
	Type       string `json:"type"`
	Options    Cell   `json:"options"`
}

// ListIndexes describes the indexes of a database. An index that the user may not query has a Problem.
func ListIndexes(c *Client, q IndexesRequest) (*Indexes, error) {
	if err := c.use(q.Database); err != nil {
		return nil, err
	}
	v, err := c.Local("FT._LIST")
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range v.Elems {
		names = append(names, name.Text())
	}
	slices.Sort(names)
	list := &Indexes{Indexes: []Index{}, Count: len(names)}
	for _, name := range names[:min(len(names), indexesMax)] {
		info, err := c.search("FT.INFO", name)
		if _, refused := errors.AsType[resp.Error](err); err != nil && !refused {
			return nil, err
		}
		index := indexOf(info)
		if index.Name = cut([]byte(name), nameBytesMax); err != nil {
			index.Problem = err.Error()
		} else if q.Name != nil && string(*q.Name) == name {
			list.Definition = definitionOf(info)
		}
		list.Indexes = append(list.Indexes, index)
	}
	return list, nil
}

// search is Local for a command that may wait for an index. Any node of a cluster answers for all shards.
func (c *Client) search(args ...string) (resp.Value, error) {
	conn, err := leader{Client: c}.connect()
	if err != nil {
		return resp.Value{}, err
	}
	conn.SetPatience(searchPatience)
	return c.Local(args...)
}

// An indexSchema is what queries need to know of an index.
type indexSchema struct {
	onJSON bool
	fields []schemaField
}

// A schemaField has an element and dimensions if its kind is VECTOR.
type schemaField struct {
	name, identifier, kind string
	element                knn.Element
	dimensions             int
}

var elements = map[string]knn.Element{"FLOAT32": knn.Float32, "FLOAT64": knn.Float64, "FLOAT16": knn.Float16, "BFLOAT16": knn.BFloat16,
	"INT8": knn.Int8, "UINT8": knn.Uint8}

func (c *Client) schemaOf(index string) (indexSchema, error) {
	info, err := c.search("FT.INFO", index)
	s := indexSchema{onJSON: indexOf(info).OnJSON}
	for _, f := range Field(info, "attributes").Elems {
		s.fields = append(s.fields, schemaField{Field(f, "attribute").Text(), Field(f, "identifier").Text(), Field(f, "type").Text(),
			elements[Field(f, "data_type").Text()], int(Field(f, "dim").Int)})
	}
	return s, err
}

// vectorField returns nil if the index has no vector field of that name.
func (s indexSchema) vectorField(name string) *schemaField {
	if i := slices.IndexFunc(s.fields, func(f schemaField) bool { return f.name == name && f.kind == "VECTOR" }); i >= 0 {
		return &s.fields[i]
	}
	return nil
}

func indexOf(info resp.Value) Index {
	megabytes, _ := strconv.ParseFloat(Field(info, "total_index_memory_sz_mb").Text(), 64)
	progress, _ := strconv.ParseFloat(Field(info, "percent_indexed").Text(), 64)
	index := Index{OnJSON: Field(Field(info, "index_definition"), "key_type").Text() == "JSON", Documents: Field(info, "num_docs").Int,
		Bytes: int64(megabytes * (1 << 20)), Progress: progress, Failures: Field(info, "hash_indexing_failures").Int}
	if status := Field(Field(info, "Index Errors"), "background indexing status").Text(); status != "OK" {
		index.Obstacle = status
	}
	return index
}

func definitionOf(info resp.Value) *Definition {
	keys, failures := Field(info, "index_definition"), Field(info, "Index Errors")
	prefixes := Field(keys, "prefixes").Elems
	d := &Definition{Prefixes: []Cell{}, PrefixCount: len(prefixes), Filter: cut(Field(keys, "filter").Str, previewBytes)}
	for _, prefix := range prefixes[:min(len(prefixes), prefixesMax)] {
		d.Prefixes = append(d.Prefixes, cut(prefix.Str, previewBytes))
	}
	for _, field := range Field(info, "attributes").Elems {
		var options []string
		for _, word := range field.Elems[min(len(field.Elems), 6):] { // behind the pairs of identifier, attribute and type
			if word.Kind == resp.KindInt {
				options = append(options, itoa(word.Int))
			} else if len(word.Str) == 0 { // the separator of tags that are not split
				options = append(options, `""`)
			} else {
				options = append(options, word.Text())
			}
		}
		d.Fields = append(d.Fields, IndexField{cut(Field(field, "attribute").Str, nameBytesMax), cut(Field(field, "identifier").Str, previewBytes),
			Field(field, "type").Text(), cut([]byte(strings.Join(options, " ")), previewBytes)})
	}
	if Field(failures, "indexing failures").Int > 0 {
		d.LastError = new(cut(Field(failures, "last indexing error").Str, previewBytes))
		d.LastErrorKey = new(cut(Field(failures, "last indexing error key").Str, nameBytesMax))
	}
	return d
}

// cut copies the beginning of a name or a value that is shown and never edited.
func cut(data []byte, bytesMax int) Cell {
	return Cell{Data: bytes.Clone(data[:min(len(data), bytesMax)]), Bytes: int64(len(data))}
}
