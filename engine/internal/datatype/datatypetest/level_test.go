package datatypetest

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/shard/object"
)

func TestEveryLevelCanBeReached(t *testing.T) {
	for _, id := range object.Types() {
		if level := datatype.Of(id).Level; level > topology.Level && id != futureType {
			t.Errorf("the type %v has level %d: raise topology.Level", id, level)
		}
	}
}

// A single server writes a type of any level. A cluster below that level takes it neither from its clients nor from
// another site.
func TestClusterRefusesTypeAboveItsLevel(t *testing.T) {
	testkit.Slow(t)
	single, cluster := startSites(t, startCluster)
	single.must("TOY.SET", "toy", "1", "one") // whose arrival raises the cluster's level
	testkit.AwaitReply(t, cluster, "1=one", "TOY.ALL", "toy")
	single.must("FUTURE.SET", "k", "1", "one")

	refusal := fmt.Sprintf("ERR feature level %d is required, and the cluster is at level %d: upgrade node", topology.Level+1, topology.Level)
	for _, command := range [][]string{
		{"FUTURE.SET", "k", "1", "one"},
		{"RESTORE", "k", "0", single.must("DUMP", "k")},
		{"EVAL", "return redis.call('FUTURE.SET', KEYS[1], 1, 'one')", "1", "k"},
	} {
		if got := testkit.Ask(t, cluster, command...); !strings.Contains(got, refusal) {
			t.Errorf("%.50q: %s", command, got)
		}
	}
	testkit.AwaitReply(t, cluster, refusal, "CRDT.STATUS")
	testkit.Expect(t, cluster, "(nil)", "FUTURE.ALL", "k")
}

// Each way in has a new cluster, since the level never falls.
func TestWriteOfANewTypeRaisesTheLevelUnlessHeld(t *testing.T) {
	testkit.Slow(t)
	single := start(t)
	single.must("TOY.SET", "k", "1", "one")
	set := []string{"TOY.SET", "k", "1", "one"}
	for name, commands := range map[string][][]string{
		"command":     {set},
		"transaction": {{"MULTI"}, set, {"EXEC"}},
		"script":      {{"EVAL", "return redis.call('TOY.SET', KEYS[1], 1, 'one')", "1", "k"}},
		"RESTORE":     {{"RESTORE", "k", "0", single.must("DUMP", "k")}},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := startCluster(t)
			f := func(isRefused bool, level int) {
				t.Helper()
				var reply string
				for _, command := range commands {
					reply = testkit.Ask(t, cluster, command...)
				}
				status, err := topology.DecodeStatus([]byte(cluster.must("CLUSTER", "STATUS")))
				if err != nil || strings.Contains(reply, "an operator holds the level") != isRefused || status.Topology.Level != level {
					t.Fatalf("%s, %v, want level %d: %+v", reply, err, level, status.Topology)
				}
			}
			cluster.must("CLUSTER", "SET", "FEATURE-LEVEL", "HOLD")
			f(true, topology.LevelFloor)
			cluster.must("CLUSTER", "SET", "FEATURE-LEVEL", "AUTO")
			f(false, topology.Level)
			testkit.AwaitReply(t, cluster, "1=one", "TOY.ALL", "k")
		})
	}
}
