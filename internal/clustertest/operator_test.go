package clustertest_test

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/clustertools"
	"hyperkv/internal/topology"
)

// operation reads a command line of "hyperkv cluster".
func operation(line string) clustertest.Operation {
	return func(ctx context.Context, t *clustertools.Tool) error {
		words := strings.Fields(line)
		switch t.Force = slices.Contains(words, "--force"); words[0] {
		case "status":
			return t.Status(ctx, false, len(words) > 1)
		case "transfer":
			return t.Transfer(ctx, words[1], words[2:])
		case "drain":
			return t.Drain(ctx, words[1])
		case "remove":
			return t.Remove(ctx, words[1])
		case "reshard":
			return t.Reshard(ctx, words[1], t.Force)
		case "set":
			return t.Set(ctx, words[1], words[2], t.Force)
		case "recover":
			return t.Recover(ctx, strings.Split(words[2], ","), slices.Contains(words, "--yes"), false)
		}
		var slots slot.Range
		var to int
		if _, err := fmt.Sscanf(line, "move %d-%d --to %d", &slots.First, &slots.Last, &to); err != nil {
			return err
		}
		return t.Move(ctx, []slot.Range{slots}, to)
	}
}

// operate runs a command through node a. With a refusal, the command must say that and change nothing; otherwise it must work.
func operate(t *testing.T, cluster *clustertest.Cluster, line, refusal string) (out string) {
	t.Helper()
	before := cluster.Status(a).Topology
	out, err := cluster.Operate(a, operation(line))
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	after := cluster.Status(a).Topology
	if after.Epoch, after.ForcedSlots = before.Epoch, before.ForcedSlots; err != nil && !reflect.DeepEqual(before, after) {
		t.Fatalf("%s is refused, and has changed\n%s to\n%s", line, before.Encode(), after.Encode())
	}
	return out
}

// fourth is node d of startFour.
const fourth = 3

// fillers is how many keys startFour writes, as many to each shard.
const fillers = 48

func filler(i int) string { return fmt.Sprintf("{%c}%d", "bcda"[i%4], i) }

// startFour starts four nodes with four shards. If full, the data takes 80% of max_memory.
func startFour(t *testing.T, copies string, full bool) *clustertest.Cluster {
	cluster := clustertest.Start(t, 4, map[string]string{"cluster_shards": "4", "replication_factor": copies, "maxmemory-policy": "noeviction"})
	writeFillers(t, cluster, "99999")
	if full {
		cluster.Settle()
		s := cluster.Status(a)
		held := s.Reports[s.Self.ID].Usage.KeyspaceBytes * int64(s.Topology.HostedMax()) / slot.Count
		testkit.Expect(t, cluster.Dial(a), "OK", "CONFIG", "SET", "maxmemory", fmt.Sprint(held*100/80))
	}
	return cluster
}

// checkFillers fails unless all keys are there, and can be written.
func checkFillers(t *testing.T, cluster *clustertest.Cluster) {
	t.Helper()
	cluster.Await(a, "leaders", (*topology.Status).Serves)
	writeFillers(t, cluster, "0")
}

// writeFillers writes one byte of each key. It connects anew for each, because a change of leader may close a connection.
func writeFillers(t *testing.T, cluster *clustertest.Cluster, offset string) {
	t.Helper()
	for i := range fillers {
		last := ""
		testkit.Eventually(t, testkit.Last(func() string { return "a write of " + filler(i) + ": " + last }), func() bool {
			conn := cluster.Dial(a)
			defer conn.Close()
			v, err := conn.Do("SETRANGE", filler(i), offset, "x")
			last = fmt.Sprint(v, err)
			return v.Int == 100_000
		})
	}
}

const noRoom = "over 90% of the max_memory"

