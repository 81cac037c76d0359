package scripting

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"unsafe"

	"hyperkv/engine"
	"hyperkv/internal/lua"
	luakit "hyperkv/internal/lua/library"
	"hyperkv/internal/lua/serial"
	"hyperkv/internal/lua/stdlib"
	"hyperkv/resp"
)

// A machine runs scripts, one after the other. It belongs to whoever has taken it from its pool.
type machine struct {
	lua    *lua.Machine
	random *stdlib.Random
	keeper *keeper
	text   texts
	// json are the settings of cjson, and jsonBefore what they were when the script began.
	json       *serial.JSONSettings
	jsonBefore serial.JSONSettings
	// chance seeds math.random for each script, so that none knows what it will get because of
	// another one.
	chance uint64
	// scripts are functions of this machine, by what clients call their scripts.
	scripts map[string]prepared
	// preparedBytes is the size of the scripts that were added since the last sweep.
	preparedBytes int
	// loaded are the libraries that have run in this machine; see loaded.go.
	loaded     loadedLibraries
	generation uint64   // of its pool, when it was made
	surface    *surface // of a machine for functions
	memoryMax  int64
	// keys and argv are KEYS and ARGV. Each script gets the same tables: no other can have kept them.
	keys, argv *lua.Table

	// What follows is about the script that runs.
	run    *engine.ScriptRun // nil while a library is loaded
	rights engine.ScriptRight
	proto  int   // in which version of the protocol it wants its replies
	fatal  error // ends it, whatever it says to that
	// endSource and endLine are where it was when the surroundings ended it.
	endSource string
	endLine   int
	load      *loader // of the library that is loaded; nil otherwise
	args      [][]byte
	words     []byte // numbers among the arguments
}

// prepared is a script, and its function in one machine.
type prepared struct {
	script   *script
	function lua.Value
	named    bool // its key is a SHA1, not a source
}

const (
	// pauseEvery is after how many steps the surroundings are asked whether to go on: some
	// microseconds.
	pauseEvery = 256
	// Knuth's generator, which has no short cycles.
	chanceFactor    = 6364136223846793005
	chanceIncrement = 1442695040888963407
	// preparedMax is how many functions a machine keeps.
	preparedMax = 1000
	// sweepBytes is after how many bytes of new scripts a machine drops the functions of evicted ones.
	sweepBytes = 1 << 20
)

func newMachine(k *keeper) *machine {
	m := &machine{lua: lua.New(), keeper: k, scripts: map[string]prepared{}, chance: rand.Uint64()}
	m.furnish()
	m.keys, m.argv = m.lua.NewTable(1, 0), m.lua.NewTable(1, 0)
	globals := m.lua.Globals()
	globals.SetReadOnly(false)
	luakit.Set(m.lua, globals, "KEYS", m.keys.Value())
	luakit.Set(m.lua, globals, "ARGV", m.argv.Value())
	globals.SetReadOnly(true)
	m.lua.SetInterrupt(pauseEvery, m.pause)
	return m
}

// pause is called by the script now and then. It may go on on another goroutine.
func (m *machine) pause() (err error) {
	switch {
	case m.fatal != nil:
		return m.fatal
	case m.run != nil:
		err = m.run.Pause()
	case m.load != nil:
		err = m.load.pause()
	}
	if err != nil {
		m.endSource, m.endLine = m.lua.Position()
	}
	return err
}

// end ends the script from within a function that it has called; it cannot catch the error.
func (m *machine) end(c *lua.Call, err error) error {
	m.fatal = err
	return c.Steps(math.MaxInt)
}

// begin prepares the machine for a script.
func (m *machine) begin(r *engine.ScriptRun, rights engine.ScriptRight, memoryMax int64) {
	m.run, m.rights, m.proto = r, rights, 2
	m.chance = m.chance*chanceFactor + chanceIncrement
	m.random.Seed(int32(m.chance >> 32))
	m.limitMemory(memoryMax)
}

// limitMemory bounds what the machine may use; 0 is no limit.
func (m *machine) limitMemory(bytes int64) {
	if bytes != m.memoryMax {
		m.memoryMax = bytes
		m.lua.SetMemoryLimit(int(bytes))
	}
}

// over forgets the script.
func (m *machine) over() {
	m.run = nil
	clear(m.args)
}

// list makes a table of arguments.
func (m *machine) list(args [][]byte) lua.Value {
	t := m.lua.NewTable(0, 0)
	m.fill(t, args)
	return t.Value()
}

// fill makes a table one of arguments.
func (m *machine) fill(t *lua.Table, args [][]byte) {
	m.lua.Reset(t, len(args))
	for i, arg := range args {
		if m.lua.SetInt(t, i+1, m.text.value(arg)) != nil {
			break // there is no memory, which the script will notice
		}
	}
}

// texts makes strings. Many short ones lie in one piece of memory, which lives as long as any of
// them: scripts are short, and so are their strings.
type texts struct{ free []byte }

const (
	textsPiece = 4 << 10
	textsShort = 256
)

func (t *texts) value(b []byte) lua.Value {
	if len(b) > textsShort || len(b) == 0 {
		return lua.Bytes(b)
	}
	if len(b) > cap(t.free)-len(t.free) {
		t.free = make([]byte, 0, textsPiece)
	}
	at := len(t.free)
	t.free = append(t.free, b...)
	return lua.String(unsafe.String(&t.free[at], len(b)))
}

// borrowed are the bytes of a string, which nobody may change.
func borrowed(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// errorValue is an error as scripts see it: a table with its text.
func (m *machine) errorValue(text string) lua.Value {
	t := m.lua.NewTable(0, 2)
	_ = m.lua.SetStr(t, "err", lua.String(text))
	return t.Value()
}

// failure is the reply to a script that has thrown something. The name is that by which
// clients know it.
func failure(thrown *lua.Error, name string) resp.Error {
	return resp.Error(messageOf(thrown) + place(name, thrown.Source, thrown.Line))
}

// messageOf is what was thrown, as a reply: the text of an error of redis, or whatever it is.
func messageOf(thrown *lua.Error) string {
	t := thrown.Value.Table()
	if t == nil {
		return "ERR " + textOf(thrown.Value)
	}
	if v := t.Get(fieldErr); v.Kind() == lua.KindString {
		return v.Str()
	}
	return "ERR unknown error"
}

// place says where a script was when it came to its end.
func place(name, source string, line int) string {
	if line == 0 {
		return ""
	}
	if !strings.HasPrefix(source, "[") { // what loadstring has compiled has no name
		source = "@" + source
	}
	return " script: " + name + ", on " + source + ":" + strconv.Itoa(line) + "."
}

// textOf is a value as tostring shows it.
func textOf(v lua.Value) string {
	if s, ok := v.ToString(); ok {
		return s
	}
	switch v.Kind() {
	case lua.KindNil:
		return "nil"
	case lua.KindBool:
		return strconv.FormatBool(v.Bool())
	}
	return fmt.Sprintf("%s: 0x%012x", v.TypeName(), v.Pointer())
}
