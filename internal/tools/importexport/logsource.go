package importexport

import (
	"context"
	"fmt"
	"io"

	"hyperkv/engine"
	"hyperkv/engine/interchange"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/aof"
	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A logSource is an append-only file.
type logSource struct {
	log                 *aof.Log
	truncated           bool // it may end in the middle of a command
	mayBeExport         bool // nothing shows that Redis has written it
	stake               stake
	corruptTailBytesMax int64
	r                   reporter
}

func openLog(path string, truncated bool, r reporter) (migrate.Source, error) {
	log, err := aof.Open(path)
	if err != nil {
		return nil, err
	}
	return &logSource{log: log, truncated: truncated, r: r}, nil
}

// Copy implements migrate.Source. What no command concerns is handed over while the files
// are read, and the rest when that is over.
func (s *logSource) Copy(ctx context.Context, t migrate.Target) error {
	s.r.progress.Expect(2 * s.log.Size())
	return s.replay(ctx, t.Key, func(e *engine.Engine, done interchange.Replayed) error {
		for _, library := range done.Libraries {
			if err := t.Library(library); err != nil {
				return err
			}
		}
		_, err := snapshot.Take(ctx, e, snapshot.Options{StreamAnnexes: true, Reuse: true}, &handOver{target: t, now: e.NowMillis()})
		return err
	})
}

// writeRDB implements rdbWriter.
func (s *logSource) writeRDB(ctx context.Context, out io.Writer) error {
	s.r.progress.Expect(s.log.Size())
	return s.replay(ctx, nil, func(e *engine.Engine, done interchange.Replayed) error {
		w, err := interchange.Write(ctx, e, out, interchange.WriteOptions{Compress: true, Functions: done.Libraries})
		s.r.progress.AddKeys(int64(w.Keys))
		if w.AnnexesLeftOut {
			s.r.losses.Add(rdb.AnnexesLeftOut)
		}
		return err
	})
}

// replay does what is in the log in an engine of this process: it is only there that the
// commands meet what they met when they were recorded (see interchange.Replay). What none
// of them concerns goes to untouched, if that is set.
func (s *logSource) replay(ctx context.Context, untouched func(*rdb.Key, []byte) error,
	then func(*engine.Engine, interchange.Replayed) error) error {
	e, _, err := newScratchEngine(map[string]string{})
	if err != nil {
		return err
	}
	defer e.Close()
	done, err := interchange.Replay(ctx, e, s.log, interchange.ReplayOptions{
		Truncated: s.truncated, CorruptTailBytesMax: s.corruptTailBytesMax,
		Wrap: s.r.progress.Reader, Untouched: untouched, Unsupported: s.r.unsupported,
	})
	if err != nil {
		return err
	}
	for _, what := range done.LeftOut {
		s.r.unsupported.Add(what)
	}
	if err := s.checkEnd(done); err != nil {
		return err
	}
	return then(e, done)
}

// checkEnd tells of an AOF that ends early, and returns an error if too much is at stake.
func (s *logSource) checkEnd(done interchange.Replayed) error {
	if cut := done.Cut; cut != nil {
		if s.mayBeExport && s.stake != nothingAtStake && cut.Left >= s.corruptTailBytesMax {
			return fmt.Errorf("%s ends in the middle of a command or transaction, as a failed export does: --aof-load-corrupt-tail-max-size %d accepts the file up to there",
				cut.File, cut.Left+1)
		}
		s.r.note("%v", cut)
	}
	if done.Commands > 0 || len(done.Libraries) > 0 {
		return nil
	}
	if start, err := firstBytes(s.log.Files[0].Path); err != nil || rdb.IsFile(start) {
		return err
	}
	return s.stake.reportEmpty(s.log.Name, s.r)
}
