package process_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// A node that is alone ends its start. A node with a majority ends its start only when it is ready.
func TestNodeIsReadyForSystemd(t *testing.T) {
	var nodes [3]*testkit.Server
	var dirs, ports, admins, seeds [3]string
	for i := range nodes {
		dirs[i], ports[i], admins[i] = t.TempDir(), strconv.Itoa(testkit.FreePort(t)), strconv.Itoa(testkit.FreePort(t))
		seeds[i] = "127.0.0.1:" + ports[i]
	}
	start := func(i int) {
		m := startManager(t)
		t.Setenv("NOTIFY_SOCKET", m.path)
		nodes[i] = testkit.StartBinary(t, "--enable-clustering", "--data-dir", dirs[i], "--node-id", fmt.Sprint("n", i), "--cluster-port", ports[i],
			"--cluster-join", strings.Join(seeds[:], ","), "--cluster-shards", "1", "--cluster-election-timeout", "2s", "--cluster-proxy", "all",
			"--enable-metrics=true", "--metrics-port", admins[i])
		m.next(t, "READY=1")
	}
	isReady := func(i int) bool {
		response, err := http.Get("http://127.0.0.1:" + admins[i] + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	}
	for i := range nodes {
		start(i)
	}
	testkit.Eventually(t, "all nodes are ready", func() bool { return isReady(0) && isReady(1) && isReady(2) })
	testkit.AwaitReply(t, testkit.Connect(t, nodes[0]), "(nil)", "EVAL", "for i = 1, 50000 do redis.call('set', KEYS[1] .. i, i) end", "1", "{k}")
	for i := range nodes {
		nodes[i].Stop()
		if start(i); !isReady(i) {
			t.Errorf("node %d is not ready:\n%s", i, nodes[i].Log())
		}
	}
	for _, node := range nodes {
		node.Kill()
	}
	if start(0); isReady(0) {
		t.Error("a node is ready without a majority")
	}
}

// A stop that waits for a shard neither feeds the watchdog nor asks for more time.
func TestStuckStopIsSilent(t *testing.T) {
	m := startManager(t)
	t.Setenv("NOTIFY_SOCKET", m.path)
	t.Setenv("WATCHDOG_USEC", "150000")
	s := testkit.StartBinary(t, "--shutdown-delay", "600")
	if err := testkit.Connect(t, s).Send("EVAL", "redis.log(redis.LOG_WARNING, 'looping') while true do end", "1", "k"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the script loops", func() bool { return strings.Contains(s.Log(), "looping") })
	if err := s.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	m.next(t, "STOPPING=1")
	c := testkit.Connect(t, s)
	if testkit.AwaitReply(t, c, "BUSY", "PING"); len(m.told) > 0 {
		t.Errorf("it says %q", <-m.told)
	}
	testkit.KillScript(t, c, "SCRIPT")
	m.next(t, "WATCHDOG=1")
	s.Kill()
}
