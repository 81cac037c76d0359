package topology_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// lettered is a cluster of nodes a, b, c and so on, with two shards.
func lettered(nodes, replicas int) *topology.Topology {
	var all []topology.Node
	for i := range nodes {
		all = append(all, topology.Node{ID: fmt.Sprintf("%c/1", 'a'+i), Card: topology.Card{Host: fmt.Sprint("192.0.2.", i), Level: topology.Level}})
	}
	return topology.Found("id", topology.Rules{Shards: 2, Replicas: replicas, Databases: 1, ElectionMillis: 300}, all)
}

// surveyed describes the first nodes of a cluster, whose logs all end with entry 10 of term 2, and have no leader.
func surveyed(t *topology.Topology, nodes int) (surveys []topology.Survey) {
	for _, n := range t.Nodes[:nodes] {
		s := topology.Survey{Node: n, Topology: t}
		for number, g := range t.Groups {
			if g.Hosts(n.ID) {
				s.Logs = append(s.Logs, topology.LogState{Log: t.LogOf(number), Member: n.ID, Term: 2, Index: 10, Voters: g.Replicas, Running: true})
			}
		}
		surveys = append(surveys, s)
	}
	return surveys
}

func TestPlanRecovery(t *testing.T) {
	f := func(top *topology.Topology, survivors int, lost string, change func(s []topology.Survey), want string) {
		t.Helper()
		surveys := surveyed(top, survivors)
		if change != nil {
			change(surveys)
		}
		var got string
		plan, err := top.PlanRecovery(topology.RecoveryRequest{Lost: strings.Split(lost, ","), Force: true}, surveys)
		if got = fmt.Sprint(err); err == nil {
			got = ""
			for _, g := range plan.Groups {
				got += fmt.Sprintf("%s:%s ", top.GroupName(g.Group), topology.Name(g.Node))
			}
			got += strings.Join(plan.Warnings, " ")
		}
		if !strings.Contains(got, want) {
			t.Errorf("without %s: %q, want %q", lost, got, want)
		}
	}
	each := func(change func(*topology.LogState), nodes ...int) func([]topology.Survey) {
		return func(s []topology.Survey) {
			for _, node := range nodes {
				for i := range s[node].Logs {
					change(&s[node].Logs[i])
				}
			}
		}
	}
	three, five := lettered(3, 3), lettered(5, 5)
	f(three, 1, "b,c", nil, "0:a 1:a meta:a Users, passwords")
	f(three, 1, "b", nil, `node "c" does not answer`)
	f(three, 2, "b,c", nil, `node "b" answers`)
	f(three, 1, "b,x", nil, `there is no node "x"`)
	f(three, 1, "b,c", func(s []topology.Survey) { s[0].Node.Level = topology.LevelFloor - 1 }, "upgrade it first")
	f(three, 2, "c", nil, "is electing a leader")
	f(three, 2, "c", each(func(l *topology.LogState) { l.Leads = true }, 0), "nothing needs to be recovered")
	f(three, 1, "b,c", each(func(l *topology.LogState) { l.Leads = true }, 0), "0:a 1:a meta:a") // it has not stepped down yet
	f(three, 2, "c", each(func(l *topology.LogState) { l.Barred = true }, 0, 1), "0:a 1:a meta:a")
	f(three, 1, "b,c", func(s []topology.Survey) { s[0].Logs = s[0].Logs[1:] }, "no replica survives of these groups: 0.")

	f(five, 2, "c,d,e", each(func(l *topology.LogState) { l.Index++ }, 1), "0:b 1:b meta:a")
	f(five, 2, "c,d,e", each(func(l *topology.LogState) { l.Term, l.Index = 3, 5 }, 1), "0:b 1:b meta:a")
	f(three, 1, "b,c", each(func(l *topology.LogState) { l.Voters = []string{"b/1"} }, 0), "group 0 on a was being added or removed")
	fail := func(l *topology.LogState) { l.Index, l.Failed, l.Running = 11, true, false }
	f(five, 2, "c,d,e", each(fail, 1), "0:a 1:a meta:a The replica of group 0 on b has stopped")
	f(five, 2, "c,d,e", each(fail, 0, 1), "cannot be applied")

	three.Heir = "b/1"
	f(three, 1, "b,c", nil, "bootstrap a new cluster")
}