// Each command works, or changes nothing and says why, also when it is given again.
func TestCommandsOfAnOperator(t *testing.T) {
	testkit.Slow(t)
	if testing.Short() {
		t.Skip("39 clusters are too many for the race detector")
	}
	t.Parallel()
	for _, row := range []struct{ line, died, diedWithOnlyCopy, full, again string }{
		{line: "transfer b"},
		{line: "transfer d", died: "node d is down", diedWithOnlyCopy: "node d is down"},
		{line: "drain b", full: noRoom},
		{line: "drain d", diedWithOnlyCopy: "no majority", full: noRoom},
		{line: "remove b", died: "node d is down", diedWithOnlyCopy: "node d is down", full: noRoom, again: "there is no node"},
		{line: "remove d", diedWithOnlyCopy: "no majority", full: noRoom, again: "there is no node"},
		{line: "move 0-16383 --to 0", diedWithOnlyCopy: "no majority", full: noRoom},
		{line: "reshard 1", diedWithOnlyCopy: "no majority", full: noRoom},
		{line: "reshard 5", died: "room for 4 shards", diedWithOnlyCopy: "room for 4 shards", full: "room for 4 shards"},
		{line: "set replication-factor 1"},
		{line: "set replication-factor 2", diedWithOnlyCopy: "no majority"},
		{line: "set replication-factor 4", diedWithOnlyCopy: "no majority", full: noRoom},
		{line: "recover --lost d --yes", died: "nothing needs to be recovered", diedWithOnlyCopy: "no replica survives", full: "answers"},
	} {
		for _, condition := range []struct{ name, copies, refusal string }{{"died", "3", row.died}, {"died with the only copy", "1", row.diedWithOnlyCopy}, {"full", "3", row.full}} {
			t.Run(row.line+"/"+condition.name, func(t *testing.T) {
				t.Parallel()
				cluster := startFour(t, condition.copies, condition.name == "full")
				if condition.name != "full" {
					cluster.Kill(fourth)
				}
				operate(t, cluster, row.line, condition.refusal)
				operate(t, cluster, row.line, cmp.Or(condition.refusal, row.again))
				if condition.copies == "1" {
					cluster.Restart(fourth)
				}
				checkFillers(t, cluster)
			})
		}
	}
}

func TestWrongNamesChangeNothing(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	for line, refusal := range map[string]string{
		"transfer x": "there is no node", "transfer a 7": "there is no group", "drain x": "there is no node", "remove x": "there is no node",
		"remove b --force": "add one first", "move 0-9999 --to 7": "there is no shard", "reshard 0": "1 to 64", "reshard two": "not an integer",
		"set copies 2": "there is no cluster setting", "set replication-factor 0": "from 1 to", "recover --lost x --yes": "there is no node",
	} {
		operate(t, cluster, line, refusal)
	}
	testkit.Expect(t, cluster.Dial(a), "OK", "CONFIG", "SET", "min-replicas-to-write", "2")
	operate(t, cluster, "set replication-factor 2", "lower that setting first")
}

func TestLostNodeDoesNotFillTheOthers(t *testing.T) {
	t.Parallel()
	cluster := startFour(t, "3", true)
	if out := operate(t, cluster, "status", ""); !strings.Contains(out, "the loss of any node could not be repaired") {
		t.Error(out)
	}
	testkit.Expect(t, cluster.Dial(a), "OK", "CONFIG", "SET", "cluster-replace-after", "1")
	cluster.Kill(fourth)
	cluster.Await(a, "copies that wait", func(s *topology.Status) bool { return s.Serves() && s.KnowsMemory() && len(s.Waits()) == 3 })
	testkit.Eventually(t, "a warning", func() bool {
		return strings.Contains(cluster.ServerLog(a)+cluster.ServerLog(b)+cluster.ServerLog(c), "wait for room")
	})
	checkFillers(t, cluster)
	testkit.Eventually(t, "the remedy", func() bool {
		out, _ := cluster.Operate(a, operation("status"))
		return strings.Contains(out, "has 2 of 3 copies") && strings.Contains(out, "start node d, add a node, or raise max_memory to")
	})
	operate(t, cluster, "remove d --force", "")
	cluster.Await(a, "the end of the force", func(s *topology.Status) bool { return s.Topology.ForcedSlots == 0 && s.ReadyCopies() == 3 })
}

