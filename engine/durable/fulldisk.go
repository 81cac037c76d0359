package durable

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/backoff"
	"hyperkv/internal/diskspace"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
	"hyperkv/shard"
)

// The account of the volume keeps a journal from failing for lack of room, as long as the reserve lasts (account.go). This is the last resort.
//
// A journal that has failed goes on by itself when the disk has room. In three cases the server has no journal instead,
// although it should have one. Data.unkept says why, and clients' writes are refused:
//
//   - A start has replayed the journal, and has found no room to open it.
//   - A snapshot has superseded a failed journal, whose files are then removed to make room.
//   - A journal was given up, because a replica would have to keep ever more of it in memory or would fill the disk with it, or
//     because it has failed and keeps a storage backend from taking checkpoints.
//
// There are two ways back. While the dataset is still what a start would find, the journal is reopened, which needs little
// room. Otherwise setLog begins a new generation behind a snapshot or checkpoint.

// logRepair is what the saver knows of a journal that has failed or is missing. Owned by the saver's goroutine.
type logRepair struct {
	// reopen is the basis behind which the journal may be reopened while Data.unchanged holds; nil as a rule.
	reopen      *Basis
	reopenAfter time.Time
	// superseded says that the files before reopen are still to be removed.
	superseded bool
	// snapshot paces the snapshots that are to supersede the journal, and unasked says that one of them is running.
	snapshot retry
	unasked  bool
}

// A retry paces attempts by a pause that doubles from retryAfter to retryPauseMax. The zero retry is due.
type retry struct {
	at    time.Time
	pause time.Duration
}

const retryPauseMax = time.Minute

func (r *retry) due() bool { return !time.Now().Before(r.at) }

func (r *retry) postpone() {
	r.pause = backoff.Double(r.pause, retryAfter, retryPauseMax)
	r.at = time.Now().Add(r.pause)
}

const (
	// logRoomBytes is more than the first files of one shard's log take, and commitLogRoomBytes the same for the commit log.
	logRoomBytes, commitLogRoomBytes = 256 << 10, 5 << 20
	// unwrittenBytesMax is how much a replica keeps in memory that its journal or its failed backend has yet to write.
	unwrittenBytesMax = 16 << 20
	// roomPoll is how often a paused replica looks whether it may go on.
	roomPoll = 5 * time.Millisecond
)

// roomToOpen is the free space with which the journal can certainly be opened.
func (d *Data) roomToOpen() int64 {
	return int64(len(d.engine.Shards.Shards))*logRoomBytes + commitLogRoomBytes
}

// hasRoom reports whether the journal's disk has so many bytes left. Root may use blocks that do not count as free.
func (d *Data) hasRoom(bytes int64) bool {
	if diskspace.Free(d.folder(datadir.Journal)) >= bytes {
		return true
	}
	name := filepath.Join(d.folder(datadir.Journal), journal.MetaName+".tmp") // which the next write of that file replaces
	_ = d.files.Remove(name)
	f, err := d.files.Create(name)
	if err != nil {
		return !diskspace.Exhausted(err)
	}
	err = errors.Join(f.Reserve(bytes), f.Close(), d.files.Remove(name))
	return !diskspace.Exhausted(err)
}

// openReplayed opens the journal behind a basis without replaying it.
func (d *Data) openReplayed(b *Basis) (*journal.Journal, error) {
	options := d.journalOptions()
	options.Player = journal.IdlePlayer
	if _, err := b.Journal(&options); err != nil {
		return nil, err
	}
	if err := d.guardFolder(datadir.Journal); err != nil {
		return nil, err
	}
	j, _, err := journal.Open(options)
	return j, err
}

// startWithoutLog is for a start that has replayed the journal behind a basis, and cannot open it.
func (d *Data) startWithoutLog(b *Basis, cause error) {
	d.log.Error("there is no room to open the AOF: reads are served, and writes are refused until there is room", "err", cause)
	d.unkept.set(cause)
	d.engine.Shards.NewExclusive().Run(false, d.watchChanges)
	if d.onDisk.Store(true); d.checkpointed() { // whose next checkpoint supersedes the journal
		d.saver.logDue = true
	} else {
		d.saver.repair.reopen = b
	}
}

// watchChanges has Data.unchanged hold until the dataset changes. The call has all shards.
func (d *Data) watchChanges(c *shard.Call) {
	d.onDisk.Store(d.diskHasAll())
	d.unchanged.Store(true)
	d.sinks.unchanged = &d.unchanged
	d.sinks.listen(c)
}

// diskHasAll reports whether a start would find the dataset, although no journal is open. Any goroutine may call it.
func (d *Data) diskHasAll() bool { return d.onDisk.Load() && d.unchanged.Load() }

