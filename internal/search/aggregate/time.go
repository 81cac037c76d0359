package aggregate

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Times are seconds since the epoch, and dates are those of UTC.

// secondsMax is the end of the year 9999.
const secondsMax = 253402300799

func timeOf(v Value) (time.Time, bool) {
	seconds, ok := v.AsNumber()
	if !ok || !(seconds >= 0 && seconds <= secondsMax) {
		return time.Time{}, false
	}
	return time.Unix(int64(seconds), 0).UTC(), true
}

func ofTime(compute func(time.Time) int64) function {
	return function{1, 1, func(args []Value) Value {
		t, ok := timeOf(args[0])
		if !ok {
			return null
		}
		return NumberOf(float64(compute(t)))
	}}
}

// layouts has the conversions of strftime that a layout of package time can express. Immutable.
var layouts = map[byte]string{
	'Y': "2006", 'y': "06", 'm': "01", 'd': "02", 'e': "_2", 'j': "002", 'H': "15", 'I': "03", 'M': "04", 'S': "05", 'p': "PM",
	'a': "Mon", 'A': "Monday", 'b': "Jan", 'h': "Jan", 'B': "January", 'z': "-0700",
	'F': "2006-01-02", 'T': "15:04:05", 'R': "15:04", 'D': "01/02/06", 'x': "01/02/06", 'X': "15:04:05", 'r': "03:04:05 PM", 'c': time.ANSIC,
}

// formatBytesMax bounds the format of timefmt and parsetime.
const formatBytesMax = 1024

func formatTime(args []Value) Value {
	t, ok := timeOf(args[0])
	format := "%FT%TZ"
	if len(args) > 1 {
		format = args[1].String()
	}
	if !ok || format == "" || len(format) > formatBytesMax {
		return null
	}
	var out []byte
	for i := 0; i < len(format); i++ {
		if format[i] != '%' || i+1 == len(format) {
			out = append(out, format[i])
			continue
		}
		i++
		out = appendConversion(out, t, format[i])
	}
	return StringOf(string(out))
}

func appendConversion(out []byte, t time.Time, conversion byte) []byte {
	if layout, known := layouts[conversion]; known {
		return t.AppendFormat(out, layout)
	}
	switch year, week := t.ISOWeek(); conversion {
	case 's':
		return strconv.AppendInt(out, t.Unix(), 10)
	case 'u':
		return append(out, '1'+byte(t.Weekday()+6)%7)
	case 'w':
		return append(out, '0'+byte(t.Weekday()))
	case 'G':
		return strconv.AppendInt(out, int64(year), 10)
	case 'V':
		return fmt.Appendf(out, "%02d", week)
	case 'Z':
		return append(out, "GMT"...)
	case '%':
		return append(out, '%')
	}
	return append(out, '%', conversion)
}

// parseTime gives Null for a text that does not fit the format. Package time would take the format's other characters for
// parts of a layout, so each conversion takes the longest piece of the text that fits it alone.
func parseTime(args []Value) Value {
	rest, format := args[0].Text, args[1].Text
	if len(format) > formatBytesMax {
		return null
	}
	var layout, pieces []string
	for i := 0; i < len(format); i++ {
		if format[i] != '%' || i+1 == len(format) {
			var found bool
			if rest, found = strings.CutPrefix(rest, format[i:i+1]); !found {
				return null
			}
			continue
		}
		i++
		part := layouts[format[i]]
		n := min(len(rest), len(part)+len("September"))
		for ; n > 0; n-- {
			if _, err := time.Parse(part, rest[:n]); err == nil {
				break
			}
		}
		if n == 0 {
			return null
		}
		layout, pieces, rest = append(layout, part), append(pieces, rest[:n]), rest[n:]
	}
	t, err := time.Parse(strings.Join(layout, "|"), strings.Join(pieces, "|"))
	if err != nil {
		return null
	}
	return NumberOf(float64(t.Unix()))
}
