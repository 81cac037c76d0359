package browse

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"hyperkv/internal/search/knn"
	"hyperkv/resp"
)

// The server takes a vector as bytes. A user may write it in each form that the page prints:
//
//	[0.5, -1]              as results and JSON documents have it; also in quotes, or in the query in place of $name
//	"\x00\x00\x80?"        as the command line has it
//	\x00\x00\x80?          as the Browser has a hash's field. Spaces and quotes are bytes there, so the field's size says where it ends
//
// The query says which field a parameter is for, and the field has the type of the numbers.

const (
	queryName   = `((?:\\.|[^\s\\:@])+)`
	queryVector = `(\$\w+|\[[^\]]*\])`
)

var (
	// vectorClause has the field in group 1 or 2, and the vector in group 3.
	vectorClause  = regexp.MustCompile(`(?i)(?:\[\s*KNN\s+\S+\s+@` + queryName + `|@` + queryName + `\s*:\s*\[\s*VECTOR_RANGE\s+\S+)\s+` + queryVector)
	escapedSign   = regexp.MustCompile(`\\(.)`)
	parameterWord = regexp.MustCompile(`(?s)^\s*(?:"(?:[^"\\]|\\.)*"|'(?:\\'|[^'])*'|[^\s"'])+`)
	numberList    = regexp.MustCompile(`^\s*["']?(\[[-+.,…\w\s]*(?:\]|…))["']?(?:\s|$)`)

	errQuotes = fmt.Errorf("%w: the quotes of the parameters do not match", ErrRequest)
)

// readParameters also moves the vectors that are written into the query to the parameters.
func (p *preparedQuery) readParameters(text string) error {
	fieldOf := map[string]*schemaField{}
	var query strings.Builder
	copied := 0
	for _, m := range vectorClause.FindAllStringSubmatchIndex(p.text, -1) {
		f := p.schema.vectorField(escapedSign.ReplaceAllString(p.text[max(m[2], m[4]):max(m[3], m[5])], "$1"))
		vector := p.text[m[6]:m[7]]
		if f == nil {
			continue
		} else if vector[0] == '$' {
			fieldOf[vector[1:]] = f
			continue
		}
		blob, err := f.readNumbers(vector)
		if err != nil {
			return err
		}
		name := fmt.Sprint("typed_vector_", m[6])
		p.parameters = append(p.parameters, name, blob)
		query.WriteString(p.text[copied:m[6]] + "$" + name)
		copied = m[7]
	}
	p.text = query.String() + p.text[copied:]
	for strings.TrimSpace(text) != "" {
		name, rest, err := cutWord(text)
		if err != nil {
			return err
		} else if strings.TrimSpace(rest) == "" {
			return fmt.Errorf("%w: the parameter %.40q has no value. Write a name and a value, as in: v [0.5, 1]", ErrRequest, name)
		}
		cutValue := cutPlainValue
		if f := fieldOf[name]; f != nil {
			cutValue = f.cutVector
		}
		var value string
		if value, text, err = cutValue(rest); err != nil {
			return err
		}
		p.parameters = append(p.parameters, name, value)
	}
	return nil
}

// cutWord reads one word as the command line does.
func cutWord(text string) (word, rest string, err error) {
	quoted := parameterWord.FindString(text)
	words, ok := resp.SplitArgs([]byte(quoted), nil)
	if rest = text[len(quoted):]; !ok || len(words) != 1 || !endsWord(rest) {
		return "", "", errQuotes
	}
	return string(words[0]), rest, nil
}

// cutPlainValue also takes a list in brackets as one word: a vector may stay among the parameters of a query that has none.
func cutPlainValue(text string) (value, rest string, err error) {
	if m := numberList.FindStringSubmatch(text); m != nil && strings.TrimSpace(m[0]) == m[1] {
		return m[1], text[len(m[0]):], nil
	}
	return cutWord(text)
}

func endsWord(rest string) bool { return rest == "" || strings.IndexByte(" \t\r\n", rest[0]) >= 0 }

