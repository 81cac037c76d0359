package importexport

import (
	"context"
	"fmt"
	"io"

	"hyperkv/internal/progress"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/migrate"
	"hyperkv/persist/datadir"
)

// A nodeSource is the data directory of a cluster's node that does not run. Nothing in it is changed.
type nodeSource struct {
	dir     string
	r       reporter
	missing bool // a reading has found slots of which the node has no replica
}

// The versions of RDB files: that of Redis 7.0, and that of 7.4, which has fields that expire.
const (
	rdbVersionUsual  = 10
	rdbVersionFields = 12
)

// Copy implements migrate.Source.
func (s *nodeSource) Copy(ctx context.Context, t migrate.Target) error {
	return s.read(ctx, func(n datatools.StoppedNode) error { return n.Copy(ctx, measuredTarget{t, s.r.progress}) })
}

// writeRDB implements rdbWriter. The file names the missing slots, so that an import of it does too.
func (s *nodeSource) writeRDB(ctx context.Context, out io.Writer) error {
	return s.read(ctx, func(n datatools.StoppedNode) error {
		version := rdbVersionUsual
		if n.Fields {
			version = rdbVersionFields
		}
		var aux [][2]string
		if s.missing {
			aux = append(aux, [2]string{rdb.AuxMissingSlots, n.Gaps.Missing})
		}
		t := newRDBFile(out, version, aux...)
		if err := n.Copy(ctx, measuredTarget{s.r.count(s.r.countLosses(t, formats["rdb"])), s.r.progress}); err != nil {
			return err
		}
		return t.End()
	})
}

func (s *nodeSource) read(ctx context.Context, then func(datatools.StoppedNode) error) error {
	lock, err := datadir.TakeToRead(s.dir)
	if err != nil {
		return fmt.Errorf("%w: stop it first, or name it with --from HOST:PORT", err)
	}
	defer lock.Release()
	n, err := datatools.OpenStoppedNode(ctx, s.dir)
	if err != nil {
		return err
	}
	defer n.Close()
	for _, note := range n.Notes() {
		s.r.note("%s", note)
	}
	s.missing = n.Gaps.Missing != ""
	return then(n)
}

// A measuredTarget counts the bytes of keys and values as read.
type measuredTarget struct {
	migrate.Target
	meter *progress.Meter
}

func (m measuredTarget) Key(k *rdb.Key, raw []byte) error {
	m.meter.Add(int64(len(k.Name) + len(raw)))
	return m.Target.Key(k, raw)
}

// partialError returns datatools.ErrPartial if one of the sources that were read is a node which lacks slots.
func partialError(sources ...migrate.Source) error {
	for _, s := range sources {
		if n, is := s.(*nodeSource); is && n.missing {
			return datatools.ErrPartial
		}
	}
	return nil
}
