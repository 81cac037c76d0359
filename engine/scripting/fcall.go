package scripting

import (
	"hyperkv/engine"
	"hyperkv/internal/lua"
	luakit "hyperkv/internal/lua/library"
	"hyperkv/resp"
)

// FCALL function numkeys [key ...] [arg ...], FCALL_RO
func fcall(r *engine.ScriptRun) error {
	k := keeperOf(r.Engine)
	f := k.shelf.now().function(r.Args[1])
	if f == nil {
		return resp.Error("ERR Function not found")
	}
	keys, err := countKeys(r.Args, "ERR Bad number of keys provided")
	if err != nil {
		return err
	}
	readOnly := r.Command.Is(engine.Read)
	if err := permit(r, f.flags, readOnly); err != nil {
		return err
	}
	rights := f.flags.rights()
	if readOnly {
		rights &^= engine.MayWrite
	}
	m := k.callers.take()
	callback, err := m.callback(r, f)
	if err == nil {
		m.begin(r, rights)
		err = m.perform(f.name, callback, m.list(r.Args[3:3+keys]), m.list(r.Args[3+keys:]))
	}
	k.callers.give(m)
	if r.Wandered {
		wanderers.add(r.Args[1])
	}
	return err
}

// callback is what a function is in the machine, into which its library is loaded if it was not
// before.
func (m *machine) callback(r *engine.ScriptRun, f *function) (lua.Value, error) {
	callbacks := m.libraries[f.library]
	if callbacks == nil {
		m.limitMemory(m.keeper.memoryMax.Load())
		load, err := m.runLibrary(f.library, r.Pause)
		if err != nil {
			return lua.Nil, err
		}
		callbacks = load.callbacks
	}
	callback := callbacks[f.name]
	if callback.IsNil() {
		return lua.Nil, resp.Error("ERR Function not found") // the library depends on chance
	}
	return callback, nil
}

// A surface is what functions see through their table of globals, which is empty itself:
// as a rule all that scripts see, but only a little while their library is loaded.
type surface struct {
	machine        *machine
	meta           *lua.Table
	always, loaded lua.Value
}

// loads says whether a library is loaded at present.
func (s *surface) loads(on bool) {
	shown := s.always
	if on {
		shown = s.loaded
	}
	s.meta.SetReadOnly(false)
	luakit.Set(s.machine.lua, s.meta, "__index", shown)
	s.meta.SetReadOnly(true)
}

// newCaller makes a machine for functions.
func newCaller(k *keeper) *machine {
	m := newMachine(k)
	m.libraries = map[*library]map[string]lua.Value{}
	l, g := m.lua, m.lua.Globals()
	always := l.NewTable(0, 64)
	g.SetReadOnly(false)
	for _, name := range fieldsOf(g) {
		if name != "KEYS" && name != "ARGV" {
			luakit.Set(l, always, name, g.GetStr(name))
		}
		luakit.Set(l, g, name, lua.Nil)
	}
	loaded := l.NewTable(0, 2)
	for _, name := range apiNames {
		t := l.NewTable(0, 8)
		m.fillRedis(t, name, []luakit.Function{{Name: "register_function", Run: m.registerFunction}})
		m.openLog(t, name)
		t.SetMeta(m.strict())
		luakit.Set(l, loaded, name, t.Value())
	}
	loaded.SetMeta(m.strict())
	always.SetMeta(m.strict())

	m.surface = &surface{machine: m, meta: l.NewTable(0, 1), always: always.Value(), loaded: loaded.Value()}
	g.SetMeta(m.surface.meta)
	m.surface.loads(false)
	protect(g, always, loaded)
	return m
}