// cutVector takes the text behind a parameter's name, which begins with a space.
func (f *schemaField) cutVector(text string) (blob, rest string, err error) {
	if m := numberList.FindStringSubmatch(text); m != nil {
		blob, err = f.readNumbers(m[1])
		return blob, text[len(m[0]):], err
	}
	size := f.dimensions * f.element.Bytes()
	if blob, rest, err = cutWord(text); err == nil && len(blob) == size && strings.ContainsAny(strings.TrimSpace(text)[:1], `"'`) {
		return blob, rest, nil
	}
	for _, printed := range []string{text[1:], strings.TrimLeft(text, " \t\r\n")} { // the first byte may be a space
		if blob, rest, ok := cutEscaped(printed, size); ok {
			return blob, rest, nil
		}
	}
	return "", "", fmt.Errorf("%w: the vector for @%s needs %d numbers in brackets, or %d bytes", ErrRequest, f.name, f.dimensions, size)
}

// cutEscaped reads a word of so many bytes, in which only a backslash has a meaning.
func cutEscaped(text string, size int) (word, rest string, ok bool) {
	var blob []byte
	for len(blob) < size && text != "" {
		b, tail := rune(text[0]), text[1:]
		if b == '\\' {
			var err error
			if b, _, tail, err = strconv.UnquoteChar(text, '"'); err != nil || b > 0xff {
				return "", "", false
			}
		}
		blob, text = append(blob, byte(b)), tail
	}
	return string(blob), text, len(blob) == size && endsWord(text)
}

// readNumbers takes numbers in brackets, with commas or spaces between them.
func (f *schemaField) readNumbers(list string) (string, error) {
	if strings.Contains(list, "…") || strings.Contains(list, "...") {
		return "", fmt.Errorf("%w: the vector is cut short. Find similar fills in a document's whole vector", ErrRequest)
	}
	numbers := strings.Fields(strings.ReplaceAll(strings.Trim(list, "[]"), ",", " "))
	if len(numbers) != f.dimensions {
		return "", fmt.Errorf("%w: the vector for @%s needs %d numbers, and has %d", ErrRequest, f.name, f.dimensions, len(numbers))
	}
	var blob []byte
	for _, number := range numbers {
		x, err := strconv.ParseFloat(number, 64)
		blob = f.element.AppendNumber(blob, x)
		own := blob[len(blob)-f.element.Bytes():]
		saturated := f.element == knn.Int8 && !(x >= -128 && x <= 127) || f.element == knn.Uint8 && !(x >= 0 && x <= 255)
		if err != nil || saturated || !knn.IsFinite(f.element, own) {
			return "", fmt.Errorf("%w: %.40s is no number that @%s can hold", ErrRequest, number, f.name)
		}
	}
	return string(blob), nil
}

// printVector writes a stored vector with the fewest digits that are read back as the same numbers.
func (f *schemaField) printVector(value []byte, onJSON bool) []byte {
	if onJSON {
		return []byte(strings.ReplaceAll(string(value), ",", ", "))
	}
	text := []byte("[")
	for size := f.element.Bytes(); len(value) >= size; value = value[size:] {
		if len(text) > 1 {
			text = append(text, ", "...)
		}
		if f.element == knn.Float64 {
			text = strconv.AppendFloat(text, math.Float64frombits(binary.LittleEndian.Uint64(value)), 'g', -1, 64)
		} else {
			text = strconv.AppendFloat(text, float64(f.element.Decode(nil, value[:size])[0]), 'g', -1, 32)
		}
	}
	return append(text, ']')
}

// A VectorRequest asks for the vector that a document has in a field of an index.
type VectorRequest struct {
	Database          int
	Index, Key, Field []byte
}

// ReadVector returns numbers in brackets. It asks the index, so it needs no other permission than a query does.
func ReadVector(c *Client, q VectorRequest) (string, error) {
	if err := c.use(q.Database); err != nil {
		return "", err
	}
	s, err := c.schemaOf(string(q.Index))
	f := s.vectorField(string(q.Field))
	if err != nil {
		return "", err
	} else if f == nil {
		return "", fmt.Errorf("%w: the index has no such vector field", ErrRequest)
	}
	v, err := c.search("FT.SEARCH", string(q.Index), "*", "INKEYS", "1", string(q.Key), "RETURN", "1", f.name, "DIALECT", "2")
	value := Field(at(v, 2), f.name).Str
	if err != nil {
		return "", err
	} else if len(value) == 0 {
		return "", errors.New("the document no longer has this vector: search again")
	}
	return string(f.printVector(value, s.onJSON)), nil
}
