package importexport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"hyperkv/internal/progress"
	"hyperkv/internal/replace"
	"hyperkv/migrate"
)

// ExportOptions say what is written, and in which form.
type ExportOptions struct {
	From migrate.Address // of the server that has the data; without a host it is at Path
	Path string          // of a file or folder

	Format string // rdb, resp or jsonl
	Output string // path of the file that is written; empty for Stdout

	Stdout, Messages io.Writer
}

// Export writes the dataset of a file, a data directory or a running server.
func Export(ctx context.Context, o ExportOptions) error {
	if o.Output == "" && o.Format == "rdb" && progress.IsTerminal(o.Stdout) {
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
	if o.From.Host != "" {
		source = newServerSource(o.From, r)
	} else {
		var err error
		if source, err = openSource(o.Path, r); err != nil {
			return err
		}
	}
	err := writeWhole(o.Output, o.Stdout, func(out io.Writer) error { return export(ctx, source, o.Format, out, r) })
	done = err == nil
	return err
}

func export(ctx context.Context, source migrate.Source, format string, out io.Writer, r reporter) error {
	if s, ok := source.(rdbWriter); ok && format == "rdb" {
		return s.writeRDB(ctx, out)
	}
	var t migrate.Target
	switch format {
	case "resp":
		t = migrate.NewRESP(out)
	case "jsonl":
		t = migrate.NewJSON(out)
	default:
		return errors.New("this source cannot be written as an RDB file")
	}
	if err := source.Copy(ctx, r.count(t)); err != nil {
		return err
	}
	return t.End()
}

// writeWhole writes a file that is there when all of it is, or, without a path, to out.
func writeWhole(path string, out io.Writer, write func(io.Writer) error) error {
	if path == "" {
		buffered := bufio.NewWriterSize(out, 256<<10)
		if err := write(buffered); err != nil {
			return err
		}
		return buffered.Flush()
	}
	return replace.File(path, func(file io.Writer) error { return writeWhole("", file, write) })
}
