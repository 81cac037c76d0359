package scripting

import (
	"hyperkv/engine"
	"hyperkv/internal/lua"
	luakit "hyperkv/internal/lua/library"
	"hyperkv/resp"
)

// FCALL function numkeys [key ...] [arg ...], FCALL_RO
func fcall(r *engine.ScriptRun) error {
	k, loop := keeperOf(r.Engine), r.LoopNumber()
	m := k.callers.take(loop)
	err := m.fcall(r)
	k.callers.give(loop, m)
	if r.Wandered {
		wanderers.add(r.Args[1])
	}
	return err
}

const errNoFunction resp.Error = "ERR Function not found"

// fcall runs a function. Only one whose library has yet to run in this machine is looked up on the shelf, as is
// each function of a tenant, which runs in another machine.
func (m *machine) fcall(r *engine.ScriptRun) error {
	f, isLoaded := m.loaded.function(r.Args[1])
	if !isLoaded {
		if f.function = m.keeper.shelf.function(r.Args[1]); f.function == nil {
			return errNoFunction
		}
	}
	memoryMax := m.keeper.memoryMax.Load() // not a tenant's allowance: the machine holds all the operator's libraries
	if owned := f.library.machines; owned != nil {
		loop := r.LoopNumber()
		m, memoryMax = owned.take(loop), engine.WithinAllowance(r.Session, memoryMax)
		defer owned.give(loop, m)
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
	if !isLoaded {
		if f.callback, err = m.loadFunction(f.function, memoryMax, r.Pause); err != nil {
			return err
		}
	}
	m.begin(r, rights, memoryMax)
	return m.perform(f.name, f.callback, m.list(r.Args[3:3+keys]), m.list(r.Args[3+keys:]))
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
	m.loaded = loadedLibraries{libraries: map[string]loadedLibrary{}, functions: map[string]loadedFunction{}}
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
