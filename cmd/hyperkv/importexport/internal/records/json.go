package records

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"hyperkv/internal/json/packed"
)

// A jsonReader splits a text into objects, which stand one after the other or in arrays.
type jsonReader struct {
	*scanner
	note           func(format string, args ...any)
	object, parsed []byte
}

func (in *Input) eachObject(text *bufio.Reader, visit func(*Record) error) error {
	r := &jsonReader{scanner: newScanner(text, in.Name), note: in.options.Note}
	var last Record
	count, inArray := 0, false
	for {
		c, ok := r.mark()
		switch {
		case !ok && inArray:
			return cmp.Or(r.err, r.place.Errorf("the array has no end: is the file cut short?"))
		case !ok:
			if count == 1 {
				r.noteWrapper(&last)
			}
			return r.err
		case c == '[' && !inArray, c == ']' && inArray:
			inArray = !inArray
		case c == ',' && count > 0:
		case c != '{':
			return r.place.Errorf("a record must be a JSON object, but this one begins with %q", string([]byte{c}))
		default:
			var err error
			if last, err = r.record(); err != nil {
				return err
			}
			if err := visit(&last); err != nil {
				return err
			}
			count++
		}
	}
}

// noteWrapper is for a file of one object, such as the reply of an API, whose records may be one level down.
func (r *jsonReader) noteWrapper(only *Record) {
	for name, value := range only.object.Items() {
		if value.Kind() == Array && skipPunctuation(value[1:])[0] == '{' {
			r.note(`%s is one object, and becomes one key. For a key for each element of %.64q, extract that array, as with jq, and import it`, only.File, name)
			return
		}
	}
}

// mark returns the next byte that is no white space.
func (r *jsonReader) mark() (c byte, ok bool) {
	for c, ok = r.next(); ok && isSpace(c); c, ok = r.next() {
	}
	return c, ok
}

// record reads the object whose opening brace was the last byte.
func (r *jsonReader) record() (Record, error) {
	start, n := r.place, nesting{depth: 1}
	r.object = append(r.object[:0], '{')
	for len(r.object) <= recordBytesMax {
		c, ok := r.next()
		if r.err != nil {
			return Record{}, r.err
		} else if !ok {
			break
		}
		if r.object = append(r.object, c); n.closedBy(c) || n.inString && c == '\n' {
			break
		}
	}
	if err := checkText(r.object, start); err != nil {
		return Record{}, err
	}
	var err error
	r.parsed, err = packed.Parse(r.parsed[:0], r.object, packed.Exact) // the server's parser
	syntax, isWrong := errors.AsType[*packed.SyntaxError](err)
	switch {
	case len(r.object) > recordBytesMax && (!isWrong || strings.HasPrefix(syntax.Problem, "EOF")):
		return Record{}, start.Errorf("the record is longer than %d MiB", recordBytesMax>>20)
	case isWrong && syntax.Line > 1:
		return Record{}, start.Errorf("the record is not valid JSON: %s in line %d", syntax.Problem, start.Line+syntax.Line-1)
	case isWrong:
		return Record{}, start.Errorf("the record is not valid JSON: %s", syntax.Problem)
	}
	isRounded, err := inspect(r.object)
	if err != nil {
		return Record{}, start.Errorf("%w", err)
	} else if isRounded {
		r.note("%s has integers beyond 64 bits: they are imported as strings, which keeps their digits", start.File)
		return Record{Place: start, object: appendExact(nil, r.object)}, nil
	}
	return Record{Place: start, object: r.object}, nil
}

// inspect looks for what a document would lose: the first of two members of one name is an error, and isRounded reports a long integer.
func inspect(v JSON) (isRounded bool, err error) {
	var names map[string]bool
	if v.Kind() == Object {
		names = map[string]bool{}
	}
	for name, item := range v.Items() {
		if names[name] {
			return false, fmt.Errorf("an object has two members named %.64q", name)
		} else if names != nil {
			names[name] = true
		}
		inItem, err := inspect(item)
		if err != nil {
			return false, err
		}
		isRounded = isRounded || inItem
	}
	return isRounded || isLongInteger(v), nil
}

// isLongInteger reports whether a value is an integer that a document would round to a float.
func isLongInteger(v JSON) bool {
	const safeDigits = 18
	if len(v) <= safeDigits || v.Kind() != Number || bytes.ContainsAny(v, ".eE") {
		return false
	}
	_, notSigned := strconv.ParseInt(string(v), 10, 64)
	_, notUnsigned := strconv.ParseUint(string(v), 10, 64)
	return notSigned != nil && notUnsigned != nil
}

// appendExact appends a value with its long integers in quotes.
func appendExact(dst []byte, v JSON) []byte {
	if isLongInteger(v) {
		return append(append(append(dst, '"'), v...), '"')
	} else if v.Kind() < Array {
		return append(dst, v...)
	}
	dst = append(dst, v[0])
	for name, item := range v.Items() {
		if v.Kind() == Object {
			dst = append(packed.AppendEscaped(append(dst, '"'), []byte(name)), '"', ':')
		}
		dst = append(appendExact(dst, item), ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), v[len(v)-1])
}
