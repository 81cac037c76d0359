package importexport

import (
	"context"
	"io"

	"hyperkv/migrate"
)

// A serverSource is a running server, which is asked for its dataset as replicas ask.
type serverSource struct {
	migrate.Sync
	r reporter
}

// newServerSource makes a source. native says that the target keeps what only HyperKV knows.
func newServerSource(a migrate.Address, native bool, r reporter) *serverSource {
	return &serverSource{migrate.Sync{Address: a, Native: native, Wrap: func(src io.Reader, size int64) io.Reader {
		r.progress.Expect(size)
		return r.progress.Reader(src)
	}, Note: r.leftOut, Unsupported: r.unsupported.AddKey}, r}
}

// writeRDB implements rdbWriter: what the server sends is written as it is, unsupported values included.
func (s *serverSource) writeRDB(ctx context.Context, out io.Writer) error {
	whole := s.Sync
	whole.Unsupported = ignoreUnsupported
	return whole.Save(ctx, out, s.r.count(migrate.Nowhere{}))
}