func TestStepsOfARecovery(t *testing.T) {
	base := lettered(3, 3)
	base.Level = topology.LevelFirst
	base.Nodes[0].Leaving, base.Nodes[0].Draining, base.Nodes[0].Level, base.Nodes[1].Level = true, true, topology.LevelFirst, topology.LevelFirst
	base.Groups[0].Pinned, base.Move = "b/1", &topology.Move{Slots: slot.Range{Last: 99}, To: 1, Attempt: 1}
	surveys, before := surveyed(base, 1), string(base.Encode())
	surveys[0].Node.Level = topology.Level // upgraded after the loss
	plan, err := base.PlanRecovery(topology.RecoveryRequest{Lost: []string{"b", "c"}}, surveys)
	if err != nil {
		t.Fatal(err)
	}
	pending := base.Next()
	if err := pending.Recover(plan, "first", 1); err != nil {
		t.Fatal(err)
	}
	if _, err := topology.Decode(pending.Encode()); err != nil || string(base.Encode()) != before || pending.Level != topology.LevelFloor ||
		pending.Epoch < 1<<24 || pending.MetaEpoch() != pending.Epoch || len(pending.Nodes) != 1 || pending.Nodes[0].Leaving || pending.Groups[0].Pinned != "" {
		t.Fatalf("%v: %s", err, pending.Encode())
	}
	pending.Add(topology.Node{ID: "d/1"})
	up := func(string) topology.Health { return topology.Up }
	if !pending.Holds(0) || pending.Next().Place(topology.Conditions{Health: up}) || !errors.Is(pending.Next().BeginIntake("a/1", nil, up), topology.ErrRecovering) {
		t.Error("a pending recovery does not hold the cluster still")
	}

	// The source has deleted slot 1 already, and the target's log ends in the middle of the copy.
	finished := pending.Next()
	finished.FinishRecovery([]topology.Holdings{
		{FenceEpoch: 1, Sealed: &base.Move.Slots, Keys: map[int]int{2: 9, 500: 1}},
		{FenceEpoch: 1, Sealed: &base.Move.Slots, Keys: map[int]int{1: 3, 2: 3}},
	})
	r := finished.LastRecovery()
	if got := fmt.Sprint(r.Reassigned, r.Incomplete, r.Strays, finished.SlotsOf(1)); got != "[1] [0-99] [1] [1 8192-16383]" {
		t.Error(got)
	}
	if finished.Holds(0) || finished.Move != nil || finished.Groups[0].Tidy != finished.Epoch || !pending.RecoveryPending() ||
		!errors.Is(finished.Next().BeginMove(slot.Range{}, 1), topology.ErrRecovering) || !finished.Next().Place(topology.Conditions{Health: up}) {
		t.Errorf("%s", finished.Encode())
	}
	if plan, err := finished.PlanRecovery(topology.RecoveryRequest{Lost: []string{"b", "c"}}, surveys); err != nil || !plan.Repeated {
		t.Errorf("the same request again: %+v, %v", plan, err)
	}

	farewell := finished.Farewell(finished.Nodes[0], base.Rules, 1<<30)
	if _, err := topology.Decode(farewell.Encode()); err != nil || farewell.Level != topology.LevelFirst || farewell.Epoch <= 1<<30 || !farewell.RecoveryPending() {
		t.Errorf("%v: %s", err, farewell.Encode())
	}
	if finished.Farewell(finished.Nodes[0], topology.Rules{}, 1) != nil {
		t.Error("a farewell is made of rules without shards")
	}
}

// The first slots have gone to the added shard with the spare log number. The survivor has no log of the other added shard.
func TestRecoveryInTheMiddleOfAReshard(t *testing.T) {
	base, reports := lettered(3, 3), map[string]topology.Report{}
	for _, n := range base.Nodes {
		reports[n.ID] = topology.Report{Reachable: true, Room: 4}
	}
	if err := errors.Join(base.Reshard(4, reports), base.ContinueReshard()); err != nil {
		t.Fatal(err)
	}
	move := *base.Move
	base.HandOver()
	surveys := surveyed(base, 1)
	surveys[0].Logs = slices.DeleteFunc(surveys[0].Logs, func(l topology.LogState) bool { return l.Log == base.LogOf(3) })
	plan, err := base.PlanRecovery(topology.RecoveryRequest{Lost: []string{"b", "c"}, Force: true}, surveys)
	if err != nil { // an idle group loses no keys, and needs no Empty
		t.Fatal(err)
	}
	if added, idle := plan.Groups[move.To], plan.Groups[3]; added.Empty || !idle.Empty || !strings.Contains(fmt.Sprint(plan.Warnings), "reshard to 4 shards goes on") {
		t.Errorf("%+v", plan)
	}
	pending := base.Next()
	if err := pending.Recover(plan, "first", 1); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{pending.Next().Reshard(1, reports), pending.Next().SetReplicationFactor(1)} {
		if !errors.Is(err, topology.ErrRecovering) {
			t.Errorf("a change of the shape during the recovery: %v", err)
		}
	}

	// SCAN has to start over exactly if the recovery gives slots to another group.
	f := func(holder int, handovers uint64) {
		t.Helper()
		finished, holdings := pending.Next(), make([]topology.Holdings, 4)
		holdings[holder].Keys = map[int]int{move.Slots.First: 1}
		finished.FinishRecovery(holdings)
		if _, err := topology.Decode(finished.Encode()); err != nil || int(finished.Table()[move.Slots.First]) != holder ||
			finished.Handovers != base.Handovers+handovers || finished.ContinueReshard() != nil || finished.Move == nil {
			t.Errorf("with the keys in group %d: %v: %s", holder, err, finished.Encode())
		}
	}
	f(move.To, 0)
	f(move.From, 1)
}

func TestKeysAreCountedOnlyIfSlotsMayHaveMoved(t *testing.T) {
	top, unmoved := lettered(3, 3), make([]topology.Holdings, 2)
	moved := top.Next()
	moved.Move = &topology.Move{Slots: slot.Range{Last: 99}, To: 1}
	moved.HandOver()
	moved.Move = nil
	got := []bool{top.NeedsKeyCounts(unmoved), moved.NeedsKeyCounts(unmoved), top.NeedsKeyCounts([]topology.Holdings{{}, {FenceEpoch: 3}})}
	if !slices.Equal(got, []bool{false, true, true}) {
		t.Error(got)
	}
}
