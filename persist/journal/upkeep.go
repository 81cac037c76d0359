package journal

import (
	"errors"
	"time"

	"hyperkv/persist/wal"
)

// syncEvery is the period of EverySecond, and syncLate how long after the start of the last completed sync pass
// writes begin to wait for the medium: Redis' two seconds.
const (
	syncEvery = time.Second
	syncLate  = 2 * time.Second
	// syncRarely is the period of Never, which is also how long Linux keeps a page dirty. Without a synced moment, a power
	// loss would take everything since the last snapshot.
	syncRarely = 30 * time.Second
)

// keep calls upkeep every second.
func (j *Journal) keep() {
	tick := time.NewTicker(syncEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			j.upkeep()
		case <-j.stop:
			return
		}
	}
}

// upkeep writes and syncs all changed logs side by side, and tries again what has failed.
func (j *Journal) upkeep() {
	failed := j.failed.Load()
	if failed != nil && errors.Is(failed.err, wal.ErrBroken) {
		return // for good
	}
	if j.news() && j.o.Blocks != nil {
		j.o.Blocks()
	}
	began, copied := j.since(), j.commits.next()
	syncs := j.Policy() != Never || began-j.passBegan.Load() >= int64(syncRarely) || j.unsyncedSegments.Load() > 0 || failed != nil
	pass := j.writePass
	if syncs {
		pass = j.syncPass
	}
	if pass() != nil {
		return
	}
	j.extendSyncDeadline(began)
	if syncs {
		for _, l := range j.logs {
			_ = l.MarkIdle() // the next write of the log tries again, and reports the error
		}
		if err := j.commits.superfluous(copied); err != nil {
			_ = j.fail(err)
			return
		}
	}
	if failed != nil && j.failed.CompareAndSwap(failed, nil) {
		j.o.Log.Info("the journal is written again: writes are accepted")
		j.ask() // for the tickets of a round that has failed
	}
	j.stageLogs()
	j.thawHeads()
}

// writePass hands the kernel all that was recorded before it, also the staged records.
func (j *Journal) writePass() error {
	var writes []func() error
	now := j.takeMoment(nil)
	for log, l := range j.logs {
		if l.Written() < now[log] {
			writes = append(writes, l.Write)
		}
	}
	if err := j.flushAll(writes); err != nil {
		return err
	}
	return j.storeWritten(now)
}

// syncPass makes durable all that was recorded before it, in the logs themselves.
func (j *Journal) syncPass() error { return j.syncPassTo(nil) }

// syncPassTo is syncPass that also covers the idle marks up to some records.
func (j *Journal) syncPassTo(marks moment) error {
	pair := &j.moments.synced
	pair.Lock()
	defer pair.Unlock()
	j.passBegan.Store(j.since())
	now := j.takeMoment(nil)
	now.advanceTo(marks)
	if now.reachedBy(pair.last) {
		return nil
	}
	syncs := []func() error{func() error { return j.moments.storeSynced(now) }}
	for log, l := range j.logs {
		if l.Durable() < now[log] {
			syncs = append(syncs, l.Sync)
		}
	}
	if err := j.flushAll(syncs); err != nil {
		return err
	}
	pair.confirm(now)
	j.noteCommitted(now)
	j.noteWritten(now)
	return nil
}

// noteCommitted notes that a start after a loss of power would replay the logs up to a moment.
func (j *Journal) noteCommitted(durable moment) {
	for log, l := range j.logs {
		for old := l.committed.Load(); old < durable[log] && !l.committed.CompareAndSwap(old, durable[log]); {
			old = l.committed.Load()
		}
	}
}

// flushAll runs some writes or syncs side by side. An error fails the journal, and is returned.
func (j *Journal) flushAll(flushes []func() error) error {
	one := func(i int) error {
		if err := flushes[i](); err != nil {
			return j.fail(err)
		}
		return nil
	}
	if len(flushes) == 1 {
		return one(0)
	}
	return each(len(flushes), one)
}

// extendSyncDeadline notes that all records from before a moment are as durable as the policy asks.
func (j *Journal) extendSyncDeadline(began int64) {
	for {
		old, deadline := j.syncDeadline.Load(), began+int64(syncLate)
		if deadline <= old || j.syncDeadline.CompareAndSwap(old, deadline) {
			return
		}
	}
}

// news says whether anything has been recorded since it was asked last.
func (j *Journal) news() bool {
	var recorded uint64
	for _, l := range j.logs {
		recorded += l.Recorded()
	}
	return j.kept.Swap(recorded) != recorded
}

// stageLogs gives a staging file to each log that should have one and has none. A log without one is as safe, and
// costs more system calls.
func (j *Journal) stageLogs() {
	j.staging.Lock()
	defer j.staging.Unlock()
	if j.o.Staging == StagingOff || j.staging.unsupported {
		return
	}
	for _, l := range j.logs {
		err := l.Stage(j.o.Staging == StagingOn)
		switch {
		case err == nil:
			continue
		case errors.Is(err, errors.ErrUnsupported):
			j.staging.unsupported = true
			j.o.Log.Info("the AOF has no staging files on this file system: see aof_staging", "folder", j.o.Dir)
		case !j.staging.failing:
			j.staging.failing = true
			j.o.Log.Warn("a staging file of the AOF cannot be made: writes cost more system calls meanwhile", "err", err)
		}
		return
	}
	j.staging.failing = false
}

// StagingBytes is how much memory the staging files occupy at most.
func (j *Journal) StagingBytes() (n int64) {
	for _, l := range j.logs {
		n += l.StagingBytes()
	}
	return n
}
