package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/engine/internal/keyless"
	"hyperkv/engine/internal/storage"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/diskspace"
	"hyperkv/internal/origin"
	"hyperkv/internal/shell"
	"hyperkv/persist/backend"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// recover gives the engine what the data directory holds: the newest snapshot that can be
// read, and what the journal has recorded since. Then the journal is open for more, if
// there is to be one.
func (d *Data) recover(ctx context.Context) error {
	if d.redis != nil {
		return d.loadRedisFiles(ctx)
	}
	err := d.recoverOnce(ctx, false)
	if err == errNoRoomToOpen { // although the disk has shown free space, as under a quota
		d.Empty()
		d.read.Store(0)
		err = d.recoverOnce(ctx, true)
	}
	if err == nil {
		d.warnOfIgnoredRedisFiles()
	}
	return err
}

var errNoRoomToOpen = errors.New("there is no room to open the journal")

// recoverOnce is recover. A journal that fails to open has replayed an unknown part of itself. So where room is short, or
// cramped says so, the journal is first replayed and then opened.
func (d *Data) recoverOnce(ctx context.Context, cramped bool) error {
	e := d.engine
	if !d.claim.Taken() {
		return nil
	}
	logged := e.Params.Bool("appendonly")
	began := time.Now()
	over := d.report(began)
	defer over()
	b, err := d.loadBasis(ctx, disk.OS{}, true)
	if err != nil {
		return d.refused(err)
	}
	if b.Loaded != nil {
		if err := snapshots.Secure(disk.OS{}, d.folder(datadir.Snapshots), b.Loaded); err != nil {
			d.log.Warn("the disk may not have all of the snapshot that was loaded: another is taken", "number", b.Loaded.Number, "err", err)
			d.saver.doubtful = true
		}
	}
	options := d.journalOptions()
	options.Progress = func(bytes int) error { return d.progress(ctx, bytes) }
	there, err := b.Journal(&options)
	if err != nil {
		return d.refused(err)
	}
	d.saver.intact = len(b.Damaged) == 0
	if !logged && !there {
		return nil
	}
	if err := d.guardFolder(datadir.Journal); err != nil {
		return err
	}
	options.Boot = disk.Boot(options.Dir) // the folder may be new
	var j *journal.Journal
	var found journal.Recovery
	if cramped = cramped || diskspace.Free(options.Dir) < d.roomToOpen(); !cramped {
		if cursor := d.replayCursor(options); cursor != nil {
			j, found, err = d.openWithinLimit(options, cursor)
			cramped = err == errNoRoomToOpen // nothing has been replayed
		} else if j, found, err = journal.Open(options); diskspace.Exhausted(err) && !d.checkpointed() {
			return errNoRoomToOpen
		}
	}
	if cramped {
		found, err = journal.Replay(options)
	}
	if err != nil {
		return d.refused(b.Explain(d.o.Config.DataDir, err))
	}
	for i := range found.Cut {
		d.reportCut(&found.Cut[i])
	}
	if found.Restored > 0 {
		d.log.Info("logs had lost their ends, which the commit log had kept", "records", found.Restored)
	}
	if found.Completed+found.LeftOut > 0 {
		d.log.Warn("some logs had lost parts of commands over several shards", "completed", found.Completed, "left_out", found.LeftOut)
	}
	for _, tail := range found.Dropped {
		d.log.Warn("a log is replayed only up to where another log may have lost a write", "generation", tail.Generation, "log", tail.Log,
			"first_dropped_record", tail.From, "units_dropped", tail.Units)
	}
	if found.Skipped > 0 {
		d.log.Warn("writes were skipped that depend on records which a repair has removed", "effects", found.Skipped)
	}
	d.saver.intact = d.saver.intact && found.Skipped == 0 && len(found.Cut)+len(found.Dropped) == 0 && found.Staged+found.Restored+found.Completed+found.LeftOut == 0
	took := time.Since(began)
	d.log.Info("recovered", "effects", found.Effects, "bytes", found.Bytes, "seconds", took.Seconds(),
		"effects_per_second", int(float64(found.Effects)/max(took.Seconds(), 1e-9)))
	if cramped {
		if j, err = d.openReplayed(&b); diskspace.Exhausted(err) {
			if logged {
				d.startWithoutLog(&b, err)
			}
			return nil
		} else if err != nil {
			return d.refused(err)
		}
	}
	if logged {
		if found.Units == 0 {
			d.nameJournal(b.Loaded, j)
		}
		d.journal.Store(j)
		d.setPolicy(j)
		e.Shards.NewExclusive().Run(false, func(c *shard.Call) { d.record(c, j) })
		return nil
	}
	return j.Close()
}

