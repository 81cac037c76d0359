package group

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// contacts is what the leader of one term has heard from its followers. Safe for concurrent use.
//
// A follower that has accepted a request votes for nobody else for one base timeout at least. So the leader has a lease for
// three quarters of it, from when it has sent what a majority has accepted: when the answers came says
// nothing, since the leader may have been stopped in between. For the same reason a read without a lease
// asks a numbered question, which only requests that leave after it can answer.
type contacts struct {
	in   *instance
	term uint64

	leaseEnd         atomic.Pointer[time.Time]
	leaseGivenUp     atomic.Bool // a follower was invited to take over, and may do so at any time
	asked, confirmed atomic.Uint64
	backlogged       atomic.Bool // see reviewBacklog

	mu           sync.Mutex
	followers    map[string]*follower
	hurriedUntil time.Time // see hurry
}

type follower struct {
	remote *remote
	deferral

	sent     time.Time // when the newest request left that it has accepted
	question uint64    // the newest that it has answered
	matched  mark
	applied  uint64
	ready    bool // to lead
	asking   bool // a goroutine brings it the questions

	toAnnounce uint64 // the index of the last Replica.AnnounceCommit
	announcing bool   // a goroutine brings it that
}

func (c *contacts) leads() bool {
	term, leads := c.in.leading()
	return leads && term == c.term
}

// follower is called under the lock.
func (c *contacts) follower(id string) *follower {
	if c.followers[id] == nil {
		c.followers[id] = &follower{remote: c.in.node.remote(NodeOf(id))}
	}
	return c.followers[id]
}

// of is what is known of a follower now.
func (c *contacts) of(id string) follower {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *c.follower(id)
}

// append sends entries or a heartbeat, and notes what the answer proves.
func (c *contacts) append(to string, q *request) (answer, error) {
	sent, question := time.Now(), c.asked.Load()
	if q.end() == 0 {
		q.matched = c.of(to).matched
	}
	if c.in.current() {
		q.committed = c.in.raft.CommitIndex() // of now, also when it is repeated: it tells how stale the follower is
	}
	// Raft's senders outlive their term, and would pass on what the next leader has put into the log.
	if !c.leads() {
		return answer{}, ErrNotLeader
	}
	a, err := c.in.call(c.in.ctx, to, q)
	if err != nil || !a.yes || a.term != c.term {
		return a, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.follower(to)
	if !sent.Before(f.sent) {
		f.sent, f.applied, f.ready = sent, a.applied, a.ready
	}
	if f.question = max(f.question, question); q.end() > f.matched.index {
		f.matched = q.last()
	}
	now := time.Now()
	if len(q.entries) > 0 {
		f.acceptedAt = now
		f.remote.noteLatency(now.Sub(sent))
	}
	c.count(now)
	c.in.progressed.raise()
	return a, nil
}

// count finds what a majority of the voters has accepted. It is called under the lock.
func (c *contacts) count(now time.Time) {
	self := follower{sent: now, question: c.asked.Load()}
	members, voters := c.in.latestMembers(), make([]*follower, 0, 8)
	c.reviewBacklog(members, self.sent)
	for _, m := range members {
		if m.Voter && m.ID == c.in.id {
			voters = append(voters, &self)
		} else if m.Voter {
			voters = append(voters, c.follower(m.ID))
		}
	}
	if len(voters) == 0 || !c.leads() {
		return
	}
	slices.SortFunc(voters, func(a, b *follower) int { return b.sent.Compare(a.sent) })
	c.leaseEnd.Store(new(voters[len(voters)/2].sent.Add(c.in.baseTimeout * 3 / 4)))
	slices.SortFunc(voters, func(a, b *follower) int { return cmp.Compare(b.question, a.question) })
	if question := voters[len(voters)/2].question; question > c.confirmed.Load() {
		c.confirmed.Store(question)
		c.in.changed.raise()
	}
}

// leased says that no other leader has been elected. The time of day counts as well, because the monotonic
// clock stands still while a machine sleeps.
func (c *contacts) leased() bool {
	end, now := c.leaseEnd.Load(), time.Now()
	return end != nil && now.Before(*end) && now.UnixNano() < end.UnixNano() && !c.leaseGivenUp.Load() && c.leads()
}

// ask has the voters asked whether they still follow, and returns the number of the question.
func (c *contacts) ask() uint64 {
	question := c.asked.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.in.latestMembers() {
		if f := c.follower(m.ID); m.Voter && m.ID != c.in.id && !f.asking {
			f.asking = true
			go c.bringQuestions(m.ID, f)
		}
	}
	c.count(time.Now()) // for a leader that is the only voter
	return question
}

// bringQuestions sends heartbeats until all questions are answered. After a failure Raft's own do that.
func (c *contacts) bringQuestions(id string, f *follower) {
	for more := true; more; {
		a, err := c.append(id, &request{kind: kindAppend, term: c.term})
		c.mu.Lock()
		more = err == nil && a.yes && a.term == c.term && f.question < c.asked.Load()
		f.asking = more
		c.mu.Unlock()
	}
}
