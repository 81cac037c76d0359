package archiving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/persist/wal"
)

// The chain of a cluster's follower has only the times that are marks, since the follower has a state of the whole cluster at no
// other. Its snapshot lies between two marks, so the chain begins with the mark behind it, and is restored only with its first increment.
// Whenever the cluster's users have changed, an increment has them as a part.
const (
	sourceFollower = "follower of a cluster"
	usersPart      = "users-"
	// unknownUsers is in the place of a digest if the follower may not know them.
	unknownUsers = "unknown"
)

var errNoMark = errors.New(`the follower has got no mark from its cluster, so it has no state that the cluster has had: ` +
	`see master_link_status in its INFO, and "hyperkv cluster status"`)

// lastTime is the last of the kind that the run follows.
func (r *run) lastTime() (journal.Time, error) {
	if r.followsMarks {
		return journal.LastMark(disk.Reading{}, r.journalDir())
	}
	return journal.LastTime(disk.Reading{}, r.journalDir())
}

// awaitMarkBehind returns a mark behind another one that has all records before a position.
func (r *run) awaitMarkBehind(ctx context.Context, other journal.Time, at journal.Position) (journal.Time, error) {
	for began := time.Now(); time.Since(began) < timePatience && ctx.Err() == nil; time.Sleep(timePoll) {
		if t, err := r.lastTime(); err != nil || t.Covers(at) && !t.Same(other) {
			return t, err
		}
	}
	return journal.Time{}, cmp.Or(ctx.Err(), errNoMark)
}

// hasStoppedAtMark reports whether the last chain has all that a stopped follower has. A copy of its directory would only lack the
// users, and claim a later time.
func (r *run) hasStoppedAtMark() bool {
	if !r.follows() || r.broken != "" || !r.resume.Seen.Mark {
		return false
	}
	end, err := journal.LastTime(disk.Reading{}, r.journalDir())
	if err != nil || !end.Covers(r.resume.At) {
		return false
	}
	var units journal.UnitReader
	for log, first := range r.resume.At.Next {
		err := journal.Tail(disk.Reading{}, r.journalDir(), end.Position, log, first, end.Next[log]-1, func(_ uint64, raw wal.Raw) error {
			if effects, err := units.Effects(raw); len(effects) == 0 {
				return err
			}
			return errOtherRecord
		})
		if err != nil {
			return false
		}
	}
	return true
}

// resyncPoll is how often a schedule looks for a full synchronization.
const resyncPoll = time.Second

// awaitResync calls found once a follower has a mark that does not continue an earlier one, unless ctx ends before. No second from
// there on can be restored until a backup begins a new chain.
func awaitResync(ctx context.Context, dir string, earlier journal.Time, found func()) {
	for earlier.Mark {
		select {
		case <-ctx.Done():
			return
		case <-time.After(resyncPoll):
		}
		if now := lastMarkIn(dir); now.Mark && !now.Covers(earlier.Position) {
			found()
			return
		}
	}
}

// lastMarkIn returns the zero Time unless a data directory has a mark that can be read.
func lastMarkIn(dir string) journal.Time {
	mark, _ := journal.LastMark(disk.Reading{}, filepath.Join(dir, datadir.Journal))
	return mark
}

// warnOfUnmarked names the last chain with marks, if a later chain of its dataset is restored that has none.
func (p *Place) warnOfUnmarked(all []archive.Chain, restored *archive.Chain) {
	for _, c := range slices.Backward(all) {
		if restored.Source != sourceFollower && c.Source == sourceFollower && c.Dataset == restored.Dataset && c.Number < restored.Number {
			p.say("warning: backup %d was taken while the server did not follow its cluster, and has none of the cluster's users or passwords. "+
				"--backup %d restores the cluster with them, as of %s", restored.Number, c.Number, second(c.ToMillis()))
			return
		}
	}
}

// usersOf returns the name of the part with the users of a time, "" unless that is a mark.
func usersOf(t journal.Time) string {
	if !t.Mark {
		return ""
	}
	return usersPart + cmp.Or(t.Users, unknownUsers)
}

func (r *run) copyUsers(w *archive.Writer, t journal.Time) error {
	if w.Begin(usersOf(t)); t.Users == "" {
		return nil
	}
	block, err := journal.UsersAt(disk.Reading{}, r.journalDir(), t)
	if err != nil {
		return fmt.Errorf("read the cluster's users: %w", err)
	}
	_, err = w.Write(block)
	return err
}

// restoredUsers picks the users of one change from the parts of a chain.
type restoredUsers struct {
	part  string
	block []byte
}

// take reports whether a part is one of users.
func (u *restoredUsers) take(part archive.Part, content io.Reader) (is bool, err error) {
	if part.Name == u.part {
		u.block, err = io.ReadAll(content)
	}
	return strings.HasPrefix(part.Name, usersPart), err
}
