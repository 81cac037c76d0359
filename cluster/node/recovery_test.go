package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/cluster/node"
	"hyperkv/internal/frail"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// restart starts a machine at its address of startAll.
func restart(machines ...*machine) {
	for _, m := range machines {
		m.start("192.0.2."+m.name[1:], "headless")
	}
}

func stop(machines ...*machine) {
	for _, m := range machines {
		m.stop()
	}
}

// beginRecovery returns when the machine has adopted the pending recovery. Like "hyperkv cluster recover", it waits while
// the cluster is unsettled, as it is when another operator's recovery begins in the middle of the survey.
func (m *machine) beginRecovery(lost ...*machine) (plan *topology.RecoveryPlan) {
	t, q := m.w.t, topology.RecoveryRequest{Force: true}
	t.Helper()
	for _, other := range lost {
		q.Lost = append(q.Lost, other.name)
	}
	var err error
	testkit.Poll(testkit.Patience, func() bool {
		plan, err = m.Recover(t.Context(), q)
		return !errors.Is(err, topology.ErrUnsettled)
	})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the recovery to begin", func() bool { return m.Topology().RecoveryPending() })
	return plan
}

// finishRecovery does what the Host of a real node does.
func (m *machine) finishRecovery() {
	t := m.w.t
	t.Helper()
	testkit.Eventually(t, "leaders", func() bool { return !slices.Contains(m.Status().Leaders, "") })
	if err := m.Change(t.Context(), func(top *topology.Topology) error {
		top.FinishRecovery(make([]topology.Holdings, top.Meta()))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func (m *machine) share(key string) {
	t := m.w.t
	t.Helper()
	if err := m.Change(t.Context(), func(top *topology.Topology) error { top.Shared = map[string][]byte{key: {}}; return nil }); err != nil {
		t.Fatal(err)
	}
}

func (m *machine) shares(key string) bool { return m.Topology().Shared[key] != nil }

func TestOldMajorityReturnsAndStops(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		survivor, lost := machines[0], machines[1:]
		stop(lost...)
		survivor.beginRecovery(lost...)
		survivor.finishRecovery()
		survivor.share("recovered")
		recovered := survivor.Topology()
		stop(survivor)

		// The old majority has taken in a node that the survivor has never heard of.
		stranger := &machine{w: survivor.w, name: "n3", disk: frail.New()}
		restart(lost[0], lost[1], stranger)
		testkit.Eventually(t, "the stranger to join", func() bool { return stranger.Topology() != nil })
		lost[0].share("diverged")
		restart(survivor)
		for _, m := range []*machine{lost[0], lost[1], stranger} {
			testkit.Eventually(t, m.name+" to stop", m.removed.Load)
			if kept := m.kept.Load(); kept.Node(m.ID()) != nil {
				t.Errorf("%s would start again with %s", m.name, kept.Encode())
			}
		}
		settle(t, machines[:1])
		if !survivor.shares("recovered") || survivor.Topology().Epoch != recovered.Epoch {
			t.Errorf("%s", survivor.Topology().Encode())
		}
	})
}

func TestOldHigherEpochIsIgnored(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		survivor, lost := machines[0], machines[1:]
		stop(lost...)
		survivor.beginRecovery(lost...)
		survivor.finishRecovery()
		epoch, higher := survivor.Topology().Epoch, lost[0].Topology().Next()
		higher.Epoch = 2 * epoch
		lost[0].kept.Store(higher)
		restart(lost[0])
		if _, err := lost[0].Call(t.Context(), survivor.ID(), "sum", nil); err == nil {
			t.Error("a message of a lost node is handled")
		}
		if _, err := lost[0].Call(t.Context(), survivor.ID(), "topology", higher.Encode()); err != nil {
			t.Error(err)
		}
		testkit.Eventually(t, "the lost node to stop", lost[0].removed.Load)
		if time.Sleep(time.Second); survivor.Topology().Epoch != epoch {
			t.Errorf("%s", survivor.Topology().Encode())
		}
	})
}

// The new node hears both sides before they have met, since they only know each other's former addresses.
func TestOldMajorityDoesNotAdoptANewNode(t *testing.T) {
	for range 5 {
		simulate(t, 4, func(t *testing.T, machines []*machine) {
			startAll(t, machines[:3], "192.0.2.", "headless")
			survivor, lost, newcomer := machines[0], machines[1:3], machines[3]
			stop(lost...)
			survivor.beginRecovery(lost...)
			survivor.finishRecovery()
			stop(survivor)
			survivor.start("198.51.100.0")
			lost[0].start("198.51.100.1", "198.51.100.2")
			lost[1].start("198.51.100.2", "198.51.100.1")
			time.Sleep(5 * time.Second)
			lost[0].share("diverged")
			restart(newcomer)
			settle(t, []*machine{survivor, newcomer})
		})
	}
}

func TestBothSidesRecovered(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		stop(machines...)
		for i, m := range machines[:2] {
			restart(m)
			m.beginRecovery(machines[1-i], machines[2])
			m.finishRecovery()
			m.share(m.name)
			stop(m)
		}
		restart(machines[:2]...)
		time.Sleep(time.Minute)
		for _, m := range machines[:2] {
			if m.removed.Load() || !m.shares(m.name) || !m.Status().Settled() || len(m.Status().Rivals) != 1 {
				t.Errorf("%s: %s", m.name, m.Topology().Encode())
			}
		}
	})
}

