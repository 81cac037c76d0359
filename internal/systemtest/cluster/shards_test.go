package cluster

import (
	"os"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// withoutShards makes a cluster whose nodes have no cluster_shards, unless they are started with it.
func withoutShards(t *testing.T, seeds int, flags ...string) story {
	t.Parallel()
	return story{t, testkit.NewCluster(t, seeds, append([]string{"--cluster-shards", "0", "--cluster-election-timeout", "1500"}, flags...)...)}
}

// awaitShards waits until all nodes belong to a cluster, and checks its number of shards.
func (s story) awaitShards(shards int) {
	s.Helper()
	for _, n := range s.Nodes {
		var status *topology.Status
		testkit.Eventually(s, "a node to belong to a cluster", func() bool {
			conn, err := testkit.Dial("tcp", n.Addr)
			if err != nil { // a node that restarts refuses connections for a moment
				return false
			}
			defer conn.Close()
			v, _ := conn.Do("CLUSTER", "STATUS")
			status, _ = topology.DecodeStatus([]byte(v.Text()))
			return status != nil && status.Topology != nil
		})
		if got := status.Topology.Rules.Shards; got != shards {
			s.Fatalf("the cluster has %d shards, want %d", got, shards)
		}
	}
}

func TestDefaultGroupsIgnoreCores(t *testing.T) {
	s := withoutShards(t, 1, "--replication-factor", "1", "--worker-threads", "64")
	s.Start(s, a)
	s.awaitShards(8)
}

func TestNodeWithoutTheSettingTakesTheShardsOfItsCluster(t *testing.T) {
	s := withoutShards(t, 2, "--replication-factor", "2")
	s.Start(s, a) // which is to bootstrap the cluster, and has room for 8
	s.Start(s, b, "--cluster-shards", "9")
	s.awaitShards(9)
	s.client(a).awaits("SET k v", "OK")

	// A joiner starts while no member runs. The members come back without the setting.
	s.Kill(s, a)
	s.Kill(s, b)
	s.Start(s, c)
	s.client(c).awaits("GET k", "CLUSTERDOWN this node belongs to no cluster yet…")
	s.Start(s, a)
	s.Start(s, b)
	s.awaitShards(9)
	s.logs(c, "the node starts again")
	s.client(c).awaits("GET k;CONFIG SET maxmemory 1gb", "v; OK")
}

// A node without seeds cannot ask anybody at its start: the members find it.
func TestWipedNodeWithoutSeedsTakesTheShardsOfItsCluster(t *testing.T) {
	s := withoutShards(t, 3)
	for node := range 3 {
		s.Start(s, node, "--cluster-shards", "9")
	}
	s.client(a).awaits("SET k v", "OK")
	s.Await(s, "all replicas", func(st *topology.Status) bool { return st.CaughtUp() == nil })
	s.Kill(s, c)
	if err := os.RemoveAll(s.Dir(c)); err != nil {
		s.Fatal(err)
	}
	s.Start(s, c, "--join", "")
	s.awaitShards(9)
	s.client(c).awaits("GET k", "v")
}
