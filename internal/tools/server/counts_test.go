package server_test

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
)

// numberAfter is the number that follows a text at the beginning of a line, 0 if no line begins so.
func numberAfter(lines, text string) int {
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(text) + `([\d.e+]+)`).FindStringSubmatch(lines)
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(found[1], 64)
	return int(n)
}

func infoNumber(t *testing.T, c *testkit.Conn, text string) int {
	t.Helper()
	return numberAfter(testkit.Must(t, c, "INFO", "everything").Text(), text)
}

func metricNumber(s *server.Server, series string) int {
	var page strings.Builder
	s.WriteMetrics(&page)
	return numberAfter(page.String(), series+" ")
}

func TestClusterCountsEachCommandOnce(t *testing.T) {
	t.Parallel()
	cluster := startLedCluster(t, 3)
	nodes := []*testkit.Conn{cluster.Dial(t, 0), cluster.Dial(t, 1), cluster.Dial(t, 2)}
	for _, c := range nodes {
		testkit.Must(t, c, "CONFIG", "RESETSTAT")
	}
	c := nodes[1] // which forwards
	sha := testkit.Must(t, c, "SCRIPT", "LOAD", "return redis.call('incr', KEYS[1])").Text()
	for _, line := range []string{"FLUSHALL", "HINCRBY h f 1", "HINCRBY h f 1", "SADD {s}a x", "SUNIONSTORE {s}b {s}a", "MULTI", "LPUSH l x", "EXEC", "EVALSHA " + sha + " 1 n"} {
		testkit.Must(t, c, strings.Fields(line)...)
	}
	testkit.Eventually(t, "the followers to apply all writes", func() bool {
		digest := testkit.Digest(t, nodes[0])
		return testkit.Digest(t, nodes[1]) == digest && testkit.Digest(t, nodes[2]) == digest
	})
	sum := func(text string) (n int) {
		for _, c := range nodes {
			n += infoNumber(t, c, text)
		}
		return n
	}
	for command, want := range map[string]int{"flushall": 1, "hincrby": 2, "sunionstore": 1, "multi": 1, "lpush": 1, "exec": 1, "evalsha": 1, "incr": 1, "cluster|proxy": 0} {
		if got := sum("cmdstat_" + command + ":calls="); got != want {
			t.Errorf("%s counts %d times, want %d", command, got, want)
		}
	}
	if hits := infoNumber(t, nodes[2], "keyspace_hits:"); hits != 0 {
		t.Errorf("a follower has %d hits", hits)
	}
}

const incrementsTotal = `hyperkv_commands_total{cmd="incr"}`

func TestReplicaCountsAppliedWrites(t *testing.T) {
	t.Parallel()
	primary := open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"repl-diskless-sync-delay": "0"}})
	host, port, _ := net.SplitHostPort(primary.Addresses()[0])
	replica := open(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"replicaof": host + " " + port, "min-replicas-to-write": "1"}})
	p, r := dial(t, "tcp", primary.Addresses()[0]), dial(t, "tcp", replica.Addresses()[0])
	testkit.Eventually(t, "the link", func() bool { return strings.Contains(ask(t, r, "INFO", "replication"), "master_link_status:up") })
	for range 3 {
		testkit.Must(t, p, "INCR", "n")
	}
	testkit.Eventually(t, "INFO to count them, as that of a Redis does", func() bool { return infoNumber(t, r, "cmdstat_incr:calls=") == 3 })
	got := fmt.Sprint(metricNumber(primary, incrementsTotal), metricNumber(replica, incrementsTotal), metricNumber(replica, "hyperkv_applied_writes_total"))
	if got != "3 0 3" {
		t.Errorf("commands of the primary, commands and applied writes of the replica: %s", got)
	}
	testkit.Must(t, r, "CONFIG", "RESETSTAT")
	if n := infoNumber(t, r, "cmdstat_incr:calls="); n != 0 {
		t.Errorf("%d calls after CONFIG RESETSTAT", n)
	}

	// min-replicas-to-write is for the day on which the replica is a primary.
	if reply := ask(t, r, "SET", "k", "v"); !strings.Contains(reply, "READONLY") {
		t.Error("a replica answers", reply)
	}
	testkit.Must(t, r, "REPLICAOF", "NO", "ONE")
	if reply := ask(t, r, "SET", "k", "v"); !strings.Contains(reply, "NOREPLICAS") {
		t.Error("a primary without replicas answers", reply)
	}
}

func TestSiteCountsMergesAsApplied(t *testing.T) {
	t.Parallel()
	ports := []int{testkit.FreePort(t), testkit.FreePort(t)}
	var sites []*server.Server
	for i, port := range ports {
		sites = append(sites, open(t, testkit.ServerOptions{Shards: 1, Inline: true, Flags: map[string]string{
			"site_id": strconv.Itoa(i + 1), "site_port": strconv.Itoa(port), "site_peers": fmt.Sprintf("%d=127.0.0.1:%d", 2-i, ports[1-i]),
		}}))
	}
	testkit.Must(t, dial(t, "tcp", sites[0].Addresses()[0]), "SET", "k", "v")
	testkit.Eventually(t, "the merge", func() bool { return metricNumber(sites[1], "hyperkv_applied_writes_total") > 0 })
	if n := infoNumber(t, dial(t, "tcp", sites[1].Addresses()[0]), "cmdstat_set:calls="); n != 0 {
		t.Errorf("the other site counts %d SET", n)
	}
}

// OOM begins where used_memory_counted passes the limit, also on a node that holds more than it leads.
func TestCountedMemoryIsWhatOOMGoesBy(t *testing.T) {
	t.Parallel()
	const limit = 4 << 20
	cluster := testkit.StartCluster(t, 2, "--replication-factor", "2", "--cluster-election-timeout", "5000", "--max-memory", strconv.Itoa(limit))
	c, value := cluster.Dial(t, 0), strings.Repeat("x", 100_000)
	for i := 0; !strings.Contains(ask(t, c, "SET", "{one slot}"+strconv.Itoa(i), value), "OOM"); i++ {
		if i*len(value) > 2*limit {
			t.Fatal("no OOM")
		}
	}
	counted := []int{infoNumber(t, c, "used_memory_counted:"), infoNumber(t, cluster.Dial(t, 1), "used_memory_counted:")}
	if max(counted[0], counted[1]) < limit*9/10 || min(counted[0], counted[1]) >= limit {
		t.Errorf("the leader of the slot and its follower count %v of %d bytes", counted, limit)
	}
}
