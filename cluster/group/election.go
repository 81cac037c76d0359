package group

import (
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
)

// Raft gives each follower a timer with random periods, and those timers would be most of what wakes an idle node. So the timer
// rests while the leader is heard, and the proposer watches the silence instead, at the ticks that all groups share:
//
//  1. At a tick, a follower that has just heard its leader gives Raft a timeout that never ends, and draws its own patience: between
//     one timeout and two and a half.
//  2. When the leader has been silent for that long, or the replica is no follower any more, Raft gets its timeout back. Raft then looks
//     at its last contact at once, and stands for election.

const restingTimeout = 24 * time.Hour

// watchLeader does both steps, and returns when it is to be called again at the latest.
func (p *proposer) watchLeader() time.Duration {
	silence, follows := time.Since(p.raft.LastContact()), p.raft.State() == raft.Follower
	if p.patience == 0 && follows && silence < p.timeout/2 {
		p.patience = p.timeout + rand.N(p.timeout*3/2)
		p.setTimeout(restingTimeout)
	} else if p.patience > 0 && (!follows || silence >= p.patience) {
		p.patience = 0
		p.setTimeout(p.timeout)
	}
	if p.patience == 0 {
		return restingTimeout
	}
	return p.patience - silence
}

func (in *instance) setTimeout(timeout time.Duration) {
	c := in.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
	_ = in.stopFor(in.raft.ReloadConfig(c))
}

// canvassAgain is canvass for a pre-vote. A voter refuses while it believes in the last leader. If the voter then stands itself with an older
// log, as a deferred one has, neither could win before the next timeout. So a refusal is asked again whenever such a candidate shows up.
func (t transport) canvassAgain(id raft.ServerID, q *request) (answer, error) {
	for end := time.After(2 * t.timeout); ; {
		outranked := t.outranked.next()
		a, err := t.canvass(id, q)
		if err != nil || a.yes || a.term > q.term {
			return a, err
		}
		select {
		case <-outranked:
		case <-end:
			return a, nil
		case <-t.ctx.Done():
			return a, nil
		}
	}
}
