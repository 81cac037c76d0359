package replication

import (
	"errors"
	"time"
)

// A write that fails because the replica cannot read its own disk is the one divergence that a full resynchronization is
// likely to end: the primary has the data, and the same write would succeed on it. So the replica:
//
//  1. acknowledges no further offset, so that WAIT and WAITAOF do not count it;
//  2. drops the link, and asks for the whole dataset;
//  3. stays diverged after repairsMax such attempts, because each costs the primary a snapshot, and the disk may stay broken.

const (
	repairsMax = 3
	// repairsForgotten is how long after the last attempt the count begins again.
	repairsForgotten = 24 * time.Hour
	// retryRepair takes the place of retryLoad once the attempts are used up. A replica that could not load a snapshot has no
	// history to go on with, so it has to ask again.
	retryRepair = time.Hour
)

var errUnreadable = errors.New("this replica cannot read a value that a write needs, and asks for a full resynchronization")

// isUnreadable reports whether an error of Host.Apply is due to this server's disk.
func isUnreadable(err error) bool {
	var unreadable interface{ Unreadable() }
	return errors.As(err, &unreadable)
}

// repairs counts the full resynchronizations of step 2. Owned by the link's goroutine.
type repairs struct {
	count int
	last  time.Time
}

// wantsRepair reports whether step 2 is due.
func (l *link) wantsRepair() bool {
	if l.failover || !l.node.Divergence().Unreadable {
		return false
	}
	if time.Since(l.repairs.last) > repairsForgotten {
		l.repairs.count = 0
	}
	return l.repairs.count < repairsMax
}

// failsRepairs reports whether an attempt has ended with a snapshot that could not be loaded, after all those of step 2.
func (l *link) failsRepairs(err error) bool {
	return errors.Is(err, errNotLoaded) && l.repairs.count >= repairsMax && l.node.Divergence().Unreadable
}

// countRepair is called when the primary has granted the resynchronization.
func (l *link) countRepair() {
	if l.repairs = (repairs{l.repairs.count + 1, time.Now()}); l.repairs.count == repairsMax {
		l.node.log.Error("this replica's disk keeps failing: after this full resynchronization, a failed read leaves the replica diverged",
			"resynchronizations", repairsMax)
	}
}
