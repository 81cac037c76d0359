package records

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hyperkv/internal/textenc"
)

// StandardInput is the path that stands for Options.Stdin.
const StandardInput = "-"

// Options say how inputs are read.
type Options struct {
	Separator byte // of CSV; 0 to detect it
	Quoting   Quoting
	// Encoding is that of files without a byte order mark.
	Encoding textenc.Encoding
	Stdin    io.Reader
	// Count wraps each reading of a file, for a progress meter.
	Count func(io.Reader) io.Reader
	// Note tells the user something. Each reading repeats its notes.
	Note func(format string, args ...any)
}

// An Input is a file, a pipe or a folder of records. It belongs to one goroutine.
type Input struct {
	// Name is what messages call the input.
	Name string
	// Bytes is how much one reading passes through Options.Count.
	Bytes int64
	// HasJSON reports whether the input has JSON objects.
	HasJSON bool

	options Options
	file    *os.File // nil for a folder
}

// Open opens a path. A pipe is copied to a temporary file, so that it can be read more than once. Close the input when done.
func Open(ctx context.Context, path string, o Options) (*Input, error) {
	in := &Input{Name: path, options: o}
	if err := in.open(ctx); err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

func (in *Input) open(ctx context.Context) error {
	if in.Name == StandardInput {
		in.Name = "standard input"
		if err := in.spool(ctx, in.options.Stdin); err != nil {
			return err
		}
		return in.detect()
	}
	file, err := os.Open(in.Name)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() {
		in.file, in.Bytes = file, info.Size()
		return in.detect()
	}
	defer file.Close()
	if err != nil {
		return err
	} else if info.IsDir() {
		return in.measureFolder()
	} else if err := in.spool(ctx, file); err != nil {
		return err
	}
	return in.detect()
}

func (in *Input) spool(ctx context.Context, pipe io.Reader) error {
	file, err := temporaryFile()
	if err != nil {
		return err
	}
	in.file = file
	copied := make(chan error, 1)
	var size int64
	go func() { // since nothing interrupts a read from a terminal or a pipe
		var err error
		size, err = io.Copy(file, pipe)
		copied <- err
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case err := <-copied:
		if in.Bytes = size; err != nil {
			return fmt.Errorf("copy %s to a temporary file in TMPDIR: %w", in.Name, err)
		}
		return nil
	}
}

func temporaryFile() (*os.File, error) {
	file, err := os.CreateTemp("", "hyperkv-import-")
	if err != nil {
		return nil, fmt.Errorf("make a temporary file in TMPDIR: %w", err)
	}
	_ = os.Remove(file.Name()) // so that a kill leaves no copy of the data
	return file, nil
}

// Close frees the input's file.
func (in *Input) Close() {
	if in.file != nil {
		_ = in.file.Close()
	}
}

// Text returns the input's content from its start, decompressed and in UTF-8. A folder has none.
func (in *Input) Text() (*bufio.Reader, error) {
	if in.file == nil {
		return bufio.NewReader(strings.NewReader("")), nil
	}
	text, err := in.decode(io.NewSectionReader(in.file, 0, in.Bytes), in.Name)
	if err != nil {
		return nil, err
	}
	return bufio.NewReaderSize(text, sampleBytes), nil
}

// detect tells JSON from CSV.
func (in *Input) detect() error {
	text, err := in.Text()
	if err != nil {
		return err
	}
	head, _ := text.Peek(sampleBytes) // Each reports an error
	if bytes.HasPrefix(head, []byte("PK\x03\x04")) {
		return fmt.Errorf("%s is a ZIP archive or a workbook: unpack it, or save the sheet as CSV", in.Name)
	}
	head = bytes.TrimSpace(head)
	in.HasJSON = IsJSONName(in.Name) || !IsCSVName(in.Name) && len(head) > 0 && (head[0] == '{' || head[0] == '[')
	return nil
}

// Each shows all records to visit, and returns the first error of either.
func (in *Input) Each(ctx context.Context, visit func(*Record) error) error {
	count := 0
	counted := func(r *Record) error {
		if count++; ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return visit(r)
	}
	err := in.each(counted)
	if err == nil && count == 0 {
		return errors.New(in.Name + " has no records")
	}
	return err
}

func (in *Input) each(visit func(*Record) error) error {
	if in.file == nil {
		return in.eachFile(visit)
	}
	text, err := in.readText(io.NewSectionReader(in.file, 0, in.Bytes), in.Name)
	if err != nil {
		return err
	}
	if in.HasJSON {
		return in.eachObject(text, visit)
	}
	return in.eachRow(text, visit)
}

// extension returns the last extension of a name in lower case, before any ".gz".
func extension(name string) string {
	return filepath.Ext(strings.TrimSuffix(strings.ToLower(name), ".gz"))
}

// IsCSVName reports whether a file is named like a table.
func IsCSVName(name string) bool {
	return slices.Contains([]string{".csv", ".tsv", ".tab", ".psv"}, extension(name))
}

// IsJSONName reports whether a file is named like JSON.
func IsJSONName(name string) bool {
	return slices.Contains([]string{".json", ".jsonl", ".ndjson"}, extension(name))
}
