package scripting

import (
	"errors"
	"maps"

	"hyperkv/engine"
	"hyperkv/internal/lua"
	"hyperkv/resp"
)

// EVAL script numkeys [key ...] [arg ...], EVAL_RO
func eval(r *engine.ScriptRun) error { return run(r, false) }

// EVALSHA sha1 numkeys [key ...] [arg ...], EVALSHA_RO
func evalSHA(r *engine.ScriptRun) error {
	if len(r.Args[1]) != 40 {
		return resp.ErrNoScript
	}
	return run(r, true)
}

// run runs a script that the client has named or sent.
func run(r *engine.ScriptRun, named bool) error {
	keys, err := countKeys(r.Args, resp.ErrNotInteger)
	if err != nil {
		return err
	}
	k := keeperOf(r.Engine)
	loop := r.LoopNumber()
	m := k.evals.take(loop)
	p, err := m.find(r, named)
	if err == nil {
		k.cache.touch(p.script)
		err = m.eval(r, p, keys)
	}
	k.evals.give(loop, m)
	if r.Wandered {
		wanderers.add(r.Args[1])
	}
	return err
}

// find returns the function of a script, which the client has named or sent.
func (m *machine) find(r *engine.ScriptRun, named bool) (prepared, error) {
	name := r.Args[1]
	p, ok := m.scripts[string(name)]
	if ok && p.named == named && !p.script.gone.Load() {
		return p, nil
	}
	source, key := name, ""
	if named {
		if p.script = m.keeper.cache.named(name); p.script == nil {
			return p, resp.ErrNoScript
		}
		source, key = borrowed(p.script.source), string(name) // in the client's spelling
	}
	if !named || p.script.program == nil {
		var err error
		share := engine.ScriptShare(r.Session)
		if named {
			share.Owner = "" // the client has not sent the source
		}
		if p.script, err = m.keeper.cache.written(source, false, m.keeper.bounds(r.Pause).within(share)); err != nil {
			return p, err
		}
	}
	if !named {
		key = p.script.source
	}
	m.makeRoomFor(p.script)
	p.function, p.named = m.lua.Load(p.script.program), named
	m.scripts[key] = p
	return p, nil
}

// makeRoomFor forgets functions before that of another script is added: all if they are too many, and now and then
// those of scripts that the cache has let go of, which are counted nowhere.
func (m *machine) makeRoomFor(s *script) {
	if len(m.scripts) >= preparedMax {
		clear(m.scripts)
	}
	if m.preparedBytes += s.bytes; m.preparedBytes > sweepBytes {
		maps.DeleteFunc(m.scripts, func(_ string, p prepared) bool { return p.script.gone.Load() })
		m.preparedBytes = 0
	}
}

// eval runs a script with the first so many arguments as keys.
func (m *machine) eval(r *engine.ScriptRun, p prepared, keys int) error {
	readOnly := r.Command.Is(engine.Read)
	rights := engine.MayWrite
	var refusal error
	if p.script.declared {
		rights, refusal = p.script.flags.rights(), permit(r, p.script.flags, readOnly)
	} else {
		refusal = r.Admit(0) // what it does is looked at when it does it
	}
	if refusal != nil {
		return refusal
	}
	if readOnly {
		rights &^= engine.MayWrite
	}
	m.begin(r, rights, engine.WithinAllowance(r.Session, m.keeper.memoryMax.Load()))
	m.fill(m.keys, r.Args[3:3+keys])
	m.fill(m.argv, r.Args[3+keys:])
	m.lua.Renew(p.function)
	return m.perform(p.script.sha, p.function)
}

// perform calls the function of a script and writes what it returns.
func (m *machine) perform(name string, function lua.Value, args ...lua.Value) error {
	results, err := m.lua.Run(function, args...)
	if err != nil {
		var thrown *lua.Error
		if errors.As(err, &thrown) {
			why := failure(thrown, name)
			t := thrown.Value.Table()
			m.run.Fail(why, t != nil && t.GetStr(ofCommand).Truth())
			return why
		}
		m.fatal = err
		if why, ok := err.(resp.Error); ok {
			return why + resp.Error(place(name, m.endSource, m.endLine))
		}
		return err
	}
	result := lua.Nil
	if len(results) > 0 {
		result = results[0]
	}
	a := answer{m: m, w: m.run.Reply, proto: m.proto, from: m.run.Reply.Len(), result: result}
	return a.write(result, 0)
}

// countKeys is how many keys the command has. unreadable is the error about a count that is none.
func countKeys(args [][]byte, unreadable resp.Error) (int, error) {
	n, ok := resp.ParseInt(args[2])
	switch {
	case !ok:
		return 0, unreadable
	case n > int64(len(args)-3):
		return 0, resp.ErrKeysBeyondArgs
	case n < 0:
		return 0, resp.ErrKeysNegative
	}
	return int(n), nil
}

// permit refuses a script or function that has said what it does, and may not do that at present.
func permit(r *engine.ScriptRun, f flags, readOnly bool) error {
	if err := refuseInCluster(r.Engine, f); err != nil {
		return err
	}
	if f&allowCrossSlot == 0 {
		r.KeepToSlot()
	}
	if err := r.Admit(f.rights()); err != nil {
		return err
	}
	if readOnly && f&noWrites == 0 {
		return resp.Error("ERR Can not execute a script with write flag using *_ro command.")
	}
	return nil
}
