package durable

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/tiering"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// With a storage_backend its checkpoints take the place of snapshots: a start builds on the last, and the log goes
// behind it. Snapshots are taken for those who ask, and nothing rests on them.

// openBackend opens the one that the settings ask for, if they do. One that does not have the dataset yet begins empty,
// and gets it from the snapshots and the log.
func (d *Data) openBackend() (err error) {
	dir, wanted := d.o.Config.DataDir, d.o.Config.StorageBackend
	if d.backendHas, err = datadir.BackendOf(dir); err != nil {
		return err
	}
	user := d.backendUser()
	switch {
	case d.backendHas != "" && d.backendHas != wanted:
		return fmt.Errorf("storage_backend is %s, and the data in %s is in %s: set that, or move it with \"hyperkv convert %s --to %[1]s\"",
			wanted, dir, d.backendHas, shell.QuoteAbs(dir))
	case wanted == backend.Memory:
		return RequireWhole(dir)
	}
	if _, err := backend.Find(wanted); err != nil {
		return fmt.Errorf("storage_backend: %w", err)
	}
	if d.backendHas == "" {
		d.backendFolder, err = user.Clear()
	} else if d.backendFolder, err = user.Lock(); err == nil {
		err = d.backendFolder.Unmark() // a crash may have come between datadir.SetBackend and Unmark
	}
	if err == nil {
		d.store, err = tiering.Open(d.engine, tiering.Options{Name: wanted, Dir: d.folder(datadir.Backend), Log: d.log})
	}
	if err != nil {
		d.releaseBackend()
	}
	return err
}

func (d *Data) backendUser() BackendUser {
	return BackendUser{Dir: d.o.Config.DataDir, Backend: d.o.Config.StorageBackend, Log: d.log,
		By: datadir.Holder{PID: os.Getpid(), Version: engine.Version, Command: d.o.By}}
}

// releaseBackend lets other processes use the folder of the backend, which is closed.
func (d *Data) releaseBackend() {
	if d.backendReading != nil {
		d.backendReading.Release()
	}
	d.backendFolder.Release()
	d.backendFolder, d.backendReading = nil, nil
}

// loadBasis loads the last checkpoint, or else the newest snapshot. running says that checkpoints may make room from then on.
func (d *Data) loadBasis(ctx context.Context, files disk.Disk, running bool) (b Basis, err error) {
	if d.backendHas != "" {
		began := time.Now()
		if b.Checkpoint, err = d.store.Load(func(bytes int) error { return d.progress(ctx, bytes) }); err != nil {
			return b, err
		}
		d.log.Info("checkpoint loaded", "backend", d.backendHas, "keys", b.Checkpoint.Keys, "seconds", time.Since(began).Seconds())
	}
	if d.store != nil && running {
		d.store.Start()
	}
	if b.Checkpoint != nil {
		d.base = b.Checkpoint.Base
		return b, nil
	}
	b, err = d.loadSnapshot(ctx, files)
	d.base = b.Newest
	return b, err
}

// anchorBackend makes the backend what a start builds on, once all is recovered.
func (d *Data) anchorBackend() error {
	d.engine.Shards.Recovered()
	if d.backendHas == "" {
		err := d.store.Checkpoint(&anchor{data: d})
		if err == nil {
			err = datadir.SetBackend(d.o.Config.DataDir, d.o.Config.StorageBackend)
		}
		if err == nil { // before the backend has anything that the snapshots and the log lack
			err = d.backendFolder.Unmark()
		}
		if err != nil {
			return fmt.Errorf("move the data into the %s backend: %w", d.o.Config.StorageBackend, err)
		}
	}
	d.store.SetAnchor(&anchor{data: d})
	return nil
}

// unanchored keeps checkpoints from the log until again is called, for one who changes which there is.
func (d *Data) unanchored() (again func()) {
	if d.store == nil {
		return func() {}
	}
	if d.unanchoring++; d.unanchoring == 1 {
		d.store.SetAnchor(nil)
	}
	return func() {
		if d.unanchoring--; d.unanchoring == 0 {
			d.store.SetAnchor(&anchor{data: d})
		}
	}
}

