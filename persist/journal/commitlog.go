package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"hyperkv/persist/wal"
)

// A commitLog keeps copies of what several logs have recorded, so that one sync makes all of
// it durable, however many shards there are. Each log is written and synced by itself once a second:
// until then the copies stand for its end. Only the commit log's segments are filled with zeros ahead,
// which makes a sync quick, so it serves a single log too.
//
// It is a log itself, in the folder of the generation. A record of it is of the kind
// kindCopy, has the number of a log as its group, and records of that log as its payload.
// It is there only while it may be needed.
type commitLog struct {
	log atomic.Pointer[wal.Log] // nil as long as it is not needed
	off atomic.Bool             // it cannot be written at present; set back by superfluous
	// bytesMax is the size from which the commit log takes no more copies, or 0 for none.
	bytesMax atomic.Int64
	// barred says that the disk has no room for its segments.
	barred atomic.Bool

	// Of who commits.
	copy, changed []byte // memory for the next records
	unsynced      bool   // the last sync has failed
}

const (
	// commitShard takes the place of a shard's number in the names of its segments.
	commitShard = shardsMax
	// momentGroup is the group of a record that has the moment of a round instead of copies: (log │ LSN) … for each log
	// that has advanced since the last durable moment.
	momentGroup = shardsMax
	// commitSegmentBytes is how long its segments are: it is soon deleted again.
	commitSegmentBytes = 16 << 20
	// copyMax is how much of one log is copied at most. What is longer is better written once.
	copyMax = 64 << 10
)

// commit makes durable what was recorded before it. It is for who runs a round. An error fails the journal.
func (j *Journal) commit() (err error) {
	j.unsynced.clear()
	now := j.takeMoment(j.rounds.moment)
	j.rounds.moment = now
	first := slices.IndexFunc(j.logs, func(l *shardLog) bool { return l.committed.Load() < now[l.number] })
	if first < 0 {
		return nil
	}
	shared := false
	if j.Policy() == Always && j.commits.hasRoom() {
		shared, err = j.share(now)
	}
	if err == nil && !shared {
		err = j.syncPass()
	}
	if err != nil {
		j.unsynced.add(first) // so that the next Commit asks for a round
	}
	return err
}

// share makes the logs durable up to a moment by one sync of the commit log. Logs that have too much to be copied are synced
// beside it. shared is false if there is no room for the commit log.
func (j *Journal) share(now moment) (shared bool, err error) {
	c, err := j.commitLog()
	if err != nil {
		j.noCommitLog(err)
		return false, nil
	}
	var few [64]place
	var syncs []func() error
	copied, changed := few[:0], j.commits.changed[:0]
	for log, l := range j.logs {
		if l.committed.Load() >= now[log] {
			continue
		}
		changed = binary.AppendUvarint(binary.AppendUvarint(changed, uint64(log)), now[log])
		if l.safe() >= now[log] {
			continue
		}
		p, first, last := l.CopyRecent(j.commits.copy[:0], copyMax)
		j.commits.copy = p
		// What comes before the copies has to be as safe as they are.
		if first == 0 || first > l.safe()+1 {
			syncs = append(syncs, l.Sync)
			continue
		}
		if l.WriteDue() {
			if err := l.Write(); err != nil {
				return false, j.fail(err)
			}
		}
		c.Append(kindCopy, uint16(log), p)
		copied = append(copied, place{log, last})
	}
	if j.commits.changed = changed; len(changed) > 0 && len(j.logs) > 1 {
		c.Append(kindCopy, momentGroup, changed)
	}
	if err := j.flushAll(append(syncs, j.syncCommitLog)); err != nil || j.commits.unsynced {
		return false, err
	}
	for _, p := range copied {
		j.logs[p.log].copied.Store(p.lsn)
	}
	j.noteCommitted(now)
	return true, nil
}

// syncCommitLog returns no error for a commit log that merely has no room.
func (j *Journal) syncCommitLog() error {
	err := j.commits.log.Load().Sync()
	if j.commits.unsynced = err != nil; err != nil && !errors.Is(err, wal.ErrBroken) {
		j.noCommitLog(err)
		return nil
	}
	return err
}

