package group

import (
	"time"

	"github.com/hashicorp/raft"
)

// A commit needs only a majority, and a request costs much more than the entries in it. So while a group is busy, the voters
// beyond its quickest majority are deferred: they get many entries in one request.
//
//  1. Raft hands the transport new entries for a follower. They wait if that follower has just had entries, and if a majority of
//     quicker voters has all that is committed (contacts.beginDeferral).
//  2. The wait ends after deferralMax at most, for all groups at once (remote.nextFlush). It ends sooner when a request is full,
//     or when somebody waits for all followers (contacts.hurry).
//  3. The request takes along the entries that were stored meanwhile. Raft reads from the request what the follower has then.
//
// If a voter of the quick majority stalls, a deferred one completes the commit. The stalled voter then lacks a committed entry, and
// no longer counts in step 1. So a stall delays writes once, by deferralMax at most.

const (
	deferralMax = 10 * time.Millisecond
	// deferredBytesMax is from which size on a request is full.
	deferredBytesMax = 64 << 10
)

// A deferral is the part of a follower that this file uses. Guarded by the lock of the contacts.
type deferral struct {
	acceptedAt     time.Time // when the follower has last accepted entries
	entries, bytes int       // that wait; no entries unless the follower is deferred
	release        bell
}

// add counts entries, and reports whether they may go on waiting.
func (d *deferral) add(entries []*raft.Log) bool {
	for _, e := range entries {
		if d.entries, d.bytes = d.entries+1, d.bytes+len(e.Data); e.Type != raft.LogCommand {
			return false
		}
	}
	return d.entries < entriesMax && d.bytes < deferredBytesMax
}

func (f follower) hasJustAccepted(last mark) bool {
	return f.matched == last && time.Since(f.acceptedAt) < deferralMax
}

// deferEntries returns when a request is to be sent, and may add entries to the request.
func (c *contacts) deferEntries(to string, q *request) {
	f := c.beginDeferral(to, q)
	if f == nil {
		return
	}
	select {
	case <-f.remote.nextFlush():
	case <-f.release:
	}
	c.mu.Lock()
	f.entries, f.bytes = 0, 0
	c.mu.Unlock()
	for last := c.in.raft.LastIndex(); q.end() < last && len(q.entries) < entriesMax; {
		e := c.in.storage.entry(q.end() + 1)
		if e == nil {
			return
		}
		q.entries = append(q.entries, e)
	}
}

// beginDeferral returns the follower, or nil if the request is to be sent at once.
func (c *contacts) beginDeferral(to string, q *request) *follower {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.follower(to)
	if !f.hasJustAccepted(q.at) || time.Now().Before(c.hurriedUntil) || !c.commitsWithout(to) {
		return nil
	}
	d := deferral{acceptedAt: f.acceptedAt, release: newBell()}
	if !d.add(q.entries) {
		return nil
	}
	f.deferral = d
	return f
}

// commitsWithout reports whether a voter is slower than a majority that keeps up. It is called under the lock.
func (c *contacts) commitsWithout(id string) bool {
	members, committed, latency := c.in.latestMembers(), c.in.raft.CommitIndex(), c.follower(id).remote.latency.Load()
	voters, quicker := 0, 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		if voters++; m.ID == c.in.id {
			quicker++
		} else if f := c.follower(m.ID); m.ID != id && f.entries == 0 && f.matched.index >= committed && f.remote.latency.Load() <= latency {
			quicker++
		}
	}
	return quicker > voters/2 && roleIn(members, id) == Voter
}

// noteStored releases the deferred requests that the leader's new entries fill.
func (c *contacts) noteStored(entries []*raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.followers {
		if f.entries > 0 && !f.add(entries) {
			f.release.ring()
		}
	}
}

// hurry defers no follower for a timeout, since a reason to need all followers is likely to come again.
func (c *contacts) hurry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hurriedUntil = time.Now().Add(c.in.timeout)
	for _, f := range c.followers {
		f.release.ring()
	}
}
