package clustertest_test

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func addShop(t *testing.T, cluster *clustertest.Cluster, limits string) {
	t.Helper()
	testkit.AwaitReply(t, cluster.Dial(a), "OK", strings.Fields("ACL SETUSER shop on nopass db=1 ~* +@all -@admin -@dangerous "+limits)...)
}

func dialShop(t *testing.T, cluster *clustertest.Cluster, node int) *testkit.Conn {
	t.Helper()
	conn := cluster.Dial(node)
	testkit.AwaitReply(t, conn, "OK", "AUTH", "shop", "x")
	testkit.Must(t, conn, "SELECT", "1")
	return conn
}

func TestAQuotaGoesBySlots(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, 2, map[string]string{"replication_factor": "1", "cluster_proxy": "all", "eviction_policy": "allkeys-lru"})
	addShop(t, cluster, "maxmemory=1mb")
	shop, operators := dialShop(t, cluster, a), []*testkit.Conn{cluster.Dial(a), cluster.Dial(b)}
	const keys = 200
	for i := range keys {
		testkit.Must(t, shop, "SET", strconv.Itoa(i), strings.Repeat("v", 3000))
	}
	testkit.AwaitReply(t, operators[a], "OK", "CLUSTER", "RESHARD", "1")
	cluster.Await(a, "all slots in one shard", func(s *topology.Status) bool { return s.Settled() && s.Topology.Idle(1) })
	testkit.Eventually(t, "one node has the whole limit", func() bool {
		both := testkit.Ask(t, operators[a], "INFO", "tenants") + testkit.Ask(t, operators[b], "INFO", "tenants")
		return strings.Contains(both, "maxmemory=1048576,") && strings.Contains(both, "maxmemory=0,")
	})
	testkit.Expect(t, shop, "(integer) "+strconv.Itoa(keys), "DBSIZE")
}

func TestATenantEndsOnlyItsScriptsOnOtherNodes(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"busy_reply_threshold": "1"})
	addShop(t, cluster, "")
	cluster.Lead(a)
	shop, operator, own, neighbour := dialShop(t, cluster, b), cluster.Dial(b), dialShop(t, cluster, a), cluster.Dial(a)
	for runner, killer := range map[*testkit.Conn]*testkit.Conn{neighbour: operator, own: shop} {
		if err := runner.Send("EVAL", "while true do end", "1", "k"); err != nil {
			t.Fatal(err)
		}
		if runner == neighbour {
			testkit.AwaitReply(t, shop, "belongs to another user", "SCRIPT", "KILL")
		}
		testkit.AwaitReply(t, killer, "OK", "SCRIPT", "KILL")
		if v, err := runner.Receive(testkit.Patience); !strings.Contains(v.String(), "killed") {
			t.Fatal(v, err)
		}
	}
}

func TestForwardedScriptsCountAtTheNodeOfTheirClient(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"database_limits": "db=1 maxops=1000000"})
	addShop(t, cluster, "maxops=1000000")
	cluster.Lead(a)
	shop := dialShop(t, cluster, b)
	script := []string{"EVAL", "for i = 1, 200 do redis.call('INCR', KEYS[1]) end", "1", "n"}
	for _, command := range [][]string{script, {"MULTI"}, script, {"EXEC"}} {
		testkit.Must(t, shop, command...)
	}
	for node, want := range map[int]string{a: ",commands=0,", b: ",commands=402,"} {
		if info := testkit.Ask(t, cluster.Dial(node), "INFO", "tenants"); strings.Count(info, want) != 2 {
			t.Errorf("node %d: %s", node, info)
		}
	}

	// The first script of a pipeline uses up ten seconds.
	testkit.Must(t, cluster.Dial(b), "ACL", "SETUSER", "shop", "maxops=10")
	for range 5 {
		if err := shop.Send(script...); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 5 {
		if v, err := shop.Receive(testkit.Patience); err != nil || strings.Contains(v.String(), "RATELIMIT") != (i > 0) {
			t.Errorf("script %d: %v, %v", i, v, err)
		}
	}
}

