package cluster

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// crossingLines concern several shards.
var crossingLines = []string{
	"MSET {a}1 x {b}1 y {c}1 z", "MSETNX {a}2 x {b}2 y", "DEL {a}1 {b}2", "EXPIRE {b}1 5000", "RENAME {b}1 {d}1", "COPY {c}1 {a}3 DB 3",
	"RPUSH {a}list 3 1 2", "LMOVE {a}list {b}list LEFT LEFT", "SORT {a}list STORE {c}list", "SADD {a}set 1 2", "SADD {b}set 3",
	"SUNIONSTORE {c}set {a}set {b}set", "MULTI", "INCR {a}n", "SMOVE {b}set {a}set 3", "INCR {b}n", "EXEC", "RENAME text:1 text:5",
	"MOVE {a}2 4", "SWAPDB 3 7", "SELECT 5", "SET gone 1", "FLUSHDB", "SELECT 0",
}

func TestMoveInByFollowing(t *testing.T) {
	redis := oldRedis(t, "--repl-backlog-size", "64mb")
	r := testkit.Connect(t, redis)
	systemtest.FillDatabases(t, redis)
	c := testkit.StartCluster(t, 3, "--auto-aof-rewrite-min-size", "256kb")
	a, listener := c.Dial(t, 0), c.Dial(t, 2)
	systemtest.DoLines(t, r, "ACL SETUSER replica on >secret +psync +replconf +ping")
	systemtest.DoLines(t, a, "SET stale 1", "CONFIG SET masteruser replica masterauth secret")
	systemtest.Follow(t, a, redis.Addr)
	caughtUpWith(t, a, r)
	systemtest.DoLines(t, listener, "SUBSCRIBE news")
	systemtest.DoLines(t, r, append(crossingLines, "PUBLISH news hello")...)
	testkit.Must(t, r, "FUNCTION", "LOAD", movedLibrary)
	systemtest.DoLines(t, r, "XGROUP CREATE jobs workers 0 MKSTREAM", "XGROUP CREATE jobs former 0", "XGROUP DESTROY jobs former",
		"XADD jobs 1-1 a b", "XREADGROUP GROUP workers alice STREAMS jobs >")
	if v, err := listener.Receive(time.Minute); !strings.Contains(v.String(), "hello") {
		t.Errorf("a subscriber has got %v, %v", v, err)
	}

	// What the primary is told to be here can be read.
	systemtest.DoLines(t, r, "SET waited 1", "WAIT 1 0")
	testkit.Expect(t, a, `"1"`, "GET", "waited")
	testkit.Expect(t, a, testkit.Ask(t, r, "XPENDING", "jobs", "workers"), "XPENDING", "jobs", "workers")

	// Only the primary says what has expired.
	systemtest.DoLines(t, r, "SET prolonged 1 EX 1000", "WAIT 1 0")
	systemtest.DoLines(t, a, "PEXPIRE prolonged 1")
	testkit.Eventually(t, "the key is overdue", func() bool { return testkit.Ask(t, a, "GET", "prolonged") == "(nil)" })
	systemtest.DoLines(t, r, "PERSIST prolonged")

	// No increment is lost or done twice when the leader of all groups dies, or the link breaks.
	awaitRounds, stop := writeChain(t, redis.Addr, "INCRBY")
	systemtest.DoLines(t, a, "CLUSTER TRANSFER b")
	c.Settle(t)
	c.Kill(t, 1)
	awaitRounds(10)
	systemtest.DoLines(t, r, "CLIENT KILL TYPE replica")
	awaitRounds(10)
	stop()
	caughtUpWith(t, a, r)
	holdsSame(t, c.Nodes[2], redis)
	if full := systemtest.Info(t, r, "sync_partial_err"); full != "0" {
		t.Errorf("%s new snapshots were needed", full)
	}

	systemtest.DoLines(t, r, "SORT {a}list BY weight:* STORE sorted")
	awaitLogLine(t, c.Nodes[0], "its patterns need cluster_allow_cross_slot")
	if count := systemtest.Info(t, a, "unexpected_error_replies"); count != "1" {
		t.Errorf("%s commands were left out", count)
	}
	for line, want := range map[string]string{
		"CLUSTER MOVE 0-9 1": "no slots move", "PSYNC ? -1": "cannot be followed", "SYNC": "cannot be followed", "FAILOVER": "not allowed in cluster mode",
	} {
		if got := testkit.Ask(t, a, strings.Fields(line)...); !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	systemtest.DoLines(t, a, "REPLICAOF NO ONE", "CLUSTER MOVE 0-9 1")
}

func TestMoveInToOneGroupEndsWithRestart(t *testing.T) {
	primary := systemtest.StartWithDebug(t, 2)
	p := testkit.Connect(t, primary)
	systemtest.WriteAllTypes(t, p)
	systemtest.DoLines(t, p, "CONFIG SET repl-diskless-sync-delay 0", "SET text:1 x")
	c := testkit.StartCluster(t, 1, "--replication-factor", "1", "--cluster-allow-cross-slot")
	a := c.Dial(t, 0)
	systemtest.Follow(t, a, primary.Addr)
	caughtUpWith(t, a, p)
	systemtest.DoLines(t, p, append(crossingLines, "SORT {a}list BY weight:* STORE sorted")...)
	caughtUpWith(t, a, p)
	c.Kill(t, 0)
	if err := c.Launch(t, 0, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1)); err == nil || !strings.Contains(err.Error(), "send it REPLICAOF instead") {
		t.Fatalf("a start with replicaof: %v", err)
	}
	c.Start(t, 0)
	c.Await(t, "the intake to end", func(s *topology.Status) bool { return s.Settled() && !s.Topology.TakesIn() })
	holdsSame(t, c.Nodes[0], primary)
	a = c.Dial(t, 0)
	systemtest.DoLines(t, a, "SET brief 1 PX 1")
	testkit.Eventually(t, "keys expire again", func() bool { return systemtest.Info(t, a, "expired_keys") == "1" })
}
