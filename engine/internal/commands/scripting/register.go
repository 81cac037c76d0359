package scripting

import (
	"strings"

	"hyperkv/internal/lua"
)

// redis.register_function(name, callback)
//
// redis.register_function{function_name = name, callback = callback, description = text, flags = {...}}
func (m *machine) registerFunction(c *lua.Call) error {
	if m.load == nil {
		return m.throw("redis.register_function can only be called on FUNCTION LOAD command")
	}
	f, callback, wrong := &function{}, lua.Nil, ""
	switch c.N() {
	case 1:
		callback, wrong = f.readNamed(c.Arg(1))
	case 2:
		callback, wrong = f.readPlaced(c.Arg(1), c.Arg(2))
	default:
		wrong = "wrong number of arguments to redis.register_function"
	}
	if wrong == "" {
		if m.load.bytes += functionRoom + len(f.name) + len(f.description); m.memoryMax > 0 && int64(m.load.bytes) > m.memoryMax {
			return m.throw("not enough memory")
		}
		wrong = m.load.register(f, callback)
	}
	if wrong != "" {
		return m.throw(wrong)
	}
	m.lua.Keep(callback) // with what it captures, it counts from now on
	return nil
}

// readPlaced reads a name and a callback, and says what is wrong with them.
func (f *function) readPlaced(name, callback lua.Value) (_ lua.Value, wrong string) {
	var ok bool
	if f.name, ok = name.ToString(); !ok {
		return callback, "first argument to redis.register_function must be a string"
	}
	if callback.Kind() != lua.KindFunction {
		return callback, "second argument to redis.register_function must be a function"
	}
	return callback, ""
}

// readNamed reads arguments that are fields of a table, and says what is wrong with them.
func (f *function) readNamed(v lua.Value) (callback lua.Value, wrong string) {
	t := v.Table()
	if t == nil {
		return callback, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
	}
	named := false
	for k, v, ok, _ := t.Next(lua.Nil); ok; k, v, ok, _ = t.Next(k) {
		key, isText := k.ToString()
		if !isText {
			return callback, "named argument key given to redis.register_function is not a string"
		}
		switch strings.ToLower(key) {
		case "function_name":
			if f.name, named = v.ToString(); !named {
				return callback, "function_name argument given to redis.register_function must be a string"
			}
		case "description":
			if f.description, f.described = v.ToString(); !f.described {
				return callback, "description argument given to redis.register_function must be a string"
			}
		case "callback":
			if callback = v; v.Kind() != lua.KindFunction {
				return callback, "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			if wrong := f.readFlags(v.Table()); wrong != "" {
				return callback, wrong
			}
		default:
			return callback, "unknown argument given to redis.register_function"
		}
	}
	switch {
	case !named:
		return callback, "redis.register_function must get a function name argument"
	case callback.IsNil():
		return callback, "redis.register_function must get a callback argument"
	}
	return callback, ""
}

func (f *function) readFlags(t *lua.Table) (wrong string) {
	if t == nil {
		return "flags argument to redis.register_function must be a table representing function flags"
	}
	for i := 1; !t.GetInt(i).IsNil(); i++ {
		name, _ := t.GetInt(i).ToString()
		flag, ok := flagNamed(strings.ToLower(name))
		if !ok {
			return "unknown flag given"
		}
		f.flags |= flag
	}
	return ""
}
