package clustertest_test

import (
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

const (
	a = iota
	b
	c
	nodes
)

func TestIncrementsThroughACutLeaderAndARestart(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Lead(a)
	n := startCounter(t, cluster, "b") // in the first shard
	n.advancesAt(a, b, c)
	cluster.Isolate(a)
	cluster.Await(b, "another leader", func(s *topology.Status) bool { return topology.Name(s.Leaders[0]) > "a" })
	n.advancesAt(b, c)
	cluster.Heal()
	n.advancesAt(a)
	cluster.Restart(a)
	n.advancesAt(a, b, c)
}

func TestIncrementsThroughASlotMove(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	n := startCounter(t, cluster, "a") // in the second shard
	n.advancesAt(a, b, c)
	testkit.AwaitReply(t, cluster.Dial(a), "OK", "CLUSTER", "RESHARD", "1")
	cluster.Await(a, "all slots in one shard", func(s *topology.Status) bool { return s.Settled() && s.Topology.Idle(1) })
	n.advancesAt(a, b, c)
}

func TestANodeThatWasCutOffLearnsOfUsers(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Isolate(c)
	cluster.Await(a, "a majority without c", func(s *topology.Status) bool {
		leader := topology.Name(s.Leaders[s.Topology.Meta()])
		return leader == "a" || leader == "b"
	})
	testkit.AwaitReply(t, cluster.Dial(a), "OK", "ACL", "SETUSER", "shop", "on", ">secret", "+@all")
	if testkit.Ask(t, cluster.Dial(c), "AUTH", "shop", "secret") == "OK" {
		t.Error("the user has passed the cut")
	}
	cluster.Heal()
	testkit.AwaitReply(t, cluster.Dial(c), "OK", "AUTH", "shop", "secret")
}
