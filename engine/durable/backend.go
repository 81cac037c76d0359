package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/storage"
	"hyperkv/engine/tiering"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/origin"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// With a storage_backend its checkpoints take the place of snapshots: a start builds on the last, and the log goes
// behind it. Snapshots are taken for those who ask, and nothing rests on them.

func (d *Data) backendUser() storage.BackendUser {
	return storage.BackendUser{Dir: d.o.Config.DataDir, Backend: d.o.Config.StorageBackend, Log: d.log,
		By: datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: d.o.By}}
}

// checkpointed reports whether a start begins with the last checkpoint of a storage backend, and not with a snapshot.
func (d *Data) checkpointed() bool { return d.backend != nil }

// openBackend opens the one that the settings ask for, if they do. One that does not have the dataset yet begins empty,
// and gets it from the snapshots and the log.
func (d *Data) openBackend() (err error) {
	if d.backend, err = storage.Open(d.engine, d.backendUser(), &anchor{data: d}); err == nil && d.backend == nil {
		return RequireWhole(d.o.Config.DataDir)
	}
	return err
}

// RequireWhole returns an error if the recovery of a data directory would silently give something else than its dataset: a
// restore was interrupted, its parts do not belong together or are missing, or the newest data is in a backend that has lost its
// datadir.BackendName.
func RequireWhole(dir string) error {
	if err := cmp.Or(datadir.RequireComplete(dir), origin.RequireMatching(dir), origin.RequirePresent(dir)); err != nil {
		return err
	}
	if name, err := datadir.BackendOf(dir); name != "" || err != nil {
		return nil // its reader reports the error
	}
	u := storage.BackendUser{Dir: dir, Backend: backend.Memory}
	l, err := u.FindLeftovers()
	if err != nil || !l.NewerThanSnapshots(dir) {
		return nil // a folder that another server uses has nothing of this directory
	}
	// A log that was on at the checkpoint has everything, or its replay says what is missing. Another log is newer.
	log, _ := journal.After(disk.Reading{}, filepath.Join(dir, datadir.Journal))
	if at := l.Checkpoint.Position; log != nil && (at == nil || at.Identity != log.Identity || len(at.Next) > 0) {
		return nil
	}
	return u.Refusal(l)
}

// loadBasis loads the last checkpoint, or else the newest snapshot. running says that checkpoints may make room from then on.
func (d *Data) loadBasis(ctx context.Context, files disk.Disk, running bool) (b Basis, err error) {
	began := time.Now()
	if b.Checkpoint, err = d.backend.Load(ctx, storage.LoadOptions{Progress: d.countLoaded}); err != nil {
		return b, err
	}
	if running {
		d.backend.Start()
	}
	if b.Checkpoint != nil {
		d.log.Info("checkpoint loaded", "backend", d.backend.Name(), "keys", b.Checkpoint.Keys, "seconds", time.Since(began).Seconds())
		d.base = b.Checkpoint.Base
		return b, nil
	}
	b, err = d.loadSnapshot(ctx, files)
	d.base = b.Newest
	return b, err
}

// anchorBackend makes the backend what a start builds on, once all is recovered.
func (d *Data) anchorBackend() error {
	if err := d.backend.Anchor(); err != nil {
		return fmt.Errorf("move the data into the %s backend: %w", d.backend.Name(), err)
	}
	if d.replayCheckpointed.Load() { // that checkpoint is no point in time, and has dropped nothing of the log
		d.backend.HurryFlush()
	}
	return nil
}

// checkpoint takes one and flushes it; with begin the log begins with it. It is the saver's.
func (s *saver) checkpoint(begin bool) (err error) {
	d := s.d
	defer d.backend.Unanchor()()
	a := &anchor{data: d}
	if begin {
		d.base++
		if a.begins, err = d.beginJournal(d.base); err != nil {
			return err
		}
	}
	if err = d.backend.CheckpointWith(a); err != nil && begin {
		d.dropLog(a.begins)
	}
	return err
}