// Every node has every shard, so no move changes what a node holds. But near the limit, each leader has only its slots' share.
func TestMoveOfUnevenSlots(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"maxmemory-policy": "noeviction"})
	operate(t, cluster, "transfer a 0", "")
	operate(t, cluster, "transfer b 1", "")
	conn := cluster.Dial(a)
	for _, key := range []string{"b", "a"} { // slot 3300 of shard 0, and slot 15495 of shard 1
		testkit.Must(t, conn, "SETRANGE", key, "3000000", "x")
	}
	cluster.Await(a, "the usage of both leaders", func(s *topology.Status) bool {
		return min(s.Reports[s.Leaders[0]].Usage.KeyspaceBytes, s.Reports[s.Leaders[1]].Usage.KeyspaceBytes) > 6_000_000
	})
	s := cluster.Status(a)
	testkit.Expect(t, conn, "OK", "CONFIG", "SET", "maxmemory", fmt.Sprint(s.Reports[s.Self.ID].Usage.KeyspaceBytes*100/92))
	operate(t, cluster, "move 3300-3300 --to 1", "leader b would count") // a full slot
	operate(t, cluster, "move 3301-8191 --to 1", "leader a would count") // empty slots
	operate(t, cluster, "move 8000-8191 --to 1", "")
	testkit.Must(t, conn, "SETRANGE", "a", "0", "x")

	testkit.Expect(t, conn, "OK", "CONFIG", "SET", "maxmemory", fmt.Sprint(s.Reports[s.Self.ID].Usage.KeyspaceBytes*100/70))
	operate(t, cluster, "move 3301-7999 --to 1", "")
	testkit.Must(t, conn, "SETRANGE", "b", "0", "x")
	operate(t, cluster, "move 3300-3300 --to 1 --force", "")
}

// The shards elect new leaders while the meta group retires two replicas of each, the live one first.
func TestFewerCopiesAsTheLeaderDies(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_shards": "4"})
	cluster.Lead(a)
	operate(t, cluster, "transfer c 0 1 2 3", "")
	cluster.Kill(c)
	operate(t, cluster, "set replication-factor 1", "")
	cluster.Await(a, "leaders", (*topology.Status).Serves)
}

// The other nodes take the silent node for up, and give it copies that it never fills.
func TestDrainEndsWhenItsReceiverFallsSilent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := startFour(t, "3", false)
	testkit.Expect(t, cluster.Dial(a), "OK", "CLUSTER", "DRAIN", "b")
	cluster.Isolate(fourth)
	cluster.Await(a, "the loss of a node", func(s *topology.Status) bool { return s.Health(s.Topology.Nodes[fourth].ID) != topology.Up })
	operate(t, cluster, "drain b", "")
	checkFillers(t, cluster)
	cluster.Heal()
	cluster.Await(a, "the rest of the drain", func(s *topology.Status) bool { return s.Settled() && s.Topology.Load(s.Topology.Nodes[b].ID) == 0 })
}

func TestFullCacheShrinksWithoutForce(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"allkeys-lru", "volatile-lru"} {
		t.Run(policy, func(t *testing.T) {
			cluster := clustertest.Start(t, 2, map[string]string{"replication_factor": "1", "cluster_proxy": "all", "maxmemory-policy": policy, "maxmemory": "32mb"})
			conn, value := cluster.Dial(a), strings.Repeat("x", 100_000)
			for i := range 600 {
				testkit.AwaitReply(t, conn, "OK", "SET", fmt.Sprint(i), value, "EX", "10000")
			}
			operate(t, cluster, "drain b", "")
			operate(t, cluster, "remove b", "")
			testkit.AwaitReply(t, cluster.Dial(a), "OK", "SET", "after", value, "EX", "10000")
		})
	}
}