// logFailure is why the journal cannot be written, or is missing; nil as a rule. Any goroutine may call it.
func (d *Data) logFailure() error {
	if j := d.journal.Load(); j != nil {
		if err := j.Failed(); err != nil {
			return err
		}
	}
	return d.unkept.get()
}

// logDeadEnd is logFailure, and also an error for a journal on a spent or cornered volume, which has no room for a rewrite.
// A backend on that volume could not take a checkpoint either, so its journal stays.
func (d *Data) logDeadEnd() error {
	err := d.logFailure()
	if err == nil && (d.engine.DiskLevel() == diskspace.Spent || d.budget.cornered.Load()) && (!d.checkpointed() || d.logAccount() != d.rewriteAccount()) {
		return errSpent
	}
	return err
}

var (
	errSpent     = fmt.Errorf("the reserve of the disk is used up: %w", syscall.ENOSPC)
	errOverdrawn = fmt.Errorf("no snapshot of the primary's data fits: %w", syscall.ENOSPC)
)

// replicaDeadEnd is why a replica has to give up its journal, nil as a rule. Any goroutine may call it.
func (d *Data) replicaDeadEnd(j *journal.Journal) error {
	switch {
	case j == nil:
		return nil
	case d.budget.overdrawn.Load() == j:
		return errOverdrawn
	case j.UnwrittenBytes() > unwrittenBytesMax:
		return j.Failed()
	}
	return nil
}

// repairLog is called once a second, and when a replica waits for its failed journal.
func (s *saver) repairLog() {
	d, r := s.d, &s.repair
	if d.displaced.get() != nil || d.backendDeleted.Load() {
		return
	}
	if d.streamWaits.Swap(false) {
		if err := d.replicaDeadEnd(d.journal.Load()); err != nil {
			d.log.Error("the AOF is given up until a snapshot or checkpoint can be written: the replica goes on in memory", "err", err)
			s.giveUpLog(err)
		}
	}
	if r.reopen != nil && time.Now().After(r.reopenAfter) && (r.superseded || d.hasRoom(logRoomBytes)) {
		s.reopenLog()
	}
	switch {
	case !diskspace.Exhausted(d.logDeadEnd()):
		r.snapshot = retry{}
		r.snapshot.postpone() // a failure may pass
	case r.snapshot.due() && (d.checkpointed() || d.engine.SnapshotsEnabled()) && !s.state().Running:
		r.unasked = true
		s.announce(engine.SnapshotRewrite)
		_ = s.take(s.ctx, engine.SnapshotRewrite, false) // which logs the error
		r.unasked = false
		r.snapshot.postpone()
	}
}

// giveUpLog abandons the journal, if there is one, and refuses writes until setLog has begun another.
func (s *saver) giveUpLog(cause error) {
	s.d.unkept.set(cause)
	s.d.wakeWatch()
	s.abandonLog()
	s.forgetReopen()
	s.d.onDisk.Store(false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logDue = true
}

func (s *saver) forgetReopen() { s.repair.reopen, s.repair.superseded = nil, false }

// reopenLog tries the first way back, and leaves the journal to setLog if the dataset has changed.
func (s *saver) reopenLog() {
	d, r := s.d, &s.repair
	if r.superseded {
		r.superseded = s.dropAllBefore(r.reopen.Loaded) != nil
	}
	if d.diskHasAll() {
		began := time.Now()
		j, err := d.openReplayed(r.reopen)
		if diskspace.Exhausted(err) {
			r.reopenAfter = time.Now().Add(4 * time.Since(began)) // each attempt reads the whole journal
			return
		} else if err != nil {
			s.giveUpLog(err)
			return
		}
		if s.attachReopened(j) {
			return
		}
		_ = j.Close() // it has no new records
	}
	s.giveUpLog(d.unkept.get())
}

// attachReopened has a journal record from now on, unless it would lack a change.
func (s *saver) attachReopened(j *journal.Journal) (attached bool) {
	d := s.d
	d.engine.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		if attached = d.unchanged.Load(); attached {
			d.attach(c, j)
		}
	})
	if attached {
		s.kept.Store(j)
		s.forgetReopen()
		s.deleted.journal = nil
		d.unkept.set(nil)
		d.wakeWatch()
		d.log.Info("the AOF is open again: writes are accepted")
	}
	return attached
}

// supersedesLog reports whether the next snapshot or checkpoint is to take the place of the whole journal.
func (s *saver) supersedesLog() bool {
	d := s.d
	if j := d.journal.Load(); j != nil {
		return j.Failed() != nil || d.logFailure() == nil && d.logDeadEnd() != nil
	}
	return s.repair.reopen != nil || diskspace.Exhausted(d.unkept.get())
}

