package replicated

import (
	"context"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/clock"
	"hyperkv/internal/topology"
)

// copiesEvery is how often the nodes are asked how far they are, while somebody waits for that, and how often
// a leader counts its good followers.
const copiesEvery = 20 * time.Millisecond

// answerProgress tells how far the node's replicas are, and with synced makes that durable.
func (d *Dataset) answerProgress(_ context.Context, synced bool) (topology.Report, error) {
	report := d.node.Report()
	if synced {
		return report, d.files.sync()
	}
	return report, nil
}

// Replicated implements engine.Cluster.
func (d *Dataset) Replicated(ctx context.Context, synced bool, tell func(copies int)) {
	goals := map[int]uint64{} // by group, what its leader had committed when it was first asked
	for ok := true; ok; ok = node.Pause(ctx, copiesEvery, nil) {
		s := d.progress(ctx, synced)
		if s.Topology == nil {
			continue
		}
		least := s.Topology.Rules.Replicas
		for group, leader := range s.Leaders[:s.Topology.Meta()] {
			if s.Topology.Idle(group) {
				continue
			}
			if r := s.Replica(leader, group); goals[group] == 0 && r.LeadingMillis != 0 {
				goals[group] = r.Committed
			}
			copies := 0
			for id := range s.Reports {
				if goals[group] != 0 && s.Replica(id, group).Applied >= goals[group] {
					copies++
				}
			}
			least = min(least, copies)
		}
		tell(least)
	}
}

// progress is the status with new reports, and empty ones of nodes that give none.
func (d *Dataset) progress(ctx context.Context, synced bool) *topology.Status {
	s := d.Status()
	for id, old := range s.Reports {
		if s.Reports[id] = (topology.Report{}); old.Reachable {
			ctx, cancel := context.WithTimeout(ctx, undecidedTimeouts*d.node.Timeout())
			report, _ := node.Ask[topology.Report](ctx, d.node, id, "progress", synced)
			s.Reports[id] = s.Topology.ByPosition(report)
			cancel()
		}
	}
	return s
}

// goodFollowers is engine.Terms.GoodFollowers: the voters that have answered the leader within min-replicas-max-lag.
// As in Redis, one whose process has ended stops counting before that.
func (d *Dataset) goodFollowers(l *lead) int {
	now := clock.Monotonic()
	if now < l.recountAt.Load() {
		return int(l.goodFollowers.Load())
	}
	good, lag := 0, max(time.Duration(d.o.Params.Int("min-replicas-max-lag"))*time.Second, d.node.Timeout()) // heartbeats go by the timeout
	for member, answered := range l.Acknowledged() {
		reachable, refused := d.node.Reaches(group.NodeOf(member))
		if answered.IsZero() && reachable { // a new leader serves before it has heard all followers
			answered = l.began
		}
		if !refused && time.Since(answered) <= lag {
			good++
		}
	}
	l.goodFollowers.Store(int64(good))
	l.recountAt.Store(now + int64(copiesEvery))
	return good
}
