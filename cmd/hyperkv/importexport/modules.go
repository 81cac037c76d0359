package importexport

import (
	"bytes"
	"io"
	"slices"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/trierdb"
	"hyperkv/migrate"
)

// A Redis refuses a file that has a value of a module which it lacks. So an export says that it has such values, or leaves them out.

// A moduleKind is one data type that Redis has as a module.
type moduleKind struct {
	// The first of the types is Redis' own.
	types []*rdb.ModuleType
	// values, loadedBy and flag are the words of messages.
	values, loadedBy, flag string
}

var (
	documentKind = &moduleKind{[]*rdb.ModuleType{jsonrdb.RedisModule, jsonrdb.PiecesModule},
		"JSON documents", "Redis and Valkey load only with their JSON module", "--without-json"}
	moduleKinds = []*moduleKind{documentKind,
		{[]*rdb.ModuleType{trierdb.Module}, "suggestion dictionaries", "only Redis with its search module loads", "--without-modules"},
	}
)

func (o *ExportOptions) leavesOut(kind *moduleKind) bool {
	return o.WithoutModules || o.WithoutJSON && kind == documentKind
}

// A modulelessTarget leaves out the values that the options exclude, and counts them.
type modulelessTarget struct {
	migrate.Target
	options *ExportOptions
	leftOut map[*moduleKind]int
}

// Key implements migrate.Target.
func (t *modulelessTarget) Key(k *rdb.Key, raw []byte) error {
	m := rdb.RawPayload(k.Type, raw).Module()
	for _, kind := range moduleKinds {
		if slices.Contains(kind.types, m) && t.options.leavesOut(kind) {
			t.leftOut[kind]++
			return nil
		}
	}
	return t.Target.Key(k, raw)
}

// mark is how a value of the kind begins in every version, in an RDB file and in a payload of RESTORE.
func (kind *moduleKind) mark() []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	w.Module(kind.types[0])
	id := w.Take(nil)[1:] // without the type, which stands before the key
	return id[:len(id)-2] // and without the version
}

// A spotter looks for the mark of a moduleKind, or of indexes, in an output, which some sources write without showing their keys.
// A string that holds the DUMP of such a value is taken for one.
type spotter struct {
	io.Writer
	mark    []byte
	spotted bool
	tail    []byte // of the earlier writes, in which a mark may begin
}

func (w *spotter) Write(p []byte) (int, error) {
	if n := len(w.mark); !w.spotted {
		w.tail = append(w.tail, p[:min(len(p), n)]...)
		w.spotted = bytes.Contains(w.tail, w.mark) || bytes.Contains(p, w.mark)
		if len(p) > n {
			w.tail = append(w.tail[:0], p[len(p)-n:]...)
		}
		w.tail = w.tail[max(len(w.tail)-n, 0):]
	}
	return w.Writer.Write(p)
}
