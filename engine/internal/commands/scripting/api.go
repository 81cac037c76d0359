package scripting

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/lua"
	luakit "hyperkv/internal/lua/library"
)

// openRedis makes the table redis, or the same by the name of server.
func (m *machine) openRedis(name string) *lua.Table {
	t := m.lua.NewTable(0, 32)
	luakit.Fill(m.lua, t, []luakit.Function{
		{Name: "call", Run: m.call},
		{Name: "pcall", Run: m.pcall},
	})
	m.fillRedis(t, name, []luakit.Function{
		{Name: "error_reply", Run: m.errorReply},
		{Name: "status_reply", Run: m.statusReply},
		{Name: "sha1hex", Run: m.sha1hex},
		{Name: "setresp", Run: m.setResp},
		{Name: "set_repl", Run: m.setRepl},
		{Name: "replicate_commands", Run: yes},
		{Name: "breakpoint", Run: no},
		{Name: "debug", Run: nothing},
		{Name: "acl_check_cmd", Run: m.aclCheckCmd},
	})
	m.openLog(t, name)
	for name, value := range map[string]float64{
		"REPL_NONE": replNone, "REPL_AOF": replLog, "REPL_SLAVE": replReplicas, "REPL_REPLICA": replReplicas, "REPL_ALL": replAll,
	} {
		luakit.Set(m.lua, t, name, lua.Number(value))
	}
	return t
}

// fillRedis puts functions into the table redis, or into server, where their errors call them server.log
// and so on, as the script does.
func (m *machine) fillRedis(t *lua.Table, name string, functions []luakit.Function) {
	if name != "redis" {
		for i := range functions {
			run := functions[i].Run
			functions[i].Run = func(c *lua.Call) error {
				err := run(c)
				if thrown, ok := err.(*lua.Error); ok {
					if text := thrown.Value.Table().GetStr("err"); text.Kind() == lua.KindString {
						return m.throw(strings.ReplaceAll(strings.TrimPrefix(text.Str(), "ERR "), "redis.", name+"."))
					}
				}
				return err
			}
		}
	}
	luakit.Fill(m.lua, t, functions)
}

// openLog adds what libraries may use while they are loaded, too.
func (m *machine) openLog(t *lua.Table, name string) {
	m.fillRedis(t, name, []luakit.Function{{Name: "log", Run: m.log}})
	luakit.Set(m.lua, t, "SERVER_NAME", lua.String("hyperkv")) // as server_name in INFO
	luakit.Set(m.lua, t, "VALKEY_VERSION", lua.String(valkeyVersion))
	luakit.Set(m.lua, t, "VALKEY_VERSION_NUM", lua.Number(versionNumber(valkeyVersion)))
	for i, name := range []string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"} {
		luakit.Set(m.lua, t, name, lua.Number(float64(i)))
	}
	luakit.Set(m.lua, t, "REDIS_VERSION", lua.String(m.keeper.engine.Config().RedisVersion))
	luakit.Set(m.lua, t, "REDIS_VERSION_NUM", lua.Number(versionNumber(m.keeper.engine.Config().RedisVersion)))
}

// valkeyVersion is the release of Valkey whose commands scripts can rely on.
const valkeyVersion = "9.1.0"

// versionNumber has a byte for each part of a version.
func versionNumber(version string) (n float64) {
	for part := range strings.SplitSeq(version, ".") {
		digits, _ := strconv.Atoi(part)
		n = n*256 + float64(digits)
	}
	return n
}

// throw is the error of a function of redis. It is a table, as everything that these throw.
func (m *machine) throw(text string) error { return &lua.Error{Value: m.errorValue("ERR " + text)} }

// redis.error_reply(text)
func (m *machine) errorReply(c *lua.Call) error {
	if c.N() != 1 || c.Arg(1).Kind() != lua.KindString {
		c.Push(m.errorValue("ERR wrong number or type of arguments"))
		return nil
	}
	// A text without a code gets one.
	text := strings.TrimPrefix(c.Arg(1).Str(), "-")
	if !strings.Contains(text, " ") {
		text = "ERR " + text
	}
	c.Push(m.errorValue(strings.Trim(text, "\r\n")))
	return nil
}

