package importexport

import (
	"bytes"
	"fmt"
	"io"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A Redis refuses a file that has a value of a module which it lacks. So an export says that it has such values, or leaves them out.

// isDocument reports whether the values of a module type are JSON documents, which have an option of their own.
func isDocument(t *rdb.ModuleType) bool { return t.Module == jsonrdb.RedisModule.Module }

func (o *ExportOptions) leavesOut(t *rdb.ModuleType) bool {
	return o.WithoutModules || o.WithoutJSON && isDocument(t)
}

// moduleNote tells who loads the values of a module type.
func moduleNote(t *rdb.ModuleType) string {
	if isDocument(t) {
		return "the data has JSON documents, which Redis and Valkey load only with their JSON module; --without-json leaves them out"
	}
	return fmt.Sprintf("the data has %s, which only Redis with its %s module loads; --without-modules leaves them out", t.Values, t.Module)
}

// A modulelessTarget leaves out the values that the options exclude, and counts them.
type modulelessTarget struct {
	migrate.Target
	options *ExportOptions
	leftOut map[string]int // by rdb.ModuleType.Values
}

// Key implements migrate.Target.
func (t *modulelessTarget) Key(k *rdb.Key, raw []byte) error {
	if m := rdb.RawPayload(k.Type, raw).Module(); m != nil && t.options.leavesOut(m) {
		t.leftOut[m.Values]++
		return nil
	}
	return t.Target.Key(k, raw)
}

// markOf is how a value of a module type begins in every version, in an RDB file and in a payload of RESTORE.
func markOf(t *rdb.ModuleType) []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	w.Module(t)
	id := w.Take(nil)[1:] // without the type, which stands before the key
	return id[:len(id)-2] // and without the version
}

// A spotter looks for the mark of a module type, or of indexes, in an output, which some sources write without showing their keys.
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
