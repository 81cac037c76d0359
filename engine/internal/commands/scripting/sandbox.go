package scripting

import (
	"errors"

	"hyperkv/internal/lua"
	luakit "hyperkv/internal/lua/library"
	"hyperkv/internal/lua/serial"
	"hyperkv/internal/lua/stdlib"
)

// allowed are the globals that scripts have, beside redis and server. What else libraries
// bring would show them the machine, or let them out of it.
var allowed = map[string]bool{
	"string": true, "table": true, "math": true, "os": true, "bit": true, "cjson": true, "cmsgpack": true, "struct": true,
	"_G": true, "_VERSION": true, "assert": true, "collectgarbage": true, "coroutine": true, "error": true, "gcinfo": true,
	"getfenv": true, "getmetatable": true, "ipairs": true, "load": true, "loadstring": true, "newproxy": true, "next": true,
	"pairs": true, "pcall": true, "rawequal": true, "rawget": true, "rawset": true, "select": true, "setfenv": true,
	"setmetatable": true, "tonumber": true, "tostring": true, "type": true, "unpack": true, "xpcall": true,
}

// apiNames are what scripts call the table with what they can have the server do.
var apiNames = [...]string{"redis", "server"}

// furnish gives a machine its globals, and protects them.
func (m *machine) furnish() {
	l, g := m.lua, m.lua.Globals()
	m.random = stdlib.Open(l)
	m.json = serial.Open(l)
	for _, name := range fieldsOf(g) {
		if !allowed[name] {
			luakit.Set(l, g, name, lua.Nil)
		}
	}
	luakit.Set(l, g, "pcall", l.Function("pcall", pcall))
	for _, name := range apiNames {
		luakit.Set(l, g, name, m.openRedis(name).Value())
	}
	for _, name := range []string{"KEYS", "ARGV"} {
		luakit.Set(l, g, name, lua.Bool(false))
	}
	g.SetMeta(m.strict())

	ofStrings := l.NewTable(0, 1)
	luakit.Set(l, ofStrings, "__index", g.GetStr("string"))
	l.SetStringMeta(ofStrings)
	protect(ofStrings, g)
}

// strict is a metatable that makes it an error to read what is not there.
func (m *machine) strict() *lua.Table {
	meta := m.lua.NewTable(0, 1)
	luakit.Set(m.lua, meta, "__index", m.lua.Function("__index", missing))
	return meta
}

func missing(c *lua.Call) error {
	name, ok := c.Arg(2).ToString()
	if !ok {
		return c.Errorf("Second argument to luaProtectedTableError must be a string or number")
	}
	return c.Errorf("Script attempted to access nonexistent global variable '%s'", name)
}

// fieldsOf are the names of a table's fields.
func fieldsOf(t *lua.Table) (names []string) {
	for k, _, ok, _ := t.Next(lua.Nil); ok; k, _, ok, _ = t.Next(k) {
		names = append(names, k.Str())
	}
	return names
}

// protect makes tables read-only, with all that they lead to.
func protect(tables ...*lua.Table) {
	seen := map[*lua.Table]bool{}
	for len(tables) > 0 {
		t := tables[len(tables)-1]
		tables = tables[:len(tables)-1]
		if t == nil || seen[t] {
			continue
		}
		seen[t] = true
		t.SetReadOnly(true)
		tables = append(tables, t.Meta())
		for k, v, ok, _ := t.Next(lua.Nil); ok; k, v, ok, _ = t.Next(k) {
			tables = append(tables, v.Table())
		}
	}
}

// pcall(f, ...)
//
// What redis.call throws is a table, which it was not before Redis 7. Scripts that are older get
// its text, as from Redis.
func pcall(c *lua.Call) error {
	if err := c.CheckAny(1); err != nil {
		return err
	}
	var room [8]lua.Value
	args := room[:0]
	for i := 2; i <= c.N(); i++ {
		args = append(args, c.Arg(i))
	}
	results, err := c.Call(c.Arg(1), args...)
	if err == nil {
		// They lie where ours are to be, one place further on.
		kept := append(room[:0], results...)
		c.Push(lua.Bool(true))
		c.Return(kept...)
		return nil
	}
	var thrown *lua.Error
	if !errors.As(err, &thrown) {
		return err
	}
	value := thrown.Value
	if t := value.Table(); t != nil {
		if text := t.GetStr("err"); text.Kind() == lua.KindString {
			value = text
		}
	}
	c.Push(lua.Bool(false))
	c.Push(value)
	return nil
}
