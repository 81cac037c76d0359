package json

import (
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
)

// JSON.MERGE key path value
//
// The value is a merge patch of RFC 7396. As in Redis, a patch for a key or a member that does not exist is stored as it is.
func merge(r *request) error {
	if _, _, err := r.setOptions(false); err != nil {
		return err
	}
	if err := r.AbsenceRefusal(r.Key()); err != nil {
		return err
	}
	exists, err := r.openForWrite(r.Key())
	if err != nil {
		return err
	}
	value, err := r.parseValue(r.Args[3], packed.Exact)
	switch {
	case err != nil:
		return err
	case !exists && !isRoot(r.Args[2]):
		return errNotAtRoot
	case !exists:
		r.create(r.Key(), value, "json.merge")
		return r.Reply.OK()
	}
	matches, err := r.locate(r.Args[2])
	if err != nil {
		return err
	}
	if len(matches) > 0 {
		return r.mergeInto(matches, value)
	}
	if err := r.planAdd(value, false); err != nil {
		return err
	}
	return r.okOrNull(r.commit("json.merge"))
}

// mergeInto patches the matches in their order. If one lies inside another, the first patch may move or remove the second
// match. So such matches are found again by their names.
func (r *request) mergeInto(matches []jsonpath.Match, value []byte) error {
	patch, fitting := packed.Of(value), matches[:0]
	depth := patch.Depth()
	for _, m := range matches {
		if r.search.Location(m).Depth()+depth <= packed.DepthMax {
			fitting = append(fitting, m)
		}
	}
	if len(fitting) == 0 {
		return r.Reply.Null()
	}
	if err := r.checkGrowth(len(value), len(fitting)); err != nil {
		return err
	}
	for _, m := range fitting {
		if err := r.planPatch(r.search.Location(m), m.Value, patch); err != nil {
			return err
		}
	}
	if len(r.outermost(fitting)) == len(fitting) {
		r.apply()
	} else if err := r.patchOneByOne(fitting, patch); err != nil {
		return err
	}
	r.Event(eventClass, "json.merge", r.Key())
	return r.okOrNull(len(fitting) == len(matches))
}

func (r *request) patchOneByOne(matches []jsonpath.Match, patch packed.Value) error {
	r.dropEdits()
	paths, err := r.definitePaths(matches)
	if err != nil {
		return err
	}
	r.search.Begin(&r.doc, false) // the first plan has shown that the work is within the limit
	for _, path := range paths {
		if found, _ := r.locate(path); len(found) == 1 {
			_ = r.planPatch(r.search.Location(found[0]), found[0].Value, patch)
			r.apply()
		}
	}
	return nil
}

// planPatch plans an edit for each member that the patch changes.
func (r *request) planPatch(at document.Location, target, patch packed.Value) error {
	if target.Kind() != packed.Object || patch.Kind() != packed.Object {
		r.plan(document.Set(at, r.keep(appendWithoutNulls(r.values, patch))))
		return nil
	}
	for members := patch.Items(); members.More(); {
		name, change := members.Next()
		member, rank, found := r.search.Member(target, name)
		err := r.search.Spend(editSteps + len(at))
		switch removes := change.Kind() == packed.Null; {
		case err != nil:
		case found && removes:
			r.plan(document.Remove(r.inside(at, rank), 1))
		case found:
			err = r.planPatch(r.inside(at, rank), member, change)
		case !removes:
			added := r.keep(appendWithoutNulls(packed.AppendString(r.values, name), change))
			r.plan(document.Insert(r.inside(at, r.doc.Len(target)), added, 1))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// editSteps is what planning one edit counts towards the limit of a search.
const editSteps = 4

// appendWithoutNulls appends what a patch makes of a value that is no object.
func appendWithoutNulls(dst []byte, patch packed.Value) []byte {
	if patch.Kind() != packed.Object {
		return patch.Append(dst)
	}
	dst, at := packed.Open(dst)
	count := 0
	for members := patch.Items(); members.More(); {
		if name, v := members.Next(); v.Kind() != packed.Null {
			dst = appendWithoutNulls(packed.AppendString(dst, name), v)
			count++
		}
	}
	return packed.Close(dst, at, packed.Object, count)
}
