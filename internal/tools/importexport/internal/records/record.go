package records

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

const (
	// recordBytesMax bounds a row, an object or a file of a folder, and columnsMax the cells of a row. More is an error.
	recordBytesMax = 64 << 20
	columnsMax     = 1 << 16
)

// A Place is where a record begins. Line is 0 for a whole file.
type Place struct {
	File string
	Line int
}

func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return p.File + ":" + strconv.Itoa(p.Line)
}

// Errorf returns an error that begins with the place.
func (p Place) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", p, fmt.Errorf(format, args...))
}

// A Field is a name and its text.
type Field struct{ Name, Value string }

// A Record is a row, a JSON object or a file. It is valid until the next record is read.
type Record struct {
	Place
	// A record has either the cells that are not empty, with the names of all columns, or a valid JSON object.
	cells   []Field
	columns []string
	object  JSON
	// path is that of a file inside its folder.
	path string
}

// Fields returns the record as the fields of a hash. Empty cells and nulls are left out; an array or object is its JSON text.
func (r *Record) Fields() []Field {
	if r.object == nil {
		return r.cells
	}
	var fields []Field
	for name, value := range r.object.Items() {
		if text := value.Text(); value.Kind() != Null && text != "" {
			fields = append(fields, Field{name, text})
		}
	}
	return fields
}

// Document returns the record as a JSON object. Cells become strings.
func (r *Record) Document() JSON {
	if r.object != nil {
		return r.object
	}
	object := []byte{'{'}
	for _, cell := range r.cells {
		name, _ := json.Marshal(cell.Name) // a string cannot fail
		value, _ := json.Marshal(cell.Value)
		object = fmt.Appendf(object, "%s:%s,", name, value)
	}
	return append(bytes.TrimSuffix(object, []byte(",")), '}')
}

// names returns the names of the columns, or of the object's members.
func (r *Record) names() (names []string) {
	if r.object == nil {
		return r.columns
	}
	for name := range r.object.Items() {
		names = append(names, name)
	}
	return names
}
