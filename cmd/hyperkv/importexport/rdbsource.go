package importexport

import (
	"context"
	"fmt"
	"io"
	"time"

	"hyperkv/engine"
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
	version, err := migrate.Version(ctx, s.file)
	if err != nil {
		return err
	}
	t := migrate.NewRDBFile(out, version, [2]string{"redis-ver", engine.RedisVersion}, [2]string{"redis-bits", "64"},
		[2]string{"ctime", fmt.Sprint(time.Now().Unix())}, [2]string{"hyperkv-ver", engine.Version})
	if err := s.Copy(ctx, s.r.count(t)); err != nil {
		return err
	}
	return t.End()
}
