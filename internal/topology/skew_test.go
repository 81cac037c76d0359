package topology_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// withFullShard has 40 % of max_memory in shard 0 and nothing else. By its slots, the leader of that shard is overfull.
func withFullShard(t *testing.T, replicas int) *filled {
	f := fill(t, 8, replicas, "------", 160)
	f.byBytes, f.shardBytes = true, []int64{0: maxMemory * 4 / 10, 7: 0}
	for _, g := range f.Topology.Groups {
		f.Leaders = append(f.Leaders, g.Replicas[0])
	}
	f.report()
	return f
}

func TestRoomyClusterWithAFullShardIsRepaired(t *testing.T) {
	for _, byBytes := range []bool{true, false} {
		f := withFullShard(t, 3)
		f.byBytes, f.health[f.Leaders[0]] = byBytes, topology.Lost
		if f.govern(); (f.Waits() == nil) != byBytes {
			t.Errorf("leaders go by bytes: %v; %v", byBytes, f.Waits())
		}
	}
}

func TestSurplusIsOfTheNodesThatShareAShard(t *testing.T) {
	f, found := withFullShard(t, 3), 0
	full := &f.Topology.Groups[0]
	for _, n := range f.Topology.Nodes {
		for led, g := range f.Topology.Groups[:8] {
			if !g.Hosts(n.ID) {
				continue
			}
			f.Self, f.Leaders = n, make([]string, 9)
			f.Leaders[led] = n.ID
			var want int64
			if !full.Hosts(n.ID) && slices.ContainsFunc(g.Replicas, full.Hosts) {
				want, found = f.shardBytes[0], found+1
			}
			if got := f.Surplus(); got != want {
				t.Errorf("node %s, which leads shard %d: %d bytes, want %d", n.ID, led, got, want)
			}
		}
	}
	if found == 0 {
		t.Error("no node has a surplus to heed")
	}
}

func TestMoveGoesByTheBytesOfItsReceiver(t *testing.T) {
	for percent, want := range map[int64]string{40: "<nil>", 70: "would hold 110 MiB"} {
		f := withFullShard(t, 1)
		to := slices.IndexFunc(f.Leaders, func(id string) bool { return id != f.Leaders[0] })
		f.shardBytes[to] = maxMemory * percent / 100
		next := f.Topology.Next()
		must(t, next.BeginMove(slot.Range{}, to))
		if got := fmt.Sprint(f.VetSkew(next, f.shardBytes[0])); !strings.Contains(got, want) {
			t.Errorf("to a node that is %d%% full: %s", percent, got)
		}
	}
}

// As a leader, the node would evict for the data of larger nodes.
func TestSmallNodeGetsNoReplicaBesideFullerNodes(t *testing.T) {
	f := withFullShard(t, 3)
	f.join("new/1", "")
	f.ownMemory["new/1"] = maxMemory / 4
	if f.govern(); f.Topology.Load("new/1") > 0 {
		t.Errorf("loads %v", loads(f.Topology))
	}
}

// Each of eight nodes has 45 % of max_memory in even slots. The last slot, which has to move, may have more.
func TestReshardGoesByTheBytesOfItsSlots(t *testing.T) {
	for hotPercent, want := range map[int64]string{0: "<nil>", 52: "would hold"} {
		f := fill(t, 8, 1, "--------", 10)
		f.byBytes, f.shardBytes = true, make([]int64, 8)
		for number := range f.shardBytes {
			f.shardBytes[number] = maxMemory * 45 / 100
		}
		f.shardBytes[7] += maxMemory * hotPercent / 100
		f.report()
		next := f.Topology.Next()
		must(t, next.Reshard(7, f.Reports))
		moves, slots := f.ReshardMoves(next), 0
		bytes := make([]int64, len(moves))
		for i, m := range moves {
			slots += m.Slots.Len()
			if bytes[i] = maxMemory * 45 / 100 * int64(m.Slots.Len()) / (slot.Count / 8); m.Slots.Has(slot.Count - 1) {
				bytes[i] += maxMemory * hotPercent / 100
			}
		}
		if got := fmt.Sprint(f.VetReshardSkew(next, moves, bytes)); slots != next.SlotsToReshard() || !strings.Contains(got, want) {
			t.Errorf("%d%% in one slot, and %d of %d slots measured: %s", hotPercent, slots, next.SlotsToReshard(), got)
		}
	}
}
