package watch

import (
	"fmt"
	"strconv"
	"strings"

	"hyperkv/resp"
)

// An output is replies as redis-cli shows them, up to answerLinesMax and answerBytesMax.
type output struct {
	lines   []string
	bytes   int
	leftOut int // lines
}

func (o *output) add(line string) {
	room := answerBytesMax - o.bytes
	if len(o.lines) >= answerLinesMax || room <= 0 {
		o.leftOut++
		return
	}
	if len(line) > room {
		line = strings.ToValidUTF8(line[:room], "") + "… (cut)"
	}
	o.lines, o.bytes = append(o.lines, line), o.bytes+len(line)
}

func (o *output) finish() []string {
	if o.leftOut > 0 {
		return append(o.lines, fmt.Sprintf("(%d more lines are left out)", o.leftOut))
	}
	return o.lines
}

// report adds a text that is meant to be read in lines.
func (o *output) report(text string) {
	for line := range strings.Lines(text) {
		o.add(Printable(strings.TrimRight(line, "\r\n")))
	}
}

// value adds a reply behind the beginning of its first line.
func (o *output) value(v resp.Value, before string) {
	switch {
	case v.Null:
		o.add(before + "(nil)")
	case v.Kind == resp.KindError:
		o.add(before + "(error) " + Printable(v.Text()))
	case v.Kind == resp.KindInt:
		o.add(before + "(integer) " + strconv.FormatInt(v.Int, 10))
	case v.Kind == resp.KindBulk:
		o.add(before + quoted(v.Text()))
	case v.Kind != resp.KindArray:
		o.add(before + Printable(v.Text()))
	case len(v.Elems) == 0:
		o.add(before + "(empty array)")
	default:
		digits, indent := len(strconv.Itoa(len(v.Elems))), strings.Repeat(" ", len(before))
		for i, e := range v.Elems {
			o.value(e, fmt.Sprintf("%s%*d) ", before, digits, i+1))
			before = indent
		}
	}
}
