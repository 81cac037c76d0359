package watch

import (
	"math"
	"strconv"
	"strings"

	"hyperkv/resp"
)

// Replies are read so that one of an unexpected shape gives zeros.

// element is the one at a position of an array.
func element(v resp.Value, i int) resp.Value {
	if i >= len(v.Elems) {
		return resp.Value{}
	}
	return v.Elems[i]
}

// named is the value of a name in a map, or in an array of names and values.
func named(v resp.Value, name string) resp.Value {
	for i := 0; i < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return element(v, i+1)
		}
	}
	return resp.Value{}
}

func amount(v resp.Value) float64 { return float64(v.Int) }

// fields are the names and values of INFO, of one of its lines, or of a line of CLIENT LIST.
type fields map[string]string

func parseFields(text, between, assign string) fields {
	f := fields{}
	for part := range strings.SplitSeq(text, between) {
		if name, value, ok := strings.Cut(part, assign); ok {
			f[name] = value
		}
	}
	return f
}

func (f fields) number(name string) float64 {
	n, err := strconv.ParseFloat(f[name], 64)
	if err != nil || math.IsNaN(n) || math.Abs(n) > math.MaxUint64 {
		return 0
	}
	return n
}

// line is a field of INFO such as db0:keys=1,expires=0.
func (f fields) line(name string) fields { return parseFields(f[name], ",", "=") }

// numbered are the lines whose names are a prefix and 0, 1, 2 and so on.
func (f fields) numbered(prefix string) (lines []fields) {
	for f[prefix+strconv.Itoa(len(lines))] != "" {
		lines = append(lines, f.line(prefix+strconv.Itoa(len(lines))))
	}
	return lines
}
