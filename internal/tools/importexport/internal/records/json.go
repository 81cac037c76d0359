package records

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"io"
	"strconv"
	"strings"

	"hyperkv/internal/json/packed"
)

// A jsonReader splits a text into objects, which stand one after the other or in arrays.
type jsonReader struct {
	lines   *lineReader
	decoder *jsontext.Decoder
	note    func(format string, args ...any)
	parsed  []byte
}

func newJSONReader(text *bufio.Reader, name string, note func(format string, args ...any)) *jsonReader {
	lines := newLineReader(text, name)
	return &jsonReader{lines: lines, decoder: jsontext.NewDecoder(lines), note: note}
}

func (in *Input) eachObject(text *bufio.Reader, visit func(*Record) error) error {
	r := newJSONReader(text, in.Name, in.options.Note)
	count, wrapped, isWrapper := 0, "", false
	for {
		switch kind := r.peek(); {
		case kind == 0:
			err := r.end()
			if err == nil && count == 1 && isWrapper {
				r.note(`%s is one object, and becomes one key. For a key for each element of %.64q, extract that array, as with jq, and import it`, in.Name, wrapped)
			}
			return err
		case kind == '[' && r.decoder.StackDepth() == 0, kind == ']':
			if _, err := r.decoder.ReadToken(); err != nil {
				return r.explain(err, r.lines.place)
			}
		case kind != '{':
			return r.lines.place.Errorf("a record must be a JSON object, but this one is a JSON %s", strings.Replace(kind.String(), "[", "array", 1))
		default:
			record, err := r.record()
			if err != nil {
				return err
			}
			if count++; count == 1 {
				wrapped, isWrapper = wrappedRecords(record.object)
			}
			if err := visit(&record); err != nil {
				return err
			}
		}
	}
}

// wrappedRecords finds an array of objects in an object, such as the reply of an API, whose records may be one level down.
func wrappedRecords(object JSON) (member string, found bool) {
	for name, value := range object.Items() {
		if value.Kind() == Array && skipPunctuation(value[1:])[0] == '{' {
			return name, true
		}
	}
	return "", false
}

// peek returns the kind of the next token, or 0 if there is none: end then tells why.
func (r *jsonReader) peek() jsontext.Kind {
	r.lines.size = 0
	return r.decoder.PeekKind()
}

// end returns why peek has found no token, or nil at the proper end of the text.
func (r *jsonReader) end() error {
	_, err := r.decoder.ReadToken()
	switch {
	case err == io.EOF:
		return nil
	case errors.Is(err, io.ErrUnexpectedEOF) && r.decoder.StackDepth() > 0:
		return r.lines.place.Errorf("the array has no end: is the file cut short?")
	case r.lines.err == nil && bytes.HasPrefix(bytes.TrimSpace(r.decoder.UnreadBuffer()), []byte(",")) && strings.Contains(err.Error(), "','"):
		return r.lines.place.Errorf("a comma may only stand between two records of an array: remove it")
	}
	return r.explain(err, r.lines.place)
}

// explain turns the decoder's error in the record that begins at start into a message.
func (r *jsonReader) explain(err error, start Place) error {
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case r.lines.err == errLong:
		return start.Errorf("the record is %w", errLong)
	case !isSyntax:
		return cmp.Or(r.lines.err, start.Errorf("%w", err))
	case errors.Is(err, jsontext.ErrDuplicateName):
		return start.Errorf("an object has two members named %.64q", syntax.JSONPointer.LastToken())
	}
	return invalidJSON(start, syntax.Err.Error(), r.lines.place.Line)
}

func invalidJSON(start Place, problem string, line int) error {
	if line > start.Line {
		problem += " in line " + strconv.Itoa(line)
	}
	return start.Errorf("the record is not valid JSON: %s", problem)
}

// record reads the object that peek has found.
func (r *jsonReader) record() (Record, error) {
	start := r.lines.place
	value, err := r.decoder.ReadValue()
	if err != nil && r.lines.err == nil {
		value = bytes.TrimLeft(r.decoder.UnreadBuffer(), ", \t\n")
	} else if err != nil {
		return Record{}, r.explain(err, start)
	}
	// The server's parser has lower limits on depth and numbers, and names a fault as JSON.SET does.
	object := JSON(value)
	var refusal error
	r.parsed, refusal = packed.Parse(r.parsed[:0], object, packed.Exact)
	if syntax, isWrong := errors.AsType[*packed.SyntaxError](refusal); isWrong && !errors.Is(err, jsontext.ErrDuplicateName) {
		return Record{}, invalidJSON(start, syntax.Problem, start.Line+syntax.Line-1)
	} else if err != nil {
		return Record{}, r.explain(err, start)
	}
	if hasLongInteger(object) {
		r.note("%s has integers beyond 64 bits: they are imported as strings, which keeps their digits", start.File)
		object = appendExact(nil, object)
	}
	return Record{Place: start, object: object}, nil
}

func hasLongInteger(v JSON) bool {
	for _, item := range v.Items() {
		if hasLongInteger(item) {
			return true
		}
	}
	return isLongInteger(v)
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
