package cluster

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// startApart starts two nodes without cluster_join, so that each bootstraps a cluster. The first has a key.
func startApart(t *testing.T, flags ...string) story {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0, append(flags, "--cluster-election-timeout", "1000")...)}
	s.Start(t, a)
	s.Start(t, b)
	s.client(a).awaits("SET key of-a", "OK")
	s.client(b).awaits("GET key", "(nil)")
	return s
}

func TestLoneNodeWithoutKeysJoins(t *testing.T) {
	for name, flags := range map[string][]string{"in memory": nil, "with a backend": {"--storage-backend", "lmdb"}, "in one group": {"--cluster-allow-cross-slot"}} {
		t.Run(name, func(t *testing.T) {
			s := startApart(t, flags...)
			s.client(b).expect("SET gone 1;SAVE;DEL gone;ACL SETUSER own", "OK; OK; 1; OK")
			s.Kill(t, b)
			s.Start(t, b, "--join", s.Host(a))
			s.client(b).awaits("GET key;GET gone;ACL USERS", "of-a; (nil); [default]")
			s.logs(b, "gives up its own cluster")
			s.Settle(t)
			s.lead(b, "")
			s.agree(a, b)
		})
	}
}

func TestLoneNodeWithKeysRefusesToJoin(t *testing.T) {
	s := startApart(t)
	s.client(b).expect("SELECT 3;SET mine 1", "OK; OK")
	s.Kill(t, b)
	_ = s.Launch(t, b, "--join", s.Host(a)) // it ends
	s.ends(b, 78, "has bootstrapped a cluster of its own, which has keys")

	// While the other cluster is down the node cannot know. It serves, and both sides name each other later.
	s.Kill(t, a)
	s.Start(t, b, "--join", s.Host(a))
	s.client(b).awaits("SELECT 3;GET mine", "OK; 1")
	s.Start(t, a)
	for node, other := range []int{b, a} {
		text := "another cluster of the same name runs at " + s.Host(other) + ":17411"
		testkit.Eventually(t, "the status to say "+text, func() bool { out, _ := s.tool(node, "status"); return strings.Contains(out, text) })
		out, _ := systemtest.Run(t, "doctor", "--host", s.Host(node), "--port", "7411")
		systemtest.Contains(t, strings.Join(strings.Fields(out), " "), text)
		if _, page := s.page(node, "/metrics"); metric(page, "hyperkv_cluster_rival_nodes") != 1 {
			t.Error("the metric has no rival")
		}
	}
}

func TestNewNodesAreReadyOnlyWithTheirCopies(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0, "--cluster-election-timeout", "1000")}
	s.Start(t, a)
	s.client(a).awaits("SET key 1", "OK")
	for node := b; node <= d; node++ {
		s.Start(t, node, "--join", s.Host(a))
		testkit.Eventually(t, "readiness", func() bool { status, _ := s.page(node, "/readyz"); return status == http.StatusOK })
		want := 5 // with the meta group
		if node == d {
			want = 3
		}
		status, err := topology.DecodeStatus(testkit.Must(t, s.client(node), "CLUSTER", "STATUS").Str)
		if err != nil {
			t.Fatal(err)
		}
		replicas := status.Reports[status.Self.ID].Replicas
		if len(replicas) < want || slices.ContainsFunc(replicas, func(r topology.Replica) bool { return r.Unready != "" }) {
			t.Errorf("node %s is ready with the replicas %+v", testkit.NodeName(node), replicas)
		}
	}
}

func TestLocalClusterAcrossSlots(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0)}
	run := func(setting string, words ...string) {
		cmd := exec.Command("../../../deploy/local-cluster", words...)
		cmd.Env = append(os.Environ(), "BIN="+testkit.Binary(t), "CLUSTER_DIR="+filepath.Join(s.Dir(a), "local"), "CLUSTER_HOST="+s.Host(a), setting)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", words, err, out)
		}
	}
	defer run("CROSS_SLOT=", "kill", "a", "b", "c")
	run("CROSS_SLOT=yes", "start")
	run("CROSS_SLOT=", "kill", "a")
	run("CROSS_SLOT=", "start")
	client{s, testkit.ConnectTo(t, "tcp", s.Host(a)+":7001")}.awaits("MSET a 1 b 2", "OK")
}
