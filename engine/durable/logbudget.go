package durable

import (
	"context"
	"os"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/diskspace"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A logBudget keeps the AOF from taking the disk space that its own rewrite needs. The AOF's room is its size and the free
// space, less the space for the next snapshot or checkpoint. Safe for concurrent use.
//
//  1. An AOF that leaves less than two margins of its room crowds the disk. It is rewritten, whatever the rewrite threshold says.
//  2. With less than one margin left, writers wait until the rewrite has made room.
//  3. Behind an automatic snapshot, older snapshots are deleted with their part of the AOF while room is short: see lacksRoom.
//     They are also deleted before an early rewrite that needs their space.
//  4. The commit log, which only saves syncs, gets an eighth of the free space.
//
// Writers wait only for a rewrite that can help. So the budget does not apply to an AOF that is small, to a snapshot that
// cannot fit, or after rewriteTriesMax rewrites in a row that failed or made no room. Nor do writers wait for a rewrite that
// itself waits for a replica's snapshot, whose reader may take any time. Then the disk may fill: see fulldisk.go.
type logBudget struct {
	// allowanceBytes is how much the AOF may grow before writers wait. A review sets it, and each growth of the files lowers it:
	// between two reviews, clients can write hundreds of megabytes.
	allowanceBytes atomic.Int64
	// writer belongs to the snapshot that is being written; nil as a rule.
	writer atomic.Pointer[snapshots.Writer]
	// olderBytes is the size of the snapshots before the newest, which an early rewrite may delete.
	olderBytes atomic.Int64
	// failedRewrites counts the early rewrites that have failed since the last snapshot. Other snapshots make no room first.
	failedRewrites atomic.Int32
	// cutting says that the saver has got the engine's Cutting for that snapshot.
	cutting atomic.Bool
	// warned says that the server log has told of waiting writers. Owned by Data.review.
	warned bool

	mu sync.Mutex // guards what follows
	// snapshotBytes is the size of the last snapshot, and datasetBytes what its data took of memory.
	snapshotBytes, datasetBytes int64
	// vainRewrites counts the rewrites in a row that left the AOF crowding the disk.
	vainRewrites int
	// pinnedBytes is the part of the AOF that rewrites do not remove, such as the part that a backup holds.
	pinnedBytes int64
}

const (
	// A margin is 1/marginParts of the AOF's room. It is at least marginBytesMin, which covers the writes that have run and are not
	// written yet, or a new segment of the commit log.
	marginParts, marginBytesMin = 8, 20 << 20
	rewriteMargins, holdMargins = 2, 1
	// rewriteTriesMax is 2 because a rewrite cannot remove what is written while it runs. Writers wait for most of the second.
	rewriteTriesMax = 2
	// unlimitedBytes is more than any disk has, and far from an overflow.
	unlimitedBytes = 1 << 60
)

// A logRoom is one measurement of the AOF and its disk.
type logRoom struct {
	logBytes, freeBytes int64
	// An AOF is worth a rewrite from worthBytes on. If it has less than twice that room, half of its room is, down to worthBytesMin.
	worthBytes, worthBytesMin int64
	// spareBytes is the free space that the rewrite does not need. It may be negative.
	spareBytes int64
	// fits says that the rewrite has a chance, and needsOlder that the older snapshots have to go first.
	fits, needsOlder bool
}

// until is how much the AOF may grow until only so many margins are left. It is negative beyond that size.
func (r logRoom) until(margins int64) int64 {
	worthBytes := max(min(r.worthBytes, r.bytes()/2), r.worthBytesMin)
	return max(worthBytes-r.logBytes, r.spareBytes-margins*r.marginBytes())
}

func (r logRoom) marginBytes() int64 { return max(r.bytes()/marginParts, marginBytesMin) }

// bytes is the AOF's room.
func (r logRoom) bytes() int64 { return r.logBytes + r.spareBytes }

// noteSnapshot tells the budget of a snapshot that was written or loaded.
func (b *logBudget) noteSnapshot(snapshotBytes, datasetBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.snapshotBytes, b.datasetBytes = snapshotBytes, datasetBytes
	b.failedRewrites.Store(0)
}

// rewriteBytes estimates how much disk space the next rewrite of an AOF takes: likely, if new data compresses as the old has, and
// at most, if new data does not compress.
func (d *Data) rewriteBytes(logBytes int64) (likely, most int64) {
	b, datasetBytes := &d.budget, d.engine.Shards.Bytes()
	if d.checkpointed() { // a checkpoint writes the values that have changed
		return 0, min(logBytes, datasetBytes)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	likely = int64(min(float64(b.snapshotBytes)*float64(datasetBytes)/float64(max(b.datasetBytes, 1)), unlimitedBytes))
	if datasetBytes < b.datasetBytes {
		return likely, likely
	}
	most = b.snapshotBytes + min(logBytes, datasetBytes-b.datasetBytes)
	return min(likely, most), most
}

// measureRoom measures an AOF of so many bytes.
func (d *Data) measureRoom(j *journal.Journal, logBytes int64) logRoom {
	logFolder, rewriteFolder := d.folder(datadir.Journal), d.folder(datadir.Snapshots)
	likely, most := d.rewriteBytes(logBytes)
	r := logRoom{logBytes: logBytes, worthBytes: max(d.roomToOpen(), likely/4), worthBytesMin: max(d.roomToOpen(), likely/16)}
	var olderBytes int64
	if d.checkpointed() {
		rewriteFolder = d.folder(datadir.Backend)
	} else if w := d.budget.writer.Load(); w != nil {
		likely, most = max(likely-w.Bytes(), 0), max(most-w.Bytes(), 0)
	} else {
		olderBytes = d.budget.olderBytes.Load()
	}
	r.freeBytes = min(diskspace.Free(logFolder), unlimitedBytes)
	r.spareBytes = r.freeBytes - j.UnwrittenBytes()
	if _, err := os.Stat(rewriteFolder); err != nil { // the first snapshot creates the folder
		rewriteFolder = d.o.Config.DataDir
	}
	rewriteFreeBytes := r.freeBytes
	if diskspace.Shared(logFolder, rewriteFolder) {
		r.spareBytes -= most
	} else {
		rewriteFreeBytes = diskspace.Free(rewriteFolder)
	}
	r.fits, r.needsOlder = rewriteFreeBytes >= likely-olderBytes, olderBytes > 0 && rewriteFreeBytes < most
	return r
}

// rewritesItself reports whether the settings allow automatic rewrites.
func (d *Data) rewritesItself() bool {
	return d.engine.Params.Int("auto-aof-rewrite-percentage") != 0 && (d.checkpointed() || d.engine.SnapshotsEnabled())
}

// crowdsDisk reports whether the whole AOF, pinned or not, crowds the disk.
func (d *Data) crowdsDisk(j *journal.Journal) bool {
	return j != nil && d.rewritesItself() && d.measureRoom(j, j.Bytes()).until(rewriteMargins) < 0
}

// lacksRoom reports whether older snapshots have to go behind a new one. A rewrite must also leave room for the next rewrite: for an
// AOF that is worth one, and for a snapshot that has grown by as much. Otherwise the disk would fill before that rewrite was due.
// An early rewrite must leave the margins too, or writers would wait for each following rewrite.
// Behind a snapshot that a client has asked for, snapshot_keep holds.
func (s *saver) lacksRoom(j *journal.Journal) bool {
	if j == nil || !s.taking.scheduled || !s.d.rewritesItself() {
		return false
	}
	r := s.d.measureRoom(j, j.Bytes())
	neededBytes := 2 * r.worthBytes
	if s.taking.early {
		neededBytes += rewriteMargins * r.marginBytes()
	}
	return r.until(rewriteMargins) < 0 || s.taking.why == engine.SnapshotRewrite && r.bytes() < neededBytes
}

// noteKept tells the budget which snapshots there are, newest first.
func (b *logBudget) noteKept(kept []snapshots.Manifest) {
	var olderBytes int64
	for i := 1; i < len(kept); i++ {
		olderBytes += kept[i].Bytes
	}
	b.olderBytes.Store(olderBytes)
}

// makeRoomForEarly precedes an early rewrite. If the older snapshots have to stay, the next review cancels a rewrite that does not fit.
func (s *saver) makeRoomForEarly() {
	d := s.d
	if j := d.journal.Load(); j == nil || !d.measureRoom(j, j.Bytes()).needsOlder {
		return
	}
	defer d.budget.olderBytes.Store(0)
	if err := s.makeRoom(); err != nil {
		d.log.Warn("older snapshots cannot make room for a rewrite of the AOF", "err", err)
		return
	}
	d.log.Warn("the disk has no room for a rewrite of the AOF beside snapshot_keep snapshots: all but the newest are deleted")
}

// cancelEarly ends an early rewrite, if one is running.
func (s *saver) cancelEarly() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.abortEarly != nil {
		s.abortEarly(engine.ErrSnapshotCancelled)
	}
}

// takeSnapshot is snapshot.Take, and lets the budget know when the wait for other snapshots is over. The caller resets cutting.
func (d *Data) takeSnapshot(ctx context.Context, o snapshot.Options, sink snapshot.Sink) error {
	d.engine.Cutting.Lock()
	defer d.engine.Cutting.Unlock()
	d.budget.cutting.Store(true)
	d.wakeWatch()
	_, err := snapshot.Begin(d.engine, o).Store(ctx, sink)
	return err
}

// rewriteIsBlocked reports whether a rewrite has to wait for a snapshot that is not the saver's.
func (d *Data) rewriteIsBlocked() bool {
	if d.checkpointed() {
		return false
	}
	if d.engine.Cutting.TryLock() {
		d.engine.Cutting.Unlock()
		return false
	}
	return !d.budget.cutting.Load()
}

// noteRewrite is called when the AOF has been dropped behind a snapshot or checkpoint, as far as that was possible.
func (d *Data) noteRewrite(j *journal.Journal) {
	b, vain := &d.budget, d.crowdsDisk(j)
	defer d.wakeWatch()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !vain {
		b.vainRewrites, b.pinnedBytes = 0, 0
	} else if b.vainRewrites++; b.vainRewrites >= rewriteTriesMax {
		b.pinnedBytes = j.Bytes()
	}
}

// removableBytes is how much of an AOF a rewrite is expected to remove.
func (b *logBudget) removableBytes(j *journal.Journal) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	logBytes := j.Bytes()
	if logBytes < b.pinnedBytes { // this is another journal
		b.vainRewrites, b.pinnedBytes = 0, 0
	}
	return logBytes - b.pinnedBytes
}

