package decoding

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"hyperkv/internal/textenc"
)

const jsonSpace = " \t\r\n"

// writeJSON indents JSON. It copies the tokens, so numbers keep their digits and objects their order. json.Indent would hold
// the whole text.
func writeJSON(w *window, value []byte) error {
	value, err := textenc.Decode(value)
	if err != nil || !utf8.Valid(value) {
		return errors.New("invalid UTF-8")
	}
	if !json.Valid(value) {
		return json.Unmarshal(value, new(struct{})) // which says why, before it stores anything
	}
	depth := 0
	for value = bytes.Trim(value, jsonSpace); len(value) > 0; {
		if err := w.step(); err != nil {
			return err
		}
		length := jsonTokenLength(value)
		token, rest := value[:length], bytes.TrimLeft(value[length:], jsonSpace)
		switch token[0] {
		case '{', '[':
			if depth == DepthMax {
				return errDepth
			}
			w.write(token)
			if rest[0] == '}' || rest[0] == ']' {
				w.write(rest[:1])
				rest = bytes.TrimLeft(rest[1:], jsonSpace)
				break
			}
			depth++
			w.newLine(depth)
		case '}', ']':
			depth--
			w.newLine(depth)
			w.write(token)
		case ',':
			w.write(token)
			w.newLine(depth)
		case ':':
			w.writeString(": ")
		default:
			w.write(token)
		}
		value = rest
	}
	return nil
}

// jsonTokenLength returns the length of the token with which the rest of a valid document begins.
func jsonTokenLength(rest []byte) int {
	if rest[0] == '"' {
		i := 1
		for ; rest[i] != '"'; i++ {
			if rest[i] == '\\' {
				i++
			}
		}
		return i + 1
	}
	if end := bytes.IndexAny(rest, "{}[],:"+jsonSpace); end >= 0 {
		return max(end, 1)
	}
	return len(rest)
}
