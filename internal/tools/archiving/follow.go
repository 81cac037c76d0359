package archiving

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"hyperkv/persist/archive"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/persist/wal"
)

const (
	// holdTime is how long a server waits for the next backup: a weekly one may be late.
	holdTime = 8 * 24 * time.Hour
	// timePatience is how long a server may take to note a time, and timePoll how often that is looked for.
	timePatience, timePoll = 10 * time.Second, 20 * time.Millisecond
	// timesMax is how many times one increment takes.
	timesMax = 1 << 14
)

// follows says that the last chain is one of a log.
func (r *run) follows() bool { return len(r.resume.At.Next) > 0 && r.last() != nil }

// hold asks the server to keep its log from a position on, and its times from one on.
func (r *run) hold(from journal.Position, seen journal.Time) error {
	from.Next = slices.Clone(from.Next)
	for i := range from.Next {
		from.Next[i]-- // the last record is compared
	}
	h := journal.Hold{From: from, TimesFile: seen.File, BytesMax: r.HoldBytes, UntilMillis: time.Now().Add(holdTime).UnixMilli()}
	return h.Write(disk.OS{}, r.journalDir(), r.editor.Catalog().ID)
}

// awaitTime holds the log, and returns the first time that the server notes from now on. It is the
// zero Time if it notes none.
func (r *run) awaitTime(ctx context.Context) (now journal.Time, err error) {
	began := time.Now()
	before, err := r.lastTime()
	if err != nil {
		return now, err
	}
	if _, err := r.unread(); err != nil {
		return now, err
	}
	from, seen := r.resume.At, r.resume.Seen
	if !r.follows() || r.broken != "" { // all of the generation in use
		behind, err := journal.After(disk.Reading{}, r.journalDir())
		if behind == nil {
			return now, err
		}
		from, seen = journal.Position{Identity: behind.Identity, Generation: behind.Generation - 1}, journal.Time{}
	}
	if err := r.hold(from, seen); err != nil {
		return now, err
	}
	for time.Since(began) < timePatience {
		now, err = r.lastTime()
		if err != nil || (now.Mark || now.Millis > began.UnixMilli()) && !now.Opened && !now.Same(before) {
			return now, err
		}
		select {
		case <-ctx.Done():
			return journal.Time{}, ctx.Err()
		case <-time.After(timePoll):
		}
	}
	if !r.followsMarks {
		r.say("note: the server notes no times, so it gives snapshots only: it is an older version, or its log says why")
	}
	return journal.Time{}, nil
}

// unread are the times behind the last chain that can be added to it. If it cannot go on behind
// them, broken says why.
func (r *run) unread() ([]journal.Time, error) {
	if !r.follows() {
		return nil, nil
	}
	seen := r.resume.Seen
	times, err := journal.Times(disk.Reading{}, r.journalDir(), seen.File)
	if err != nil {
		return nil, fmt.Errorf("read the times of the log: %w", err)
	}
	times = slices.DeleteFunc(times, func(t journal.Time) bool { return t.Mark != seen.Mark })
	at := slices.IndexFunc(times, seen.Same)
	if at < 0 {
		r.broken = "the log does not go on from the last backup: it was dropped, has lost its end, or is that of another directory"
		return nil, nil
	}
	times = times[at+1:]
	for i, t := range times {
		switch {
		case !t.Covers(seen.Position):
			r.broken = "the server has begun a new log"
		case t.Millis < seen.Millis:
			r.broken = "the clock has gone back"
		default:
			seen = t
			continue
		}
		return times[:i], nil
	}
	return times, nil
}

// follow adds to the last chain what the log has behind it, and lets the server drop that.
func (r *run) follow(ctx context.Context) error {
	if err := r.copyIncrements(ctx); err != nil || !r.follows() || r.broken != "" {
		return err
	}
	return r.hold(r.resume.At, r.resume.Seen)
}

