// Package redisload loads the files that Redis has left in a data directory, at the first start of a single server or a node.
package redisload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/interchange"
	"hyperkv/internal/config"
	"hyperkv/internal/rdb"
	"hyperkv/internal/redisfiles"
	"hyperkv/internal/shell"
)

// Options say what to load.
type Options struct {
	Source *redisfiles.Source
	Params *config.Params // of the server
	Log    *slog.Logger
	// Progress is told of the bytes that are read.
	Progress func(bytes int)
}

// Load gives an empty engine the whole dataset, and records nothing. After an error the engine must serve nobody.
func Load(ctx context.Context, e *engine.Engine, o Options) error {
	var unranked string
	o.Source, unranked = o.Source.Choose(ctx, o.Log)
	o.Log.Info("loading the data of a Redis", "file", o.Source.Path, "bytes", o.Source.Bytes)
	began := time.Now()
	var unsupported rdb.Inventory
	done, err := read(ctx, e, o, &unsupported)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if lines := unsupported.Lines(); len(lines) > 0 {
		err = errors.Join(fmt.Errorf("%s has data that HyperKV does not support:\n  %s\n\"hyperkv import %s --skip-unsupported --to HOST:PORT\" loads the rest into a running server",
			o.Source.Path, strings.Join(lines, "\n  "), shell.QuoteAbs(o.Source.Path)), err)
	}
	for _, source := range done.Libraries {
		if failed := e.Scripting().AddLibrary(source); failed != nil {
			name, _ := rdb.FunctionName(source)
			err = errors.Join(err, fmt.Errorf("%s: library %.64q: %w", o.Source.Path, name, failed))
		}
	}
	if err == nil && unranked != "" {
		var same bool
		if same, err = hasSameData(ctx, e, unranked); err == nil && !same {
			err = fmt.Errorf("%s and %s have different data, and do not show which is current: set appendonly as it was for Redis, "+
				"to yes for the first or to no for the second", o.Source.Path, unranked)
		}
	}
	if err != nil {
		return redisfiles.Explain(err)
	}
	for _, what := range done.LeftOut {
		o.Log.Warn("something in the data of the Redis is no key, and is left out", "what", what)
	}
	if done.Cut != nil {
		o.Log.Warn("the AOF of the Redis is loaded up to its last whole command, as Redis would load it", "end", done.Cut.String())
	}
	o.Log.Info("the data of the Redis is loaded", "rdb_keys", done.Keys, "aof_commands", done.Commands, "seconds", time.Since(began).Seconds())
	return nil
}

func read(ctx context.Context, e *engine.Engine, o Options, unsupported *rdb.Inventory) (done interchange.Replayed, err error) {
	counted := func(r io.Reader) io.Reader { return countingReader{r, o.Progress} }
	if o.Source.AOF != nil {
		return interchange.Replay(ctx, e, o.Source.AOF, interchange.ReplayOptions{Wrap: counted, Unsupported: unsupported,
			Truncated: o.Params.Bool("aof-load-truncated"), CorruptTailBytesMax: o.Params.Int("aof-load-corrupt-tail-max-size")})
	}
	file, err := os.Open(o.Source.Path)
	if err != nil {
		return done, err
	}
	defer file.Close()
	f, err := rdb.OpenFile(counted(file))
	if err == nil {
		f.Unsupported = unsupported.AddKey
		f.PassedOver = func(what string) { done.LeftOut = append(done.LeftOut, what) }
		f.Function = func(source []byte) error {
			done.Libraries = append(done.Libraries, append([]byte(nil), source...))
			return nil
		}
		f.Index = func(x rdb.Index) error {
			if err := interchange.AddIndex(e, x); err != nil {
				done.LeftOut = append(done.LeftOut, err.Error())
			}
			return nil
		}
		done.Loaded, err = interchange.Load(ctx, e, f, interchange.LoadOptions{})
	}
	if err != nil {
		return done, fmt.Errorf("%s: %w", o.Source.Path, err)
	}
	return done, nil
}

type countingReader struct {
	from  io.Reader
	count func(bytes int)
}

func (r countingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.count(n)
	return n, err
}
