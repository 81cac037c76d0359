package scripting

import (
	"bytes"
	"strconv"

	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// value makes a value of Lua of a reply, and returns what is behind that. The reply comes
// from the server itself: it is complete and as deep as commands make it.
func (m *machine) value(reply []byte) (v lua.Value, rest []byte) {
	kind := reply[0]
	end := bytes.IndexByte(reply, '\n')
	line, rest := reply[1:end-1], reply[end+1:]
	switch kind {
	case '$', '=':
		n := number(line)
		if n < 0 {
			return lua.Bool(false), rest
		}
		text := rest[:n]
		rest = rest[n+2:]
		if kind == '=' { // three letters for the format, and a colon
			return m.verbatim(text[:3], text[4:]), rest
		}
		return m.text.value(text), rest
	case ':':
		return lua.Number(float64(number(line))), rest
	case '+':
		return m.single("ok", m.text.value(line)), rest
	case '-':
		return m.commandError(string(line)), rest
	case '*', '>':
		n := number(line)
		if n < 0 {
			return lua.Bool(false), rest
		}
		t := m.lua.NewTable(n, 0)
		for i := range n {
			v, rest = m.value(rest)
			_ = m.lua.SetInt(t, i+1, v)
		}
		return t.Value(), rest
	case '%':
		return m.mapping(number(line), rest)
	case '~':
		n := number(line)
		t := m.lua.NewTable(0, n)
		for range n {
			v, rest = m.value(rest)
			_ = m.lua.Set(t, v, lua.Bool(true))
		}
		return m.single("set", t.Value()), rest
	case '#':
		return lua.Bool(line[0] == 't'), rest
	case ',':
		f, _ := strconv.ParseFloat(string(line), 64)
		return m.single("double", lua.Number(f)), rest
	case '(':
		return m.single("big_number", m.text.value(line)), rest
	case '|': // remarks on the value behind them, which scripts do not see
		_, rest = m.mapping(number(line), rest)
		return m.value(rest)
	}
	return lua.Nil, rest // '_'
}

func (m *machine) mapping(pairs int, rest []byte) (v lua.Value, behind []byte) {
	t := m.lua.NewTable(0, pairs)
	var key lua.Value
	for range pairs {
		key, rest = m.value(rest)
		v, rest = m.value(rest)
		_ = m.lua.Set(t, key, v)
	}
	return m.single("map", t.Value()), rest
}

func (m *machine) verbatim(format, text []byte) lua.Value {
	t := m.lua.NewTable(0, 2)
	_ = m.lua.SetStr(t, "format", m.text.value(format))
	_ = m.lua.SetStr(t, "string", m.text.value(text))
	return m.single("verbatim_string", t.Value())
}

// number reads the number in the first line of a value.
func number(line []byte) int {
	if len(line) == 1 {
		return int(line[0] - '0')
	}
	n, _ := resp.ParseInt(line)
	return int(n)
}
