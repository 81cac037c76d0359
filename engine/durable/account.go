package durable

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/diskspace"
	"hyperkv/persist/datadir"
	"hyperkv/persist/journal"
	snapshots "hyperkv/persist/snapshot"
)

// A logBudget is the AOF's entry in the account of its volume (package diskspace). The AOF claims the space of its next rewrite, a snapshot
// or checkpoint. The AOF's room is its size and the space that is spare. Safe for concurrent use.
//
//  1. An AOF that leaves less than two margins of its room crowds the disk. It is rewritten, whatever the rewrite threshold says.
//  2. With less than one margin left, writers wait until the rewrite has made room.
//  3. With nothing left the volume is short. Writers wait for a rewrite if that frees space, and otherwise growth is refused.
//     Deletions go on in the reserve, and shrink the claim until growth is allowed again, or a rewrite frees space.
//  4. Behind an automatic snapshot, older snapshots are deleted with their part of the AOF while room is short: see lacksRoom.
//     They are also deleted before an early rewrite that needs their space.
//  5. The commit log, which only saves syncs, gets an eighth of the free space, and none that is not spare.
//  6. A replica cannot refuse growth. It gives up an AOF that goes on growing although no rewrite fits, and so keeps
//     the free space for a snapshot of fewer data.
//  7. A rewrite leaves the last part of the reserve to the AOF, so with less than that none fits, however much is deleted. A snapshot
//     that needs at most half of the free space then takes the place of the whole AOF: see supersedeLog.
//
// Writers wait only for a rewrite that can help: not for a snapshot that cannot fit, after rewriteTriesMax rewrites in a row that failed or
// made no room, or for a rewrite that itself waits for a replica's snapshot, whose reader may take any time. If the reserve
// does not suffice either, the journal fails: see fulldisk.go.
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
	// failedDatasetBytes is what the dataset took of memory when the last of them failed.
	failedDatasetBytes atomic.Int64
	// cutting says that the saver has got the engine's Cutting for that snapshot.
	cutting atomic.Bool
	// overdrawn is the journal that has grown by half a reserve since a rewrite has last fitted; nil as a rule.
	overdrawn atomic.Pointer[journal.Journal]
	// cornered is the condition of step 7.
	cornered atomic.Bool
	// warned says that the server log has told of waiting writers. retry paces the rewrites of a short volume for which nobody waits.
	// unfitBytes is the size of the AOF since which no rewrite fits, or 0. Owned by Data.review.
	warned     bool
	retry      retry
	unfitBytes int64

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
	unlimitedBytes  = diskspace.Unlimited
	// shardReserveBytes is what the log of each shard needs of the reserve.
	shardReserveBytes = 512 << 10
	// A volume is spent with less than spentFreeBytes, once a shard's log has less than spentUnusedBytes in its segment.
	spentFreeBytes, spentUnusedBytes = 256 << 10, 16 << 10
	// rotationBytes is about what a shard's next segment takes, which a rewrite begins.
	rotationBytes = 96 << 10
	flushBytesMin = 1 << 20
)

// A logRoom is one measurement of the AOF and its disk.
type logRoom struct {
	logBytes, freeBytes int64
	// An AOF is worth a rewrite from worthBytes on. If it has less than twice that room, half of its room is, down to worthBytesMin.
	worthBytes, worthBytesMin int64
	// spareBytes is the free space that neither the rewrite nor deletions need. It may be negative.
	spareBytes int64
	// gainBytes is how much space a rewrite is likely to free. On a short volume, gainBytesMin are worth it.
	gainBytes, gainBytesMin int64
	// flushBytes is how much the AOF may grow until a backend on a tight volume is to flush, so that its changes still fit into the
	// reserve if another program fills the volume. flushHoldBytes is the same for writers to wait.
	flushBytes, flushHoldBytes int64
	// fits says that the rewrite has a chance, and needsOlder that the older snapshots have to go first.
	fits, needsOlder bool
	// cornered says that no rewrite fits, but a snapshot does while nothing else is written.
	cornered bool
}

// until is how much the AOF may grow until only so many margins are left. It is negative beyond that size.
func (r logRoom) until(margins int64) int64 {
	worthBytes := max(min(r.worthBytes, r.bytes()/2), r.worthBytesMin)
	return max(worthBytes-r.logBytes, r.spareBytes-margins*r.marginBytes())
}

