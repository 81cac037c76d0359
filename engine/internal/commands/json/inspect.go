package json

import (
	"cmp"

	"hyperkv/engine/internal/commands/json/jsonpath"
	"hyperkv/internal/json/packed"
	"hyperkv/resp"
)

// An inspection is a command that says something about each match of one kind. Redis' commands differ in what they answer
// if something is missing: an error, or null where the error here is empty.
type inspection struct {
	kind packed.Kind
	// noKey is for a "$" path, and the others are for a legacy path.
	noKey, legacyNoKey, noMatch, otherKind resp.Error
}

func (r *request) errorOrNull(e resp.Error) error {
	if e == "" {
		return r.Reply.Null()
	}
	return e
}

func (r *request) inspect(in inspection, reply func(packed.Value) error) error {
	path := r.pathAt(2)
	switch exists, err := r.open(r.Key()); {
	case err != nil:
		return err
	case !exists && jsonpath.IsLegacy(path):
		return r.errorOrNull(in.legacyNoKey)
	case !exists:
		return in.noKey
	}
	switch matches, err := r.find(path); {
	case err != nil && (!r.path.Legacy || in.noMatch != "" || err == jsonpath.ErrTooMuchWork):
		return err
	case !r.path.Legacy:
		return r.replyEach(matches, func(v packed.Value) error {
			if v.Kind() != in.kind {
				return r.Reply.Null()
			}
			return reply(v)
		})
	case len(matches) == 0:
		return r.errorOrNull(in.noMatch)
	case matches[0].Value.Kind() != in.kind:
		return in.otherKind
	default:
		return reply(matches[0].Value)
	}
}

func (r *request) replyLen(container packed.Value) error {
	return r.Reply.Int(int64(r.doc.Len(container)))
}

// JSON.STRLEN key [path]
func strLen(r *request) error {
	return r.inspect(inspection{kind: packed.String, noKey: errNoKey, noMatch: errNoPath, otherKind: errExpected + "string"},
		func(v packed.Value) error { return r.Reply.Int(int64(len(v.Text()))) })
}

// JSON.ARRLEN key [path]
func arrLen(r *request) error {
	return r.inspect(inspection{kind: packed.Array, noKey: errNoKey, noMatch: errNoPath, otherKind: errNotAnArray}, r.replyLen)
}

// JSON.OBJLEN key [path]
func objLen(r *request) error {
	return r.inspect(inspection{kind: packed.Object, noKey: errNotAnObject, otherKind: errExpected + "object"}, r.replyLen)
}

// JSON.OBJKEYS key [path]
func objKeys(r *request) error {
	return r.inspect(inspection{kind: packed.Object, noKey: errNoKey, otherKind: errNotAnObject}, func(v packed.Value) error {
		r.Reply.Array(r.doc.Len(v))
		for children := r.doc.Children(v, 0); children.More(); {
			name, _ := children.Next()
			r.Reply.Bulk(name)
		}
		return cmp.Or(r.search.Spend(r.doc.Len(v)), r.checkReply())
	})
}

// JSON.ARRINDEX key path value [start [stop]]
//
// stop is not included, and 0 stands for the end.
func arrIndex(r *request) (err error) {
	var bounds [2]int
	for i, arg := range r.Args[4:] {
		if i == len(bounds) {
			return r.errArity()
		}
		if bounds[i], err = integer(arg); err != nil {
			return err
		}
	}
	sought, err := r.parseOperand(r.Args[3])
	if err != nil {
		return err
	}
	in := inspection{kind: packed.Array, noKey: errNoPath, legacyNoKey: errNoPath, noMatch: errNoPath, otherKind: errExpected + "array"}
	return r.inspect(in, func(array packed.Value) error {
		length, stop := r.doc.Len(array), bounds[1]
		if stop <= 0 {
			stop += length
		}
		rank := elementRank(bounds[0], length)
		for children := r.search.Children(array, rank); rank < min(stop, length); rank++ {
			_, element := children.Next()
			same := r.search.Identical(element, sought)
			if err := r.search.Spend(1); err != nil {
				return err
			} else if same {
				return r.Reply.Int(int64(rank))
			}
		}
		return cmp.Or(r.search.Spend(0), r.Reply.Int(-1))
	})
}

// JSON.TYPE key [path]
func typeOf(r *request) error {
	exists, err := r.open(r.Key())
	if err != nil {
		return err
	}
	if r.Reply.Proto == 3 {
		r.Reply.Array(1)
	}
	if !exists {
		return r.Reply.Null()
	}
	reply := func(v packed.Value) error { return r.Reply.BulkString(v.Kind().String()) }
	switch matches, err := r.find(r.pathAt(2)); {
	case err != nil && (!r.path.Legacy || err == jsonpath.ErrTooMuchWork):
		return err
	case !r.path.Legacy:
		return r.replyEach(matches, reply)
	case len(matches) == 0:
		return r.Reply.Null()
	default:
		return reply(matches[0].Value)
	}
}

// replyAt writes a reply for each match of a path in the open document, or for the first match of a legacy path.
func (r *request) replyAt(path []byte, reply func(packed.Value) error) error {
	switch matches, err := r.find(path); {
	case err != nil:
		return err
	case !r.path.Legacy:
		return r.replyEach(matches, reply)
	case len(matches) == 0:
		return errNoPath
	default:
		return reply(matches[0].Value)
	}
}

// JSON.RESP key [path]
func asRESP(r *request) error {
	if exists, err := r.open(r.Key()); !exists {
		return cmp.Or(err, r.Reply.Null())
	}
	return r.replyAt(r.pathAt(2), r.replyNested)
}

// JSON.DEBUG MEMORY key [path]
func debugMemory(r *request) error {
	path := r.pathAt(3)
	switch exists, err := r.open(r.Args[2]); {
	case err != nil:
		return err
	case !exists && jsonpath.IsLegacy(path):
		return r.Reply.Int(0)
	case !exists:
		return r.Reply.Array(0)
	}
	return r.replyAt(path, func(v packed.Value) error {
		if r.path.IsRoot() {
			return r.Reply.Int(int64(r.doc.Bytes()))
		}
		bytes := r.doc.BytesOf(v)
		if r.Reply.Int(int64(bytes)); v.IsReference() {
			return r.search.Spend(bytes)
		}
		return nil
	})
}