// nameJournal writes the position of a journal that has no units yet into a snapshot that was taken without a journal. Otherwise
// a start would not miss the journal, and would serve the snapshot without the later writes. m may be nil.
func (d *Data) nameJournal(m *snapshots.Manifest, j *journal.Journal) {
	if m == nil || m.Journal != nil || d.checkpointed() {
		return
	}
	position := j.Position()
	err := j.Sync()
	if err == nil {
		m.Journal = (*snapshots.Position)(&position)
		err = m.Write(d.files, d.folder(datadir.Snapshots))
	}
	if err != nil {
		d.log.Warn("until the next snapshot, a start will not notice if the journal's folder is missing", "err", err)
	}
}

// refused is why a start ends, with what to do about it.
func (d *Data) refused(err error) error {
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("recovery: %w", err)
	}
	if _, unreadable := errors.AsType[*engine.UnreadableError](err); unreadable {
		dir := shell.QuoteAbs(d.o.Config.DataDir)
		return fmt.Errorf("recovery: %w\nif the value is damaged, \"hyperkv check %s\" names the keys that \"hyperkv check --repair %s\" would give up", err, dir, dir)
	}
	return fmt.Errorf("recovery: %w\n\"hyperkv check %s\" says what is there, and what --repair would save and lose", err, shell.QuoteAbs(d.o.Config.DataDir))
}

// reportCut says where a log has ended too early, and how much that has cost.
func (d *Data) reportCut(cut *journal.CutLog) {
	log := d.log.With("file", cut.CutPath, "offset", cut.CutOffset, "last_record", cut.Last)
	switch {
	case cut.CutLast > cut.Last:
		log.Error("the log cannot be read on in the middle: the records behind that are lost", "records_lost", cut.CutLast-cut.Last,
			"of_them_whole", cut.CutRecords)
	case cut.Staged+cut.Restored > 0:
		log.Info("a segment of the log ended in the middle of a record, which the staging file or the commit log had kept")
	default:
		log.Warn("the log ended in the middle of a record, as after a loss of power: that record was cut off")
	}
}

// Prepare makes the data directory ours, if there is something in it or is to be.
func (d *Data) Prepare() error {
	if dir := d.o.Config.DataDir; datadir.OfNode(dir) {
		return fmt.Errorf("data_dir %s belongs to a node of a cluster: only a server with enable_clustering opens it", dir)
	}
	if err := datadir.RequireComplete(d.o.Config.DataDir); err != nil {
		return err
	}
	p := d.engine.Params
	if !p.Bool("appendonly") && !p.Bool("snapshot_enabled") && d.o.Config.StorageBackend == backend.Memory && !datadir.HoldsData(d.o.Config.DataDir) {
		return d.findRedisFiles()
	}
	if err := d.take(); err != nil {
		return err
	}
	err := origin.RequirePresent(d.o.Config.DataDir)
	if err != nil {
		err = d.refused(err)
	} else if err = cmp.Or(origin.RequireMatching(d.o.Config.DataDir), d.files.Adopt(), d.findRedisFiles()); err == nil {
		err = d.openBackend()
	}
	if err == nil {
		if err = d.requireSiteID(); err != nil {
			err = errors.Join(err, d.backend.Close())
		}
	}
	if err != nil {
		d.claim.Release()
		d.closeHome()
	}
	return err
}

// take makes the data directory ours.
func (d *Data) take() error {
	if d.claim.Taken() {
		return nil
	}
	if err := d.claim.Take(d.o.Config.DataDir); err != nil {
		return err
	}
	if err := origin.RequireOwn(d.o.Config.DataDir); err != nil {
		d.claim.Release()
		return err
	}
	d.openHome()
	indexes.KeepGraphs(d.engine.Shards, d.o.Config.DataDir)
	d.engine.SpoolDir.Store(new(d.o.Config.DataDir))
	if why := d.claim.Unguarded(); why != nil {
		d.log.Warn("the file system has no locks: see to it that no other server uses this data directory", "data_dir", d.o.Config.DataDir, "err", why)
	}
	return nil
}

