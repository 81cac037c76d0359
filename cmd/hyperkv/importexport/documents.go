package importexport

import (
	"bytes"
	"io"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/rdb"
	"hyperkv/migrate"
)

// A Redis without its JSON module refuses a file that has a document. So an export says that it has documents, or leaves them out.

// A documentlessTarget leaves out JSON documents, and counts them.
type documentlessTarget struct {
	migrate.Target
	leftOut int
}

// Key implements migrate.Target.
func (t *documentlessTarget) Key(k *rdb.Key, raw []byte) error {
	if m := rdb.RawPayload(k.Type, raw).Module(); m == jsonrdb.RedisModule || m == jsonrdb.PiecesModule {
		t.leftOut++
		return nil
	}
	return t.Target.Key(k, raw)
}

// documentMark is how the value of a document begins in every version, in an RDB file and in a payload of RESTORE.
var documentMark = func() []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	w.Module(jsonrdb.RedisModule)
	id := w.Take(nil)[1:] // without the type, which stands before the key
	return id[:len(id)-2] // and without the version
}()

// A spotter looks for the mark of documents, or of indexes, in an output, which some sources write without showing their keys.
// A string that holds the DUMP of a document is taken for one.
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
