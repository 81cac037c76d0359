package json

import (
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
)

// current returns a match's scalar as the command has left it so far.
func (r *request) current(matches []jsonpath.Match, i int) packed.Value {
	if earlier := r.earlier[i]; earlier >= 0 {
		return matches[earlier].Value
	}
	return matches[i].Value
}

// planScalar plans to give a match the value that was appended to values. The match has that value from then on.
func (r *request) planScalar(m *jsonpath.Match, grown []byte) {
	value := r.keep(grown)
	r.plan(document.Set(r.search.Location(*m), value))
	m.Value = packed.Of(value)
}

// JSON.TOGGLE key path
func toggle(r *request) error {
	matches, err := r.locateInKey(r.Args[2])
	if err != nil {
		return err
	}
	err = r.changeEach(matches, packed.Boolean, errNotABool, func(i int, _ jsonpath.Match) error {
		now := !r.current(matches, i).Bool()
		switch r.planScalar(&matches[i], packed.AppendBool(r.values, now)); {
		case r.path.Legacy:
			return r.Reply.BulkString(boolText(now))
		case now:
			return r.Reply.Int(1)
		}
		return r.Reply.Int(0)
	})
	return r.finish(err, "json.toggle")
}

// finish commits the planned edits, unless there was an error.
func (r *request) finish(err error, event string) error {
	if err == nil {
		r.commit(event)
	}
	return err
}

// JSON.STRAPPEND key [path] value
func strAppend(r *request) error {
	path, text := legacyRoot, r.Args[2]
	if len(r.Args) > 3 {
		path, text = r.Args[2], r.Args[3]
	}
	matches, err := r.locateInKey(path)
	if err != nil {
		return err
	}
	var suffix packed.Value
	if count := countOf(matches, packed.String); count > 0 {
		if suffix, err = r.parseOperand(text); err != nil {
			return err
		} else if suffix.Kind() != packed.String {
			return errExpected + "string"
		} else if err := r.checkGrowth(suffix.Bytes(), count); err != nil {
			return err
		}
	}
	err = r.changeEach(matches, packed.String, errNotAString, func(i int, _ jsonpath.Match) error {
		old := r.current(matches, i).Text()
		if r.earlier[i] >= 0 {
			if err := r.search.Spend(len(old) + suffix.Bytes()); err != nil {
				return err
			}
		}
		r.planScalar(&matches[i], packed.AppendJoined(r.values, old, suffix.Text()))
		return r.Reply.Int(int64(len(old) + suffix.Bytes()))
	})
	return r.finish(err, "json.strappend")
}