// recordOrigin calls origin.Record or origin.BeginEpoch. A failure, as on a full disk, leaves the parts matching.
func (d *Data) recordOrigin(record func(dir string) (id string, err error)) {
	if d.requireOwnFiles() != nil {
		return
	}
	id, err := record(d.o.Config.DataDir)
	if d.directoryID = cmp.Or(id, d.directoryID); err != nil {
		d.log.Warn("the folders cannot be marked as those of this data directory", "err", err)
	}
}

// guardFolder creates a folder of the data directory if needed, and locks it before files are removed there.
func (d *Data) guardFolder(name string) error {
	if os.Mkdir(d.folder(name), 0o750) == nil { // the user of the folder syncs its name, or reports why it cannot be made
		_ = disk.GiveLike(d.folder(name), d.o.Config.DataDir)
	}
	return d.claim.GuardFolders(d.o.Config.DataDir)
}

// Size is how many bytes there are to be recovered, about: segments of the log have room
// to spare, and of the snapshots one is loaded.
func (d *Data) Size() (n int64) {
	if d.redis != nil {
		return d.redis.Bytes
	}
	if d.backend.Resumed() {
		n = d.backend.Size()
	} else if all, _, err := snapshots.List(disk.OS{}, d.folder(datadir.Snapshots)); err == nil && len(all) > 0 {
		n = all[0].Bytes
	}
	logs, _ := filepath.Glob(filepath.Join(d.folder(datadir.Journal), "*", "wal-*.log"))
	for _, name := range logs {
		if info, err := os.Stat(name); err == nil {
			n += info.Size()
		}
	}
	return n
}

// reportEvery is how often the log says how far recovery has come.
const reportEvery = time.Second

// report shows how far recovery has come, until over is called.
func (d *Data) report(began time.Time) (over func()) {
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(reportEvery)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case now := <-tick.C:
				if state, yes := d.engine.Loading(); yes {
					d.log.Info("loading", "bytes", state.Loaded, "of_about", state.Total,
						"bytes_per_second", int64(float64(state.Loaded)/now.Sub(began).Seconds()), "seconds_left", state.Left(now).Seconds())
				}
			}
		}
	}()
	return func() { close(stop); <-done }
}

// Read is how many bytes were recovered so far. Any goroutine may call it.
func (d *Data) Read() int64 { return d.read.Load() }

// progress adds to what has been recovered, and says whether to go on.
func (d *Data) progress(ctx context.Context, bytes int) error {
	d.countLoaded(bytes)
	return ctx.Err()
}

func (d *Data) countLoaded(bytes int) { d.engine.Loaded(d.read.Add(int64(bytes))) }

// loadSnapshot loads the newest snapshot that can be read, if there is one.
func (d *Data) loadSnapshot(ctx context.Context, files disk.Disk) (Basis, error) {
	dir := d.folder(datadir.Snapshots)
	b, err := ChooseBasis(files, d.o.Config.DataDir, func(m *snapshots.Manifest) error {
		began, readBefore := time.Now(), d.Read()
		err := ReadSnapshotInParts(files, dir, m, func(index int) (func([]byte, int, int64) error, snapshots.LongVisitor) {
			loader, last := snapshot.NewLoader(d.engine, index, shard.StoredRouter(m.Shards, m.ByPartition)), int64(0)
			loader.Expect(int(m.Keys)/len(d.engine.Shards.Shards) + 1)
			reached := func(at int64) error {
				bytes := int(at - last)
				last = at
				return d.progress(ctx, bytes)
			}
			visit := func(block []byte, keys int, at int64) error {
				if err := reached(at); err != nil {
					return err
				}
				return loader.Load(block, keys)
			}
			loadLong := loader.LoadFrom
			if d.engine.Shards.Pages() {
				loadLong = loader.LoadLong
			}
			return visit, func(block io.Reader, bytes int64, keys int, at int64) error {
				if err := reached(at); err != nil {
					return err
				}
				return loadLong(ctx, block, bytes, keys)
			}
		})
		var damage *snapshots.DamageError
		if errors.As(err, &damage) {
			d.Empty()
		}
		if err != nil {
			return err
		}
		d.countLoaded(int(readBefore + m.Bytes - d.Read())) // each part was counted up to the start of its last block
		took := time.Since(began).Seconds()
		d.log.Info("snapshot loaded", "number", m.Number, "keys", m.Keys, "bytes", m.Bytes, "seconds", took,
			"keys_per_second", int(float64(m.Keys)/max(took, 1e-9)))
		d.saver.loaded(m)
		return nil
	})
	for _, number := range snapshots.WithoutManifest(files, dir) {
		d.log.Warn("a snapshot is complete but for its manifest, as after a crash, and is not loaded", "number", number, "folder", dir)
	}
	for _, damage := range b.Damaged {
		if b.Loaded != nil {
			d.log.Error("a snapshot is damaged: an older one was loaded, and more of the log is repeated", "err", damage, "loaded", b.Loaded.Number)
		} else {
			d.log.Error("a snapshot is damaged", "err", damage)
		}
	}
	if err == nil && b.Loaded == nil && len(b.Damaged) > 0 {
		d.log.Warn("no snapshot can be read: the log is repeated from its beginning, if it still has that")
	}
	return b, err
}

