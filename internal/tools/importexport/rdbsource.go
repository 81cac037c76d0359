package importexport

import (
	"context"
	"io"

	"hyperkv/internal/tools/migrate"
)

// An rdbFileSource is an RDB file.
type rdbFileSource struct {
	file migrate.RDB
	size int64
	r    reporter
}

// Copy implements migrate.Source.
func (s *rdbFileSource) Copy(ctx context.Context, t migrate.Target) error {
	s.r.progress.Expect(s.size)
	return s.file.Copy(ctx, t)
}

// writeRDB implements rdbWriter.
func (s *rdbFileSource) writeRDB(ctx context.Context, out io.Writer) error {
	return writeReadingTwice(ctx, s, out, s.r)
}

// writeReadingTwice writes an RDB file, whose version comes first and depends on all values.
func writeReadingTwice(ctx context.Context, s migrate.Source, out io.Writer, r reporter) error {
	before := r.unsupported.Clone()
	version, err := migrate.Version(ctx, s)
	if err != nil {
		return err
	}
	*r.unsupported = before // the second reading counts again
	t := newRDBFile(out, version)
	if err := s.Copy(ctx, r.count(r.countLosses(t, formats["rdb"]))); err != nil {
		return err
	}
	return t.End()
}
