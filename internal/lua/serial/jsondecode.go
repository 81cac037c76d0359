package serial

import (
	"strings"
	"unicode/utf8"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/library"
)

// cjson.decode(text)
func (l *jsonLibrary) decode(c *lua.Call) error {
	if c.N() != 1 {
		return c.ArgError(1, "expected 1 argument")
	}
	text, err := c.CheckString(1)
	if err != nil {
		return err
	}
	if len(text) >= 2 && (text[0] == 0 || text[1] == 0) {
		return c.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	text, _, _ = strings.Cut(text, "\x00") // for cjson a zero byte is the end
	d := jsonDecoder{jsonLibrary: l, call: c, text: text}
	v, err := d.value(0)
	if err == nil && d.skipSpace() != 0 {
		err = d.unexpected("the end")
	}
	clear(l.values)
	l.values = l.values[:0]
	if cap(l.values) > valuesKeptMax {
		l.values = nil
	}
	if err != nil {
		return err
	}
	if err := c.Steps((d.at - d.paid) / bytesPerStep); err != nil {
		return err
	}
	c.Push(v)
	return nil
}

// jsonDecoder reads one text. Strings without escapes are parts of it.
type jsonDecoder struct {
	*jsonLibrary
	call *lua.Call
	text string
	at   int
	paid int // how much of text has been paid for
	made unseen

	arrayMeta *lua.Table // shared by the arrays of this text; nil until one needs it
}

// skipSpace returns the next character that is no space, and 0 at the end.
func (d *jsonDecoder) skipSpace() byte {
	for ; d.at < len(d.text); d.at++ {
		switch c := d.text[d.at]; c {
		case ' ', '\t', '\n', '\r':
		default:
			return c
		}
	}
	return 0
}

// value reads a value that lies in depth arrays and objects.
func (d *jsonDecoder) value(depth int) (lua.Value, error) {
	if d.at-d.paid > bytesPerStep*64 {
		if err := d.call.Steps((d.at - d.paid) / bytesPerStep); err != nil {
			return lua.Nil, err
		}
		d.paid = d.at
	}
	switch c := d.skipSpace(); c {
	case '{', '[':
		if err := d.made.add(d.call, tableBytes); err != nil {
			return lua.Nil, err
		}
		d.at++
		if depth++; depth > d.decodeDepth || depth > nestedMax {
			return lua.Nil, d.call.Errorf("Found too many nested data structures (%d) at character %d", depth, d.at)
		}
		if c == '{' {
			return d.object(depth)
		}
		return d.array(depth)
	case '"':
		return d.string("value")
	}
	v, end, problem := d.scanWord(d.at)
	if problem != "" || v.IsNil() {
		return lua.Nil, d.unexpected("value")
	}
	d.at = end
	return v, nil
}

// object reads what follows the first brace. The fields wait on a stack until it is known
// how many there are, so that the table is made in its size.
func (d *jsonDecoder) object(depth int) (lua.Value, error) {
	base := len(d.values)
	if d.skipSpace() == '}' {
		d.at++
		return d.call.Machine().NewTable(0, 0).Value(), nil
	}
	for {
		if d.skipSpace() != '"' {
			return lua.Nil, d.unexpected("object key string")
		}
		key, err := d.string("object key string")
		if err != nil {
			return lua.Nil, err
		}
		if d.skipSpace() != ':' {
			return lua.Nil, d.unexpected("colon")
		}
		d.at++
		value, err := d.value(depth)
		if err != nil {
			return lua.Nil, err
		}
		if err := d.push(key); err != nil {
			return lua.Nil, err
		}
		if err := d.push(value); err != nil {
			return lua.Nil, err
		}
		end := d.skipSpace()
		if end != ',' && end != '}' {
			return lua.Nil, d.unexpected("comma or object end")
		}
		d.at++
		if end == '}' {
			break
		}
	}
	fields := d.values[base:]
	if err := d.made.add(d.call, len(fields)/2*fieldBytes); err != nil {
		return lua.Nil, err
	}
	m := d.call.Machine()
	t := m.NewTable(0, len(fields)/2)
	for i := 0; i < len(fields); i += 2 {
		if err := m.Set(t, fields[i], fields[i+1]); err != nil {
			return lua.Nil, err
		}
	}
	clear(fields)
	d.values = d.values[:base]
	return t.Value(), nil
}

// newArray makes the table for an array of n elements.
func (d *jsonDecoder) newArray(n int) *lua.Table {
	m := d.call.Machine()
	t := m.NewTable(n, 0)
	if d.markArrays {
		if d.arrayMeta == nil {
			d.arrayMeta = m.NewTable(0, 1)
			library.Set(m, d.arrayMeta, arrayMark, lua.Bool(true))
			d.arrayMeta.SetReadOnly(true)
		}
		t.SetMeta(d.arrayMeta)
	}
	return t
}

// array reads what follows the first bracket; see object.
func (d *jsonDecoder) array(depth int) (lua.Value, error) {
	base := len(d.values)
	if d.skipSpace() == ']' {
		d.at++
		return d.newArray(0).Value(), nil
	}
	for {
		value, err := d.value(depth)
		if err != nil {
			return lua.Nil, err
		}
		if err := d.push(value); err != nil {
			return lua.Nil, err
		}
		end := d.skipSpace()
		if end != ',' && end != ']' {
			return lua.Nil, d.unexpected("comma or array end")
		}
		d.at++
		if end == ']' {
			break
		}
	}
	elements := d.values[base:]
	if err := d.made.add(d.call, len(elements)*valueBytes); err != nil {
		return lua.Nil, err
	}
	m := d.call.Machine()
	t := d.newArray(len(elements))
	for i, v := range elements {
		if err := m.SetInt(t, i+1, v); err != nil {
			return lua.Nil, err
		}
	}
	clear(elements)
	d.values = d.values[:base]
	return t.Value(), nil
}

// push puts a value on the stack.
func (d *jsonDecoder) push(v lua.Value) error {
	if n := len(d.values); n == cap(d.values) && n >= valuesKeptMax {
		if err := d.call.Reserve(2 * n * valueBytes); err != nil {
			return err
		}
	}
	d.values = append(d.values, v)
	return nil
}

// string reads a string.
func (d *jsonDecoder) string(expected string) (lua.Value, error) {
	v, end, problem := d.scanString(d.at)
	if problem != "" {
		return lua.Nil, d.unexpected(expected)
	}
	d.at = end
	return v, nil
}

// unexpected is the error for what stands at d.at.
func (d *jsonDecoder) unexpected(expected string) error {
	found, at := d.describe()
	return d.call.Errorf("Expected %s but found %s at character %d", expected, found, at+1)
}

// describe says what stands at d.at, in cjson's words, or what is wrong with it and where.
func (d *jsonDecoder) describe() (found string, at int) {
	if d.at == len(d.text) {
		return "T_END", d.at
	}
	switch d.text[d.at] {
	case '{':
		return "T_OBJ_BEGIN", d.at
	case '}':
		return "T_OBJ_END", d.at
	case '[':
		return "T_ARR_BEGIN", d.at
	case ']':
		return "T_ARR_END", d.at
	case ':':
		return "T_COLON", d.at
	case ',':
		return "T_COMMA", d.at
	case '"':
		if _, at, problem := d.scanString(d.at); problem != "" {
			return problem, at
		}
		return "T_STRING", d.at
	}
	switch v, _, problem := d.scanWord(d.at); {
	case problem != "":
		return problem, d.at
	case v.Kind() == lua.KindNumber:
		return "T_NUMBER", d.at
	case v.Kind() == lua.KindBool:
		return "T_BOOLEAN", d.at
	}
	return "T_NULL", d.at
}

// scanString reads the string whose first quote is text[at]. If there is a problem, end is
// where it is.
func (d *jsonDecoder) scanString(at int) (v lua.Value, end int, problem string) {
	text := d.text
	start := at + 1
	for i := start; i < len(text); i++ {
		if text[i] == '"' {
			return lua.String(text[start:i]), i + 1, ""
		}
		if text[i] == '\\' {
			return d.scanEscaped(start, i)
		}
	}
	return lua.Nil, len(text), "unexpected end of string"
}

// scanEscaped is scanString from the first escape on.
func (d *jsonDecoder) scanEscaped(start, at int) (v lua.Value, end int, problem string) {
	text := d.text
	b, err := library.Append(d.call, d.buffer.Take(), text[start:at])
	if err != nil {
		return lua.Nil, at, err.Error()
	}
	for at < len(text) {
		c := text[at]
		switch {
		case c == '"':
			return d.buffer.Value(b), at + 1, ""
		case c != '\\':
			b = append(b, c)
			at++
			continue
		case at+1 == len(text):
			return lua.Nil, at, "invalid escape code"
		}
		if text[at+1] == 'u' {
			r, length := unicodeEscape(text[at:])
			if length == 0 {
				return lua.Nil, at, "invalid unicode escape code"
			}
			b = utf8.AppendRune(b, r)
			at += length
			continue
		}
		i := strings.IndexByte(`"\/bfnrt`, text[at+1])
		if i < 0 {
			return lua.Nil, at, "invalid escape code"
		}
		b = append(b, "\"\\/\b\f\n\r\t"[i])
		at += 2
	}
	return lua.Nil, at, "unexpected end of string"
}

// unicodeEscape reads \uXXXX, or two of them that make one character. The length is 0 if it
// cannot.
func unicodeEscape(s string) (r rune, length int) {
	const escapeLength = 6
	first, ok := hex4(s)
	if !ok {
		return 0, 0
	}
	if first < 0xd800 || first > 0xdfff {
		return first, escapeLength
	}
	if first >= 0xdc00 || !strings.HasPrefix(s[escapeLength:], `\u`) {
		return 0, 0
	}
	second, ok := hex4(s[escapeLength:])
	if !ok || second < 0xdc00 || second > 0xdfff {
		return 0, 0
	}
	return 0x10000 + (first-0xd800)<<10 + second - 0xdc00, 2 * escapeLength
}

// hex4 is the number in \uXXXX.
func hex4(s string) (r rune, ok bool) {
	if len(s) < 6 {
		return 0, false
	}
	for _, c := range []byte(s[2:6]) {
		switch {
		case '0' <= c && c <= '9':
			r = r<<4 | rune(c-'0')
		case 'a' <= c|0x20 && c|0x20 <= 'f':
			r = r<<4 | rune(c|0x20-'a'+10)
		default:
			return 0, false
		}
	}
	return r, true
}

// scanWord reads a number, true, false or null.
func (d *jsonDecoder) scanWord(at int) (v lua.Value, end int, problem string) {
	s := d.text[at:]
	if s == "" {
		return lua.Nil, at, "T_END"
	}
	regular := s[0] == '-' || '0' <= s[0] && s[0] <= '9'
	if regular {
		if f, length := smallInteger(s); length > 0 {
			return lua.Number(f), at + length, ""
		}
	}
	switch {
	case strings.HasPrefix(s, "true"):
		return lua.Bool(true), at + len("true"), ""
	case strings.HasPrefix(s, "false"):
		return lua.Bool(false), at + len("false"), ""
	case strings.HasPrefix(s, "null"):
		return lua.Null, at + len("null"), ""
	}
	invalid := isInvalidNumber(s)
	if regular && invalid && !d.decodeInvalid {
		return lua.Nil, at, "invalid number"
	}
	if !regular && !(invalid && d.decodeInvalid) {
		return lua.Nil, at, "invalid token"
	}
	length := numberLength(s)
	f, ok := lua.String(s[:length]).ToNumber()
	if !ok {
		return lua.Nil, at, "invalid number"
	}
	return lua.Number(f), at + length, ""
}

// smallInteger reads what most numbers are. The length is 0 if s does not begin with one.
func smallInteger(s string) (f float64, length int) {
	const digitsMax = 15 // of which each number is exact
	i := 0
	if s[0] == '-' {
		i = 1
	}
	first := i
	n := 0
	for i < len(s) && '0' <= s[i] && s[i] <= '9' {
		n = n*10 + int(s[i]-'0')
		if i++; i-first > digitsMax {
			return 0, 0
		}
	}
	if i == first || s[first] == '0' && i > first+1 {
		return 0, 0
	}
	if i < len(s) && (s[i] == '.' || s[i]|0x20 == 'e' || s[i]|0x20 == 'x') {
		return 0, 0
	}
	f = float64(n)
	if first == 1 {
		f = -f
	}
	return f, i
}

// isInvalidNumber says if s begins with a number that C reads and JSON does not have.
func isInvalidNumber(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-")
	if s != "" && s[0] == '0' {
		return len(s) > 1 && (s[1]|0x20 == 'x' || '0' <= s[1] && s[1] <= '9')
	}
	return hasWord(s, "inf") || hasWord(s, "nan")
}

// hasWord says if s begins with a word, in any case.
func hasWord(s, word string) bool {
	return len(s) >= len(word) && strings.EqualFold(s[:len(word)], word)
}

// numberLength says how much of s C's strtod reads.
func numberLength(s string) int {
	i := 0
	if s[0] == '-' || s[0] == '+' {
		i = 1
	}
	switch rest := s[i:]; {
	case hasWord(rest, "infinity"):
		return i + len("infinity")
	case hasWord(rest, "inf"):
		return i + len("inf")
	case hasWord(rest, "nan"):
		return i + len("nan")
	case hasWord(rest, "0x"):
		if n := mantissaLength(rest[2:], true); n > 0 {
			i += 2 + n
			return i + exponentLength(s[i:], 'p')
		}
		return i + 1
	}
	i += mantissaLength(s[i:], false)
	return i + exponentLength(s[i:], 'e')
}

// mantissaLength is the length of digits with at most one point among them.
func mantissaLength(s string, hexadecimal bool) int {
	digits, point := 0, 0
	for i := range len(s) {
		switch c := s[i]; {
		case '0' <= c && c <= '9', hexadecimal && 'a' <= c|0x20 && c|0x20 <= 'f':
			digits++
			continue
		case c == '.' && point == 0:
			point = 1
			continue
		}
		break
	}
	if digits == 0 {
		return 0
	}
	return digits + point
}

// exponentLength is the length of an exponent, and 0 if it has no digits.
func exponentLength(s string, letter byte) int {
	if s == "" || s[0]|0x20 != letter {
		return 0
	}
	i := 1
	if i < len(s) && (s[i] == '-' || s[i] == '+') {
		i++
	}
	first := i
	for i < len(s) && '0' <= s[i] && s[i] <= '9' {
		i++
	}
	if i == first {
		return 0
	}
	return i
}