// redis.status_reply(text)
func (m *machine) statusReply(c *lua.Call) error {
	if c.N() != 1 || c.Arg(1).Kind() != lua.KindString {
		c.Push(m.errorValue("ERR wrong number or type of arguments"))
		return nil
	}
	c.Push(m.single("ok", c.Arg(1)))
	return nil
}

// redis.sha1hex(text)
func (m *machine) sha1hex(c *lua.Call) error {
	if c.N() != 1 {
		return m.throw("wrong number of arguments")
	}
	text, _ := c.Arg(1).ToString()
	if err := c.Steps(len(text) / 256); err != nil {
		return err
	}
	c.Push(lua.String(shaOf(text)))
	return nil
}

// redis.setresp(2 | 3)
func (m *machine) setResp(c *lua.Call) error {
	if c.N() != 1 {
		return m.throw("redis.setresp() requires one argument.")
	}
	version, _ := c.Arg(1).ToNumber()
	if version = float64(int(version)); version != 2 && version != 3 {
		return m.throw("RESP version must be 2 or 3.")
	}
	m.proto = int(version)
	return nil
}

// Where redis.set_repl sends effects in Redis.
const (
	replNone     = 0
	replLog      = 1
	replReplicas = 2
	replAll      = replLog | replReplicas
)

// redis.set_repl(where)
//
// It only looks at its argument: what has changed here has to be in the log and on replicas.
func (m *machine) setRepl(c *lua.Call) error {
	if c.N() != 1 {
		return m.throw("redis.set_repl() requires one argument.")
	}
	if where, _ := c.Arg(1).ToNumber(); int(where)&^replAll != 0 {
		return m.throw("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return nil
}

func yes(c *lua.Call) error   { c.Push(lua.Bool(true)); return nil }
func no(c *lua.Call) error    { c.Push(lua.Bool(false)); return nil }
func nothing(*lua.Call) error { return nil }

// redis.acl_check_cmd(command, ...)
func (m *machine) aclCheckCmd(c *lua.Call) error {
	args, err := m.arguments(c)
	if err != nil {
		return err
	}
	command, err := m.keeper.engine.Table.Resolve(args)
	if command == nil || len(command.Subcommands) > 0 && len(args) > 1 {
		return m.throw("Invalid command passed to redis.acl_check_cmd()")
	}
	if err != nil {
		return m.throw("Wrong number of args for redis.acl_check_cmd()")
	}
	c.Push(lua.Bool(m.permitted(command, args)))
	return nil
}

// permitted says whether the client may use a command itself.
func (m *machine) permitted(c *engine.Command, args [][]byte) bool {
	return m.keeper.engine.MayRunIn(m.run.Session.Account(), m.run.Database, c, args) == nil
}

// logLevels are those of Redis, from LOG_DEBUG on.
var logLevels = [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}

// redis.log(level, text, ...)
func (m *machine) log(c *lua.Call) error {
	if c.N() < 2 {
		return m.throw("redis.log() requires two arguments or more.")
	}
	level, ok := c.Arg(1).ToNumber()
	if !ok {
		return m.throw("First argument must be a number (log level).")
	}
	if int(level) < 0 || int(level) >= len(logLevels) {
		return m.throw("Invalid log level.")
	}
	log := m.keeper.engine.Log
	if !log.Enabled(context.Background(), logLevels[int(level)]) {
		return nil
	}
	var words []string
	bytes := 0
	for i := 2; i <= c.N(); i++ {
		if s, ok := c.Arg(i).ToString(); ok {
			words, bytes = append(words, s), bytes+len(s)
		}
	}
	if err := c.Reserve(bytes); err != nil { // one string may be among them many times
		return err
	}
	text := strings.Join(words, " ")
	if m.runsConfined() {
		if !m.keeper.confinedLog.admits(time.Now()) {
			return nil
		}
		text = text[:min(len(text), confinedLineBytesMax)]
	}
	log.Log(context.Background(), logLevels[int(level)], "a script says", "text", text)
	return nil
}

// single is a table with one field.
func (m *machine) single(name string, v lua.Value) lua.Value {
	t := m.lua.NewTable(0, 1)
	_ = m.lua.SetStr(t, name, v)
	return t.Value()
}
