package importexport

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/migrate"
)

// An export has an end mark in every format. JSON lines and commands from elsewhere have none, so a failed copy of those is known
// only by what it leaves: no record at all, or a part of one.

// A stake is what a tool destroys in favour of its source. The higher the stake, the more the source has to prove.
type stake int

const (
	nothingAtStake stake = iota
	keysAtStake          // of the same names, by --replace
	datasetAtStake       // by --flush, or by an export over a file
)

// raiseStake tells the sources what depends on them.
func raiseStake(to stake, sources ...migrate.Source) error {
	for _, source := range sources {
		switch s := source.(type) {
		case *jsonSource:
			s.stake = to
		case *logSource:
			s.stake = to
		case *datadirSource:
			if to == datasetAtStake {
				if err := datatools.RequireDataset(s.dir); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (o *ImportOptions) stake() stake {
	switch {
	case o.Flush:
		return datasetAtStake
	case o.Replace:
		return keysAtStake
	}
	return nothingAtStake
}

func (o *ExportOptions) stake() stake {
	if info, err := os.Stat(o.Output); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		return datasetAtStake
	}
	return nothingAtStake
}

// reportEmpty is for a source without an end mark and without a record.
func (s stake) reportEmpty(path string, r reporter) error {
	err := fmt.Errorf("%s is empty, as a failed export leaves it: only an RDB file can show that a dataset has no keys", path)
	if s == datasetAtStake {
		return err
	}
	r.note("%v", err)
	return nil
}

// isRedisAOF reports whether a file of commands has Redis' own name. A crash may leave a part of a command at the end of that file.
func isRedisAOF(path string) bool { return filepath.Base(path) == "appendonly.aof" }

// An openEndedWriter holds back the last bytes, so that an export which fails behind its end mark does not look whole.
type openEndedWriter struct {
	out  io.Writer
	held []byte
}

// heldBytes covers the closing brace of a JSON line.
const heldBytes = len("}\n")

func (w *openEndedWriter) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, outputBufferBytes) {
		w.held = append(w.held, chunk...)
		open := w.held[:max(len(w.held)-heldBytes, 0)]
		if _, err := w.out.Write(open); err != nil {
			return 0, err
		}
		w.held = append(w.held[:0], w.held[len(open):]...)
	}
	return len(p), nil
}

// finish completes the last record.
func (w *openEndedWriter) finish() (err error) {
	if len(w.held) > 0 {
		_, err = w.out.Write(w.held)
	}
	return err
}
