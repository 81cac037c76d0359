package scripting

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// A library is a source that registers functions. Immutable once it is on the shelf, but for gone.
type library struct {
	name, source string         // the source is without the line of the owners
	owners       []string       // sorted; nil if only the operator has loaded the library. See owners.go
	machines     *ownedMachines // nil if the library runs in the keeper's callers
	program      *lua.Program
	bytes        int         // of source and program
	functions    []*function // by name
	gone         atomic.Bool // it has left the shelf
}

// A function is one that a library has registered. What it does is in each machine.
type function struct {
	name, description string
	key               string // the name in lower case
	described         bool
	flags             flags
	library           *library
}

const (
	// libraryChunk is what messages call the source.
	libraryChunk = "@user_function"
	// libraryRoom is about what a library takes up beside its source and its program.
	libraryRoom = 512
	// functionRoom is about what a function takes up beside its name and its description.
	functionRoom = 256
	// loadMax is how long the source of a library may run, as in Redis: it only registers.
	loadMax = 500 * time.Millisecond
)

// compileLibrary reads the source of a library, whose first line is "#!lua name=NAME".
func compileLibrary(source string) (*library, error) {
	source, owners := cutOwners(source)
	if !strings.HasPrefix(source, "#!") {
		return nil, resp.Error("ERR Missing library metadata")
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return nil, resp.Error("ERR Invalid library metadata")
	}
	words, ok := resp.SplitArgs([]byte(source[:end]), nil)
	if !ok || len(words) == 0 {
		return nil, resp.Error("ERR Invalid library metadata")
	}
	engine := string(words[0][2:])
	l := &library{source: source, owners: owners}
	named := false
	for _, word := range words[1:] {
		if len(word) < len("name=") || !resp.WordIs(word[:len("name=")], "NAME=") {
			return nil, resp.Error("ERR Invalid metadata value given: " + string(word))
		}
		if named {
			return nil, resp.Error("ERR Invalid metadata value, name argument was given multiple times")
		}
		l.name, named = string(word[len("name="):]), true
	}
	switch {
	case !named:
		return nil, resp.Error("ERR Library name was not given")
	case !isName(l.name):
		return nil, resp.Error("ERR " + wrongName)
	case !strings.EqualFold(engine, "lua"):
		return nil, resp.Error("ERR Engine '" + engine + "' not found")
	}
	return l, nil
}

// compile compiles the source behind the first line.
func (l *library) compile(bounds compileBounds) (err error) {
	body := l.source[strings.IndexByte(l.source, '\n'):]
	if l.program, err = bounds.compile(body, libraryChunk, "ERR Error compiling function: "); err != nil {
		return err
	}
	l.bytes = len(l.source) + l.program.Bytes()
	return nil
}

// wrongName is said of libraries and of functions.
const wrongName = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

func isName(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '_':
		default:
			return false
		}
	}
	return s != ""
}

// A loader is the source of a library that runs, to register its functions.
type loader struct {
	functions []*function
	callbacks map[string]lua.Value
	bytes     int          // of the functions, where the machine does not see them
	pause     func() error // its error ends the source
}

// errLoadTimeout ends the source of a library that has run for loadMax.
const errLoadTimeout resp.Error = "ERR FUNCTION LOAD timeout"

// register adds a function.
func (l *loader) register(f *function, callback lua.Value) string {
	if !isName(f.name) {
		return wrongName
	}
	if _, ok := l.callbacks[f.name]; ok {
		return "Function already exists in the library"
	}
	l.functions, l.callbacks[f.name] = append(l.functions, f), callback
	return ""
}

// learn runs the source of a library in a machine, and notes which functions it has. With nil bounds
// neither time nor memory is bounded: a library that is stored, or that a primary has taken, must load.
func (m *machine) learn(l *library, given *compileBounds) error {
	var bounds compileBounds
	if given != nil {
		bounds = *given
	}
	if err := l.compile(bounds); err != nil {
		return err
	}
	until := time.Now().Add(loadMax)
	m.limitMemory(bounds.memoryMax)
	load, err := m.runLibrary(l, func() error {
		if given != nil && time.Now().After(until) {
			return errLoadTimeout
		}
		if bounds.pause != nil {
			return bounds.pause()
		}
		return nil
	})
	if err != nil && err == m.fatal {
		return errRegistering + resp.Error(err.Error())
	}
	if err != nil {
		return err
	}
	m.forget(load.callbacks) // a machine keeps only the libraries that are called in it
	if len(load.functions) == 0 {
		return resp.Error("ERR No functions registered")
	}
	for _, f := range load.functions {
		f.library, f.key = l, strings.ToLower(f.name)
	}
	l.functions, l.bytes = load.functions, l.bytes+load.bytes
	slices.SortFunc(l.functions, func(a, b *function) int { return strings.Compare(a.name, b.name) })
	return nil
}

// forget ends the keeping of a library's callbacks.
func (m *machine) forget(callbacks map[string]lua.Value) {
	for _, callback := range callbacks {
		m.lua.Forget(callback)
	}
}

// errRegistering begins the reply about a library whose source has not run to its end.
const errRegistering resp.Error = "ERR Error registering functions: "

// runLibrary runs the source of a library, whose callbacks the machine keeps until forget. An error of pause is returned as it is.
func (m *machine) runLibrary(l *library, pause func() error) (*loader, error) {
	load := &loader{callbacks: map[string]lua.Value{}, pause: pause}
	m.load = load
	m.surface.loads(true)
	_, err := m.lua.Run(m.lua.Load(l.program))
	m.surface.loads(false)
	m.load = nil
	if err != nil {
		m.forget(load.callbacks)
		thrown, ok := err.(*lua.Error)
		if !ok {
			m.fatal = err
			return nil, err
		}
		return nil, errRegistering + resp.Error(messageOf(thrown))
	}
	return load, nil
}
