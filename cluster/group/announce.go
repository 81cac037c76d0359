package group

import "context"

// A follower learns of a commit with the next entries, or else with the next heartbeat. Whoever waits for followers to apply
// an entry calls AnnounceCommit at the leader, and AwaitApplied at each follower.

// AnnounceCommit has a leader tell each follower of what is committed now, as soon as the follower has those entries.
func (r *Replica) AnnounceCommit() {
	c := r.leaderContacts()
	if c == nil {
		return
	}
	c.hurry()
	index := r.committed.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.in.latestMembers() {
		if m.ID == r.id {
			continue
		}
		if f := c.follower(m.ID); f.applied < index && index > f.toAnnounce {
			if f.toAnnounce = index; !f.announcing {
				f.announcing = true
				go c.announce(m.ID, f)
			}
		}
	}
}

// announce sends heartbeats until the follower was told of follower.toAnnounce. After a failure Raft's own do that.
func (c *contacts) announce(id string, f *follower) {
	for more := true; more; {
		index := c.of(id).toAnnounce
		ctx, cancel := context.WithTimeout(c.in.ctx, c.in.timeout)
		err := c.in.await(ctx, &c.in.progressed, func() bool { return c.of(id).matched.index >= index })
		if cancel(); err == nil {
			_, err = c.append(id, &request{kind: kindAppend, term: c.term})
		}
		c.mu.Lock()
		more = err == nil && f.toAnnounce > index
		f.announcing = more
		c.mu.Unlock()
	}
}

// AwaitApplied returns when the replica has applied the log up to an index, or else why ctx or the replica has ended.
func (r *Replica) AwaitApplied(ctx context.Context, index uint64) error {
	return r.await(ctx, &r.progressed, func() bool { return r.applied.Load() >= index })
}
