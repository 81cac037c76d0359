package group

import (
	"sync/atomic"
	"time"
)

// A follower stores entries at once and applies them later, so a majority can acknowledge writes faster than any follower
// applies them. A failover would then wait for that backlog, whose size nothing bounds. So the leader holds its writers
// while all followers that could take over have more than backlogBytesMax left to apply:
//
//  1. The leader's applier counts the bytes of committed entries, and publishes the index that lies backlogBytesMax
//     before the newest (backlog.add).
//  2. Each answer of a follower says what the follower has applied. The leader compares (contacts.reviewBacklog).
//  3. Leadership.Full is true until one of those followers has reached the index.
//
// One follower that keeps up is enough: a single slow or lost node must not slow the group down.

const (
	backlogBytesMax = 64 << 20
	// backlogStepBytes is how exactly the backlog is counted.
	backlogStepBytes = 1 << 20
)

// A backlog knows how far back in the log backlogBytesMax reach. Owned by the applier, but for limit.
type backlog struct {
	// limit is an index behind which more than backlogBytesMax are committed, 0 if the applier has not seen that much.
	limit atomic.Uint64
	steps []backlogStep // behind limit, at least backlogStepBytes apart
	bytes int64         // of all entries so far
}

type backlogStep struct {
	index uint64
	bytes int64 // up to and including that entry
}

// add counts the next committed entry.
func (b *backlog) add(index uint64, bytes int) {
	b.bytes += int64(bytes)
	if n := len(b.steps); n == 0 || b.bytes-b.steps[n-1].bytes >= backlogStepBytes {
		b.steps = append(b.steps, backlogStep{index, b.bytes})
	}
	for ; b.bytes-b.steps[0].bytes > backlogBytesMax; b.steps = b.steps[1:] {
		b.limit.Store(b.steps[0].index)
	}
}

// reset is called when the applier goes on from another index.
func (b *backlog) reset() {
	b.steps, b.bytes = nil, 0
	b.limit.Store(0)
}

// reviewBacklog decides whether writers are held. Only voters count that are ready to lead and have answered within a
// timeout. It is called under the lock, with each answer: heartbeats see to that while nothing is written.
func (c *contacts) reviewBacklog(members []Member, now time.Time) {
	limit, behind := c.in.backlog.limit.Load(), false
	for _, m := range members {
		f := c.followers[m.ID]
		if !m.Voter || m.ID == c.in.id || f == nil || !f.ready || now.Sub(f.sent) > c.in.timeout {
			continue
		}
		if behind = f.applied < limit; !behind {
			break
		}
	}
	if behind != c.backlogged.Load() {
		c.backlogged.Store(behind)
		c.in.changed.raise()
	}
}

// releaseBacklog lets the writers of a leader go on whose followers do not answer any more, as when the last follower has
// left the group.
func (in *instance) releaseBacklog() {
	if c := in.contacts.Load(); c != nil && c.backlogged.Load() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reviewBacklog(in.latestMembers(), time.Now())
	}
}
