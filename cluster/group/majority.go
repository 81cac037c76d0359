package group

import "time"

// HasMajority reports whether the replica leads, and a majority has answered it within the time of a lease. Unlike
// Status.Leased, it is also true for an idle leader that is the only voter, and after a transfer that has failed. So it
// says where clients belong, and must not decide about a read.
func (r *Replica) HasMajority() bool {
	l := r.leadership.Load()
	if l == nil || l.ended.Load() {
		return false
	}
	c := l.contacts
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count(time.Now())
	end := c.leaseEnd.Load()
	return end != nil && time.Now().Before(*end) && c.leads()
}
