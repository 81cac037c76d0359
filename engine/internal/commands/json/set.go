package json

import (
	"slices"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
)

type setCondition uint8

const (
	always setCondition = iota
	ifAbsent
	ifPresent
)

// JSON.SET key path value [NX | XX] [FORMAT format] [FPHA precision]
func set(r *request) error {
	condition, precision, err := r.setOptions(true)
	if err == nil && condition == ifAbsent {
		err = r.AbsenceRefusal(r.Key())
	}
	if err != nil {
		return err
	}
	exists, err := r.openForWrite(r.Key())
	if err != nil {
		return err
	}
	value, err := r.parseValue(r.Args[3], precision)
	switch root := isRoot(r.Args[2]); {
	case err != nil:
		return err
	case !exists && condition == ifPresent, exists && root && condition == ifAbsent:
		return r.Reply.Null()
	case root:
		r.create(r.Key(), value, "json.set")
		return r.Reply.OK()
	case !exists:
		return errNotAtRoot
	}
	if err := r.planSet(r.Args[2], value, condition); err != nil {
		return err
	}
	return r.okOrNull(r.commit("json.set"))
}

func isRoot(path []byte) bool { return len(path) == 1 && (path[0] == '$' || path[0] == '.') }

// okOrNull answers OK only if the command has stored all its values.
func (r *request) okOrNull(changed bool) error {
	if changed && !r.skipped {
		return r.Reply.OK()
	}
	return r.Reply.Null()
}

// precisionWords are the arguments of FPHA.
var precisionWords = []string{packed.BF16: "BF16", packed.FP16: "FP16", packed.FP32: "FP32", packed.FP64: "FP64"}

// setOptions reads the options behind the value. Without all, FORMAT is the only one.
func (r *request) setOptions(all bool) (condition setCondition, precision packed.Precision, err error) {
	for i := 4; i < len(r.Args); i++ {
		switch arg := r.Args[i]; {
		case all && condition == always && resp.WordIs(arg, "NX"):
			condition = ifAbsent
		case all && condition == always && resp.WordIs(arg, "XX"):
			condition = ifPresent
		case !resp.WordIs(arg, "FORMAT") && !(all && resp.WordIs(arg, "FPHA")):
			return 0, 0, resp.ErrSyntax
		case i+1 == len(r.Args):
			return 0, 0, r.errArity()
		case resp.WordIs(arg, "FPHA"):
			i++
			found := slices.IndexFunc(precisionWords, func(word string) bool { return resp.WordIs(r.Args[i], word) })
			if precision = packed.Precision(found); found <= 0 {
				return 0, 0, errPrecision
			}
		default:
			if i++; string(r.Args[i]) == "BSON" {
				return 0, 0, errBSON
			} else if string(r.Args[i]) != "JSON" && string(r.Args[i]) != "STRING" {
				return 0, 0, errFormat
			}
		}
	}
	return condition, precision, nil
}

// stepsPerSet is what it costs to replace a match, in the steps of a path.
const stepsPerSet = 8

// planSet plans to replace the matches of a path, or else to add the member that the path names. As in Redis, a match at which
// the value would lie too deep is passed over.
func (r *request) planSet(path, value []byte, condition setCondition) error {
	matches, err := r.locate(path)
	switch {
	case err != nil:
		return err
	case condition == ifAbsent || len(matches) == 0 && condition == always:
		return r.planAdd(value, len(matches) > 0)
	}
	if err := r.search.Spend(stepsPerSet * len(matches)); err != nil {
		return err
	}
	depth := packed.Of(value).Depth()
	for _, m := range r.outermost(matches) {
		if at := r.search.Location(m); at.Depth()+depth <= packed.DepthMax {
			r.plan(document.Set(at, value))
		} else {
			r.skipped = true
		}
	}
	return r.checkGrowth(len(value), len(r.edits))
}

// planAdd plans to add the member that the parsed path names, unless the path has matched or its parent is no object.
func (r *request) planAdd(value []byte, matched bool) error {
	if !r.path.IsDefinite() {
		return errIndefinite
	}
	parent, name, named := r.path.Split()
	switch {
	case matched:
		return nil
	case !named:
		return errNoElement
	}
	objects, err := r.search.Locate(&parent)
	if err != nil || len(objects) == 0 || objects[0].Value.Kind() != packed.Object {
		return err
	}
	at := r.inside(r.search.Location(objects[0]), r.doc.Len(objects[0].Value))
	if at.Depth()+packed.Of(value).Depth() > packed.DepthMax {
		return nil
	}
	member := r.keep(packed.Of(value).Append(packed.AppendString(r.values, name)))
	r.plan(document.Insert(at, member, 1))
	return r.checkGrowth(len(member), 1)
}

