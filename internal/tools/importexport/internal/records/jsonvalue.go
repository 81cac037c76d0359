package records

import (
	"bytes"
	"encoding/json"
	"iter"
)

// JSON is the text of one valid value, without white space around it. Numbers thus stay as they were written.
type JSON []byte

// A Kind is the type of a JSON value.
type Kind uint8

// The kinds.
const (
	Null Kind = iota
	Boolean
	Number
	String
	Array
	Object
)

// Kind returns the value's type.
func (v JSON) Kind() Kind {
	switch v[0] {
	case 'n':
		return Null
	case 't', 'f':
		return Boolean
	case '"':
		return String
	case '[':
		return Array
	case '{':
		return Object
	}
	return Number
}

// Text returns the content of a string, and any other value as it was written.
func (v JSON) Text() (text string) {
	if v.Kind() != String {
		return string(v)
	} else if bytes.IndexByte(v, '\\') < 0 {
		return string(v[1 : len(v)-1])
	}
	_ = json.Unmarshal(v, &text) // the value is valid
	return text
}

// Items yields the members of an object, or the elements of an array with empty names.
func (v JSON) Items() iter.Seq2[string, JSON] {
	return func(yield func(string, JSON) bool) {
		if v.Kind() < Array {
			return
		}
		for rest := skipPunctuation(v[1:]); len(rest) > 1; {
			var name, item JSON
			if v.Kind() == Object {
				name, rest = cutValue(rest)
			} else {
				name = JSON(`""`)
			}
			if item, rest = cutValue(rest); !yield(name.Text(), item) {
				return
			}
		}
	}
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

func skipPunctuation(text []byte) []byte {
	for isSpace(text[0]) || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	return text
}

// cutValue cuts the first value off the rest of a container, which ends with the container's bracket.
func cutValue(text []byte) (value JSON, rest []byte) {
	end := 0
	if JSON(text).Kind() < String {
		end = bytes.IndexAny(text, ",]} \t\r\n")
	} else {
		var n nesting
		for end = 1; !n.closedBy(text[end-1]); end++ {
		}
	}
	return text[:end], skipPunctuation(text[end:])
}

// A nesting follows the brackets and quotes of a string, an array or an object.
type nesting struct {
	depth               int
	inString, isEscaped bool
}

// closedBy takes the next byte, and reports whether it is the value's last.
func (n *nesting) closedBy(c byte) bool {
	switch {
	case n.isEscaped:
		n.isEscaped = false
	case c == '"':
		n.inString = !n.inString
	case n.inString:
		n.isEscaped = c == '\\'
	case c == '{' || c == '[':
		n.depth++
	case c == '}' || c == ']':
		n.depth--
	}
	return n.depth == 0 && !n.inString
}