// reviewBudget begins a rewrite that is due, and renews the allowance. Called by review.
func (d *Data) reviewBudget(refused bool) {
	b, j := &d.budget, d.journal.Load()
	if j == nil {
		b.allowanceBytes.Store(unlimitedBytes)
		return
	}
	state := d.saver.state() // before the measurement, so that a rewrite which ends meanwhile is not followed by a needless one
	r := d.measureRoom(j, b.removableBytes(j))
	j.BoundCommitLog(r.freeBytes / marginParts)
	if refused || b.failedRewrites.Load() >= rewriteTriesMax && !d.checkpointed() || d.backend.Failed() != nil || !d.rewritesItself() {
		b.allowanceBytes.Store(unlimitedBytes)
		return
	}
	if !r.fits {
		if !state.Running {
			b.allowanceBytes.Store(unlimitedBytes)
			return
		}
		d.saver.cancelEarly() // another program has taken the room. Writers wait until the snapshot has returned its own
	}
	allowanceBytes := r.until(holdMargins)
	if allowanceBytes < 0 && d.rewriteIsBlocked() {
		allowanceBytes = unlimitedBytes
	}
	b.allowanceBytes.Store(allowanceBytes)
	if allowanceBytes < 0 && !b.warned {
		d.log.Warn("the AOF has nearly filled the disk: writes wait for its rewrite", "aof_bytes", j.Bytes(), "free_bytes", r.freeBytes)
	}
	b.warned = allowanceBytes < 0
	switch {
	case r.until(rewriteMargins) >= 0:
	case d.checkpointed():
		d.backend.HurryFlush()
	case !state.Running:
		_, _ = d.saver.enqueue(wanted{why: engine.SnapshotRewrite, scheduled: true, early: true}, false) // another snapshot may have begun meanwhile
	}
}

// spendBudget is journal.Options.Reserved. It stops the writers itself, since a busy server may not run watch for a while.
func (d *Data) spendBudget(bytes int64) {
	if left := d.budget.allowanceBytes.Add(-bytes); left < 0 && left+bytes >= 0 {
		d.engine.SetJournalLagging(true)
		d.wakeWatch()
	}
}

// spent reports whether writers have to wait for a rewrite.
func (b *logBudget) spent() bool { return b.allowanceBytes.Load() < 0 }
