package clustertest_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/clustertools"
	"hyperkv/internal/topology"
)

const recoverAlone = "recover --lost b,c --yes"

func TestRecoveryKeepsNodesWithAnotherPassword(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_password": "right"})
	cluster.Configure(a, map[string]string{"cluster_password": "rihgt"})
	cluster.Restart(a)
	operate(t, cluster, recoverAlone, "different passwords")
	if out := operate(t, cluster, "status", "no leader"); strings.Contains(out, "recover") || !strings.Contains(out, "different passwords") {
		t.Error(out)
	}
}

// Nothing answers at the addresses that the survivor knows.
func TestRecoveryKeepsRefusedNodesThatHaveMoved(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_password": "right"})
	cluster.Kill(a)
	for _, node := range []int{b, c} {
		cluster.Configure(node, map[string]string{"port": "7451", "cluster_port": "7452", "cluster_announce_bus_port": "7452"})
		cluster.Restart(node)
	}
	cluster.Configure(a, map[string]string{"cluster_password": "rihgt"})
	cluster.Restart(a)
	cluster.Await(a, "refused calls", func(s *topology.Status) bool {
		return !slices.ContainsFunc(s.Topology.Nodes, func(n topology.Node) bool { return n.ID != s.Self.ID && !s.Reports[n.ID].Mismatched })
	})
	operate(t, cluster, recoverAlone, "different passwords")
	cluster.Kill(b)
	cluster.Kill(c)
	operate(t, cluster, recoverAlone, "")
}

func TestRecoveryKeepsNodesThatTheToolReaches(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	cluster.Isolate(a)
	operate(t, cluster, recoverAlone, "this tool reaches it")
	cluster.Await(a, "the partition", func(s *topology.Status) bool { return s.LostMajority() != nil && !s.Serves() })
	if out := operate(t, cluster, "status", "no leader"); strings.Contains(out, "recover") || !strings.Contains(out, "this tool reaches it") {
		t.Error(out)
	}
}

// An orchestrator may have started an empty node at a lost node's address.
func TestRecoveryBesideAReplacement(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_password": "secret"})
	cluster.Kill(b)
	cluster.Kill(c)
	cluster.Configure(b, map[string]string{"data_dir": cluster.Dir("new b"), "auth_password": "which hides its ID"})
	cluster.Restart(b)
	operate(t, cluster, recoverAlone, "")
	cluster.Await(a, "two nodes", func(s *topology.Status) bool { return s.Settled() && len(s.Topology.Nodes) == 2 })
	if _, err := cluster.Operate(a, func(ctx context.Context, tool *clustertools.Tool) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return tool.Status(ctx, false, true)
	}); !strings.Contains(fmt.Sprint(err), "2 copies of 3") {
		t.Errorf("status --wait: %v", err)
	}
	cluster.Configure(c, map[string]string{"data_dir": cluster.Dir("new c")})
	cluster.Restart(c)
	if operate(t, cluster, "status --wait", ""); cluster.Status(a).ReadyCopies() != 3 {
		t.Error("status --wait has passed before the copies were made")
	}
}

// All nodes announce one address to clients, where a survivor answers with NOAUTH.
func TestRecoveryBehindALoadBalancer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer balancer.Close()
	go func() {
		for conn, err := balancer.Accept(); err == nil; conn, err = balancer.Accept() {
			_, _ = conn.Read(make([]byte, 100))
			_, _ = conn.Write([]byte("-NOAUTH Authentication required.\r\n"))
			_ = conn.Close()
		}
	}()
	host, port, _ := net.SplitHostPort(balancer.Addr().String())
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_announce_client_ipv4": host, "cluster_announce_client_port": port})
	cluster.Kill(b)
	cluster.Kill(c)
	operate(t, cluster, recoverAlone, "")
}
