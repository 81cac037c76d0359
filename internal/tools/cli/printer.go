package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"hyperkv/internal/tools/watch"
	"hyperkv/resp"
)

// A Format is a way to print replies. Each is that of the redis-cli option of the same name.
type Format int

const (
	// Auto is Typed on a terminal, and Raw elsewhere.
	Auto Format = iota
	// Typed shows types, quotes and numbered elements (--no-raw).
	Typed
	// Raw prints the bytes of each element on a line of its own.
	Raw
	// JSON prints each reply as one line of JSON.
	JSON
	// QuotedJSON is JSON in ASCII, whose strings hold escapes such as \xff, so that binary values survive.
	QuotedJSON
	// CSV prints each reply as one line of quoted fields.
	CSV
)

// A printer writes replies. It never lets a control character of a reply reach a terminal.
type printer struct {
	format   Format
	terminal bool
	// spacedErrors ends each error in the Raw format with a line break of its own, as redis-cli does.
	spacedErrors bool
}

// print writes replies, each ending its line. isText says that a string is a report in lines, as from INFO.
func (p printer) print(w io.Writer, isText bool, replies ...resp.Value) error {
	format := p.format
	if format == Auto {
		if format = Raw; p.terminal {
			format = Typed
		}
	}
	var out []byte
	for _, v := range replies {
		switch {
		case format == JSON || format == QuotedJSON:
			out = appendJSON(out, v, format == QuotedJSON)
		case isText && len(v.Str) > 0:
			out = append(out, strings.TrimSuffix(v.Text(), "\n")...)
		case format == Typed:
			out = append(out, v.String()...)
		case format == CSV:
			out = appendCSV(out, v)
		default:
			out = p.appendRaw(out, v)
		}
		out = append(out, '\n')
	}
	if p.terminal {
		out = escapeControls(out)
	}
	_, err := w.Write(out)
	return err
}

// escapeControls replaces everything but visible characters, tabs and line ends by escapes such as \x1b.
func escapeControls(text []byte) (escaped []byte) {
	for rest := strings.ReplaceAll(string(text), "\r\n", "\n"); ; {
		end := strings.IndexAny(rest, "\n\t")
		if end < 0 {
			return append(escaped, watch.Printable(rest)...)
		}
		escaped = append(append(escaped, watch.Printable(rest[:end])...), rest[end])
		rest = rest[end+1:]
	}
}

func (p printer) appendRaw(out []byte, v resp.Value) []byte {
	if v.Kind == resp.KindBool {
		return append(out, v.String()...)
	}
	for i, element := range v.Elems {
		if v.Kind == resp.KindMap && i%2 == 1 {
			out = append(out, ' ')
		} else if i > 0 {
			out = append(out, '\n')
		}
		out = p.appendRaw(out, element)
	}
	if out = append(out, v.Str...); p.spacedErrors && v.Err() != nil {
		out = append(out, '\n')
	}
	return out
}

func isAggregate(v resp.Value) bool {
	return v.Kind == resp.KindArray || v.Kind == resp.KindSet || v.Kind == resp.KindPush || v.Kind == resp.KindMap
}

func isNumber(v resp.Value) bool {
	return v.Kind == resp.KindInt || v.Kind == resp.KindDouble || v.Kind == resp.KindBigNumber
}

func appendCSV(out []byte, v resp.Value) []byte {
	switch {
	case v.Null:
		return append(out, "NULL"...)
	case v.Err() != nil:
		return resp.AppendQuoted(append(out, "ERROR,"...), v.Str)
	case v.Kind == resp.KindBool:
		return strconv.AppendBool(out, v.Int != 0)
	case isNumber(v):
		return append(out, v.Str...)
	case !isAggregate(v):
		return resp.AppendQuoted(out, v.Str)
	}
	for i, element := range v.Elems {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendCSV(out, element)
	}
	return out
}

// appendJSON differs from redis-cli where that prints no JSON: an error is {"error":...}, and inf and nan are strings.
func appendJSON(out []byte, v resp.Value, quoted bool) []byte {
	switch {
	case v.Null:
		return append(out, "null"...)
	case v.Err() != nil:
		return append(appendJSONString(append(out, `{"error":`...), v.Str, quoted), '}')
	case v.Kind == resp.KindBool:
		return strconv.AppendBool(out, v.Int != 0)
	case isNumber(v) && json.Valid(v.Str):
		return append(out, v.Str...)
	case !isAggregate(v):
		return appendJSONString(out, v.Str, quoted)
	case v.Kind == resp.KindMap:
		out = append(out, '{')
		for i := 0; i < len(v.Elems); i += 2 {
			if i > 0 {
				out = append(out, ',')
			}
			if name := appendJSON(nil, v.Elems[i], quoted); name[0] == '"' {
				out = append(out, name...)
			} else {
				out = appendJSONString(out, name, false)
			}
			out = appendJSON(append(out, ':'), v.Elems[i+1], quoted)
		}
		return append(out, '}')
	}
	out = append(out, '[')
	for i, element := range v.Elems {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendJSON(out, element, quoted)
	}
	return append(out, ']')
}

// appendJSONString keeps bytes that are no UTF-8, which encoding/json would silently replace.
func appendJSONString(out, text []byte, quoted bool) []byte {
	if quoted {
		text = resp.AppendQuoted(nil, text)
		text = text[1 : len(text)-1]
	}
	out = append(out, '"')
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if at := strings.IndexRune("\"\\\n\r\t\b\f", r); at >= 0 {
			out = append(out, '\\', `"\nrtbf`[at])
		} else if unicode.IsPrint(r) {
			out = append(out, text[:size]...)
		} else {
			for _, unit := range utf16.AppendRune(nil, r) {
				out = fmt.Appendf(out, `\u%04x`, unit)
			}
		}
		text = text[size:]
	}
	return append(out, '"')
}
