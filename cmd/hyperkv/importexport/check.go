package importexport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
)

// IsDataset says by its beginning that a file is data of a Redis, and no configuration.
func IsDataset(path string) bool {
	start, err := firstBytes(path)
	return err == nil && (rdb.IsFile(start) || bytes.HasPrefix(start, []byte("*")) || strings.HasSuffix(path, ".manifest"))
}

// Check reads a file of a Redis as an import does, and says what that would leave out.
func Check(ctx context.Context, out io.Writer, meter *progress.Meter, path string) error {
	meter.Begin("checking", 0)
	r := reporter{progress: meter, note: func(format string, args ...any) {
		fmt.Fprintf(out, path+": note: "+format+"\n", args...)
	}}
	source, err := openSource(path, r)
	if err != nil {
		return err
	}
	s := &datasetCheck{check: rdb.NewChecker()}
	if err := source.Copy(ctx, r.count(s)); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: ok, %d keys\n", path, s.keys)
	return err
}

// datasetCheck is the migrate.Target that looks whether each value is right.
type datasetCheck struct {
	check *rdb.Checker
	keys  int
}

// Key implements migrate.Target.
func (s *datasetCheck) Key(k *rdb.Key, raw []byte) error {
	s.keys++
	if err := s.check.Check(rdb.RawPayload(k.Type, raw)); err != nil && !errors.Is(err, rdb.ErrEmpty) {
		return fmt.Errorf("the key %.64q in database %d: %w", k.Name, k.Database, err)
	}
	return nil
}

// Library implements migrate.Target.
func (s *datasetCheck) Library([]byte) error { return nil }

// End implements migrate.Target.
func (s *datasetCheck) End() error { return nil }
