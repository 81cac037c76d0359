package topology_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// upgraded is the status of a new cluster whose nodes have this version, room for all shards, and ready replicas of any group.
func upgraded(shards, replicas, nodes int) *topology.Status {
	s := &topology.Status{Topology: found(shards, replicas, strings.Repeat("-", nodes)), Reports: map[string]topology.Report{}}
	ready := topology.Report{Reachable: true, Room: slot.ShardsMax}
	for number := range slot.ShardsMax + 1 {
		ready.Replicas = append(ready.Replicas, topology.Replica{Group: number})
	}
	for i := range s.Topology.Nodes {
		s.Topology.Nodes[i].Level = topology.Level
		s.Reports[s.Topology.Nodes[i].ID] = ready
	}
	return s
}

// govern does what the leaders do until nothing is left, and returns how many slots have moved.
func govern(t *testing.T, s *topology.Status) (moved int) {
	t.Helper()
	c := s.Topology
	for steps := 0; ; steps++ {
		settle(t, c, up)
		s.Leaders = append(s.Leaders, make([]string, len(c.Groups)-len(s.Leaders))...)
		for number, g := range c.Groups {
			if !slices.Contains(g.Replicas, s.Leaders[number]) {
				s.Leaders[number] = g.Replicas[0]
			}
		}
		transfers := s.Transfers()
		if s.ReshardDue() {
			must(t, c.ContinueReshard())
		} else if len(transfers) == 0 {
			return moved
		}
		for _, transfer := range transfers {
			s.Leaders[transfer.Group] = transfer.To
		}
		if c.Move != nil {
			moved += c.Move.Slots.Len()
			c.HandOver()
			c.Move = nil
		}
		if _, err := topology.Decode(c.Encode()); err != nil || steps > 1000 {
			t.Fatalf("after %d steps: %v", steps, err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestReshardMovesNoMoreThanItMust(t *testing.T) {
	f := func(site, from, to, wantMoved int) {
		t.Helper()
		s := upgraded(from, 3, 3)
		c, spread := s.Topology, 1
		if site != 0 {
			for i := range c.Nodes {
				c.Nodes[i].Site = site
			}
			c, spread = topology.Found("id", c.Rules, c.Nodes), slot.PartitionSlots
			s.Topology = c
		}
		must(t, c.Reshard(to, s.Reports))
		if moved := govern(t, s); moved != wantMoved || c.Resharding != 0 || c.ShardsInUse() != to || c.Meta() != max(from, to) {
			t.Errorf("%d slots moved, %d of %d shards are in use", moved, c.ShardsInUse(), c.Meta())
		}
		for shard := range to {
			if off := c.SlotCount(shard) - slot.Count/to; max(off, -off) > spread {
				t.Errorf("shard %d has %d slots", shard, c.SlotCount(shard))
			}
		}
	}
	f(0, 3, 3, 0)
	f(0, 64, 8, slot.Count*7/8)
	f(0, 4, 8, slot.Count/2)
	f(0, 1, 64, slot.Count*63/64)
	f(0, 5, 1, slot.Count-3276)
	f(7, 2, 3, 5472)
}

func TestReshardRefusals(t *testing.T) {
	f := func(shards int, want string, spoil func(*topology.Status)) {
		t.Helper()
		s := upgraded(4, 3, 3)
		spoil(s)
		if err := s.Topology.Reshard(shards, s.Reports); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	f(0, "1 to 64 shards", func(*topology.Status) {})
	f(65, "1 to 64 shards", func(*topology.Status) {})
	f(2, "cluster_allow_cross_slot", func(s *topology.Status) { s.Topology.Rules.CrossSlot = true })
	f(2, "follows a primary", func(s *topology.Status) { must(t, s.Topology.BeginIntake("n0/1", nil, up)) })
	f(5, "node n2 is down", func(s *topology.Status) { delete(s.Reports, "n2/1") })
	f(5, "node n2 has room for 4 shards", func(s *topology.Status) { s.Reports["n2/1"] = topology.Report{Reachable: true, Room: 4} })
	f(5, "all nodes are drained", func(s *topology.Status) {
		for i := range s.Topology.Nodes {
			s.Topology.Nodes[i].Draining = true
		}
	})
}

func TestLogNumbersNeverChange(t *testing.T) {
	s := upgraded(2, 3, 3)
	c := s.Topology
	for _, shards := range []int{2, 3, 5, slot.ShardsMax} {
		must(t, c.Reshard(shards, s.Reports))
		used := map[int]bool{}
		for group := range c.Groups {
			want := group
			if group == c.Meta() {
				want = 2
			} else if group == 2 {
				want = slot.ShardsMax
			}
			if back, found := c.GroupOfLog(want); c.LogOf(group) != want || !found || back != group {
				t.Errorf("%d shards: group %d has log %d, and log %d is of group %d", shards, group, c.LogOf(group), want, back)
			}
			used[want] = true
		}
		for log := -1; log < slot.ShardsMax+3; log++ {
			if _, found := c.GroupOfLog(log); found != used[log] {
				t.Errorf("%d shards: log %d found: %v", shards, log, found)
			}
		}
	}
}

// slotsBy adds up the slots of the groups that each node has, from the least to the most.
func slotsBy(c *topology.Topology, has func(id string, group int) bool) (all []int) {
	for _, n := range c.Nodes {
		sum := 0
		for group := range c.Meta() {
			if has(n.ID, group) {
				sum += c.SlotCount(group)
			}
		}
		all = append(all, sum)
	}
	slices.Sort(all)
	return all
}

func TestLeadsAreBalancedBySlots(t *testing.T) {
	s := upgraded(64, 3, 3)
	c := s.Topology
	govern(t, s)
	for group := range c.Meta() { // the first node leads all groups that are going to keep slots, and no more than its number
		s.Leaders[group] = c.Nodes[group*3/c.Meta()].ID
	}
	must(t, c.Reshard(8, s.Reports))
	govern(t, s)
	if led := slotsBy(c, func(id string, group int) bool { return s.Leaders[group] == id }); !slices.Equal(led, []int{4096, 6144, 6144}) {
		t.Errorf("the nodes lead %v slots", led)
	}
	for _, n := range c.Nodes {
		if led := len(s.Led(n.ID)); led < 20 || led > 22 {
			t.Errorf("%s leads %d groups, empty ones included", n.ID, led)
		}
	}
}

func TestNodeThatBuildsIndexesLeadsOnlyIfItMust(t *testing.T) {
	s := upgraded(6, 3, 3)
	govern(t, s)
	a, b, c := s.Topology.Nodes[0].ID, s.Topology.Nodes[1].ID, s.Topology.Nodes[2].ID
	leadsAfter := func(change func(r *topology.Report), nodes ...string) int {
		for _, id := range nodes {
			r := s.Reports[id]
			change(&r)
			s.Reports[id] = r
		}
		for range s.Leaders {
			for _, transfer := range s.Transfers() {
				s.Leaders[transfer.Group] = transfer.To
			}
		}
		return len(s.Led(a))
	}
	leadsAfter(func(r *topology.Report) { r.Stopping = true }, a)
	if n := leadsAfter(func(r *topology.Report) { r.Stopping, r.Indexing = false, true }, a); n != 0 {
		t.Errorf("it leads %d groups for balance", n)
	}
	if n := leadsAfter(func(r *topology.Report) { r.Stopping = true }, b, c); n < 6 {
		t.Errorf("it leads %d groups while the others stop", n)
	}
}

func TestReplicasAreBalancedBySlots(t *testing.T) {
	s := upgraded(16, 1, 4)
	c := s.Topology
	for group := range c.Meta() {
		c.Groups[group].Replicas = []string{c.Nodes[group/4].ID}
	}
	must(t, c.Reshard(4, s.Reports))
	govern(t, s)
	if hosted := slotsBy(c, c.Hosts); !slices.Equal(hosted, []int{4096, 4096, 4096, 4096}) || c.HostedMax() != 4096 {
		t.Errorf("the nodes have %v slots", hosted)
	}
}

func TestSmallMoveShiftsNothingElse(t *testing.T) {
	s := upgraded(8, 3, 5)
	govern(t, s)
	c := s.Topology
	for to := 1; to < 8; to++ {
		must(t, c.BeginMove(slot.Range{First: 50 * to, Last: 50*to + 5*to}, to))
		moving := c.Move.Slots.Len()
		before := fmt.Sprint(c.MemoryWeight(0), c.MemoryWeight(to))
		if c.HandOver(); fmt.Sprint(c.MemoryWeight(0), c.MemoryWeight(to)) != before || c.MemoryWeight(0) != c.SlotCount(0)+moving {
			t.Errorf("the keys that move do not count for both groups: %s", before)
		}
		if c.Move = nil; len(s.Transfers()) > 0 || c.Next().Place(topology.Conditions{Health: up}) {
			t.Fatalf("after a move to shard %d: %v", to, s.Transfers())
		}
	}
}

func TestEmptyGroupNeedsNoLeader(t *testing.T) {
	s := upgraded(4, 3, 3)
	must(t, s.Topology.Reshard(2, s.Reports))
	govern(t, s)
	if s.Leaders[3] = ""; !s.Serves() {
		t.Error("the cluster is down for a group without slots")
	}
	if s.Leaders[0], s.Leaders[1] = "", ""; s.ServesSome() {
		t.Error("a group without slots serves some")
	}
}

func TestNewReplicasAreFilledTwoAtATime(t *testing.T) {
	c := upgraded(8, 1, 3).Topology
	must(t, c.SetReplicationFactor(3))
	for round := 1; round <= 8; round++ {
		c.Epoch++
		filling := func(id string, group int) bool { return c.Groups[group].Added[id] == c.Epoch }
		c.Place(topology.Conditions{Health: up, Filling: filling})
		again, sum := c.Place(topology.Conditions{Health: up, Filling: filling}), 0
		for _, load := range loads(c) {
			sum += load
		}
		if again || sum != 8+2*round {
			t.Fatalf("round %d: the nodes have %v", round, loads(c))
		}
	}
	must(t, c.SetReplicationFactor(1))
	if settle(t, c, up); slices.Max(loads(c)) != 3 || slices.Min(loads(c)) != 2 || len(c.Groups[c.Meta()].Replicas) != 3 {
		t.Errorf("back at one copy, the nodes have %v", loads(c))
	}
}