func (r logRoom) short() bool { return r.spareBytes < 0 }

// crowds reports whether a rewrite is wanted because fewer than so many margins are left, or nothing.
func (r logRoom) crowds(margins int64) bool {
	return r.until(margins) < 0 || r.flushHoldBytes < 0 || r.short() && r.gainBytes >= r.gainBytesMin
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

// logAccount is the account of the AOF's volume.
func (d *Data) logAccount() *diskspace.Account { return d.engine.Volumes.Of(d.folder(datadir.Journal)) }

// rewriteAccount is the account of the volume to which a rewrite goes.
func (d *Data) rewriteAccount() *diskspace.Account {
	if d.checkpointed() {
		return d.engine.Volumes.Of(d.folder(datadir.Backend))
	}
	return d.engine.Volumes.Of(d.folder(datadir.Snapshots))
}

// use is the entry of an AOF of so many bytes, and of its snapshots, without a claim.
func (d *Data) use(logBytes, snapshotBytes int64) diskspace.Use {
	return diskspace.Use{FileBytes: logBytes + snapshotBytes,
		ReserveBytes: diskspace.LogReserve(int64(len(d.engine.Shards.Shards))*shardReserveBytes, snapshotBytes)}
}

// newestBytes is the size of the newest snapshot.
func (b *logBudget) newestBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.snapshotBytes
}

// measureRoom measures an AOF of which a rewrite can remove so many bytes, and reviews its account.
func (d *Data) measureRoom(j *journal.Journal, logBytes int64) logRoom {
	likely, most := d.rewriteBytes(logBytes)
	r := logRoom{logBytes: logBytes, gainBytes: logBytes, worthBytes: max(d.roomToOpen(), likely/4), worthBytesMin: max(d.roomToOpen(), likely/16)}
	account, rewrites := d.logAccount(), d.rewriteAccount()
	use := d.use(j.Bytes(), d.budget.newestBytes())
	var olderBytes int64
	if !d.checkpointed() {
		w := d.budget.writer.Load() // before olderBytes, which tidy sets first
		if olderBytes = d.budget.olderBytes.Load(); account == rewrites {
			r.gainBytes += olderBytes + d.budget.newestBytes() - likely
		}
		if w != nil {
			likely, most, olderBytes = max(likely-w.Bytes(), 0), max(most-w.Bytes(), 0), 0
		}
	}
	b := account.Review(diskspace.Log, use)
	keptBytes := b.ReserveBytes
	if d.checkpointed() && account == rewrites { // the backend's limit keeps the reserve, and LMDB never returns what it has drawn
		keptBytes /= 8
	}
	r.freeBytes, r.gainBytesMin = b.FreeBytes-j.UnwrittenBytes(), keptBytes/4
	r.spareBytes = r.freeBytes - keptBytes - min(logBytes, int64(len(d.engine.Shards.Shards))*rotationBytes, keptBytes)
	if account == rewrites {
		r.spareBytes -= most
	} else {
		b = rewrites.Balance()
	}
	if r.flushBytes, r.flushHoldBytes = unlimitedBytes, unlimitedBytes; d.checkpointed() && b.Tight() && b.ReserveBytes > 0 {
		limit := max(b.ReserveBytes/4, flushBytesMin)
		if b.SpareBytes() < 0 {
			limit = flushBytesMin
		}
		unflushedBytes := logBytes - min(logBytes, int64(len(d.engine.Shards.Shards))*rotationBytes) // short segments stay
		r.flushBytes, r.flushHoldBytes = limit-unflushedBytes, 2*limit-unflushedBytes
	}
	r.fits, r.needsOlder = d.checkpointed() || b.BulkBytes() >= likely-olderBytes, olderBytes > 0 && b.SpareBytes() < most
	r.cornered = !r.fits && likely <= b.FreeBytes/2 && r.gainBytes >= r.gainBytesMin
	return r
}

// freeBytes is engine.Durability.FreeBytes.
func (d *Data) freeBytes() int64 {
	j := d.journal.Load()
	if j == nil && !d.checkpointed() {
		return unlimitedBytes
	}
	account, unwrittenBytes := d.rewriteAccount(), int64(0)
	if j != nil {
		account, unwrittenBytes = d.logAccount(), j.UnwrittenBytes()
	}
	b := account.Balance()
	return b.FreeBytes - b.HeldBytes - unwrittenBytes
}

