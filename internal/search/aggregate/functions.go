package aggregate

import (
	"math"
	"strings"
	"time"

	"hyperkv/internal/search/schema"
	"hyperkv/internal/search/text"
)

type function struct {
	argsMin, argsMax int
	compute          func(args []Value) Value
}

// functions are those of expressions, by their names in lower case. Immutable.
var functions = map[string]function{
	"abs": ofNumber(math.Abs), "ceil": ofNumber(math.Ceil), "floor": ofNumber(math.Floor), "exp": ofNumber(math.Exp),
	"log": ofNumber(math.Log), "log2": ofNumber(math.Log2), "sqrt": ofNumber(math.Sqrt),

	"exists": {1, 1, func(args []Value) Value { return truthOf(!args[0].IsAbsent()) }},
	"case":   {argsMin: 3, argsMax: 3},

	"lower": changingCase(text.Lower), "upper": changingCase(strings.ToUpper),
	"strlen":     ofStrings(1, 1, func(args []Value) Value { return NumberOf(float64(len(args[0].Text))) }),
	"startswith": ofStrings(2, 2, func(args []Value) Value { return truthOf(strings.HasPrefix(args[0].Text, args[1].Text)) }),
	"contains":   ofStrings(2, 2, contains),
	"substr":     ofStrings(1, 3, substring),
	"split":      {1, 3, split},
	"format":     {1, math.MaxInt16, format},
	"to_str":     {1, 1, func(args []Value) Value { return StringOf(args[0].String()) }},
	"to_number":  {1, 1, func(args []Value) Value { return NumberOf(mustBeNumber(args[0])) }},

	"geodistance": {2, 4, geoDistance},

	"timefmt": {1, 2, formatTime}, "parsetime": ofStrings(2, 2, parseTime),
	"minute":      ofTime(func(t time.Time) int64 { return t.Truncate(time.Minute).Unix() }),
	"hour":        ofTime(func(t time.Time) int64 { return t.Truncate(time.Hour).Unix() }),
	"day":         ofTime(func(t time.Time) int64 { return t.Truncate(24 * time.Hour).Unix() }),
	"month":       ofTime(func(t time.Time) int64 { return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC).Unix() }),
	"dayofweek":   ofTime(func(t time.Time) int64 { return int64(t.Weekday()) }),
	"dayofmonth":  ofTime(func(t time.Time) int64 { return int64(t.Day()) }),
	"dayofyear":   ofTime(func(t time.Time) int64 { return int64(t.YearDay() - 1) }),
	"monthofyear": ofTime(func(t time.Time) int64 { return int64(t.Month() - 1) }),
	"year":        ofTime(func(t time.Time) int64 { return int64(t.Year()) }),
}

// ofNumber gives NaN for what is no number.
func ofNumber(compute func(float64) float64) function {
	return function{1, 1, func(args []Value) Value {
		n, ok := args[0].AsNumber()
		if !ok {
			return NumberOf(math.NaN())
		}
		return NumberOf(compute(n))
	}}
}

func changingCase(change func(string) string) function {
	return function{1, 1, func(args []Value) Value {
		if args[0].Kind != String {
			return null
		}
		return StringOf(change(args[0].Text))
	}}
}

// ofStrings is a function with so many arguments, of which the first have to be strings. It gives Null if one of those is absent.
func ofStrings(strings, args int, compute func(args []Value) Value) function {
	return function{args, args, func(args []Value) Value {
		for i, v := range args[:strings] {
			if v.IsAbsent() {
				return null
			} else if v.Kind != String {
				fail("Invalid type for argument %d of a function: expected a string", i)
			}
		}
		return compute(args)
	}}
}

// contains counts occurrences that may overlap.
func contains(args []Value) Value {
	rest, part, count := args[0].Text, args[1].Text, 0
	if part == "" {
		return NumberOf(float64(len(rest) + 1))
	}
	if len(rest)/64*(len(part)/64) > textBytesMax {
		fail("ERR the strings are too long for contains")
	}
	for at := strings.Index(rest, part); at >= 0; at = strings.Index(rest, part) {
		rest, count = rest[at+1:], count+1
	}
	return NumberOf(float64(count))
}

// substring counts bytes. A negative offset counts from the end, and a negative count leaves so many bytes out at the end.
func substring(args []Value) Value {
	whole := args[0].Text
	bounded := func(v Value) int {
		if v.Kind != Number || v.Number != v.Number {
			fail("Invalid type for an argument of substr: expected a number")
		}
		return int(max(-float64(len(whole)+1), min(v.Number, float64(len(whole)))))
	}
	offset, count := bounded(args[1]), bounded(args[2])
	if offset < -len(whole) {
		return StringOf("")
	} else if offset < 0 {
		offset += len(whole)
	}
	if count < 0 {
		count = max(len(whole)-offset+count, 0)
	}
	return pieceOf(whole[offset:min(offset+count, len(whole))])
}

// pieceOf copies a part of a string, which would otherwise keep the whole in memory.
func pieceOf(text string) Value { return StringOf(strings.Clone(text)) }

// splitPartsMax is how many parts split gives at most, as in Redis.
const splitPartsMax = 1024

// split divides at any of some separators, and strips some characters from each part.
func split(args []Value) Value {
	if args[0].IsAbsent() {
		return null
	}
	sets := [...]string{",", " "}
	for i, v := range args[1:] {
		if sets[i] = v.String(); len(sets[i]) > 256 {
			fail("ERR split takes at most 256 separators")
		}
	}
	parts := Value{Kind: List}
	for part := range strings.FieldsFuncSeq(args[0].String(), func(r rune) bool { return strings.ContainsRune(sets[0], r) }) {
		if part = strings.Trim(part, sets[1]); part != "" && len(parts.List) < splitPartsMax {
			parts.List = append(parts.List, pieceOf(part))
		}
	}
	return parts
}

// format knows %s and %%.
func format(args []Value) Value {
	if args[0].Kind != String {
		fail("Invalid type for argument 0 of format: expected a string")
	}
	var out strings.Builder
	for rest := args[0].Text; ; rest = rest[1:] {
		before, after, found := strings.Cut(rest, "%")
		if out.WriteString(before); !found {
			return StringOf(out.String())
		}
		switch rest = after; {
		case strings.HasPrefix(rest, "%"):
			out.WriteByte('%')
		case !strings.HasPrefix(rest, "s"):
			fail("Unknown format specifier passed")
		case len(args) == 1:
			fail("Not enough arguments for format")
		case out.Len()+len(args[1].Text) > textBytesMax:
			fail("ERR format makes strings of at most %d bytes", textBytesMax)
		case args[1].IsAbsent():
			out.WriteString("(null)")
			args = args[1:]
		default:
			out.WriteString(args[1].String())
			args = args[1:]
		}
	}
}

// geoDistance takes two points, each as one string or as two numbers, and gives meters with two decimals.
func geoDistance(args []Value) Value {
	var points [2]schema.Point
	for i := range points {
		var ok bool
		if len(args) > 0 && args[0].Kind == String {
			points[i], ok = schema.ParsePoint(args[0].Text)
		}
		if ok {
			args = args[1:]
			continue
		}
		if len(args) > 1 {
			if points[i].Longitude, ok = args[0].AsNumber(); ok {
				points[i].Latitude, ok = args[1].AsNumber()
			}
		}
		if !ok || !points[i].IsValid() {
			return NumberOf(math.NaN())
		}
		args = args[2:]
	}
	return NumberOf(math.Round(points[0].MetersTo(points[1])*100) / 100)
}
