package scripting

import (
	"math"

	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// redis.call(command, ...)
func (m *machine) call(c *lua.Call) error { return m.command(c, true) }

// redis.pcall(command, ...)
func (m *machine) pcall(c *lua.Call) error { return m.command(c, false) }

// replyFree is how long a reply may be without asking the machine for memory.
const replyFree = 1 << 10

// command runs a command. Its errors are thrown, or returned.
func (m *machine) command(c *lua.Call, throws bool) error {
	args, err := m.arguments(c)
	if err != nil {
		if thrown, ok := err.(*lua.Error); ok && !throws {
			c.Push(thrown.Value)
			return nil
		}
		return err
	}
	if m.run == nil { // the source of a library has kept the function from a call before
		return m.throw("redis.call() is for scripts and functions that run")
	}
	row, err := m.run.Find(args)
	if err != nil {
		return m.refused(c, err.Error(), throws)
	}
	reply, err := m.run.Do(row, args, m.proto, m.rights)
	if err != nil {
		return m.end(c, err)
	}
	if reply[0] == '-' {
		return m.refused(c, string(reply[1:len(reply)-2]), throws)
	}
	if c.Unused() {
		return nil
	}
	if len(reply) > replyFree {
		if err := c.Reserve(len(reply)); err != nil {
			return err
		}
	}
	v, _ := m.value(reply)
	c.Push(v)
	return nil
}

// refused gives the script the error of a command.
func (m *machine) refused(c *lua.Call, text string, throws bool) error {
	v := m.commandError(text)
	if throws {
		return &lua.Error{Value: v}
	}
	c.Push(v)
	return nil
}

// ofCommand is the field by which an error that a command has met is told from others, as in Redis.
const ofCommand = "ignore_error_stats_update"

// commandError is the error of a command. It was counted when the command met it.
func (m *machine) commandError(text string) lua.Value {
	v := m.errorValue(text)
	_ = m.lua.SetStr(v.Table(), ofCommand, lua.Bool(true))
	return v
}

// arguments are those of a command. They are borrowed from the script until the next.
func (m *machine) arguments(c *lua.Call) ([][]byte, error) {
	n := c.N()
	if n == 0 {
		return nil, m.throw("Please specify at least one argument for this redis lib call")
	}
	m.args, m.words = m.args[:0], m.words[:0]
	for i := 1; i <= n; i++ {
		switch v := c.Arg(i); v.Kind() {
		case lua.KindString:
			m.args = append(m.args, borrowed(v.Str()))
		case lua.KindNumber:
			at := len(m.words)
			m.words = appendNumber(m.words, v.Num())
			m.args = append(m.args, m.words[at:len(m.words):len(m.words)])
		default:
			return nil, m.throw("Lua redis lib command arguments must be strings or integers")
		}
	}
	return m.args, nil
}

// appendNumber appends a number as commands get it, with all its digits.
func appendNumber(dst []byte, f float64) []byte {
	if n := int64(f); float64(n) == f && math.Abs(f) < 1e15 && (n != 0 || !math.Signbit(f)) {
		return resp.AppendInt(dst, n)
	}
	return resp.FormatDouble(dst, f)
}