// drawReserve is disk.OS.MakeRoom. The reserve is for the AOF's records, and for a snapshot that is going to fit.
func (d *Data) drawReserve(path string, bytes int64) (drawn bool) {
	if d.isInJournal(path) {
		drawn = !journal.IsOptional(filepath.Base(path)) && d.logAccount().Draw(bytes)
	} else if d.budget.cornered.Load() && d.unkept.get() != nil { // the snapshot of step 7, beside which nothing is logged
		drawn = d.rewriteAccount().Draw(bytes)
	} else if !d.checkpointed() {
		likely, _ := d.rewriteBytes(0)
		if w := d.budget.writer.Load(); w != nil {
			likely -= w.Bytes()
		}
		account := d.rewriteAccount()
		drawn = account.Balance().BulkBytes() >= likely && account.DrawBulk(bytes)
	}
	if left := d.budget.allowanceBytes.Load(); drawn && left < unlimitedBytes {
		d.spendBudget(left + 1)
	}
	return drawn
}

// rewritesItself reports whether the settings allow automatic rewrites.
func (d *Data) rewritesItself() bool {
	return d.engine.Params.Int("auto-aof-rewrite-percentage") != 0 && (d.checkpointed() || d.engine.SnapshotsEnabled())
}

// crowdsDisk reports whether the whole AOF, pinned or not, crowds the disk.
func (d *Data) crowdsDisk(j *journal.Journal) bool {
	return j != nil && d.rewritesItself() && d.measureRoom(j, j.Bytes()).crowds(rewriteMargins)
}

// lacksRoom reports whether older snapshots have to go behind a new one. A rewrite must also leave room for the next rewrite: for an
// AOF that is worth one, and for a snapshot that has grown by as much. Otherwise the disk would fill before that rewrite was due.
// An early rewrite must leave the margins too, or writers would wait for each following rewrite.
// Behind a snapshot that a client has asked for, snapshot_keep holds unless growth is being refused, or no automatic rewrite is there to prevent that.
func (s *saver) lacksRoom(j *journal.Journal) bool {
	if j == nil {
		return false
	}
	r := s.d.measureRoom(j, j.Bytes())
	if !s.taking.scheduled || !s.taking.early && !s.d.rewritesItself() {
		return r.short() && (s.d.engine.DiskLevel() != diskspace.Roomy || !s.d.rewritesItself())
	}
	neededBytes := 2 * r.worthBytes
	if s.taking.early {
		neededBytes += rewriteMargins * r.marginBytes()
	}
	return r.short() || r.crowds(rewriteMargins) || s.taking.why == engine.SnapshotRewrite && r.bytes() < neededBytes
}

// noteKept tells the budget which snapshots there are, newest first.
func (b *logBudget) noteKept(kept []snapshots.Manifest) {
	var olderBytes int64
	for i := 1; i < len(kept); i++ {
		olderBytes += kept[i].Bytes
	}
	b.olderBytes.Store(olderBytes)
}

// makeRoomForEarly precedes an early rewrite, and any on a short volume. If the older snapshots have to stay, the next review cancels a rewrite that does not fit.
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

// cancelEarly ends an early rewrite, and reports whether one is running.
func (s *saver) cancelEarly() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.abortEarly != nil {
		s.abortEarly(engine.ErrSnapshotCancelled)
	}
	return s.abortEarly != nil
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

