package stdlib

import (
	"math"
	"strings"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/library"
	"hyperkv/internal/lua/printf"
)

// OpenString puts the library string into the globals, and has strings find its functions
// as methods.
func OpenString(m *lua.Machine) {
	l := &stringLibrary{patterns: map[string]*pattern{}}
	t := library.Open(m, "string", []library.Function{
		{Name: "byte", Run: stringByte},
		{Name: "char", Run: l.char},
		{Name: "dump", Run: stringDump},
		{Name: "find", Run: l.find},
		{Name: "format", Run: l.format},
		{Name: "gmatch", Run: l.gmatch},
		{Name: "gsub", Run: l.gsub},
		{Name: "len", Run: stringLen},
		{Name: "lower", Run: l.lower},
		{Name: "match", Run: l.match},
		{Name: "rep", Run: l.rep},
		{Name: "reverse", Run: l.reverse},
		{Name: "sub", Run: stringSub},
		{Name: "upper", Run: l.upper},
	})
	library.Set(m, t, "gfind", t.GetStr("gmatch")) // its name in Lua 5.0
	meta := m.NewTable(0, 1)
	library.Set(m, meta, "__index", t.Value())
	m.SetStringMeta(meta)
}

// stringLibrary is what the functions of one machine keep from call to call.
type stringLibrary struct {
	buffer   library.Buffer
	matcher  matcher
	patterns map[string]*pattern // those that were used lately
	args     [capturesMax]lua.Value
}

const (
	// patternsMax is how many patterns are kept. With one more all are forgotten.
	patternsMax = 256
	// patternKeptMax is how long a pattern may be to be kept.
	patternKeptMax = 256
)

// pattern translates a pattern, or finds it.
func (l *stringLibrary) pattern(source string) *pattern {
	if p := l.patterns[source]; p != nil {
		return p
	}
	if len(source) > patternKeptMax {
		return translate(source, true)
	}
	if len(l.patterns) == patternsMax {
		clear(l.patterns)
	}
	// The script's string may be a small part of a large one.
	p := translate(strings.Clone(source), true)
	l.patterns[p.source] = p
	return p
}

// fromStart makes a position that may count from the end, where -1 is the last character,
// one from the start, where 1 is the first. What lies before the start is 0.
func fromStart(position, length int) int {
	if position < 0 {
		return max(position+length+1, 0)
	}
	return position
}

// valuesMax is how many values a function returns at most: what C Lua has room for.
const valuesMax = 7997

// string.byte(s [, i [, j]])
func stringByte(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	from, err := c.OptInt(2, 1)
	if err != nil {
		return err
	}
	to, err := c.OptInt(3, from)
	if err != nil {
		return err
	}
	from, to = max(fromStart(from, len(s)), 1), min(fromStart(to, len(s)), len(s))
	if to-from+1 > valuesMax {
		return c.Errorf("stack overflow (string slice too long)")
	}
	if err := c.Steps(max(to-from, 0) / 16); err != nil {
		return err
	}
	for ; from <= to; from++ {
		c.Push(lua.Number(float64(s[from-1])))
	}
	return nil
}

// string.char(...)
func (l *stringLibrary) char(c *lua.Call) error {
	b := l.buffer.Take()
	for i := 1; i <= c.N(); i++ {
		code, err := c.CheckInt(i)
		if err != nil {
			return err
		}
		if code < 0 || code > math.MaxUint8 {
			return c.ArgError(i, "invalid value")
		}
		b = append(b, byte(code))
	}
	c.Push(l.buffer.Value(b))
	return nil
}

// dumped is how a compiled program begins, for a processor such as x86-64.
const dumped = "\x1bLuaQ\x00\x01\x04\x08\x04\x08\x00"

// string.dump(f)
//
// It gives no more than the beginning. Nobody misses the rest: scripts cannot load what is compiled.
func stringDump(c *lua.Call) error {
	f := c.Arg(1)
	if f.Kind() != lua.KindFunction {
		return c.TypeError(1, "function")
	}
	if f.IsGo() {
		return c.Errorf("unable to dump given function")
	}
	c.Push(lua.String(dumped))
	return nil
}

// string.len(s)
func stringLen(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	c.Push(lua.Number(float64(len(s))))
	return nil
}

// string.sub(s, i [, j])
func stringSub(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	from, err := c.CheckInt(2)
	if err != nil {
		return err
	}
	to, err := c.OptInt(3, -1)
	if err != nil {
		return err
	}
	from, to = max(fromStart(from, len(s)), 1), min(fromStart(to, len(s)), len(s))
	if from > to {
		c.Push(lua.String(""))
	} else {
		c.Push(lua.String(s[from-1 : to]))
	}
	return nil
}

