package node_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func (m *machine) restart() {
	ip := m.Status().Self.Host
	m.stop()
	m.start(ip, "headless")
}

func (m *machine) reshard(shards int) error {
	return m.Change(m.w.t.Context(), func(t *topology.Topology) error { return t.Reshard(shards, m.Status().Reports) })
}

func TestNodeWithoutRoomBlocksGrowth(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		for _, m := range machines {
			if err := machines[0].reshard(4); err == nil || !strings.Contains(err.Error(), "node "+m.name+" has room for 2 shards") {
				t.Fatal(err)
			}
			m.room = 4
			m.restart()
			time.Sleep(5 * time.Second)
			settle(t, machines)
		}
		if top := machines[0].Topology(); top.Meta() != 2 {
			t.Errorf("the refusals have changed the topology: %+v", top)
		}
		if err := machines[0].reshard(4); err != nil {
			t.Error(err)
		}
	})
}

func TestMetaKeepsItsLogWhenGroupsAreAdded(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		for _, m := range machines {
			m.room = 5
			m.restart()
		}
		time.Sleep(5 * time.Second)
		settle(t, machines)
		first := machines[0]
		meta := first.Replica(2)
		for _, shards := range []int{3, 5} {
			if err := first.reshard(shards); err != nil {
				t.Fatal(err)
			}
		}
		if first.Replica(5) != meta || first.Replica(2) == meta {
			t.Error("the meta group has another replica")
		}

		// Nobody moves slots here, so the reshard stays at its first step.
		allLed := func() bool {
			s := first.Status()
			for number, g := range s.Topology.Groups {
				for _, id := range g.Replicas {
					if !s.Ready(id, number) || s.Leaders[number] == "" || s.Replica(s.Leaders[number], number).LeadingMillis == 0 {
						return false
					}
				}
			}
			return len(s.Transfers()) == 0
		}
		testkit.Eventually(t, "leaders of all groups", allLed)
		committed := meta.Status().Committed
		for _, m := range machines {
			m.restart()
		}
		testkit.Eventually(t, "leaders after a restart", allLed)
		if now := first.Replica(5).Status().Committed; now <= committed {
			t.Errorf("the log of the meta group has gone from entry %d to %d", committed, now)
		}
		for _, m := range machines {
			if err := m.Change(t.Context(), func(c *topology.Topology) error { return c.Pin(c.Node(m.ID()), []int{2, c.Meta()}) }); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "the transfers", func() bool { s := first.Status(); return s.Leaders[2] == m.ID() && s.Leaders[5] == m.ID() })
		}
	})
}

func TestTimeoutBelowFoundingIsRefused(t *testing.T) {
	f := func(millis int64, isDefault bool, want time.Duration, refusal string) {
		t.Helper()
		self := topology.Node{ID: "a/1"}
		n := node.New(node.Options{
			Self: self, Rules: topology.Rules{Replicas: 1, Databases: 1, ElectionMillis: millis}, DefaultTimeout: isDefault, Logger: slog.New(slog.DiscardHandler),
			Known: topology.Found("id", topology.Rules{Shards: 2, Replicas: 3, Databases: 1, ElectionMillis: 1000}, []topology.Node{self}),
		})
		defer n.Close()
		if _, err := n.Probe(); (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) || err == nil && n.Timeout() != want {
			t.Errorf("%d ms: %v, %v", millis, n.Timeout(), err)
		}
	}
	f(999, false, 0, "cluster_election_timeout is 999 on this node and 1000")
	f(1000, false, time.Second, "")
	f(5000, false, 5*time.Second, "")
	f(300, true, time.Second, "")
}

// An election needs the vote of a node that waits for longer, so the other node must not give up on the group before that.
func TestCommandsWaitForTheSlowestVoter(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		quick, slow, leader := machines[0], machines[1], machines[2]
		slow.electionMillis = 10_000
		slow.restart()
		if err := leader.Change(t.Context(), func(c *topology.Topology) error { return c.Pin(c.Node(leader.ID()), nil) }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		settle(t, machines)
		leader.stop()
		began := time.Now()
		for ; ; time.Sleep(100 * time.Millisecond) {
			next, err := quick.Leader(0)
			if err != nil {
				t.Fatalf("after %v: %v", time.Since(began), err)
			}
			if next != nil && next.ID != leader.ID() {
				break
			}
		}
		if took := time.Since(began); took < 5*time.Second {
			t.Errorf("the slow node has voted after %v", took)
		}
	})
}