// reviewBudget begins a rewrite that is due, decides which writes the volume takes, and renews the allowance. Called by review.
func (d *Data) reviewBudget(refused bool) {
	b, j := &d.budget, d.journal.Load()
	state := d.saver.state() // before the measurement, so that a rewrite which ends meanwhile is not followed by a needless one
	level := diskspace.Roomy
	if d.stopsWrites(state.LastError) && diskspace.Exhausted(state.LastError) {
		level = diskspace.Short
	}
	if j == nil {
		if d.claim.Taken() && !d.checkpointed() {
			d.rewriteAccount().Review(diskspace.Log, d.use(0, b.newestBytes()))
		}
		b.cornered.Store(false)
		d.engine.RationWrites(unlimitedBytes)
		d.setLevel(level)
		b.allowanceBytes.Store(unlimitedBytes)
		return
	}
	r := d.measureRoom(j, b.removableBytes(j))
	j.BoundCommitLog(r.freeBytes / marginParts)
	j.BarCommitLog(r.spareBytes)
	b.reviewOverdraft(j, r)
	b.cornered.Store(r.cornered && r.short())
	allowanceBytes := int64(unlimitedBytes)
	if !refused {
		allowanceBytes = d.reviewRewrite(j, r, state.Running)
	}
	switch {
	case r.freeBytes < spentFreeBytes && j.UnusedBytes() < spentUnusedBytes:
		level = diskspace.Spent
	case r.short() && (allowanceBytes >= 0 || d.engine.DiskLevel() != diskspace.Roomy):
		level = diskspace.Short
	}
	rationBytes := int64(unlimitedBytes)
	if r.freeBytes < spentFreeBytes { // no segment may be able to grow; writes that have passed the gate get the other half
		rationBytes = j.UnusedBytes() / 2
	}
	d.engine.RationWrites(rationBytes)
	d.setLevel(level) // before writers are let go
	if r.short() {
		allowanceBytes = min(allowanceBytes, max(min(r.gainBytesMin, r.freeBytes/4), 0))
	} else {
		allowanceBytes = min(allowanceBytes, r.spareBytes/2) // the claim grows with the AOF
	}
	b.allowanceBytes.Store(allowanceBytes)
	if allowanceBytes < 0 && !b.warned {
		d.log.Warn("the AOF has nearly filled the disk: writes wait for its rewrite", "aof_bytes", j.Bytes(), "free_bytes", r.freeBytes)
	}
	b.warned = allowanceBytes < 0
}

// reviewOverdraft is the condition of step 6.
func (b *logBudget) reviewOverdraft(j *journal.Journal, r logRoom) {
	if r.fits || !r.short() {
		b.unfitBytes = 0
		b.overdrawn.Store(nil)
	} else if b.unfitBytes == 0 || r.logBytes < b.unfitBytes {
		b.unfitBytes = r.logBytes
	} else if r.logBytes-b.unfitBytes > 2*r.gainBytesMin {
		b.overdrawn.Store(j)
	}
}

func (d *Data) setLevel(level diskspace.Level) {
	if level != d.engine.DiskLevel() {
		d.engine.SetDiskLevel(level)
		level.Report(d.log)
	}
}

// reviewRewrite begins a rewrite that is due, and returns how much the AOF may grow before writers wait for one.
func (d *Data) reviewRewrite(j *journal.Journal, r logRoom, running bool) (allowanceBytes int64) {
	b := &d.budget
	if d.engine.Shards.Bytes() < b.failedDatasetBytes.Load()/4*3 {
		b.failedDatasetBytes.Store(0)
		b.failedRewrites.Store(0)
	}
	d.retryRewrite(j, r, running)
	if b.failedRewrites.Load() >= rewriteTriesMax && !d.checkpointed() || d.backend.Failed() != nil || !d.rewritesItself() {
		return unlimitedBytes
	}
	if !r.fits {
		if !running || !d.saver.cancelEarly() { // another program has taken the room
			return unlimitedBytes
		}
		return -1 // until the snapshot has returned its own
	}
	if r.crowds(rewriteMargins) || r.flushBytes < 0 {
		d.rewriteEarly(running)
	}
	switch {
	case !r.crowds(holdMargins):
		return min(r.until(holdMargins), r.flushHoldBytes)
	case d.rewriteIsBlocked():
		return unlimitedBytes
	}
	return -1
}

// retryRewrite now and then rewrites the AOF of a short volume, whatever has kept the last rewrites from helping: the cause may be gone.
func (d *Data) retryRewrite(j *journal.Journal, r logRoom, running bool) {
	b := &d.budget
	if !r.short() {
		b.retry = retry{}
	} else if !b.retry.due() || running {
		return
	} else if whole := d.measureRoom(j, j.Bytes()); whole.fits && whole.crowds(0) && (d.checkpointed() || d.engine.SnapshotsEnabled()) {
		d.rewriteEarly(running)
	} else {
		return
	}
	b.retry.postpone()
}

func (d *Data) rewriteEarly(running bool) {
	if d.checkpointed() {
		d.backend.HurryFlush()
	} else if !running {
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