// string.rep(s, n)
func (l *stringLibrary) rep(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	n, err := c.CheckInt(2)
	if err != nil {
		return err
	}
	if n <= 0 || s == "" {
		c.Push(lua.String(""))
		return nil
	}
	length := math.MaxInt
	if n <= length/len(s) {
		length = n * len(s)
	}
	if length <= repeatBlock {
		if err := reserve(c, length); err != nil {
			return err
		}
		c.Push(lua.String(strings.Repeat(s, n)))
		return nil
	}
	// A long one is made in parts, so that the script can be stopped between them.
	if err := c.Reserve(length); err != nil {
		return err
	}
	b := make([]byte, length)
	block := max(repeatBlock/len(s), 1) * len(s)
	for done := copy(b, s); done < length; done += copy(b[done:], b[:min(done, block)]) {
		if err := c.Steps(min(done, block) / bytesPerStep); err != nil {
			return err
		}
	}
	c.Push(l.buffer.Value(b))
	return nil
}

// repeatBlock is how much string.rep writes at a time.
const repeatBlock = 1 << 20

// reserve is asked before a string of a known length is made.
func reserve(c *lua.Call, length int) error {
	if length < bytesPerStep {
		return nil
	}
	if err := c.Reserve(length); err != nil {
		return err
	}
	return c.Steps(length / bytesPerStep)
}

// string.reverse(s)
func (l *stringLibrary) reverse(c *lua.Call) error {
	return l.rewrite(c, func(to []byte, from string) {
		for i := range to {
			to[i] = from[len(from)-1-i]
		}
	})
}

// string.upper(s)
func (l *stringLibrary) upper(c *lua.Call) error {
	return l.rewrite(c, func(to []byte, from string) { changeCase(to, from, 'a') })
}

// string.lower(s)
func (l *stringLibrary) lower(c *lua.Call) error {
	return l.rewrite(c, func(to []byte, from string) { changeCase(to, from, 'A') })
}

// changeCase turns the letters from first on, of which there are 26, into the others.
func changeCase(to []byte, from string, first byte) {
	for i := range to {
		c := from[i]
		if c-first < 26 {
			c ^= 'a' - 'A'
		}
		to[i] = c
	}
}

// rewrite returns a string of the same length as the first argument.
func (l *stringLibrary) rewrite(c *lua.Call, write func(to []byte, from string)) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	if err := reserve(c, len(s)); err != nil {
		return err
	}
	b := l.buffer.Take()
	if len(s) > cap(b) {
		b = make([]byte, len(s))
	}
	b = b[:len(s)]
	write(b, s)
	c.Push(l.buffer.Value(b))
	return nil
}

// string.find(s, pattern [, init [, plain]])
func (l *stringLibrary) find(c *lua.Call) error { return l.search(c, true) }

// string.match(s, pattern [, init])
func (l *stringLibrary) match(c *lua.Call) error { return l.search(c, false) }

// search pushes where the first match is, if that is asked for, and its captures.
func (l *stringLibrary) search(c *lua.Call, where bool) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	source, err := c.CheckString(2)
	if err != nil {
		return err
	}
	init, err := c.OptInt(3, 1)
	if err != nil {
		return err
	}
	init = min(max(fromStart(init, len(s))-1, 0), len(s))
	var p *pattern
	if !where || !c.Arg(4).Truth() {
		p = l.pattern(source)
	}
	if where && (p == nil || p.plain) {
		n := strings.Index(s[init:], source)
		if n < 0 {
			c.Push(lua.Nil)
			return c.Steps((len(s) - init) / bytesPerStep)
		}
		c.Push(lua.Number(float64(init + n + 1)))
		c.Push(lua.Number(float64(init + n + len(source))))
		return c.Steps(n / bytesPerStep)
	}
	from, to, err := l.matcher.find(c, p, s, init)
	if err != nil {
		return err
	}
	if from < 0 {
		c.Push(lua.Nil)
		return nil
	}
	if where {
		c.Push(lua.Number(float64(from + 1)))
		c.Push(lua.Number(float64(to)))
		if len(p.captures) == 0 {
			l.matcher.subject = ""
			return nil
		}
	}
	return l.pushCaptures(c, from, to)
}

// pushCaptures pushes the captures of the last match, or all of it if there are none.
func (l *stringLibrary) pushCaptures(c *lua.Call, from, to int) error {
	for n := range max(len(l.matcher.pattern.captures), 1) {
		v, err := l.matcher.value(c, n, from, to)
		if err != nil {
			return err
		}
		c.Push(v)
	}
	l.matcher.subject = "" // it may be large
	return nil
}