// supersedeLog writes a snapshot that needs nothing of the journal, and removes the journal's files. If the snapshot
// fails, the journal stays, since it needs less room to go on.
//
// A start ignores the journal from the moment at which the manifest is there. So nothing is acknowledged meanwhile, even
// if the journal works again.
func (s *saver) supersedeLog(ctx context.Context) (m snapshots.Manifest, dirty uint64, err error) {
	d := s.d
	j, cause := d.journal.Load(), d.logDeadEnd()
	if cause == nil {
		return s.write(ctx, continuesLog)
	}
	d.unkept.set(cause)
	if m, dirty, err = s.write(ctx, replacesLog); err != nil {
		if errors.Is(err, errManifestInDoubt) {
			s.giveUpLog(cause)
		} else if j != nil {
			d.engine.Shards.NewExclusive().Run(false, d.ignoreChanges)
			d.unkept.set(nil)
		}
		return m, 0, err
	}
	d.log.Warn("a snapshot has replaced the AOF that could not be written", "number", m.Number)
	s.abandonLog()
	s.mu.Lock()
	s.logDue = false
	s.mu.Unlock()
	d.onDisk.Store(true)
	s.repair.reopen, s.repair.superseded = &Basis{Loaded: &m, Newest: m.Number}, true
	s.reopenLog()
	return m, dirty, nil
}

var errManifestInDoubt = errors.New("the disk may have the snapshot all the same")

// ignoreChanges undoes watchChanges. The call has all shards.
func (d *Data) ignoreChanges(c *shard.Call) {
	d.onDisk.Store(false)
	d.sinks.unchanged = nil
	d.sinks.listen(c)
}

// dropAllBefore removes all snapshots but the newest, which is m, and the part of the journal that only they need.
func (s *saver) dropAllBefore(m *snapshots.Manifest) error {
	store, err := s.open()
	if err == nil {
		_, err = store.Keep(1)
		s.d.budget.olderBytes.Store(0)
	}
	if err != nil {
		return err
	}
	return s.d.dropLogBefore((*journal.Position)(m.Journal), s.d.journal.Load())
}

// rewriteIsOverdue reports whether the journal is longer than all kept snapshots need. Then the journal has filled the disk, and the
// rewrite that found no room would have dropped older snapshots too. Otherwise they stay, since another program may free the disk.
func (s *saver) rewriteIsOverdue() bool {
	bytes, err := s.d.journalBytes()
	s.mu.Lock()
	defer s.mu.Unlock()
	return err == nil && s.warrantsRewrite(bytes/max(s.d.engine.Params.Int("snapshot_keep"), 1))
}

// journalBytes is the size of the journal, also of one that a start has found no room to open.
func (d *Data) journalBytes() (int64, error) {
	if j := d.journal.Load(); j != nil {
		return j.Bytes(), nil
	}
	return journal.ClosedBytes(disk.Reading{}, d.folder(datadir.Journal))
}

// makeRoom is for an early rewrite, and for a BGREWRITEAOF or an overdue rewrite on a full disk. It gives up the older snapshots, if the newest can be read.
func (s *saver) makeRoom() error {
	dir := s.d.folder(datadir.Snapshots)
	all, damaged, err := snapshots.List(disk.Reading{}, dir)
	if err = errors.Join(err, errors.Join(damaged...)); err != nil || len(all) == 0 {
		return err
	}
	err = ReadSnapshot(disk.Reading{}, dir, &all[0], func(int) func([]byte, int, int64) error {
		return func([]byte, int, int64) error { return s.ctx.Err() }
	})
	if err != nil {
		return err
	}
	return s.dropAllBefore(&all[0])
}

// awaitReplicaRoom returns when a replica may apply more of its primary's writes, or when ctx ends. It bounds the memory of what has
// not reached the disk: a slow journal and a failed backend pause the replica, and a failed journal is given up.
// The replica also pauses while the journal has spent its budget.
// One goroutine at a time calls it, with the bytes that it has applied since the last call.
func (d *Data) awaitReplicaRoom(ctx context.Context, appliedBytes int) error {
	if d.appliedBytes += appliedBytes; d.backend.Failed() == nil {
		d.appliedBytes = 0
	}
	for logged := false; ; {
		switch j := d.journal.Load(); {
		case d.replicaDeadEnd(j) != nil:
			d.streamWaits.Store(true)
			d.saver.kick()
		case j != nil && j.UnwrittenBytes() > unwrittenBytesMax:
		case d.backend.Failed() == nil || d.appliedBytes <= unwrittenBytesMax:
			if !d.budget.spent() {
				return nil
			}
		case !logged:
			logged = true
			d.log.Warn("replication pauses until the storage backend can be written")
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(roomPoll):
		}
	}
}
