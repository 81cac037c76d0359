package cluster

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/invariant"
	"hyperkv/internal/slot"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const movedLibrary = "#!lua name=moved\nredis.register_function('moved', function() return 7 end)"

// keysToMove is fewer where the servers check their invariants, and are much slower.
func keysToMove(count int) int {
	if invariant.Enabled {
		return 100
	}
	return count
}

// oldRedis starts one that sends snapshots at once.
func oldRedis(t *testing.T, flags ...string) *testkit.Server {
	return systemtest.StartRedisIn(t, t.TempDir(), append(flags, "--repl-diskless-sync-delay", "0")...)
}

// oldRedisCluster starts two primaries, whose slots do not end where those of a shard do. Each has a library and
// its share of the keys. The first has the key b, and the second a.
func oldRedisCluster(t *testing.T) (primaries []*testkit.Server, conns []*testkit.Conn) {
	const border = 6000
	for _, slots := range [][2]int{{0, border - 1}, {border, slot.Count - 1}} {
		bus := strconv.Itoa(testkit.FreePort(t))
		s := oldRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus)
		primaries, conns = append(primaries, s), append(conns, testkit.Connect(t, s))
		_, port, _ := net.SplitHostPort(s.Addr)
		systemtest.DoLines(t, conns[len(conns)-1], fmt.Sprint("CLUSTER ADDSLOTSRANGE ", slots[0], slots[1]))
		systemtest.DoLines(t, conns[0], "CLUSTER MEET 127.0.0.1 "+port+" "+bus)
	}
	for _, c := range conns {
		testkit.Eventually(t, "the Redis Cluster is up", func() bool { return strings.Contains(testkit.Ask(t, c, "CLUSTER", "INFO"), "cluster_state:ok") })
		testkit.Must(t, c, "FUNCTION", "LOAD", movedLibrary)
	}
	for i := range keysToMove(2000) {
		key := strconv.Itoa(i)
		testkit.Must(t, conns[min(slot.Of([]byte(key))/border, 1)], "SET", key, key)
	}
	return primaries, conns
}

// gathered is a connection to a new single server with the exports of others.
func gathered(t *testing.T, from ...*testkit.Server) *testkit.Conn {
	t.Helper()
	s, file := systemtest.StartWithDebug(t, 1), filepath.Join(t.TempDir(), "dump.rdb")
	for _, source := range from {
		systemtest.Succeeds(t, "export", "--from", source.Addr, "-o", file)
		systemtest.Succeeds(t, "import", file, "--to", s.Addr, "--replace")
	}
	return testkit.Connect(t, s)
}

func keysAndLibraries(t *testing.T, c *testkit.Conn) string {
	return systemtest.Digest(t, c) + testkit.Ask(t, c, "DBSIZE") + testkit.Ask(t, c, "FUNCTION", "LIST", "WITHCODE")
}

// holdsSame compares the cluster of a node with some servers together.
func holdsSame(t *testing.T, node *testkit.Server, sources ...*testkit.Server) {
	t.Helper()
	if got, want := keysAndLibraries(t, gathered(t, node)), keysAndLibraries(t, gathered(t, sources...)); got != want {
		t.Fatalf("the cluster has %s\nwant %s", got, want)
	}
}

func caughtUpWith(t *testing.T, node, primary *testkit.Conn) {
	t.Helper()
	testkit.Eventually(t, "the node has all of its primary", func() bool {
		return systemtest.Info(t, node, "master_link_status") == "up" && systemtest.Info(t, node, "slave_repl_offset") == systemtest.Info(t, primary, "master_repl_offset")
	})
}

func awaitLogLine(t *testing.T, s *testkit.Server, text string) {
	t.Helper()
	testkit.Eventually(t, "the log says "+text, func() bool { return strings.Contains(s.Log(), text) })
}

// chainKeys are in the four shards of a test's cluster.
var chainKeys = []string{"b", "c", "d", "a"}

// writeChain sends a command about each of chainKeys with the number of the round, each when the last is answered.
// One that fails is sent again.
func writeChain(t *testing.T, addr, command string) (awaitRounds func(int64), stop func()) {
	var rounds atomic.Int64
	var over atomic.Bool
	var writer sync.WaitGroup
	c := testkit.ConnectTo(t, "tcp", addr)
	writer.Go(func() {
		for i := 0; !over.Load(); rounds.Store(int64(i / len(chainKeys))) {
			v, err := c.Do(command, chainKeys[i%len(chainKeys)], strconv.Itoa(i/len(chainKeys)))
			if err == nil && v.Err() == nil {
				i++
			} else if next, err := testkit.Dial("tcp", addr); err == nil {
				_ = c.Close()
				c = next
				time.Sleep(10 * time.Millisecond)
			}
		}
		_ = c.Close()
	})
	stop = func() { over.Store(true); writer.Wait() }
	t.Cleanup(stop)
	return func(more int64) {
		more += rounds.Load()
		testkit.Eventually(t, "the writer goes on", func() bool { return rounds.Load() >= more })
	}, stop
}