// string.gmatch(s, pattern)
func (l *stringLibrary) gmatch(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	source, err := c.CheckString(2)
	if err != nil {
		return err
	}
	var p *pattern
	if strings.HasPrefix(source, "^") {
		p = translate(source, false) // an anchor would end the loop after its first turn
	} else {
		p = l.pattern(source)
	}
	next := 0
	c.Push(c.Machine().Function("for iterator", func(c *lua.Call) error {
		from, to, err := l.matcher.find(c, p, s, next)
		if err != nil || from < 0 {
			return err
		}
		next = to
		if from == to {
			next++
		}
		return l.pushCaptures(c, from, to)
	}))
	return nil
}

// string.gsub(s, pattern, replacement [, n])
func (l *stringLibrary) gsub(c *lua.Call) error {
	s, err := c.CheckString(1)
	if err != nil {
		return err
	}
	source, err := c.CheckString(2)
	if err != nil {
		return err
	}
	limit, err := c.OptInt(4, len(s)+1)
	if err != nil {
		return err
	}
	replacement := c.Arg(3)
	template, isText := replacement.ToString()
	if !isText && replacement.Kind() != lua.KindTable && replacement.Kind() != lua.KindFunction {
		return c.ArgError(3, "string/function/table expected")
	}
	p := l.pattern(source)
	b := l.buffer.Take()
	n, at, written := 0, 0, 0 // what lies before written is in b
	for n < limit {
		from, to, err := l.matcher.find(c, p, s, at)
		if err != nil {
			return err
		}
		if from < 0 {
			break
		}
		n++
		if b, err = library.Append(c, b, s[written:from]); err != nil {
			return err
		}
		if isText {
			b, err = l.appendTemplate(c, b, template, from, to)
		} else {
			b, err = l.appendReplacement(c, b, replacement, from, to)
		}
		if err != nil {
			return err
		}
		written, at = to, to
		if from == to {
			at++
		}
		if p.anchored || at > len(s) {
			break
		}
	}
	if n == 0 {
		l.buffer.Keep(b)
		c.Push(lua.String(s))
	} else {
		if b, err = library.Append(c, b, s[written:]); err != nil {
			return err
		}
		c.Push(l.buffer.Value(b))
	}
	c.Push(lua.Number(float64(n)))
	l.matcher.subject = ""
	return c.Steps(len(s) / bytesPerStep)
}

// appendTemplate writes the replacement of a match, in which %1 stands for its first capture.
func (l *stringLibrary) appendTemplate(c *lua.Call, b []byte, template string, from, to int) (_ []byte, err error) {
	for {
		percent := strings.IndexByte(template, '%')
		if percent < 0 {
			return library.Append(c, b, template)
		}
		if b, err = library.Append(c, b, template[:percent]); err != nil {
			return nil, err
		}
		template = template[percent+1:]
		if template == "" {
			return append(b, 0), nil // C's end of the string is taken for the character that is meant
		}
		code := template[0]
		template = template[1:]
		if code < '0' || code > '9' {
			b = append(b, code)
			continue
		}
		text, position := l.matcher.subject[from:to], 0
		if code > '0' {
			if text, position, err = l.matcher.capture(c, int(code-'1'), from, to); err != nil {
				return nil, err
			}
		}
		if position > 0 {
			b = printf.AppendGeneral(b, float64(position), numberPrecision)
		} else if b, err = library.Append(c, b, text); err != nil {
			return nil, err
		}
	}
}

// appendReplacement writes what a table or a function has for a match, and the match
// itself if that is nothing.
func (l *stringLibrary) appendReplacement(c *lua.Call, b []byte, replacement lua.Value, from, to int) ([]byte, error) {
	match := l.matcher.subject[from:to]
	v, err := l.matcher.value(c, 0, from, to)
	if err != nil {
		return nil, err
	}
	switch captures := len(l.matcher.pattern.captures); {
	case replacement.Kind() == lua.KindTable:
		v, err = c.Index(replacement, v)
	case captures <= 1:
		v, err = c.CallOne(replacement, v)
	default:
		args := l.args[:captures]
		for i := range args {
			if args[i], err = l.matcher.value(c, i, from, to); err != nil {
				return nil, err
			}
		}
		v, err = c.CallOne(replacement, args...)
		clear(args)
	}
	if err != nil {
		return nil, err
	}
	if !v.Truth() {
		return library.Append(c, b, match)
	}
	text, ok := v.ToString()
	if !ok {
		return nil, c.Errorf("invalid replacement value (a %s)", v.TypeName())
	}
	return library.Append(c, b, text)
}
