package importexport

import (
	"context"
	"io"

	"hyperkv/migrate"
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

// writeRDB implements rdbWriter: the file is read twice, because the version comes first.
func (s *rdbFileSource) writeRDB(ctx context.Context, out io.Writer) error {
	s.r.progress.Expect(s.size)
	first := s.file
	first.Unsupported = ignoreUnsupported
	version, err := migrate.Version(ctx, first)
	if err != nil {
		return err
	}
	t := newRDBFile(out, version)
	if err := s.Copy(ctx, s.r.count(s.r.withoutAnnexes(t))); err != nil {
		return err
	}
	return t.End()
}
