package replication

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/effect"
)

// A CollectorHost is a Host whose dataset is a whole cluster. Its node is a collector: the stream comes through RecordWithCursor and
// RecordMark, and waits in the logs of the cluster while no replica reads.
type CollectorHost interface {
	// Admit returns why a replica is refused. It may take a moment.
	Admit(ctx context.Context, w Wishes) error
	// ResumeAt has the stream go on from a replica's cursor, behind a call of begin. An error that wraps ErrUnavailable has the replica
	// ask again; after any other it gets a snapshot.
	ResumeAt(ctx context.Context, cursor string, begin func()) error
}

// collector is the part of a Node with a CollectorHost. Safe for concurrent use.
type collector struct {
	admitting sync.Mutex
	usersKey  string
	// usersSent is the epoch of the users that all replicas have been sent, 0 if some may lack them.
	usersSent atomic.Uint64
}

func newUsersKey() string {
	key := make([]byte, usersKeySize)
	_, _ = rand.Read(key) // it never fails
	return hex.EncodeToString(key)
}

// greeting is what follows the usual words in the reply to a replica's PSYNC.
func (n *Node) greeting(w Wishes) string {
	switch {
	case n.collector.usersKey == "" || w.Reads != Native:
		return ""
	case w.MayListUsers:
		return " " + clusterWord + " " + n.collector.usersKey
	}
	return " " + clusterWord + " -"
}

const (
	// staleAfter is the silence after which a connection counts as the former one of a replica that has come again.
	staleAfter = 3 * time.Second
	// readAheadMax is how much of the stream waits for the fastest replica.
	readAheadMax = 4 << 20
)

// admit decides about a replica of a collector, on a goroutine of its own.
func (n *Node) admit(host CollectorHost, r *Replica) {
	n.collector.admitting.Lock()
	defer n.collector.admitting.Unlock()
	if n.ctx.Err() != nil {
		return // Close ends the replica
	}
	err := host.Admit(n.ctx, r.wishes)
	if w := r.wishes; err == nil && w.Continue && w.Cursor != "" && len(w.History) == len(noHistory) && w.Position >= 0 && n.needsCursor(r) {
		err = host.ResumeAt(n.ctx, w.Cursor, func() {
			n.ContinueHistory(HistoryPosition{History: w.History, Position: w.Position, Database: -1}, true)
		})
		if err != nil && !errors.Is(err, ErrUnavailable) {
			n.log.Info("a replica's cursor is of no use", "replica", r.name(), "why", err)
			err = nil
		}
	}
	if err != nil {
		n.log.Warn("a replica is refused", "replica", r.name(), "err", err)
		r.refuse(err)
		return
	}
	if !r.wishes.Continue {
		r.begin(waiting, "")
	}
	n.decide(r)
	n.collector.usersSent.Store(0)
	if _, there := r.is(); !there {
		n.forget(r) // which may have come too early
	}
	r.wake()
}

// needsCursor reports whether the backlog cannot serve a replica, and no other replica needs the stream as it is.
func (n *Node) needsCursor(r *Replica) bool {
	f := n.feed
	f.lockMerged()
	_, has := f.seek(r.wishes.Position)
	has = has && f.continued(r.wishes.History, r.wishes.Position)
	f.mu.Unlock()
	return !has && !slices.ContainsFunc(n.all(), func(other *Replica) bool {
		state, there := other.is()
		if there && state == online && other.name() == r.name() && other.lag() > staleAfter {
			other.link.Disconnect()
			other.Gone()
			return false
		}
		return there && state != returning && state != finished
	})
}

// RecordWithCursor adds a unit of a cluster. The effects are borrowed, and may be appended to.
func (n *Node) RecordWithCursor(effects []effect.Effect, cursor string) {
	ping := effect.Effect{Args: note{Cursor: cursor}.ping()}
	if len(effects) > 0 {
		ping.Database = effects[len(effects)-1].Database // which saves a SELECT
	}
	n.feed.RecordOn([]int{0}, append(effects, ping))
	n.feed.Flush()
}

// RecordMark adds a mark of the cluster with an ID, and returns the position behind it. users are the same for all marks
// with one epoch, which is not 0.
func (n *Node) RecordMark(cluster, cursor string, millis int64, users []byte, usersEpoch uint64) (position int64) {
	mark := note{Cluster: cluster, Cursor: cursor, MarkMillis: millis, UsersEpoch: usersEpoch}
	if n.collector.usersSent.Swap(usersEpoch) != usersEpoch && n.feed.served.Load()&(1<<Native) != 0 {
		mark.Users = usersCipher(n.collector.usersKey).Seal(nil, nil, users, nil)
	}
	n.feed.Tell(mark.ping())
	position = n.feed.end()
	n.feed.ask()
	return position
}

// Room reports whether any replica takes the stream, and whether one of them has read nearly all.
func (n *Node) Room() (hasReplicas, hasRoom bool) {
	most := min(n.o.Settings.Int("repl-backlog-size")/2, readAheadMax)
	for _, r := range n.all() {
		if state, there := r.is(); there && (state == copying || state == online) {
			hasReplicas, hasRoom = true, hasRoom || r.Behind() <= most
		}
	}
	return hasReplicas, hasRoom
}

// A Follower is a replica of a collector.
type Follower struct {
	Address          string
	Online, Diverged bool
	Since            time.Time
	Offset           int64 // that it has acknowledged
}

// Followers are the replicas that have not been refused.
func (n *Node) Followers() (all []Follower) {
	for _, r := range n.all() {
		if state, there := r.is(); there && state != finished {
			all = append(all, Follower{r.name(), state == online, r.diverged.Load(), r.since, r.acked.Load()})
		}
	}
	return all
}

// EndHistory takes their cursors from the replicas, lets them come to the end of the stream until ctx ends, and calls ForgetHistory.
func (n *Node) EndHistory(ctx context.Context) {
	n.feed.Tell(note{}.ping())
	position := n.feed.end()
	n.feed.ask()
	for n.lags(position) && ctx.Err() == nil {
		time.Sleep(drainPoll)
	}
	n.ForgetHistory()
}

// ForgetHistory drops the backlog, and disconnects the replicas that have a part of the stream. Nothing is recorded meanwhile.
func (n *Node) ForgetHistory() {
	f := n.feed
	f.on.Store(false)
	f.lockMerged()
	f.first, f.last = nil, nil
	f.history, f.old, f.oldEnd = newHistory(), noHistory, -1
	readers := slices.Clone(f.readers) // of which one may not be online yet
	f.mu.Unlock()
	for _, r := range n.all() {
		if state, _ := r.is(); state == copying || state == online || slices.Contains(readers, r) {
			r.link.Disconnect()
			r.Gone()
		}
	}
}
