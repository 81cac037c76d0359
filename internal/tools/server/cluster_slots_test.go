package server_test

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// scanCluster follows the cursor of CLUSTERSCAN to its end, and calls between after each page.
func scanCluster(t *testing.T, c *testkit.Conn, between func(), options ...string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for cursor, more := "0", true; more; more = cursor != "0" {
		page := testkit.Must(t, c, append([]string{"CLUSTERSCAN", cursor}, options...)...)
		cursor = page.Elems[0].Text()
		for _, key := range page.Elems[1].Elems {
			found[key.Text()] = true
		}
		if between != nil && len(found) > 0 {
			between()
		}
	}
	return found
}

// The commands that Valkey and Redis 8 have added for clusters. One cluster serves all steps, because it takes seconds to start.
func TestNewerClusterCommands(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 3, "--cluster-election-timeout", "2000")
	conn := c.Dial(t, 0)
	all, tagged := map[string]bool{}, map[string]bool{}
	testkit.Load(t, conn, 2000, func(i int) []string {
		key := "key:" + strconv.Itoa(i)
		if i%10 == 0 {
			key = "{tag}" + key
			tagged[key] = true
		}
		all[key] = true
		return []string{"SET", key, "value"}
	})
	tagSlot := strconv.Itoa(slot.Of([]byte("tag")))
	inTagSlot := maps.Clone(all)
	maps.DeleteFunc(inTagSlot, func(key string, _ bool) bool { return strconv.Itoa(slot.Of([]byte(key))) != tagSlot })
	finds := func(t *testing.T, want map[string]bool, between func(), options ...string) {
		t.Helper()
		if got := scanCluster(t, conn, between, options...); !maps.Equal(got, want) {
			t.Errorf("CLUSTERSCAN %v finds %d keys, want %d", options, len(got), len(want))
		}
	}

	t.Run("CLUSTERSCAN", func(t *testing.T) {
		finds(t, all, nil, "COUNT", "100")
		finds(t, tagged, nil, "MATCH", "{tag}*")
		finds(t, tagged, nil, "MATCH", "?tag}*", "COUNT", "1000")
		finds(t, inTagSlot, nil, "SLOT", tagSlot)
		finds(t, nil, nil, "SLOT", "1", "MATCH", "{tag}*")
		finds(t, nil, nil, "TYPE", "list", "COUNT", "1000")
		for command, want := range map[string]string{
			"5": "Invalid cursor", "0-{a}-x": "Invalid cursor", "0-{a}-0 SLOT 3": "Cursor slot mismatch with SLOT argument",
			"0 SLOT 16384": "Invalid or out of range slot", "0 SLOT 1 SLOT 1": "SLOT option can only be specified once",
			"0 TYPE x": "unknown type name 'x'", "0 COUNT 0": "syntax error",
		} {
			expect(t, conn, "(error) ERR "+want, strings.Fields("CLUSTERSCAN "+command)...)
		}
		// The cursor is no key, so a user's key patterns do not apply to the cursor.
		limited := c.Dial(t, 0)
		testkit.Must(t, limited, "ACL", "SETUSER", "limited", "on", "nopass", "+@all", "~key:*")
		testkit.Must(t, limited, "AUTH", "limited", "any")
		testkit.Must(t, limited, "CLUSTERSCAN", "0")
	})
	t.Run("CLUSTERSCAN while slots move", func(t *testing.T) {
		moved := false
		finds(t, all, func() {
			if !moved {
				moved = true
				testkit.Must(t, conn, "CLUSTER", "MOVE", "1024-3071", "2")
				c.Await(t, "the move", func(s *topology.Status) bool { return s.Settled() && s.Topology.Table()[1024] == 2 })
			}
		}, "COUNT", "100")
	})
	t.Run("FLUSHSLOT", func(t *testing.T) {
		expect(t, conn, "(error) ERR Invalid or out of range slot", "CLUSTER", "FLUSHSLOT", "16384")
		expect(t, conn, "(error) ERR syntax error", "CLUSTER", "FLUSHSLOT", tagSlot, "NOW")
		for node := range c.Nodes { // the leader, and the nodes that forward
			other := c.Dial(t, node)
			expect(t, other, "OK", "SELECT", "3")
			expect(t, other, "(integer) 1", "RPUSH", "{tag}list", "x")
			expect(t, other, "OK", "CLUSTER", "FLUSHSLOT", tagSlot, "ASYNC")
			expect(t, other, "(integer) 0", "EXISTS", "{tag}list")
		}
		maps.DeleteFunc(all, func(key string, _ bool) bool { return inTagSlot[key] })
		finds(t, all, nil, "COUNT", "1000")
		awaitEqualDigests(t, c)
	})
	t.Run("slot migration", func(t *testing.T) {
		for command, instead := range map[string]string{
			"CLUSTER MIGRATION IMPORT 0 5": "CLUSTER MOVE", "CLUSTER MIGRATESLOTS SLOTSRANGE 0 5 NODE b": "CLUSTER MOVE",
			"CLUSTER GETSLOTMIGRATIONS": "CLUSTER STATUS", "CLUSTER CANCELSLOTMIGRATIONS": "CLUSTER MOVE", "CLUSTER SYNCSLOTS SYNC": "CLUSTER MOVE",
			"TRIMSLOTS RANGES 1 0 5": "CLUSTER FLUSHSLOT", "CLUSTER REPLICATE NO ONE": "CLUSTER DRAIN", "CLUSTER SETSLOT 1 STABLE TIMEOUT 5": "CLUSTER MOVE",
		} {
			if got := ask(t, conn, strings.Fields(command)...); !strings.Contains(got, "is not needed") || !strings.Contains(got, instead) {
				t.Errorf("%s: %s", command, got)
			}
		}
	})
	t.Run("announcements", func(t *testing.T) {
		for node := range c.Nodes {
			expect(t, c.Dial(t, node), "OK", "CONFIG", "SET", "availability-zone", fmt.Sprint("zone-", node), "cluster-announce-client-port", fmt.Sprint(17770+node),
				"cluster-announce-client-ipv4", fmt.Sprint("127.7.7.", node), "cluster-announce-client-ipv6", "::7")
		}
		aware := c.Dial(t, 0)
		for node := range c.Nodes {
			for _, view := range []string{"SLOTS", "SHARDS"} {
				testkit.AwaitReply(t, aware, fmt.Sprint("zone-", node), "CLUSTER", view)
				testkit.AwaitReply(t, aware, fmt.Sprint("(integer) ", 17770+node), "CLUSTER", view)
			}
			testkit.AwaitReply(t, aware, fmt.Sprint("127.7.7.", node, ":", 17770+node, "@"), "CLUSTER", "NODES")
		}
		redirected := 0
		for at := 0; at < slot.Count; at += 1024 {
			if reply := ask(t, aware, "CLUSTERSCAN", "0-{"+slot.TagFor(at)+"}-0"); strings.HasPrefix(reply, fmt.Sprint("(error) MOVED ", at, " ")) {
				if redirected++; !strings.Contains(reply, " 127.7.7.") || !strings.Contains(reply, ":1777") {
					t.Error(reply)
				}
			}
		}
		if redirected == 0 {
			t.Error("a cluster client got no MOVED")
		}
		finds(t, all, nil, "COUNT", "1000") // the nodes forward by their own ports
	})
	t.Run("SHUTDOWN SAFE", func(t *testing.T) {
		c.Settle(t)
		if err := c.Dial(t, 2).Send("SHUTDOWN", "SAFE", "NOW", "FAILOVER"); err != nil {
			t.Fatal(err)
		}
		if state, err := c.Nodes[2].Wait(clusterPatience); err != nil || state.ExitCode() != 0 {
			t.Fatalf("the third node: %v, %v", state, err)
		}
		expect(t, conn, "(error) ERR Errors trying to SHUTDOWN. Check logs.", "SHUTDOWN", "SAFE")
		expect(t, conn, "OK", "CONFIG", "SET", "shutdown-on-sigterm", "safe")
		if err := c.Nodes[0].Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the refusal in the server log", func() bool { return strings.Contains(c.Nodes[0].Log(), "stopping is not safe") })
		expect(t, conn, "OK", "SET", "still", "served")
		if err := conn.Send("SHUTDOWN", "SAFE", "FORCE", "NOW"); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes[0].Wait(clusterPatience); err != nil {
			t.Fatal(err)
		}
	})
}
