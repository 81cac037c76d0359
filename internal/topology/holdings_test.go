package topology_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

// Shard 0 owns the slots 0-8191 in the topology, and the slots 0-99 were moving.
func TestAssignSlots(t *testing.T) {
	top := topology.Found("id", topology.Rules{Shards: 2, Replicas: 1, Databases: 1, ElectionMillis: 300}, []topology.Node{{ID: "a/1"}})
	f := func(owner, other topology.Holdings, want string) {
		t.Helper()
		var got []string
		for run, shard := range top.AssignSlots([]topology.Holdings{owner, other}).Runs() {
			if shard == 1 && run.First < 8192 {
				got = append(got, fmt.Sprint(run))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v and %+v: the other group gets %v, want %q", owner, other, got, want)
		}
	}
	type h = topology.Holdings
	sealed, all, some := &slot.Range{Last: 99}, map[int]int{10: 5, 50: 5}, map[int]int{10: 2, 50: 2}

	f(h{}, h{}, "")
	f(h{Keys: all}, h{}, "")
	f(h{}, h{Keys: all}, "10-50")                                          // the owner's log ends before the move, or behind it
	f(h{Current: true}, h{Keys: all}, "")                                  // the owner has deleted the keys
	f(h{Keys: map[int]int{30: 1}}, h{Keys: all}, "10 50")                  // no slot with keys follows its neighbours
	f(h{Keys: all}, h{FenceEpoch: 7, Sealed: sealed, Keys: some}, "")      // the copy has not ended
	f(h{Keys: all}, h{FenceEpoch: 7, Keys: some}, "10-50")                 // it has, and keys were deleted since
	f(h{FenceEpoch: 9, Keys: some}, h{FenceEpoch: 7, Keys: all}, "")       // a later attempt has begun
	f(h{FenceEpoch: 7, Sealed: sealed, Keys: all}, h{Keys: some}, "10-50") // the other group's keys are complete, if old
	f(h{FenceEpoch: 7, Sealed: sealed, Keys: some}, h{FenceEpoch: 7, Sealed: sealed, Keys: all}, "10-50")
	f(h{FenceEpoch: 7, Sealed: sealed, Keys: all}, h{FenceEpoch: 7, Sealed: sealed, Keys: all}, "")

	top.Site.ID = 1
	f(h{}, h{Keys: all}, "0-63")
	f(h{Keys: map[int]int{11: 1}, FenceEpoch: 7}, h{Keys: all}, "48-63")
}