// commitLog begins the commit log if it is not there.
func (j *Journal) commitLog() (*wal.Log, error) {
	if l := j.commits.log.Load(); l != nil {
		return l, nil
	}
	o := j.options(j.meta.Load().last(), commitShard)
	o.SegmentBytes = commitSegmentBytes
	if n := j.o.SegmentBytes; n > 0 {
		o.SegmentBytes = min(o.SegmentBytes, n)
	}
	l, _, err := wal.Open(o, false, nil)
	if err == nil {
		j.commits.log.Store(l)
	}
	return l, err
}

// BoundCommitLog bounds the commit log, which otherwise holds a second of writes. At the bound, each log is synced by itself.
func (j *Journal) BoundCommitLog(bytes int64) { j.commits.bytesMax.Store(max(bytes, 1)) }

// BarCommitLog keeps the commit log from taking disk space while the disk has too little to spare.
func (j *Journal) BarCommitLog(spareBytes int64) {
	j.commits.barred.Store(spareBytes < commitSegmentBytes)
}

func (c *commitLog) hasRoom() bool {
	l, bytesMax := c.log.Load(), c.bytesMax.Load()
	return !c.off.Load() && !c.barred.Load() && (l == nil || bytesMax == 0 || l.Bytes() < bytesMax)
}

// noCommitLog lets logs be synced by themselves for a while.
func (j *Journal) noCommitLog(err error) {
	j.o.Log.Warn("the commit log cannot be written: each log is synced by itself", "err", err)
	j.commits.off.Store(true)
}

// safe is the LSN up to which the log survives a loss of power, by itself or by its copies.
func (l *shardLog) safe() uint64 { return max(l.copied.Load(), l.Durable()) }

// next is the LSN of the next record of the commit log, 0 if it is not there.
func (c *commitLog) next() uint64 {
	if l := c.log.Load(); l != nil {
		return l.Next()
	}
	return 0
}

// superfluous says that what was copied before a record, which next has returned, is durable
// in the logs themselves.
func (c *commitLog) superfluous(before uint64) error {
	c.off.Store(false)
	l := c.log.Load()
	if l == nil || before == 0 {
		return nil
	}
	if !c.barred.Load() {
		_ = l.Prepare() // without a spare, the next segment is reserved when it is needed
	}
	return l.DropBefore(before)
}

// copies are what the commit log of a generation holds of each log, and rounds are its moments.
func (j *Journal) copies(g generation) (all [][]byte, rounds [][]place, err error) {
	for range 3 { // while a server uses it, its segments come and go
		all, rounds = make([][]byte, g.Shards), nil
		_, err = wal.Check(j.options(g, commitShard), func(r wal.Record) error {
			if r.Kind == kindCopy && r.Group == momentGroup {
				changed, err := decodeRound(r.Payload, g.Shards)
				rounds = append(rounds, changed)
				return err
			}
			if r.Kind != kindCopy || int(r.Group) >= g.Shards {
				return fmt.Errorf("%w: kind %d in the commit log", errFormat, r.Kind)
			}
			all[r.Group] = append(all[r.Group], r.Payload...)
			return nil
		}, nil)
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return all, rounds, err
}

// decodeRound reads the payload of a record of momentGroup.
func decodeRound(payload []byte, logs int) (changed []place, err error) {
	d := decoder{p: payload}
	for len(d.p) > 0 {
		changed = append(changed, place{d.number(uint64(logs - 1)), uint64(d.number(math.MaxInt64))})
	}
	if d.bad {
		return nil, errFormat
	}
	return changed, nil
}

// removeCommitLog deletes the commit log of a generation, all of whose logs are durable.
func (j *Journal) removeCommitLog(g generation) error {
	names, err := j.o.Disk.List(j.folder(g))
	if err != nil {
		return fmt.Errorf("delete the commit log: %w", err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, wal.FilePrefix(commitShard)) {
			if err := j.removeDurably(g, name); err != nil { // one by one, or a power loss could leave a gap
				return fmt.Errorf("delete the commit log: %w", err)
			}
		}
	}
	return nil
}

// removeDurably deletes a file of a generation, if that file is there.
func (j *Journal) removeDurably(g generation, name string) error {
	err := j.o.Disk.Remove(filepath.Join(j.folder(g), name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return j.o.Disk.SyncDir(j.folder(g))
}
