package importexport

import (
	"context"
	"io"

	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A serverSource is a running server, which is asked for its dataset as replicas ask.
type serverSource struct {
	migrate.Sync
	r reporter
}

func newServerSource(a migrate.Address, r reporter) *serverSource {
	return &serverSource{migrate.Sync{Address: a, Native: true, Wrap: func(src io.Reader, size int64) io.Reader {
		r.progress.Expect(size)
		return r.progress.Reader(src)
	}, Note: r.unsupported.Add, Lacks: r.sourceLacks, Unsupported: r.unsupported.AddKey}, r}
}

// writeRDB implements rdbWriter: what the server sends is written as it is, unsupported values included.
func (s *serverSource) writeRDB(ctx context.Context, out io.Writer) error {
	whole := s.Sync
	whole.Native, whole.Note, whole.Unsupported = false, nil, ignoreUnsupported
	whole.Lacks = func(what string) {
		if what == rdb.AnnexesLeftOut { // for the sake of this format
			s.r.losses.Add(what)
		} else {
			s.r.sourceLacks(what)
		}
	}
	return whole.Save(ctx, out, s.r.count(migrate.Nowhere{}))
}

// openServer returns the source of an export: a server, or all primaries of its Redis Cluster.
func openServer(ctx context.Context, a migrate.Address, r reporter) (migrate.Source, error) {
	one := newServerSource(a, r)
	all, err := one.Whole(ctx)
	if single, isSingle := all.(migrate.Sync); isSingle {
		return &serverSource{single, r}, err
	}
	return &redisClusterSource{all, r}, err
}

// A redisClusterSource is the primaries of a Redis Cluster.
type redisClusterSource struct {
	migrate.Source
	r reporter
}

// writeRDB implements rdbWriter. A spool spares the primaries a second snapshot.
func (s *redisClusterSource) writeRDB(ctx context.Context, out io.Writer) error {
	kept, err := newSpool(migrate.Nowhere{}, s.r)
	if err != nil {
		return err
	}
	defer kept.close()
	if err := s.Copy(ctx, kept); err != nil {
		return err
	}
	if err := kept.End(); err != nil {
		return err
	}
	return writeReadingTwice(ctx, kept, out, s.r)
}
