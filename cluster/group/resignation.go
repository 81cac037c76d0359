package group

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// stallMemoryTimeouts is for how many timeouts after its end a stall counts as the cause of a lost leadership.
const stallMemoryTimeouts = 3

// stalls remembers what has kept a replica from sending heartbeats, for the server log. Safe for concurrent use.
type stalls struct {
	tickedAt      atomic.Pointer[time.Time]
	process, disk atomic.Pointer[stall] // the last of each
}

type stall struct{ began, ended time.Time }

// tick is called at each tick of the replica. Ticks that are far apart mean that the process has not run.
func (s *stalls) tick(timeout time.Duration) {
	now := time.Now()
	if last := s.tickedAt.Load(); last != nil && now.Sub(*last) >= timeout {
		s.process.Store(&stall{*last, now})
	}
	s.tickedAt.Store(&now)
}

// wrote is called after each write to the log.
func (s *stalls) wrote(began time.Time, timeout time.Duration) {
	if took := time.Since(began); took >= timeout/2 {
		s.disk.Store(&stall{began, began.Add(took)})
	}
}

// recentStall is the length of the longer of two stalls: the one that lasts since some time, and the last one if it is recent.
func recentStall(since *time.Time, last *atomic.Pointer[stall], timeout time.Duration) (length time.Duration) {
	if since != nil {
		length = time.Since(*since)
	}
	if s := last.Load(); s != nil && time.Since(s.ended) < stallMemoryTimeouts*timeout {
		length = max(length, s.ended.Sub(s.began))
	}
	return length.Round(time.Millisecond)
}

// logResignation says why the applier's leadership ends, unless the replica stops or remains Raft's leader.
func (a *applier) logResignation() {
	switch c := a.own.contacts; {
	case a.ctx.Err() != nil:
	case a.transferring.Load():
		a.logger.Info("transferring leadership", "term", c.term)
	case c.leads():
	case roleIn(c.in.latestMembers(), a.id) != Voter:
		a.logger.Info("leadership ends: the replica is no voter any more", "term", c.term)
	default:
		a.logger.Warn("lost leadership", "term", c.term, "cause", c.causeOfLoss())
		if a.o.OnDeposed != nil {
			a.o.OnDeposed()
		}
	}
}

// causeOfLoss names the first cause that fits. A slow disk also delays ticks, and any stall also silences the followers.
func (c *contacts) causeOfLoss() string {
	r := c.in.Replica
	if took := recentStall(r.storage.busySince(), &r.stalls.disk, r.timeout); took >= r.timeout/2 {
		return fmt.Sprintf("a write to the Raft log has taken %v: the disk is too slow for an election timeout of %v", took, r.timeout)
	}
	if took := recentStall(r.stalls.tickedAt.Load(), &r.stalls.process, r.timeout); took >= r.timeout {
		return fmt.Sprintf("this process has not run for %v: it was paused, swapped out or short of CPU", took)
	}
	if silent, majorityLeft := c.silentVoters(); !majorityLeft {
		return fmt.Sprintf("no majority has answered within %v; silent: %s", r.timeout, strings.Join(silent, ", "))
	}
	if term := c.in.raft.CurrentTerm(); term > c.term {
		return fmt.Sprintf("another node has begun term %d", term)
	}
	if !c.in.current() {
		return "Raft was restarted on this node"
	}
	return fmt.Sprintf("a majority has answered too late for an election timeout of %v", r.timeout)
}

// silentVoters returns the nodes of the voters that have accepted no request of the last timeout, and whether a majority has.
func (c *contacts) silentVoters() (nodes []string, majorityLeft bool) {
	voters := 0
	for _, m := range c.in.latestMembers() {
		if !m.Voter {
			continue
		}
		if voters++; m.ID != c.in.id && time.Since(c.of(m.ID).sent) >= c.in.timeout {
			node, _ := splitMemberID(m.ID)
			nodes = append(nodes, node)
		}
	}
	return nodes, voters-len(nodes) > voters/2
}
