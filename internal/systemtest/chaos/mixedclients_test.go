//go:build linux

package chaos

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// Two nodes are upgraded, and one runs the last release.
func TestClientsBesideReleasedNode(t *testing.T) {
	t.Parallel()
	s := releasedSetup(t)
	s.flags = []string{"--cluster-proxy", "all", "--cluster-election-timeout", "1000"}
	c := startCluster(t, s)
	a, b, old := c.members[0], c.members[1], c.members[2]
	c.roll(a, serverPath(t), topology.Level)
	c.roll(b, serverPath(t), topology.Level)
	expectWaitsBesideReleasedNode(c, a, b, old)
	expectScanBesideReleasedNode(c, a, b, old)
	expectScriptsBesideReleasedNode(t, a, b, old)
	expectSharingBesideReleasedNode(c, a, old, b)
	c.expectLevel(topology.LevelFloor)
}

func expectWaitsBesideReleasedNode(c *cluster, a, b, old *node) {
	t := c.t
	block := func(n *node, command string) *testkit.Conn {
		conn := n.dial()
		must(t, conn.Send(strings.Fields(command)...))
		return conn
	}
	awaitBlocked := func(n *node, count int) {
		c.await("blocked clients", func() bool {
			info, _ := n.ask("INFO", "clients")
			return strings.Contains(info, fmt.Sprintf("blocked_clients:%d\r", count))
		})
	}
	hears := func(conn *testkit.Conn, want string) {
		t.Helper()
		if v, err := conn.Receive(awaitPatience); err != nil || !strings.HasPrefix(textOf(v), want) {
			t.Fatalf("%v, %v; want %s", v, err, want)
		}
	}

	// Blocked commands follow the leadership from one version to the other, and back.
	c.leadAll(a)
	direct, forwarded, ofOld := block(a, "BLPOP q 0"), block(b, "BLPOP q 0"), block(old, "BLPOP q 0")
	reader := block(b, "XREAD BLOCK 0 STREAMS s $")
	awaitBlocked(a, 4)
	c.leadAll(old)
	lateReader := block(b, "XREAD BLOCK 0 STREAMS s $")
	awaitBlocked(old, 5)
	c.leadAll(b)
	conn := old.dial()
	testkit.Must(t, conn, "RPUSH", "q", "job", "job", "job")
	testkit.Must(t, conn, "XADD", "s", "1", "f", "v")
	hears(direct, "q job")
	hears(forwarded, "q job")
	hears(ofOld, "q job")
	hears(reader, "s 1-0 f v")
	hears(lateReader, "s 1-0 f v")
}

// Old and new nodes take each other's cursors.
func expectScanBesideReleasedNode(c *cluster, a, b, old *node) {
	const keys = 200
	t, conns := c.t, []*testkit.Conn{a.dial(), old.dial(), b.dial()}
	for i := range keys {
		testkit.Must(t, conns[0], "SET", fmt.Sprint("k", i), "v")
	}
	c.await("a transfer", func() bool { return c.tell(old, "CLUSTER", "TRANSFER", old.name, "0", "2") == nil })
	c.settle()
	seen := map[string]bool{}
	for i, cursor := 0, "0"; i == 0 || cursor != "0"; i++ {
		page := testkit.Must(t, conns[i%len(conns)], "SCAN", cursor, "MATCH", "k*")
		cursor = page.Elems[0].Text()
		for _, key := range page.Elems[1].Elems {
			seen[key.Text()] = true
		}
	}
	if len(seen) != keys {
		t.Errorf("the scan has returned %d keys of %d", len(seen), keys)
	}
}

// Nodes of both versions share their scripts.
func expectScriptsBesideReleasedNode(t *testing.T, a, b, old *node) {
	sha := testkit.Must(t, a.dial(), "SCRIPT", "LOAD", "return 1").Text()
	testkit.Expect(t, b.dial(), "(integer) 1", "EVALSHA", sha, "1", "k")
	testkit.Expect(t, old.dial(), "(integer) 1", "EVALSHA", sha, "1", "k")
	if got := testkit.Ask(t, a.dial(), "SCRIPT", "KILL"); !strings.Contains(got, "NOTBUSY") {
		t.Errorf("SCRIPT KILL: %s", got)
	}
}
