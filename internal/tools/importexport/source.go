package importexport

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"hyperkv/internal/aof"
	"hyperkv/internal/rdb"
	"hyperkv/internal/shell"
	"hyperkv/internal/tools/migrate"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
)

// An rdbWriter is a source that writes its dataset as an RDB file better than by handing over key
// by key.
type rdbWriter interface {
	writeRDB(ctx context.Context, out io.Writer) error
}

// openSource finds out what is at a path: an RDB file or an append-only file of a Redis, a
// data directory of ours, or an export in JSON.
func openSource(path string, r reporter) (migrate.Source, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if datadir.OfNode(path) {
		return &nodeSource{dir: path, r: r}, nil
	}
	if info.IsDir() && datadir.HoldsData(path) {
		return &datadirSource{path, r}, nil
	}
	if archive.Folder(path).Holds() && !IsDataset(path) {
		return nil, fmt.Errorf(`%s is an archive of backups: run "hyperkv restore %s DIR", and then name DIR`, path, shell.Quote(shell.Path(path)))
	}
	if info.IsDir() || strings.HasSuffix(path, ".manifest") {
		return openLog(path, true, r)
	}
	if !info.Mode().IsRegular() { // a second reading would find the rest, or nothing
		return nil, fmt.Errorf("%s is a pipe or device, and a source is read more than once: save it to a file first", path)
	}
	start, err := firstBytes(path)
	if err != nil {
		return nil, err
	}
	switch {
	case rdb.IsFile(start):
		log, err := beginsLog(path)
		if err != nil {
			return nil, err
		}
		if log {
			return openLog(path, true, r)
		}
		return &rdbFileSource{migrate.RDB{Path: path, Wrap: r.progress.Reader, Note: r.unsupported.Add, Lacks: r.sourceLacks, Unsupported: r.unsupported.AddKey}, info.Size(), r}, nil
	case bytes.HasPrefix(start, []byte("*")) || bytes.HasPrefix(start, []byte("#TS:")) || strings.HasSuffix(path, ".aof"):
		log, err := aof.Open(path)
		if err != nil {
			return nil, err
		}
		return &logSource{log: log, truncated: true, mayBeExport: !isRedisAOF(path), r: r}, nil
	case isJSON(path):
		return &jsonSource{path: path, size: info.Size(), r: r}, nil
	}
	return nil, fmt.Errorf("%s is neither an RDB file nor an append-only file: it begins with %q", path, start)
}

func firstBytes(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	start := make([]byte, 9)
	n, err := io.ReadFull(file, start)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = nil
	}
	return start[:n], err
}

// beginsLog says whether an RDB file says of itself that commands may follow it.
func beginsLog(path string) (log bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	f, err := rdb.OpenFile(file)
	if err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	f.Aux = func(name, value string) error {
		log = log || (name == "aof-preamble" || name == "aof-base") && value == "1"
		return nil
	}
	_, _ = f.Next() // what is wrong with it will be found again, and told
	return log, nil
}
