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
	began, copied, syncs := j.since(), j.commits.next(), j.Policy() != Never
	flush, flushed := (*wal.Log).Write, (*wal.Log).Written
	if syncs {
		flush, flushed = (*wal.Log).Sync, (*wal.Log).Durable
	}
	var changed []*shardLog
	for _, l := range j.logs {
		if flushed(l.Log) < l.Recorded() {
			changed = append(changed, l)
		}
	}
	if j.flushAll(changed, flush) != nil {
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
}

// flushAll calls flush for some logs side by side. An error fails the journal, and is returned.
func (j *Journal) flushAll(logs []*shardLog, flush func(*wal.Log) error) error {
	one := func(i int) error {
		if err := flush(logs[i].Log); err != nil {
			return j.fail(err)
		}
		return nil
	}
	if len(logs) == 1 {
		return one(0)
	}
	return each(len(logs), one)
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

// keepSpares reserves the next segment of each log whose segment is half full, so that no turn waits for that.
func (j *Journal) keepSpares() {
	for {
		select {
		case <-j.spareDue:
		case <-j.stop:
			return
		}
		for _, l := range j.logs {
			// Without a spare the next segment is reserved when it is needed; whether there is
			// room for it is a question for then.
			_ = l.Prepare()
		}
	}
}

func (j *Journal) askForSpares() {
	select {
	case j.spareDue <- struct{}{}:
	default:
	}
}