// The topology file of the survivor is older than its log of the meta group.
func TestRecoveryBuildsOnTheNewestTopology(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		survivor := machines[0]
		old := survivor.Topology()
		survivor.share("newest")
		time.Sleep(time.Second)
		stop(machines...)
		survivor.kept.Store(old)
		restart(survivor)
		if survivor.beginRecovery(machines[1:]...); !survivor.shares("newest") {
			t.Errorf("%s", survivor.Topology().Encode())
		}
	})
}

// With two copies on three nodes, the meta group outlives a node that takes the majority of a group with it.
func TestLostNodeOfAnOlderVersionBlocksNoRecovery(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		for _, m := range machines {
			m.replicas = 2
		}
		startAll(t, machines, "192.0.2.", "headless")
		storeAtLevel(machines, topology.LevelFirst)
		restart(machines[1:]...)
		time.Sleep(3 * time.Second)
		if plan := machines[1].beginRecovery(machines[0]); plan.MetaLost || len(plan.Groups) == 0 {
			t.Errorf("%+v", plan)
		}
		machines[1].finishRecovery()
		settle(t, machines[1:])
	})
}

// startFive starts nodes that all have a replica of each group, and stops the last three.
func startFive(t *testing.T, machines []*machine) {
	for _, m := range machines {
		m.replicas = 5
	}
	startAll(t, machines, "192.0.2.", "headless")
	time.Sleep(time.Second)
	stop(machines[2:]...)
}

func TestTwoOperatorsBeginOneRecovery(t *testing.T) {
	simulate(t, 5, func(t *testing.T, machines []*machine) {
		startFive(t, machines)
		var both sync.WaitGroup
		for _, m := range machines[:2] {
			both.Go(func() { m.beginRecovery(machines[2:]...) })
		}
		both.Wait()
		machines[1].finishRecovery()
		settle(t, machines[:2])
		if a, b := machines[0].Topology().Lineage(), machines[1].Topology().Lineage(); len(a) != 1 || !slices.Equal(a, b) {
			t.Errorf("%v and %v", a, b)
		}
	})
}

func TestChosenSurvivorIsLostToo(t *testing.T) {
	simulate(t, 5, func(t *testing.T, machines []*machine) {
		startFive(t, machines)
		first := machines[1].beginRecovery(machines[2:]...)
		time.Sleep(time.Second)
		stop(machines[:2]...)
		restart(machines[1])
		second := machines[1].beginRecovery(machines[0])
		for i, g := range second.Groups[:2] {
			if first.Groups[i].Node != "n0/1" || g.Empty || g.Node != "n1/1" || g.Index != first.Groups[i].Index {
				t.Errorf("first %+v, then %+v", first.Groups[i], g)
			}
		}
		machines[1].finishRecovery()
		settle(t, machines[1:2])
	})
}

// The survivors are stopped and started at each moment, one of them before it has heard of the recovery.
func TestRecoveryKilledAtEachStep(t *testing.T) {
	for _, after := range []time.Duration{0, 10, 200, 400, 600, 1000} {
		t.Run(fmt.Sprint(int(after), "ms"), func(t *testing.T) {
			simulate(t, 5, func(t *testing.T, machines []*machine) {
				startFive(t, machines)
				before := machines[1].Topology()
				machines[0].beginRecovery(machines[2:]...)
				time.Sleep(after * time.Millisecond)
				stop(machines[:2]...)
				machines[1].kept.Store(before)
				restart(machines[1], machines[0])
				testkit.Eventually(t, "the recovery to spread", func() bool { return machines[1].Topology().RecoveryPending() })
				machines[1].finishRecovery()
				settle(t, machines[:2])
				stop(machines[:2]...)
				restart(machines[:2]...)
				machines[0].share("afterwards")
			})
		})
	}
}

func TestNodeBehindABrokenLinkIsNotLost(t *testing.T) {
	for sign, blocked := range map[string][][2]int{
		"it calls node n0":   {{0, 2}, {1, 2}, {2, 1}},
		"node n1 reaches it": {{0, 2}, {2, 0}, {2, 1}},
	} {
		simulate(t, 5, func(t *testing.T, machines []*machine) {
			startFive(t, machines)
			for _, link := range blocked {
				machines[0].w.blocked.Store(direction{fmt.Sprint("192.0.2.", link[0]), fmt.Sprint("192.0.2.", link[1])}, true)
			}
			restart(machines[2])
			time.Sleep(5 * time.Second)
			_, err := machines[0].Recover(t.Context(), topology.RecoveryRequest{Force: true, Lost: []string{"n2", "n3", "n4"}})
			if !strings.Contains(fmt.Sprint(err), sign) || machines[0].Topology().Recovering() {
				t.Errorf("%s: %v", sign, err)
			}
		})
	}
}

// The survivor that does not say may be the only one that hears a node.
func TestRecoveryWaitsForEachSurvivorsWord(t *testing.T) {
	stalls := func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		node.Pause(ctx, time.Minute, nil)
		return nil, errors.New("too late")
	}
	simulate(t, 5, func(t *testing.T, machines []*machine) {
		machines[1].handlers = map[string]node.Handler{"liveness": stalls}
		startFive(t, machines)
		time.Sleep(5 * time.Second)
		if _, err := machines[0].Recover(t.Context(), topology.RecoveryRequest{Lost: []string{"n2", "n3", "n4"}}); !errors.Is(err, topology.ErrUnsettled) {
			t.Error(err)
		}
	})
}
