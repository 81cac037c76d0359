package importexport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
	"hyperkv/internal/replace"
	"hyperkv/internal/tools/migrate"
)

// ExportOptions say what is written, and in which form.
type ExportOptions struct {
	From migrate.Address // of the server that has the data; without a host it is at Path
	Path string          // of a file or folder

	ReadOptions

	Format string // rdb, valkey, resp or jsonl
	Output string // path of the file that is written; empty for Stdout
	// WithoutJSON leaves out JSON documents, for a server that lacks them.
	WithoutJSON bool
	// WithoutModules leaves out the values of all types that Redis has as modules.
	WithoutModules bool

	Stdout, Messages io.Writer
}

// Export writes the dataset of a file, a data directory or a running server. With datatools.ErrPartial the output is
// complete, and is that of a stopped node which lacks slots.
func Export(ctx context.Context, o ExportOptions) error {
	if o.Output == "" && (o.Format == "rdb" || o.Format == "valkey") && progress.IsTerminal(o.Stdout) {
		return errors.New("an RDB file is nothing for a terminal: name a file with -o")
	}
	r := newReporter(o.Messages, "exporting")
	done := false
	defer func() {
		if summary := r.stop(); done {
			fmt.Fprintln(o.Messages, "exported "+summary)
		}
	}()
	var source migrate.Source
	var err error
	if o.From.Host != "" {
		source, err = openServer(ctx, o.From, r)
	} else {
		source, err = o.openSource(o.Path, r)
	}
	if err != nil {
		return err
	}
	if err := raiseStake(o.stake(), source); err != nil {
		return err
	}
	err = writeWhole(o.Output, o.Stdout, func(out io.Writer) error {
		indexes := &spotter{Writer: out, mark: []byte(rdb.IndexMark)}
		memberTTLs := &spotter{Writer: indexes, mark: []byte(rdb.MemberTTLsMark)}
		spotters, first := map[*rdb.ModuleType]*spotter{}, memberTTLs
		for _, t := range rdb.Modules() {
			first = &spotter{Writer: first, mark: markOf(t)}
			spotters[t] = first
		}
		err := o.reportUnsupported(r, o.export(ctx, source, first, r))
		if err == nil && indexes.spotted {
			r.note("the data has search indexes, which only HyperKV reads from this file: Redis and Valkey leave them out; --format resp has their FT.CREATE commands")
		}
		if err == nil && memberTTLs.spotted {
			r.note("the data has set members with TTLs, which only HyperKV reads from this file: in Redis and Valkey these members never expire")
		}
		noted := map[string]bool{} // a data type may have several module types
		for _, t := range rdb.Modules() {
			if err == nil && spotters[t].spotted && !o.leavesOut(t) && !noted[t.Values] {
				noted[t.Values] = true
				r.note("%s", moduleNote(t))
			}
		}
		return err
	})
	if done = err == nil; !done {
		return err
	}
	return partialError(source)
}

func (o *ExportOptions) export(ctx context.Context, source migrate.Source, out io.Writer, r reporter) error {
	filters := o.WithoutJSON || o.WithoutModules
	if s, ok := source.(rdbWriter); ok && o.Format == "rdb" && !filters {
		file := &headerWriter{Writer: out}
		err := s.writeRDB(ctx, file)
		if err == nil && rdb.OnlyForRedis(file.header) {
			r.note("Valkey cannot load this file, whose version is %s; --format valkey writes a file for Valkey 9", file.header)
		}
		return err
	}
	var t migrate.Target
	switch o.Format {
	case "rdb":
		t = newRDBFile(out, rdb.Version)
	case "valkey":
		t = newRDBFile(out, rdb.VersionValkey9)
	case "resp":
		t = migrate.NewRESP(out)
	case "jsonl":
		t = migrate.NewJSON(out)
	default:
		return fmt.Errorf("the format %q is unknown", o.Format)
	}
	t = r.count(r.countLosses(t, formats[o.Format]))
	leftOut := map[string]int{}
	if filters {
		t = &modulelessTarget{Target: t, options: o, leftOut: leftOut}
	}
	if err := source.Copy(ctx, t); err != nil {
		return err
	}
	for _, values := range slices.Sorted(maps.Keys(leftOut)) {
		r.leftOut(fmt.Sprintf("%d %s", leftOut[values], values))
	}
	return t.End()
}

// A headerWriter keeps the header of the RDB file that is written through it.
type headerWriter struct {
	io.Writer
	header []byte
}

func (w *headerWriter) Write(p []byte) (int, error) {
	w.header = append(w.header, p[:min(len(p), rdb.HeaderBytes-len(w.header))]...)
	return w.Writer.Write(p)
}

// newRDBFile begins an RDB file with the usual auxiliary fields.
func newRDBFile(out io.Writer, version int, more ...[2]string) *migrate.RDBFile {
	usual := [][2]string{{"redis-ver", engine.RedisVersion}, {"redis-bits", "64"}, {"ctime", fmt.Sprint(time.Now().Unix())}, {"hyperkv-ver", engine.Version}}
	return migrate.NewRDBFile(out, version, append(usual, more...)...)
}

const outputBufferBytes = 256 << 10

// writeWhole writes a file that is there when all of it is, or, without a path, to out.
func writeWhole(path string, out io.Writer, write func(io.Writer) error) error {
	if path == "" {
		open := &openEndedWriter{out: out}
		buffered := bufio.NewWriterSize(open, outputBufferBytes)
		if err := write(buffered); err != nil {
			return err
		}
		if err := buffered.Flush(); err != nil {
			return err
		}
		return open.finish()
	}
	return replace.File(path, func(file io.Writer) error { return writeWhole("", file, write) })
}
