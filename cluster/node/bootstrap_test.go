package node_test

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/frail"
	"hyperkv/internal/topology"
)

func TestLoneNodeBootstrapsAndGainsCopies(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		first := machines[0]
		first.start("192.0.2.0")
		if got := first.Freshness(); got != topology.Bootstrapping {
			t.Errorf("freshness %d at the start", got)
		}
		for i, ip := range []string{"", "192.0.2.1", "192.0.2.2"} {
			if i > 0 {
				machines[i].start(ip, "192.0.2.0")
			}
			time.Sleep(10 * time.Second)
			settle(t, machines[:i+1])
			if s := first.Status(); s.ReadyCopies() != i+1 || s.Topology.Copies() != i+1 || machines[i].Freshness() != topology.Current {
				t.Fatalf("with %d nodes: %+v %+v", i+1, s, s.Topology)
			}
		}
		first.stop()
		time.Sleep(10 * time.Second)
		if s := machines[1].Status(); !s.Serves() {
			t.Errorf("without the first node: %+v", s)
		}
	})
}

// However the starts of a node without seeds and of two nodes that join it fall, there is one cluster.
func TestLoneNodeAndJoinersMakeOneCluster(t *testing.T) {
	for _, delay := range []time.Duration{0, 2800, 2900, 3000, 3100} {
		simulate(t, 3, func(t *testing.T, machines []*machine) {
			machines[0].start("192.0.2.0")
			machines[1].name = "a" // so that a joiner would be the one to bootstrap
			time.Sleep(delay * time.Millisecond)
			machines[1].start("192.0.2.1", "192.0.2.0")
			machines[2].start("192.0.2.2", "192.0.2.0")
			time.Sleep(10 * time.Second)
			settle(t, machines)
			if machines[0].Topology().ID != machines[1].Topology().ID || machines[0].Status().ReadyCopies() != 3 {
				t.Errorf("after %d ms: %+v", delay, machines[0].Status())
			}
		})
	}
}

// A cluster is to begin with one copy. Nodes with the later settings come while the first node still listens.
func TestLoneNodeWaitsForNoJoinerWithOtherRules(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		machines[0].replicas = 1
		machines[0].start("192.0.2.0")
		machines[1].start("192.0.2.1", "192.0.2.0")
		machines[2].start("192.0.2.2", "192.0.2.0")
		time.Sleep(time.Minute)
		if got := machines[2].Topology(); got == nil || len(got.Nodes) != 3 || got.Rules.Replicas != 1 {
			t.Errorf("%+v", machines[2].Status())
		}
	})
}

func TestNodeWithSeedsNeverBootstrapsAlone(t *testing.T) {
	for _, seed := range []string{"192.0.2.9", "192.0.2.0", "headless"} {
		simulate(t, 1, func(t *testing.T, machines []*machine) {
			machines[0].start("192.0.2.0", seed)
			time.Sleep(time.Minute)
			if machines[0].Topology() != nil || machines[0].Freshness() != topology.Absent {
				t.Errorf("%s: %+v", seed, machines[0].Status())
			}
		})
	}
}

// The first node of a cluster has no seeds. If it loses its disk, the others find it before it bootstraps a second cluster.
// The node may still have the replication_factor with which the cluster began.
func TestLoneNodeWithoutItsDiskJoinsItsOldCluster(t *testing.T) {
	for _, replicas := range []int{1, 3} {
		simulate(t, 3, func(t *testing.T, machines []*machine) {
			startAll(t, machines, "192.0.2.", "headless")
			machines[0].stop()
			fresh := &machine{w: machines[0].w, name: "n3", disk: frail.New(), replicas: replicas}
			fresh.start("192.0.2.0")
			time.Sleep(time.Minute)
			if got := fresh.Topology(); got == nil || got.ID != machines[1].Topology().ID {
				t.Errorf("replication_factor %d: %+v", replicas, fresh.Status())
			}
		})
	}
}

func TestNodeDoesNotChooseBetweenTwoClusters(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		machines[0].start("192.0.2.0")
		machines[1].start("192.0.2.1")
		time.Sleep(10 * time.Second)
		machines[2].start("192.0.2.2", "192.0.2.0", "192.0.2.1")
		time.Sleep(10 * time.Second)
		if s := machines[2].Status(); s.Topology != nil || !strings.Contains(s.Waiting, "two clusters") {
			t.Errorf("%+v", s)
		}
	})
}
