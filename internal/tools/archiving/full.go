package archiving

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
)

// Some values of Chain.Source.
const sourceCluster, sourcePartial, sourceDirectory = "cluster", "cluster (partial)", "directory"

// gapsOf returns the zero Gaps unless a chain is partial.
func gapsOf(c *archive.Chain) datatools.Gaps {
	return datatools.Gaps{Missing: c.MissingSlots, Unconfirmed: c.UnconfirmedSlots}
}

// copySnapshot begins a chain with a new snapshot. before is a time of the journal from before that
// is asked for, the zero Time if the server notes none.
func (r *run) copySnapshot(ctx context.Context, server *datatools.Server, before journal.Time) error {
	if r.broken != "" {
		r.say("note: a full backup is needed, because %s", r.broken)
	}
	s, err := r.Source.Snapshot(ctx, server, filepath.Join(r.Source.Dir, "backup-"+r.editor.Catalog().ID+".tmp"))
	if err != nil {
		return err
	}
	defer s.Close()
	at := (*journal.Position)(s.Journal)
	logged := before.Millis != 0 && at != nil && at.Covers(before.Position)
	began := s.Created
	if r.followsMarks {
		if !logged {
			return errors.New("the follower has begun a new log meanwhile, as for a full synchronization: take the backup again")
		}
		mark, err := r.awaitMarkBehind(ctx, before, *at)
		if err != nil {
			return err
		}
		began = mark.Millis
	}
	// The old chain gets the seconds up to the new one; the log stays held for that.
	if err := r.copyIncrements(ctx); err != nil {
		return err
	}
	if err := s.Check(ctx, r.Meter); err != nil {
		return err
	}
	source, next := "snapshot", any(nil)
	r.partial = s.Gaps != datatools.Gaps{}
	switch {
	case r.partial:
		source = sourcePartial
	case server.Cluster:
		source = sourceCluster
	case r.followsMarks:
		source, next = sourceFollower, resume{Seen: before, At: *at}
	case logged:
		source, next = "snapshot and log", resume{Seen: before, At: *at}
	}
	w := r.beginChain(ctx, source, began)
	defer w.Close()
	w.Chain().Empty, w.Chain().Keys = !s.HasKeys, presenceOf(s.HasKeys)
	w.Chain().MissingSlots, w.Chain().UnconfirmedSlots = s.Gaps.Missing, s.Gaps.Unconfirmed
	if logged && r.follows() && r.broken == "" {
		w.Chain().History = r.last().History
	}
	r.Meter.Begin("copying the snapshot", s.Bytes)
	for i, f := range s.Files {
		if err := r.copyPart(w, datadir.Snapshots+"/"+f.Name, io.NewSectionReader(s.Open[i], 0, f.Bytes)); err != nil {
			return err
		}
	}
	if err := w.Commit(about{Snapshot: &s.Manifest}, next); err != nil {
		return err
	}
	if r.partial {
		r.sayDone("partial, "+quantity.Of(s.Keys, "key"), w.Chain().Bytes)
		r.sayGaps(w.Chain())
	} else {
		r.sayDone("full, "+quantity.Of(s.Keys, "key"), w.Chain().Bytes)
	}
	if !logged {
		return r.removeHold()
	}
	r.resume, r.broken = next.(resume), ""
	return r.follow(ctx)
}

func (p *Place) sayGaps(c *archive.Chain) {
	p.say("warning: %s", datatools.DescribeGaps(fmt.Sprint("backup ", c.Number), gapsOf(c)))
}

func (r *run) copyPart(w *archive.Writer, name string, content io.Reader) error {
	w.Begin(name)
	_, err := io.Copy(w, r.Meter.Reader(content))
	return err
}

// copyDirectory begins a chain with the files of a directory that was taken, unless the last has them.
func (r *run) copyDirectory(ctx context.Context) error {
	names, err := r.Source.Files()
	if err != nil {
		return err
	}
	total, sum, now := int64(0), sha256.New(), time.Now().UnixMilli()
	for _, name := range names {
		info, err := os.Stat(filepath.Join(r.Source.Dir, name))
		if err != nil {
			return err
		}
		total += info.Size()
		if name != datadir.Backend+"/lock.mdb" { // LMDB writes it for readers too
			fmt.Fprintln(sum, name, info.Size(), info.ModTime().UnixNano())
		}
	}
	next := resume{Files: fmt.Sprintf("%x", sum.Sum(nil))}
	if next.Files == r.resume.Files && !r.Full && r.last() != nil && now >= r.last().ToMillis() {
		r.dataset = cmp.Or(r.last().Dataset, r.dataset)
		w := r.editor.Increment(ctx)
		w.Chain().Reach(now, true)
		if err = w.Commit(nil, next); err == nil {
			r.sayDone("no change", 0)
		}
		return err
	}
	takeCensus, err := r.Source.Verify(r.Out)
	if err != nil {
		return err
	}
	w := r.beginChain(ctx, sourceDirectory, now)
	defer w.Close()
	r.Meter.Begin("copying the directory", total)
	for _, name := range names {
		f, err := os.Open(filepath.Join(r.Source.Dir, name))
		if err != nil {
			return err
		}
		err = r.copyPart(w, name, f)
		if f.Close(); err != nil {
			return err
		}
	}
	if err := w.Commit(about{}, next); err != nil {
		return err
	}
	r.sayDone("full, of a directory without a server", w.Chain().Bytes)
	// The census may need much memory, so the backup is committed first. If the census fails, retention examines the chain.
	if census, err := takeCensus(); err == nil {
		if err := r.notePresence(ctx, presenceOf(census.HasKeys)); err != nil {
			return err
		}
	}
	return r.removeHold()
}
