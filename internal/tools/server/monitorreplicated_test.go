package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func monitorAt(t *testing.T, addr string) *testkit.Conn {
	c := dial(t, "tcp", addr)
	testkit.Must(t, c, "MONITOR")
	return c
}

func expectMonitored(t *testing.T, monitor *testkit.Conn, want string) {
	t.Helper()
	if line := nextValue(t, monitor).Text(); !strings.HasSuffix(line, want) {
		t.Fatalf("MONITOR shows %s, want %s", line, want)
	}
}

func TestMonitorShowsThePrimarysWrites(t *testing.T) {
	t.Parallel()
	replica, primary := startInMode(t, "replica")
	monitor, writer := monitorAt(t, replica), dial(t, "tcp", primary)
	testkit.Must(t, writer, "SELECT", "1")
	f := func(commands ...string) {
		t.Helper()
		var request []byte
		for _, command := range commands {
			request = resp.AppendCommandString(request, split(command)...)
		}
		sendRaw(t, writer, request)
		for _, command := range commands {
			nextValue(t, writer)
			expectMonitored(t, monitor, fmt.Sprintf(`[1 %s] "%s"`, primary, strings.ReplaceAll(command, " ", `" "`)))
		}
	}
	f("SET a 1", "MSET a 2 b 2 c 2", "PUBLISH channel text")
	f("MULTI", "INCR a", "INCR b", "EXEC")
	var many []string // are applied in parallel, and have the order of their pipeline
	for i := range 3000 {
		many = append(many, fmt.Sprintf("SET key%d v", i))
	}
	f(many...)
}

func TestMonitorShowsAnotherSitesWrites(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	ports := []int{testkit.FreePort(t), testkit.FreePort(t)}
	var sites [2]string
	for i := range sites {
		_, sites[i] = inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{
			"site_id": strconv.Itoa(1 + i), "site_port": strconv.Itoa(ports[i]), "site_peers": fmt.Sprintf("%d=127.0.0.1:%d", 2-i, ports[1-i]),
		}})
	}
	monitor := monitorAt(t, sites[1])
	testkit.AwaitReply(t, dial(t, "tcp", sites[0]), "(integer)", "SADD", "set", "a")
	expectMonitored(t, monitor, `[0 site:1] "SADD" "set" "a"`)
}

func TestMonitorShowsTheLeadersWrites(t *testing.T) {
	t.Parallel()
	cluster := testkit.StartCluster(t, 3)
	var monitors []*testkit.Conn
	for _, node := range cluster.Nodes {
		monitors = append(monitors, monitorAt(t, node.Addr))
	}
	testkit.Must(t, testkit.Connect(t, cluster.Nodes[0]), "SADD", "set", "a")
	followers := 0
	for _, monitor := range monitors {
		line := ""
		for !strings.HasSuffix(line, `"SADD" "set" "a"`) {
			line = nextValue(t, monitor).Text()
		}
		followers += strings.Count(line, "[0 group:")
	}
	if followers != 2 {
		t.Errorf("%d nodes show the write as replicated, want 2", followers)
	}
}