// Empty takes everything from the engine.
func (d *Data) Empty() {
	d.dropLedger()
	d.engine.Shards.NewExclusive().Run(true, func(c *shard.Call) {
		c.FlushAll(false)
		keyless.Clear(d.engine)
	})
}

// reload implements engine.Durability: another engine recovers what is on disk, and this one
// gets what that has found. Nobody changes anything meanwhile.
func (d *Data) reload() (err error) {
	if d.checkpointed() {
		return errors.New("a storage_backend cannot be opened twice")
	}
	if _, err = d.logged(); err != nil {
		return err
	}
	d.engine.Shards.NewExclusive().Run(true, func(c *shard.Call) {
		j := d.saver.kept.Load()
		if j == nil {
			err = errNoLog // switched off meanwhile
			return
		}
		if err = j.Sync(); err != nil {
			return
		}
		var e *engine.Engine
		if e, err = engine.New(engine.Options{Config: d.o.Config, Families: d.o.Families, Log: d.log}); err != nil {
			return
		}
		defer e.Close()
		e.Shards.ExpiryHeld.Add(1)
		other := New(e, Options{Config: d.o.Config, Families: d.o.Families, Log: d.log, By: d.o.By})
		var all [][]snapshot.Block
		if all, err = other.replay(); err == nil {
			err = snapshot.Replace(c, d.engine, all)
		}
		if err == nil {
			err = indexes.Replace(d.engine.Shards, indexes.All(e.Shards))
		}
	})
	return err
}

// replay recovers what a data directory holds that another engine of this process uses, and
// changes nothing there.
func (d *Data) replay() (all [][]snapshot.Block, err error) {
	if _, err := d.Play(context.Background()); err != nil {
		return nil, err
	}
	d.engine.Shards.NewExclusive().Run(true, func(c *shard.Call) { all = snapshot.Copy(c) })
	return all, nil
}

// Play gives the engine what a data directory holds, and neither opens nor changes anything
// there. It takes the place of Start, and needs no Prepare. Close is called when the engine has been read.
func (d *Data) Play(ctx context.Context) (b Basis, err error) {
	b, _, err = d.play(ctx, storage.OpenToRead)
	return b, err
}

func (d *Data) play(ctx context.Context, open func(*engine.Engine, storage.BackendUser) (*storage.Backend, error)) (b Basis, found journal.Recovery, err error) {
	if err := RequireWhole(d.o.Config.DataDir); err != nil {
		return b, found, err
	}
	if opened, err := open(d.engine, d.backendUser()); err != nil {
		return b, found, err
	} else if opened != nil {
		d.backend = opened
	}
	if b, err = d.loadBasis(ctx, disk.Reading{}, false); err != nil {
		return b, found, err
	}
	if d.checkpointed() && d.salvage == nil { // a salvage may have the backend itself, and stores one checkpoint at its end
		done, err := d.limitReader()
		if err != nil {
			return b, found, err
		}
		defer done()
	}
	options := d.journalOptions()
	options.Disk = disk.Reading{} // the medium may be read-only
	options.Progress = func(bytes int) error { return d.progress(ctx, bytes) }
	if _, err := b.Journal(&options); err != nil {
		return b, found, err
	}
	found, err = journal.Replay(options)
	return b, found, err
}
