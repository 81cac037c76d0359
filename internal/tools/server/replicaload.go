package server

import (
	"context"
	"fmt"
	"io"

	"hyperkv/engine"
	"hyperkv/engine/interchange"
	"hyperkv/internal/rdb"
)

// loadDataset replaces the dataset by that of an RDB file from the primary. Nothing of it is
// recorded: whoever is to know of it gets the whole dataset.
func (r *replicator) loadDataset(ctx context.Context, file io.Reader) error {
	r.data.Empty()
	f, err := rdb.OpenFile(&loadingReader{file: file, engine: r.engine})
	if err != nil {
		return err
	}
	r.readAsReplica(f, r.engine.Scripting().AddLibrary, func(x rdb.Index) error { return interchange.AddIndex(r.engine, x) })
	_, err = interchange.Load(ctx, r.engine, f, interchange.LoadOptions{KeepExpired: true, Replace: true})
	return err
}

// readAsReplica says what becomes of all that is no key in the file of a primary.
func (r *replicator) readAsReplica(f *rdb.File, addLibrary func(source []byte) error, addIndex func(rdb.Index) error) {
	f.Native = true // the primary may be a HyperKV
	f.Function = func(source []byte) error {
		if err := addLibrary(source); err != nil {
			name, _ := rdb.FunctionName(source)
			r.log.Warn("a library of functions is left out", "library", name, "err", err)
			r.node.LeftOutOfSnapshot(fmt.Errorf("library %.64q: %w", name, err))
		}
		return nil
	}
	f.Index = func(x rdb.Index) error {
		if err := addIndex(x); err != nil { // the replica has all keys, and so has not diverged
			r.log.Warn("a search index is left out", "index", x.Name, "database", x.Database, "err", err)
		}
		return nil
	}
	f.PassedOver = func(what string) { r.log.Warn("something of the primary is left out", "what", what) }
}

// A loadingReader reads a file, and tells the engine how much of it was read.
type loadingReader struct {
	file   io.Reader
	engine *engine.Engine
	read   int64
}

func (l *loadingReader) Read(p []byte) (int, error) {
	n, err := l.file.Read(p)
	l.read += int64(n)
	l.engine.Loaded(l.read)
	return n, err
}