func (r *run) copyIncrements(ctx context.Context) error {
	times, err := r.unread()
	if len(times) == 0 {
		return err
	}
	before := *r.last()
	for some := range slices.Chunk(times, timesMax) {
		if whole, err := r.copyIncrement(ctx, some); err != nil {
			return err
		} else if !whole {
			break
		}
	}
	if c := r.last(); c.Increments > before.Increments {
		r.sayDone("increment "+strconv.Itoa(c.Increments), c.Bytes-before.Bytes)
	}
	return nil
}

// copyIncrement adds times to the last chain, as far as the log has their records; whole says that it has all.
func (r *run) copyIncrement(ctx context.Context, times []journal.Time) (whole bool, err error) {
	w := r.editor.Increment(ctx)
	defer w.Close()
	next := resume{Seen: times[len(times)-1], At: r.resume.At, Checksums: r.resume.Checksums, Users: r.resume.Users}
	if end := next.Seen.Position; end.Covers(next.At) && !next.At.Covers(end) && next.Seen.Millis >= w.Chain().ToMillis() {
		if next.At, next.Checksums, err = r.copyLogs(w, end); errors.Is(err, errOtherRecord) {
			r.broken = err.Error()
			return false, nil
		} else if err != nil && !errors.Is(err, wal.ErrNoRecord) {
			return false, err
		} else if err != nil {
			r.broken = "the log cannot be read on: " + err.Error()
		}
	}
	whole = err == nil
	var a about
	c, at := w.Chain(), r.resume.At
	for _, t := range times {
		if !t.Covers(at) || t.Millis < c.ToMillis() || !next.At.Covers(t.Position) { // before the snapshot, or behind what was read
			continue
		}
		found := change{BeforeMillis: c.ToMillis(), Millis: t.Millis, Next: t.Next, Users: usersOf(t)}
		unchanged := at.Covers(t.Position) && found.Users == next.Users
		if found.Users != next.Users {
			if err := r.copyUsers(w, t); err != nil {
				return false, err
			}
			if next.Users == "" { // no second is restored without the first mark
				found.BeforeMillis = 0
			}
		}
		if !unchanged {
			a.Changes, at, next.Users = append(a.Changes, found), t.Position, found.Users
		}
		c.Reach(t.Millis, unchanged)
	}
	if !whole {
		r.resume = resume{}
		return false, w.Commit(a, nil)
	}
	r.resume = next
	return true, w.Commit(a, next)
}

var errOtherRecord = errors.New("the log has other records than at the last backup")

// copyLogs copies the records from the end of the chain up to a position. It returns where it has come
// to, with the checksums of the records before that; if records are missing, also beside the error.
func (r *run) copyLogs(w *archive.Writer, end journal.Position) (reached journal.Position, checksums []uint32, missing error) {
	from := r.resume.At
	reached, checksums = from, make([]uint32, len(from.Next))
	reached.Next = slices.Clone(from.Next)
	copy(checksums, r.resume.Checksums)
	var records, copied, bytes, expected int64
	for i := range from.Next {
		records += int64(end.Next[i] - from.Next[i])
	}
	var units journal.UnitReader
	r.Meter.Begin("copying the log", 0)
	for log, first := range from.Next {
		w.Begin(strconv.Itoa(log))
		if checksums[log] != 0 {
			first--
		}
		err := journal.Tail(disk.Reading{}, r.journalDir(), from, log, first, end.Next[log]-1, func(lsn uint64, raw wal.Raw) error {
			if lsn < from.Next[log] {
				if raw.Checksum() != checksums[log] {
					return errOtherRecord
				}
				return nil
			}
			reached.Next[log], checksums[log] = lsn+1, raw.Checksum()
			noteRecord(w.Chain(), &units, raw)
			r.Meter.Add(int64(len(raw)))
			if copied, bytes = copied+1, bytes+int64(len(raw)); copied%estimateEvery == 1 {
				estimate := bytes / copied * records
				r.Meter.Expect(estimate - expected)
				expected = estimate
			}
			_, err := w.Write(raw)
			return err
		})
		if errors.Is(err, wal.ErrNoRecord) {
			missing = err
		} else if err != nil {
			return reached, nil, err
		}
	}
	return reached, checksums, missing
}

// estimateEvery is after how many records it is reckoned anew how long all of them are.
const estimateEvery = 256