// An anchor is the tiering.Anchor of Data. It serves one checkpoint at a time.
type anchor struct {
	data   *Data
	begins *journal.Journal // with the cut; nil as a rule

	// Of the checkpoint that is being taken.
	journal  *journal.Journal
	position *journal.Position
}

func (a *anchor) Prepare() (err error) {
	if err := a.data.requireOwnFiles(); err != nil {
		return err
	}
	if a.journal = a.begins; a.journal == nil {
		a.journal = a.data.journal.Load()
	}
	if a.journal != nil {
		a.journal.Rotate()
	} else {
		a.position, err = journal.After(disk.OS{}, a.data.folder(datadir.Journal))
	}
	return err
}

func (a *anchor) Cut(c *shard.Call) tiering.Place {
	d := a.data
	if a.begins != nil {
		d.attach(c, a.begins)
	}
	if a.journal != nil {
		a.position = new(a.journal.Position())
	}
	return tiering.Place{Position: a.position, Base: d.base}
}

func (a *anchor) Secure() (err error) {
	if a.journal != nil {
		err = a.journal.Sync()
	}
	if err == nil && a.begins != nil {
		err = a.begins.Enlist()
	}
	return err
}

func (a *anchor) Flushed(p tiering.Place) {
	if a.data.requireOwnFiles() != nil || a.data.backend.VerifyFiles() != nil { // a start would not find the checkpoint
		return
	}
	j := a.data.journal.Load()
	if err := a.data.dropLogBefore(p.Position, j); err != nil {
		a.data.log.Warn("what a checkpoint has made superfluous could not be removed", "err", err)
	}
	a.data.noteRewrite(j)
}

// dropLogBefore drops what nobody needs of a log, which is open unless j is nil.
func (d *Data) dropLogBefore(p *journal.Position, j *journal.Journal) error {
	switch {
	case p == nil:
		return nil
	case j != nil:
		return j.DropBefore(*p)
	}
	dir := d.folder(datadir.Journal)
	err := journal.DropClosed(d.files, dir, *p)
	if diskspace.Exhausted(err) && journal.EmptyClosed(d.files, dir, *p) == nil {
		err = journal.DropClosed(d.files, dir, *p)
	}
	return err
}

// lastCheckpoint spares the next start the replay of the log. Its failure loses nothing if a log has everything.
func (d *Data) lastCheckpoint() error {
	if d.backendIsGone() && !d.engine.Busy() {
		d.backend.Stop()
		return nil
	}
	if logged, _ := d.Kept(); logged && d.checkpointed() {
		defer time.AfterFunc(d.engine.Params.Duration("shutdown_timeout"), d.backend.Interrupt).Stop()
	}
	err := d.backend.StopAndCheckpoint()
	if logged, _ := d.Kept(); logged || d.diskHasAll() {
		return nil
	}
	return err
}

// backendIsGone reports whether no start is going to use the backend. The saver has ended.
func (d *Data) backendIsGone() bool {
	return d.displaced.get() != nil || d.saver.deleted.backendReplaced
}

// OfSite says that the data in a directory was last that of a site.
func OfSite(dir string) (bool, error) {
	if name, err := datadir.BackendOf(dir); err != nil {
		return false, err
	} else if name != "" {
		return tiering.HasLedger(name, filepath.Join(dir, datadir.Backend))
	}
	all, _, _ := snapshots.List(disk.Reading{}, filepath.Join(dir, datadir.Snapshots)) // a start says what is wrong
	byPartition, _ := journal.LastByPartition(disk.Reading{}, filepath.Join(dir, datadir.Journal))
	return byPartition || len(all) > 0 && all[0].ByPartition, nil
}

// Unload takes the data directory, is Play, and makes a snapshot what a start builds on, in the place of the backend.
func (d *Data) Unload(ctx context.Context) error {
	if err := d.take(); err != nil {
		return err
	}
	if err := d.files.Adopt(); err != nil {
		return err
	}
	if _, _, err := d.play(ctx, storage.OpenToDrop); err != nil {
		return err
	}
	if _, _, err := d.saver.write(ctx, continuesLog); err != nil {
		return errors.Join(err, d.backend.Close())
	}
	return d.backend.Drop()
}
