package scripting

import (
	"strings"

	"hyperkv/internal/lua"
)

// loadedLibraries are the libraries that have run in one machine, each at the first call of one of its functions
// there. It belongs to the machine.
type loadedLibraries struct {
	libraries map[string]loadedLibrary // by name
	// functions are by their names as registered, and in lower case.
	functions map[string]loadedFunction
	// removalsSeen is how many libraries the shelf had removed at the last tidy.
	removalsSeen uint64
}

type loadedLibrary struct {
	*library
	callbacks map[string]lua.Value // by the names of its functions
}

// A loadedFunction is a function, and what it is in one machine.
type loadedFunction struct {
	*function
	callback lua.Value
}

// function finds a function by its name in any case, unless its library has left the shelf.
func (l *loadedLibraries) function(name []byte) (f loadedFunction, found bool) {
	if f, found = l.functions[string(name)]; !found {
		f, found = l.functions[strings.ToLower(string(name))]
	}
	return f, found && !f.library.gone.Load()
}

// loadFunction returns the callback of a function, after running its library unless the machine has done so.
func (m *machine) loadFunction(f *function, memoryMax int64, pause func() error) (lua.Value, error) {
	m.tidy()
	l := f.library
	if m.loaded.libraries[l.name].library != l {
		if err := m.loadLibrary(l, memoryMax, pause); err != nil {
			return lua.Nil, err
		}
	}
	callback := m.loaded.libraries[l.name].callbacks[f.name]
	if callback.IsNil() {
		return lua.Nil, errNoFunction // the library depends on chance
	}
	return callback, nil
}

func (m *machine) loadLibrary(l *library, memoryMax int64, pause func() error) error {
	m.unload(l.name)
	m.limitMemory(memoryMax)
	load, err := m.runLibrary(l, pause)
	if err != nil && m.fatal == nil && len(m.loaded.libraries) > 0 { // it has fitted into an empty machine before
		for name := range m.loaded.libraries {
			m.unload(name)
		}
		load, err = m.runLibrary(l, pause)
	}
	if err != nil {
		return err
	}
	m.loaded.libraries[l.name] = loadedLibrary{l, load.callbacks}
	for _, f := range l.functions {
		if callback := load.callbacks[f.name]; !callback.IsNil() {
			m.loaded.functions[f.name], m.loaded.functions[f.key] = loadedFunction{f, callback}, loadedFunction{f, callback}
		}
	}
	return nil
}

// unload forgets the library of a name, if the machine has one.
func (m *machine) unload(name string) {
	l, found := m.loaded.libraries[name]
	if !found {
		return
	}
	delete(m.loaded.libraries, name)
	m.forget(l.callbacks)
	for _, f := range l.functions {
		for _, key := range [...]string{f.name, f.key} {
			if m.loaded.functions[key].function == f { // or another library has a function of that name now
				delete(m.loaded.functions, key)
			}
		}
	}
}

// tidy unloads the libraries that have left the shelf, whose memory would count against script_memory_max. Its
// cost follows the number of removals, and it returns how many libraries it has looked at.
func (m *machine) tidy() (looks int) {
	names, complete, removals := m.keeper.shelf.removedSince(m.loaded.removalsSeen)
	m.loaded.removalsSeen = removals
	look := func(name string) {
		looks++
		if l, found := m.loaded.libraries[name]; found && l.gone.Load() {
			m.unload(name)
		}
	}
	if complete && len(names) <= len(m.loaded.libraries) {
		for _, name := range names {
			look(name)
		}
		return looks
	}
	for name := range m.loaded.libraries {
		look(name)
	}
	return looks
}
