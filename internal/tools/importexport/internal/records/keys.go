package records

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// RecordNumber is the key column that numbers the records from 1.
const RecordNumber = "#"

// Keys names the records of one reading.
type Keys struct {
	Prefix string
	// Columns are joined by colons. Without any, a file in a folder is named by its path. For other records, the first record
	// decides: its column "id" or "_id" in any case, or else RecordNumber.
	Columns []string
	// Overwrites forbids that default of RecordNumber: the same number may name another record of an earlier import.
	Overwrites bool
	Note       func(format string, args ...any)

	count     int64
	byDefault string
}

// Of returns the key of the next record.
func (k *Keys) Of(r *Record) (string, error) {
	k.count++
	columns := k.Columns
	if len(columns) == 0 && r.path != "" {
		return k.Prefix + r.path, nil
	} else if len(columns) == 0 {
		if err := k.chooseDefault(r); err != nil {
			return "", err
		}
		columns = []string{k.byDefault}
	}
	parts := make([]string, len(columns))
	for i, column := range columns {
		var err error
		if column == RecordNumber && !slices.Contains(r.names(), column) {
			parts[i] = strconv.FormatInt(k.count, 10)
		} else if parts[i], err = r.keyPart(column); err != nil {
			return "", r.Errorf("%w", err)
		}
	}
	return k.Prefix + strings.Join(parts, ":"), nil
}

func (k *Keys) chooseDefault(r *Record) error {
	if k.byDefault != "" {
		return nil
	}
	names := r.names()
	for _, usual := range []string{"id", "_id"} {
		if at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, usual) }); at >= 0 {
			k.byDefault = names[at]
			return nil
		}
	}
	if r.object == nil && len(names) > 0 && strings.Trim(names[0], "0123456789.-") == "" {
		return fmt.Errorf("%s: the first row, %s, looks like data: add a header with the names of the columns, or name one with --id", r.File, list(names))
	} else if k.Overwrites {
		return fmt.Errorf("%s has no column id, and --replace would overwrite keys by their numbers: name a column with --id, or pass --id '#'. It has %s", r.File, list(names))
	}
	k.byDefault = RecordNumber
	k.Note("%s has no column id, so its records are numbered from 1. --id names a column for the keys: %s", r.File, list(names))
	return nil
}

// keyPart returns the value of a column, without white space around it.
func (r *Record) keyPart(column string) (text string, err error) {
	if r.object == nil {
		if at := slices.IndexFunc(r.cells, func(f Field) bool { return f.Name == column }); at >= 0 {
			text = r.cells[at].Value
		} else if !slices.Contains(r.columns, column) {
			return "", fmt.Errorf("there is no column %.64q for the key: --id takes one of %s", column, list(r.columns))
		}
	} else if value := unwrap(member(r.object, column)); value == nil {
		return "", fmt.Errorf("the record has no member %.64q for the key: it has %s", column, list(r.names()))
	} else if value.Kind() >= Array {
		return "", fmt.Errorf("the key member %.64q is an array or an object: name a string or a number with --id, such as --id outer.inner", column)
	} else if value.Kind() != Null {
		text = value.Text()
	}
	if text = strings.TrimSpace(text); text == "" {
		return "", fmt.Errorf("the key column %.64q is empty: fill it, or choose another with --id", column)
	}
	return text, nil
}

// mongoTypes are the wrappers of MongoDB's Extended JSON that have one string or number.
var mongoTypes = []string{"$oid", "$uuid", "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal", "$date"}

// unwrap returns the content of a value such as {"$oid": "…"}, and any other value or nil as it is.
func unwrap(value JSON) JSON {
	if value == nil {
		return nil
	}
	inner, count := value, 0
	for name, item := range value.Items() {
		if count++; count > 1 {
			return value
		} else if slices.Contains(mongoTypes, name) {
			inner = unwrap(item)
		} else if name == "$binary" && member(item, "base64") != nil {
			inner = member(item, "base64")
		}
	}
	return inner
}

// member returns the member with a name, or else the one that the name leads to through dots, or nil.
func member(object JSON, path string) (found JSON) {
	for name, value := range object.Items() {
		if name == path {
			return value
		} else if rest, leads := strings.CutPrefix(path, name+"."); leads && found == nil && value.Kind() == Object {
			found = member(value, rest)
		}
	}
	return found
}

// list quotes the first names for a message.
func list(names []string) string {
	const shownMax = 12
	var quoted []string
	for _, name := range names[:min(len(names), shownMax)] {
		quoted = append(quoted, fmt.Sprintf("%.40q", name))
	}
	if len(names) > shownMax {
		quoted = append(quoted, "…")
	} else if len(names) == 0 {
		return "none"
	}
	return strings.Join(quoted, ", ")
}
