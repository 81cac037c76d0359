package main

import (
	"strings"
	"testing"
	"time"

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
	fillDatabases(t, redis)
	c := testkit.StartCluster(t, 3, "--auto-aof-rewrite-min-size", "256kb")
	a, listener := c.Dial(t, 0), c.Dial(t, 2)
	doLines(t, r, "ACL SETUSER replica on >secret +psync +replconf +ping")
	doLines(t, a, "SET stale 1", "CONFIG SET masteruser replica masterauth secret")
	followFrom(t, a, redis.Addr)
	caughtUpWith(t, a, r)
	doLines(t, listener, "SUBSCRIBE news")
	doLines(t, r, append(crossingLines, "PUBLISH news hello")...)
	testkit.Must(t, r, "FUNCTION", "LOAD", movedLibrary)
	if v, err := listener.Receive(time.Minute); !strings.Contains(v.String(), "hello") {
		t.Errorf("a subscriber has got %v, %v", v, err)
	}

	// What the primary is told to be here can be read.
	doLines(t, r, "SET waited 1", "WAIT 1 0")
	expect(t, a, `"1"`, "GET", "waited")

	// Only the primary says what has expired.
	doLines(t, r, "SET prolonged 1 EX 1000", "WAIT 1 0")
	doLines(t, a, "PEXPIRE prolonged 1")
	testkit.Eventually(t, "the key is overdue", func() bool { return ask(t, a, "GET", "prolonged") == "(nil)" })
	doLines(t, r, "PERSIST prolonged")

	// No increment is lost or done twice when the leader of all groups dies, or the link breaks.
	awaitRounds, stop := writeChain(t, redis.Addr, "INCRBY")
	doLines(t, a, "CLUSTER TRANSFER b")
	c.Settle(t)
	c.Kill(t, 1)
	awaitRounds(10)
	doLines(t, r, "CLIENT KILL TYPE replica")
	awaitRounds(10)
	stop()
	caughtUpWith(t, a, r)
	holdsSame(t, c.Nodes[2], redis)
	if full := info(t, r, "sync_partial_err"); full != "0" {
		t.Errorf("%s new snapshots were needed", full)
	}

	doLines(t, r, "SORT {a}list BY weight:* STORE sorted")
	awaitLogLine(t, c.Nodes[0], "its patterns need cluster_allow_cross_slot")
	if count := info(t, a, "unexpected_error_replies"); count != "1" {
		t.Errorf("%s commands were left out", count)
	}
	for line, want := range map[string]string{
		"CLUSTER MOVE 0-9 1": "no slots move", "PSYNC ? -1": "cannot be followed", "SYNC": "cannot be followed", "FAILOVER": "not allowed in cluster mode",
	} {
		if got := ask(t, a, strings.Fields(line)...); !strings.Contains(got, want) {
			t.Errorf("%s: %s", line, got)
		}
	}
	doLines(t, a, "REPLICAOF NO ONE", "CLUSTER MOVE 0-9 1")
}

func TestMoveInToOneGroupEndsWithRestart(t *testing.T) {
	primary := ours(t, 2)
	p := testkit.Connect(t, primary)
	varied(t, p)
	doLines(t, p, "CONFIG SET repl-diskless-sync-delay 0", "SET text:1 x")
	c := testkit.StartCluster(t, 1, "--replication-factor", "1", "--cluster-allow-cross-slot")
	a := c.Dial(t, 0)
	followFrom(t, a, primary.Addr)
	caughtUpWith(t, a, p)
	doLines(t, p, append(crossingLines, "SORT {a}list BY weight:* STORE sorted")...)
	caughtUpWith(t, a, p)
	c.Kill(t, 0)
	if err := c.Launch(t, 0, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1)); err == nil || !strings.Contains(err.Error(), "send it REPLICAOF instead") {
		t.Fatalf("a start with replicaof: %v", err)
	}
	c.Start(t, 0)
	c.Await(t, "the intake to end", func(s *topology.Status) bool { return s.Settled() && !s.Topology.TakesIn() })
	holdsSame(t, c.Nodes[0], primary)
	a = c.Dial(t, 0)
	doLines(t, a, "SET brief 1 PX 1")
	testkit.Eventually(t, "keys expire again", func() bool { return info(t, a, "expired_keys") == "1" })
}
