package importexport

import (
	"context"
	"io"

	"hyperkv/engine"
	"hyperkv/engine/durable"
	"hyperkv/engine/interchange"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/migrate"
)

// A datadirSource is a data directory of ours that no server uses, or a backup of one. It is
// recovered in an engine of this process, as a start would, and not changed.
type datadirSource struct {
	dir string
	r   reporter
}

// Copy implements migrate.Source.
func (s *datadirSource) Copy(ctx context.Context, t migrate.Target) error {
	return s.recover(ctx, func(e *engine.Engine) error {
		_, err := snapshot.Take(ctx, e, snapshot.Options{Native: true, Reuse: true}, &handOver{target: t, now: e.NowMillis()})
		return err
	})
}

// writeRDB implements rdbWriter.
func (s *datadirSource) writeRDB(ctx context.Context, out io.Writer) error {
	return s.recover(ctx, func(e *engine.Engine) error {
		w, err := interchange.Write(ctx, e, out, interchange.WriteOptions{Compress: true})
		s.r.progress.AddKeys(int64(w.Keys))
		if w.AnnexesLeftOut {
			s.r.losses.Add(rdb.AnnexesLeftOut)
		}
		return err
	})
}

// recover calls then with an engine that has the data.
func (s *datadirSource) recover(ctx context.Context, then func(*engine.Engine) error) error {
	lock, err := datatools.LockUnused(s.dir, "export", true)
	if err != nil {
		return err
	}
	defer lock.Release()
	if gaps, partial := datatools.ReadGaps(s.dir); partial {
		s.r.note("%s", datatools.DescribeGaps(s.dir, gaps))
	}
	e, cfg, err := newScratchEngine(map[string]string{"data_dir": s.dir})
	if err != nil {
		return err
	}
	defer e.Close()
	e.Shards.ExpiryHeld.Add(1)
	d := durable.New(e, durable.Options{Config: cfg})
	defer d.Close()
	s.r.progress.Expect(d.Size())
	s.r.progress.Watch(d.Read)
	b, err := d.Play(ctx)
	s.r.progress.Watch(nil)
	s.r.progress.Add(d.Read())
	if err != nil {
		return err
	}
	for _, damage := range b.Damaged {
		s.r.note("a snapshot is passed over: %v", damage)
	}
	if ofSite, _ := durable.OfSite(s.dir); ofSite { // Play has read the same files
		e.IsSiteCopy.Store(true)
	}
	return then(e)
}
