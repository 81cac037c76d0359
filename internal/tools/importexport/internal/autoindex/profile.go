package autoindex

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"hyperkv/internal/tools/importexport/internal/records"
)

// What lies beyond these bounds stays out of the index, with a note. Together they keep a definition within the server's limits.
const (
	columnsMax         = 500
	identifierBytesMax = 200
	// documentBytesMax is the server's bound on the indexed values of a document, less a margin.
	documentBytesMax = 31 << 20
)

// A Profile collects what the columns of records have in common. It belongs to one goroutine.
type Profile struct {
	onJSON       bool
	columns      []*column
	byIdentifier map[string]*column
	isTruncated  bool
}

// NewProfile returns the profile of records that become JSON documents, or else hashes.
func NewProfile(onJSON bool) *Profile {
	return &Profile{onJSON: onJSON, byIdentifier: map[string]*column{}}
}

// Add takes a record.
func (p *Profile) Add(r *records.Record) {
	if p.onJSON {
		p.addMembers("$", "", r.Document(), r.Place)
		return
	}
	for _, f := range r.Fields() {
		if c := p.column(f.Name, f.Name); c != nil {
			c.addCell(f.Value, r.Place)
		}
	}
}

// plainMember matches the names that a JSON path takes behind a dot.
var plainMember = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func (p *Profile) addMembers(path, label string, object records.JSON, at records.Place) {
	for name, value := range object.Items() {
		identifier := path + "." + name
		if !plainMember.MatchString(name) {
			quoted, _ := json.Marshal(name) // a string cannot fail
			identifier = path + "[" + string(quoted) + "]"
		}
		if c := p.column(identifier, label+name); c != nil {
			if c.addValue(value, at); value.Kind() == records.Object {
				p.addMembers(identifier, label+name+".", value, at)
			}
		}
	}
}

// column returns nil beyond the bounds.
func (p *Profile) column(identifier, label string) *column {
	c := p.byIdentifier[identifier]
	if c == nil && (len(p.columns) == columnsMax || len(identifier) > identifierBytesMax) {
		p.isTruncated = true
	} else if c == nil {
		c = &column{identifier: strings.Clone(identifier), label: strings.Clone(label), distinct: map[string]bool{}}
		p.columns, p.byIdentifier[c.identifier] = append(p.columns, c), c
	}
	return c
}

// Index returns the index for the keys with a prefix. note is told what the user would not expect.
func (p *Profile) Index(name, prefix string, note func(format string, args ...any)) (*Index, error) {
	x := &Index{Name: name, onJSON: p.onJSON, prefix: prefix}
	room := documentBytesMax
	for _, c := range p.columns {
		f, remark := c.field(p.onJSON)
		if f.kind != "" && c.bytesMax > room {
			f.kind, remark = "", "is not indexed: with its longest value, a document could exceed the 32 MiB that an index takes"
		}
		if remark != "" {
			note("%q %s", c.label, remark)
		}
		if f.kind != "" {
			x.fields, room = append(x.fields, f), room-c.bytesMax
		}
	}
	if p.isTruncated {
		note("some columns are not indexed: the index takes the first %d whose names have at most %d bytes", columnsMax, identifierBytesMax)
	}
	if len(x.fields) == 0 {
		return nil, errors.New("no column can be indexed: leave out --index")
	}
	nameFields(x.fields)
	return x, nil
}

// nameFields replaces the labels of fields by names that differ, and that a query takes without escapes. A label that is such a
// name already stays.
func nameFields(fields []field) {
	taken := map[string]bool{}
	var renamed []int
	for i, f := range fields {
		if queryName(f.name) != f.name || taken[f.name] {
			renamed = append(renamed, i)
		} else {
			taken[f.name] = true
		}
	}
	for _, i := range renamed {
		base := queryName(fields[i].name)
		name := base
		for n := 2; taken[name]; n++ {
			name = base + "_" + strconv.Itoa(n)
		}
		fields[i].name, taken[name] = name, true
	}
}

func queryName(label string) string {
	words := strings.FieldsFunc(label, func(r rune) bool { return r != '_' && !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) })
	name := strings.Join(words, "_")
	if strings.HasPrefix(name, "__") { // as the server's own properties are named
		name = strings.TrimLeft(name, "_")
	}
	if name != "" && name[0] >= '0' && name[0] <= '9' {
		name = "_" + name
	}
	return cmp.Or(name, "field")
}

func isOneOf(word, words string) bool {
	return slices.Contains(strings.Fields(words), strings.ToLower(word))
}
