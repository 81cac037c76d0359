package scripting

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/lua"
	"hyperkv/resp"
	"hyperkv/shard"
)

// answer writes what a script returns as a reply. Tables may lead back to themselves, and have one string
// many times, so depth and length have bounds. A reply that turns out to be long is measured before more of it
// is written: one that is refused has then taken no memory.
type answer struct {
	m     *machine
	w     *resp.Writer
	proto int // that the script has chosen
	from  int // where the reply begins
	steps int // since the last pause
	// result is all that the script has returned, and measured says that it is known to fit.
	result   lua.Value
	measured bool
	// measuring is set for an answer that only measures: its writer is scratch and gets no text, and left is how
	// many more bytes the reply may have.
	measuring bool
	left      int64
}

const (
	// answerDepthMax is how deep a reply may be, about as in Redis.
	answerDepthMax = 3900
	// answerPause is after how many values the surroundings are asked whether to go on.
	answerPause = 1024
	// answerStepBytes of a string count as another value.
	answerStepBytes = 256
	// answerUnmeasuredBytes is up to which length a reply is written at once: the least script_memory_max.
	answerUnmeasuredBytes = 1 << 20
	// answerSlackBytes is room for the end of the last value, and for what a writer wants ahead of a string.
	answerSlackBytes = 1 << 10
)

// The fields by which a table is told from an array.
var (
	fieldErr            = lua.String("err")
	fieldOk             = lua.String("ok")
	fieldDouble         = lua.String("double")
	fieldBigNumber      = lua.String("big_number")
	fieldVerbatimString = lua.String("verbatim_string")
	fieldMap            = lua.String("map")
	fieldSet            = lua.String("set")
)

const (
	errTooDeep      resp.Error = "ERR reached lua stack limit"
	errReplyTooLong            = shard.ErrRepeats + ", or it is longer than script_memory_max"
)

// admit is called before each value with its text, if it has any, and returns the text that is to be written.
func (a *answer) admit(text string) (string, error) {
	switch {
	case a.measuring:
		if a.left -= int64(a.w.Len() + len(text) + extraDigits(len(text))); a.left < 0 {
			return "", errReplyTooLong
		}
		a.w.Buf, text = a.w.Buf[:0], ""
	case !a.measured && a.w.Len()-a.from+len(text) > answerUnmeasuredBytes:
		if err := a.measure(); err != nil {
			return "", err
		}
	}
	if a.steps += 1 + len(text)/answerStepBytes; a.steps < answerPause {
		return text, nil
	}
	a.steps = 0
	return text, a.m.run.Pause()
}

// extraDigits is by how much the length of a string is longer than that of the empty one.
func extraDigits(length int) (n int) {
	for ; length >= 10; length /= 10 {
		n++
	}
	return n
}

// measure refuses a reply that is longer than script_memory_max and the script's arguments, or makes room for it.
func (a *answer) measure() error {
	most := min(a.m.memoryMax, math.MaxInt64/2)
	for _, arg := range a.m.run.Args {
		most += int64(len(arg))
	}
	dry := answer{m: a.m, w: &resp.Writer{Proto: a.w.Proto}, proto: a.proto, measuring: true, left: most}
	if err := dry.write(a.result, 0); err != nil {
		return err
	}
	a.measured = true
	a.w.Buf = slices.Grow(a.w.Buf, max(int(most-dry.left)-(a.w.Len()-a.from), 0)+answerSlackBytes)
	return nil
}

// withText writes a value that has a string.
func (a *answer) withText(text string, write func(w *resp.Writer, text string) error) error {
	text, err := a.admit(text)
	if err != nil {
		return err
	}
	return write(a.w, text)
}

// fail notes an error in the reply, once.
func (a *answer) fail(err resp.Error, counted bool) {
	if !a.measuring {
		a.m.run.Fail(err, counted)
	}
}

func (a *answer) write(v lua.Value, depth int) error {
	if v.Kind() == lua.KindString {
		text, err := a.admit(v.Str())
		if err != nil {
			return err
		}
		return a.w.BulkString(text)
	}
	if _, err := a.admit(""); err != nil {
		return err
	}
	switch v.Kind() {
	case lua.KindNumber:
		return a.w.Int(truncate(v.Num()))
	case lua.KindBool:
		switch {
		case a.proto == 3:
			return a.w.Bool(v.Bool())
		case v.Bool():
			return a.w.Int(1)
		}
		return a.w.Null()
	case lua.KindTable:
		if depth >= answerDepthMax {
			a.fail(errTooDeep, false)
			return a.w.Error(errTooDeep)
		}
		return a.table(v.Table(), depth+1)
	}
	return a.w.Null()
}

// table writes a table: an array, unless one of its fields says that it is something else.
func (a *answer) table(t *lua.Table, depth int) error {
	w := a.w
	if v := t.Get(fieldErr); v.Kind() == lua.KindString {
		return a.withText(v.Str(), func(w *resp.Writer, text string) error {
			a.fail(resp.Error(text), t.GetStr(ofCommand).Truth())
			return w.Line('-', strings.Trim(text, "\r\n"))
		})
	}
	if v := t.Get(fieldOk); v.Kind() == lua.KindString {
		return a.withText(v.Str(), func(w *resp.Writer, text string) error { return w.Line('+', text) })
	}
	if v := t.Get(fieldDouble); v.Kind() == lua.KindNumber {
		return w.Double(v.Num())
	}
	if v := t.Get(fieldBigNumber); v.Kind() == lua.KindString {
		return a.withText(v.Str(), (*resp.Writer).BigNumber)
	}
	if v := t.Get(fieldVerbatimString).Table(); v != nil {
		format, text := v.GetStr("format"), v.GetStr("string")
		if format.Kind() == lua.KindString && text.Kind() == lua.KindString {
			return a.withText(text.Str(), func(w *resp.Writer, text string) error { return w.Verbatim(format.Str(), text) })
		}
	}
	if v := t.Get(fieldMap).Table(); v != nil {
		return a.mapping(v, depth)
	}
	if v := t.Get(fieldSet).Table(); v != nil {
		return a.set(v, depth)
	}
	return a.array(t, depth)
}

// array writes the elements before the first that is nil.
func (a *answer) array(t *lua.Table, depth int) error {
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		n++
	}
	a.w.Array(n)
	for i := range n {
		if err := a.write(t.GetInt(i+1), depth); err != nil {
			return err
		}
	}
	return nil
}

func (a *answer) mapping(t *lua.Table, depth int) error {
	n := 0
	for k, _, ok, _ := t.Next(lua.Nil); ok; k, _, ok, _ = t.Next(k) {
		n++
	}
	a.w.Map(n)
	for k, v, ok, _ := t.Next(lua.Nil); ok; k, v, ok, _ = t.Next(k) {
		if err := a.write(k, depth); err != nil {
			return err
		}
		if err := a.write(v, depth); err != nil {
			return err
		}
	}
	return nil
}

func (a *answer) set(t *lua.Table, depth int) error {
	n := 0
	for k, _, ok, _ := t.Next(lua.Nil); ok; k, _, ok, _ = t.Next(k) {
		n++
	}
	a.w.Set(n)
	for k, _, ok, _ := t.Next(lua.Nil); ok; k, _, ok, _ = t.Next(k) {
		if err := a.write(k, depth); err != nil {
			return err
		}
	}
	return nil
}

// truncate makes an integer of a number as C does on x86-64, where the smallest stands
// for all that is out of range.
func truncate(f float64) int64 {
	if f >= -1<<63 && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}