func triplesComplete(args [][]byte) error {
	if len(args)%3 != 1 {
		return resp.WrongArity("json.mset")
	}
	return nil
}

// JSON.MSET key path value [key path value ...]
//
// All triples are checked against the keys as they were, and then applied one after the other. Where a key repeats, an earlier
// triple may leave a later one nothing to set, or too much. Each triple that sets something is an effect of its own. As in
// Redis, a triple that sets nothing does not stop the others, and makes the reply nil.
func mset(r *request) error {
	if err := triplesComplete(r.Args); err != nil {
		return err
	}
	values, copied := make([][]byte, 0, len(r.Args)/3), 0
	r.countedBytes = map[uint64]int{}
	for triple := range slices.Chunk(r.Args[1:], 3) {
		value, err := r.checkTriple(triple)
		if err != nil {
			return err
		}
		if copied += len(value) * max(len(r.edits)-1, 0); r.limited && copied > copiedBytesMax {
			return errGrowth
		}
		values = append(values, value)
		r.dropEdits()
	}
	copied, r.skipped = 0, false
	r.search.End() // so that the same searches have the same limit again
	clear(r.countedBytes)
	for i, value := range values {
		triple := r.Args[1+3*i:][:3]
		_, _ = r.openForWrite(triple[0]) // the type was checked
		if isRoot(triple[1]) {
			r.create(triple[0], value, "json.mset")
		} else {
			err := r.planSet(triple[1], value, always)
			if copied += len(value) * max(len(r.edits)-1, 0); err != nil || r.limited && copied > copiedBytesMax || !r.commit("json.mset") {
				r.dropEdits()
				r.skipped = true
				continue
			}
		}
		r.Effect(r.Args[0], triple[0], triple[1], triple[2])
	}
	return r.okOrNull(true)
}

// checkTriple plans a triple of JSON.MSET, and returns its value.
func (r *request) checkTriple(triple [][]byte) (value []byte, err error) {
	exists, err := r.openForWrite(triple[0])
	if err != nil {
		return nil, err
	}
	if !exists && !isRoot(triple[1]) {
		return nil, errNotAtRoot
	}
	if value, err = r.parseValue(triple[2], packed.Exact); err != nil || isRoot(triple[1]) {
		return value, err
	}
	return value, r.planSet(triple[1], value, always)
}

// JSON.DEL key [path]
func del(r *request) error {
	if exists, err := r.openForWrite(r.Key()); !exists {
		r.Reply.Int(0)
		return err
	}
	removed := 1
	if path := r.pathAt(2); !isRoot(path) {
		matches, err := r.locate(path)
		if err != nil {
			return err
		}
		for _, m := range r.outermost(matches) {
			r.plan(document.Remove(r.search.Location(m), 1))
		}
		if removed = len(r.edits); !r.apply() {
			return r.Reply.Int(0)
		}
	}
	if isRoot(r.pathAt(2)) || r.doc.Len(r.doc.Root()) == 0 {
		r.DB.Drop(r.home)
	}
	r.Event(eventClass, "json.del", r.Key())
	return r.Reply.Int(int64(removed))
}

// The values that JSON.CLEAR leaves, by the kind that it finds.
var clearedValues = map[packed.Kind][]byte{
	packed.Integer: packed.AppendInt(nil, 0), packed.Float: packed.AppendInt(nil, 0),
	packed.Array: packed.Run(packed.Array, nil, 0).Append(nil), packed.Object: emptyObject,
}

var emptyObject = packed.Run(packed.Object, nil, 0).Append(nil)

// JSON.CLEAR key [path]
func clearValues(r *request) error {
	if len(r.Args) > 3 {
		return r.errArity()
	}
	matches, err := r.locateInKey(r.pathAt(2))
	if err != nil {
		return err
	}
	matches = r.outermost(slices.DeleteFunc(matches, func(m jsonpath.Match) bool {
		v := m.Value
		return !(v.IsContainer() && r.doc.Len(v) > 0 || v.IsNumber() && v.Float() != 0)
	}))
	for _, m := range matches {
		if at, cleared := r.search.Location(m), clearedValues[m.Value.Kind()]; m.Value.IsContainer() {
			r.plan(document.Clear(at, cleared))
		} else {
			r.plan(document.Set(at, cleared))
		}
	}
	r.commit("json.clear")
	return r.Reply.Int(int64(len(matches)))
}