// checkpoint takes one and flushes it; with begin the log begins with it. It is the saver's.
func (s *saver) checkpoint(begin bool) (err error) {
	d := s.d
	defer d.unanchored()()
	a := &anchor{data: d}
	if begin {
		d.base++
		if a.begins, err = d.beginJournal(d.base); err != nil {
			return err
		}
	}
	if err = d.store.Checkpoint(a); err != nil && begin {
		d.dropLog(a.begins)
	}
	return err
}

// An anchor is the tiering.Anchor of Data.
type anchor struct {
	data   *Data
	begins *journal.Journal // with the cut; nil as a rule

	// Of the checkpoint that is being taken.
	journal  *journal.Journal
	position *journal.Position
}

func (a *anchor) Prepare() (err error) {
	if a.journal = a.begins; a.journal == nil {
		a.journal = a.data.journal.Load()
	}
	if a.journal == nil {
		a.position, err = journal.After(disk.OS{}, a.data.folder(datadir.Journal))
	}
	return err
}

func (a *anchor) Cut(c *shard.Call) tiering.Place {
	d := a.data
	if a.begins != nil {
		d.journal.Store(a.begins)
		d.setPolicy(a.begins)
		d.record(c, a.begins)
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
	if err := a.data.dropLogBefore(p.Position, a.data.journal.Load()); err != nil {
		a.data.log.Warn("what a checkpoint has made superfluous could not be removed", "err", err)
	}
}

// dropLogBefore drops what nobody needs of a log, which is open unless j is nil.
func (d *Data) dropLogBefore(p *journal.Position, j *journal.Journal) error {
	switch {
	case p == nil:
		return nil
	case j != nil:
		return j.DropBefore(*p)
	}
	return journal.DropClosed(disk.OS{}, d.folder(datadir.Journal), *p)
}

// settleBackend takes the last checkpoint, so that a start has no log to repeat. Beside a script that does not end there
// can be none, and the backend is left as after a kill.
func (d *Data) settleBackend() (err error) {
	over := make(chan error, 1)
	go func() {
		d.store.Stop()
		over <- d.store.Checkpoint(&anchor{data: d})
	}()
	for waiting := true; waiting; {
		select {
		case err = <-over:
			waiting = false
		case <-time.After(failurePoll):
			if d.engine.Busy() {
				d.abandoned, waiting, err = true, false, errors.New("a script has kept the last checkpoint from being taken")
			}
		}
	}
	if logged, _ := d.Kept(); logged { // which has everything
		return nil
	}
	return err
}

// OfSite says that the data in a directory was last that of a site.
func OfSite(dir string) (bool, error) {
	if name, err := datadir.BackendOf(dir); err != nil {
		return false, err
	} else if name != "" {
		return tiering.HasLedger(name, filepath.Join(dir, datadir.Backend))
	}
	all, _, _ := snapshots.List(disk.Reading{}, filepath.Join(dir, datadir.Snapshots)) // a start says what is wrong
	return len(all) > 0 && all[0].ByPartition || journal.ByPartition(disk.Reading{}, filepath.Join(dir, datadir.Journal)), nil
}

// Unload takes the data directory, is Play, and makes a snapshot what a start builds on, in the place of the backend.
func (d *Data) Unload(ctx context.Context) error {
	if err := d.take(); err != nil {
		return err
	}
	name, err := datadir.BackendOf(d.o.Config.DataDir)
	if user := d.backendUser(); name != "" {
		user.Backend = name
		d.backendFolder, err = user.Lock()
	}
	if err == nil {
		_, err = d.Play(ctx)
	}
	if err != nil {
		return err
	}
	d.saver.ctx = ctx
	_, _, err = d.saver.write(false)
	if err = errors.Join(err, d.closeBackend()); err != nil || name == "" {
		return err
	}
	removed, err := d.backendFolder.Drop(d.o.Config.DataDir, name)
	logRemoval(d.log, d.backendFolder, name, removed)
	return err
}

func (d *Data) closeBackend() (err error) {
	if d.store != nil && !d.abandoned {
		d.store.Stop()
		err, d.store = d.store.Close(), nil
	}
	return err
}