func TestSwapEndsABulkDeleteAtANodeWithoutTheData(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, 2, map[string]string{"cluster_allow_cross_slot": "yes", "replication_factor": "1"})
	for node := range 2 { // one of them has no replica
		conn := cluster.Dial(node)
		for _, db := range []string{"2", "1"} {
			testkit.Must(t, conn, "SELECT", db)
			testkit.Must(t, conn, "EVAL", "for i = 1, 9000 do redis.call('SET', i, 'v') end", "1", "k")
		}
		job := testkit.Must(t, conn, "BULKDEL", "MATCH", "*", "RATE", "100", "ASYNC").Text()
		testkit.Eventually(t, "the job deletes", func() bool { return testkit.Must(t, conn, "DBSIZE").Int < 8950 })
		testkit.Must(t, conn, "SWAPDB", "1", "2")
		testkit.AwaitReply(t, conn, "SWAPDB", "BULKDEL", "STATUS", job)
		testkit.Expect(t, conn, "(integer) 9000", "DBSIZE")
		testkit.Expect(t, conn, "(integer) 1", "UNLINK", "1")
	}
}

func TestATenantOwnsItsLibraryOnEveryNode(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, nil)
	addShop(t, cluster, "maxmemory=1mb")
	cluster.Lead(a)
	library := func(name string, result int) string {
		return "#!lua name=" + name + "\nredis.register_function('" + name + "', function() return " + strconv.Itoa(result) + " end)"
	}
	expect := func(conn *testkit.Conn, want string, args ...string) {
		t.Helper()
		if got := testkit.Ask(t, conn, args...); !strings.Contains(got, want) {
			t.Errorf("%.60q: got %s, want %s", args, got, want)
		}
	}
	operator := cluster.Dial(a)
	testkit.Must(t, operator, "FUNCTION", "LOAD", library("common", 7))
	testkit.Must(t, operator, "SET", "b", "of slot 3300")
	expect(operator, "(integer) 1", "CLUSTER", "SLOT-STATS", "SLOTSRANGE", "3300", "3300")
	expect(dialShop(t, cluster, a), "(integer) 0", "CLUSTER", "SLOT-STATS", "SLOTSRANGE", "3300", "3300")
	sha := testkit.Must(t, operator, "SCRIPT", "LOAD", "return 5").Text()
	for node := range nodes { // as a cluster client does
		testkit.Must(t, dialShop(t, cluster, node), "FUNCTION", "LOAD", library("cart", 9))
	}
	cluster.Stop(b)
	cluster.Restart(b)
	cluster.Settle()
	for node := range nodes {
		shop := dialShop(t, cluster, node)
		testkit.AwaitReply(t, shop, "(integer) 5", "EVALSHA", sha, "1", "k")
		expect(dialShop(t, cluster, a), "NOSCRIPT", "SCRIPT", "SHOW", sha)
		expect(shop, `"cart"`, "FUNCTION", "LOAD", "REPLACE", library("cart", node))
		expect(shop, "NOPERM", "FUNCTION", "LOAD", "REPLACE", library("common", node))
		expect(shop, "'maxmemory' of user shop", "FUNCTION", "LOAD", library("large", 0)+strings.Repeat(" ", 1<<20))
		testkit.Must(t, shop, "MULTI")
		testkit.Must(t, shop, "FUNCTION", "FLUSH")
		testkit.Must(t, shop, "FUNCTION", "LOAD", library("cart", 8))
		expect(shop, `"cart"`, "EXEC")
		expect(shop, "(integer) 7", "FCALL", "common", "1", "k")
	}
	testkit.Must(t, operator, "ACL", "SETUSER", "shop", "resetlimits")
	shop := dialShop(t, cluster, a)
	expect(shop, "OOM in a cluster", "FUNCTION", "LOAD", library("large", 0)+strings.Repeat(" ", 1<<20))
	testkit.Must(t, shop, "FUNCTION", "DELETE", "cart")
	testkit.AwaitReply(t, cluster.Dial(c), "(empty", "FUNCTION", "LIST", "LIBRARYNAME", "cart")

	// A new user of the same name owns nothing.
	testkit.Must(t, shop, "FUNCTION", "LOAD", library("orphan", 3))
	testkit.Must(t, operator, "ACL", "DELUSER", "shop")
	addShop(t, cluster, "")
	expect(dialShop(t, cluster, a), "(empty", "FUNCTION", "LIST")
	expect(dialShop(t, cluster, a), "(integer) 3", "FCALL", "orphan", "1", "k")
}
