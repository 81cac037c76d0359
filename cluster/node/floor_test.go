package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// storeAtLevel stops a cluster, and leaves it as an old release would have: at a level, with the level held, and with cards of that level.
func storeAtLevel(machines []*machine, level int) {
	time.Sleep(time.Second)
	stop(machines...)
	for _, m := range machines {
		stored := m.kept.Load().Next()
		stored.Epoch, stored.Level = m.kept.Load().Epoch, level
		for i := range stored.Nodes {
			stored.Nodes[i].Level = level
		}
		stored.HoldLevel(true)
		m.kept.Store(stored)
	}
}

func TestStoredClusterRisesToTheFloorOnceAllCardsAllowIt(t *testing.T) {
	for level := topology.LevelFirst; level < topology.LevelFloor; level++ {
		simulate(t, 3, func(t *testing.T, machines []*machine) {
			startAll(t, machines, "192.0.2.", "headless")
			storeAtLevel(machines, level)
			restart(machines[:2]...)
			time.Sleep(5 * time.Second)
			if top := machines[0].Topology(); top.Level != level || top.Nodes[1].Level != topology.Level {
				t.Fatalf("while a node has yet to be upgraded: %s", top.Encode())
			}
			restart(machines[2])
			settle(t, machines)
			testkit.Eventually(t, "the floor", func() bool { return machines[2].Topology().Level == topology.LevelFloor })
			if !machines[2].Topology().LevelHeld() {
				t.Error("the rise has ended the hold")
			}
		})
	}
}

func TestMemberBelowTheFloorIsRefused(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		storeAtLevel(machines, topology.LevelFloor-1)
		upgraded, old := machines[0], machines[2]
		old.level = topology.LevelFloor - 1
		restart(machines...)
		time.Sleep(5 * time.Second)

		const refusal = `node "n2" knows feature level 5, and the newer version needs level 6: upgrade to 0.6.0 first`
		if r := upgraded.Status().Reports[old.ID()]; r.Reachable || !r.Mismatched || !strings.Contains(r.Trouble, refusal) {
			t.Errorf("the report of the old node: %+v", r)
		}
		if _, err := upgraded.Probe(); !errors.Is(err, topology.ErrBelowFloor) {
			t.Errorf("a start beside the old node: %v", err)
		}
		if _, err := upgraded.Call(t.Context(), old.ID(), "sum", nil); !errors.Is(err, topology.ErrBelowFloor) {
			t.Errorf("a message to the old node: %v", err)
		}
		if _, err := node.Ask[struct{}](t.Context(), old.Node, upgraded.ID(), "hello", map[string]any{"node": old.Status().Self}); !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("a hello of the old node: %v", err)
		}
		for number := range old.Topology().Groups {
			if leader := group.NodeOf(old.Replica(number).Leader()); leader != "" {
				t.Errorf("the old node follows %s in group %d", leader, number)
			}
		}

		old.level = topology.LevelFloor
		old.restart()
		settle(t, machines)
		testkit.Eventually(t, "the floor", func() bool { return upgraded.Topology().Level == topology.LevelFloor })
	})
}

func TestNewNodeBelowTheFloorIsRefused(t *testing.T) {
	simulate(t, 4, func(t *testing.T, machines []*machine) {
		old := machines[3]
		old.level = topology.LevelFloor - 1
		old.start("192.0.2.3", "headless")
		restart(machines[:3]...)
		waits := func(m *machine) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if s := m.Status(); s.Topology != nil || !strings.Contains(s.Waiting, "upgrade to 0.6.0 first") {
				t.Fatalf("%s: %+v", m.name, s)
			}
		}
		waits(machines[0]) // to bootstrap a cluster
		old.stop()
		settle(t, machines[:3])
		restart(old)
		waits(old) // to join it
	})
}
