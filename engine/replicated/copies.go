package replicated

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/clock"
	"hyperkv/internal/topology"
)

// copiesEvery is how often the nodes are asked how far they are, while somebody waits for that, and how often
// a leader counts its good followers.
const copiesEvery = 20 * time.Millisecond

// A progressQuestion asks a node how far its replicas are.
type progressQuestion struct {
	// Goals has, by log number, what each group's leader had committed when it was first asked. The answer waits for them,
	// for copiesEvery at most.
	Goals map[int]uint64 `json:"goals,omitempty"`
	// Synced has the node make durable what it reports.
	Synced bool `json:"synced,omitempty"`
}

func (d *Dataset) answerProgressTowards(ctx context.Context, q progressQuestion) (topology.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, copiesEvery)
	defer cancel()
	if t := d.node.Topology(); t != nil {
		for number := range t.Meta() {
			r, goal := d.node.Replica(number), q.Goals[t.LogOf(number)]
			if r != nil && goal == 0 {
				r.AnnounceCommit()
			} else if r != nil {
				_ = r.AwaitApplied(ctx, goal) // the report tells
			}
		}
	}
	report := d.node.Report()
	if q.Synced {
		return report, d.files.sync()
	}
	return report, nil
}

// Replicated implements engine.Cluster. It first asks the leaders for the goals, and then all nodes.
func (d *Dataset) Replicated(ctx context.Context, synced bool, tell func(copies int)) {
	q := progressQuestion{Goals: map[int]uint64{}}
	for ok := true; ok; ok = node.Pause(ctx, copiesEvery, nil) {
		s := d.Status()
		t := s.Topology
		if t == nil {
			continue
		}
		var groups []int
		var leaders []string
		for number, leader := range s.Leaders[:t.Meta()] {
			if t.Idle(number) {
				continue
			}
			if groups = append(groups, number); q.Goals[t.LogOf(number)] == 0 && !slices.Contains(leaders, leader) {
				leaders = append(leaders, leader)
			}
		}
		q.Synced = false
		led := d.progress(ctx, s, leaders, q)
		for _, number := range groups {
			if r := led.Replica(s.Leaders[number], number); q.Goals[t.LogOf(number)] == 0 && r.LeadingMillis != 0 {
				q.Goals[t.LogOf(number)] = r.Committed
			}
		}
		q.Synced = synced
		all, least := d.progress(ctx, s, slices.Collect(maps.Keys(s.Reports)), q), t.Rules.Replicas
		for _, number := range groups {
			goal, copies := q.Goals[t.LogOf(number)], 0
			for id := range all.Reports {
				if goal != 0 && all.Replica(id, number).Applied >= goal {
					copies++
				}
			}
			least = min(least, copies)
		}
		tell(least)
	}
}

// progress is a status that has only the new reports of some nodes, as far as those give any.
func (d *Dataset) progress(ctx context.Context, s *topology.Status, nodes []string, q progressQuestion) *topology.Status {
	ctx, cancel := context.WithTimeout(ctx, undecidedTimeouts*d.node.Timeout())
	defer cancel()
	reports := make([]topology.Report, len(nodes))
	var asking sync.WaitGroup
	for i, id := range nodes {
		if !s.Reports[id].Reachable {
			continue
		}
		asking.Go(func() {
			reports[i], _ = node.Ask[topology.Report](ctx, d.node, id, "progress towards", q) // a silent node counts as no copy
		})
	}
	asking.Wait()
	found := &topology.Status{Reports: map[string]topology.Report{}}
	for i, id := range nodes {
		found.Reports[id] = s.Topology.ByPosition(reports[i])
	}
	return found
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
