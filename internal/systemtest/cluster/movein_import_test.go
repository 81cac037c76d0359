package cluster

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestMoveInByImport(t *testing.T) {
	redis, file := oldRedis(t), filepath.Join(t.TempDir(), "dump.rdb")
	systemtest.FillDatabases(t, redis)
	r := testkit.Connect(t, redis)
	testkit.Must(t, r, "FUNCTION", "LOAD", movedLibrary)
	c := testkit.StartCluster(t, 3)
	a := c.Nodes[0].Addr
	systemtest.Succeeds(t, "export", "--from", redis.Addr, "-o", file)
	systemtest.Succeeds(t, "import", file, "--to", a)
	holdsSame(t, c.Nodes[1], redis)

	// Nothing is touched unless it is wanted, and can be replaced.
	systemtest.DoLines(t, c.Dial(t, 0), "CONFIG SET cluster_proxy no")
	systemtest.Succeeds(t, "import", file, "--to", a)
	systemtest.Fails(t, "the same server or cluster", "import", "--from", c.Nodes[1].Addr, "--to", a, "--flush")
	systemtest.Fails(t, "WRONGPASS", "import", "--from", redis.Addr, "--from-user", "nobody", "--from-password", "x", "--to", a, "--flush")
	systemtest.Fails(t, "no-such.pem", "import", "--from", redis.Addr, "--from-cacert", "no-such.pem", "--to", a, "--flush")
	holdsSame(t, c.Nodes[1], redis)

	// The node that was named dies in the middle.
	systemtest.DoLines(t, r, "DEBUG POPULATE "+strconv.Itoa(keysToMove(50000)))
	first := c.Dial(t, 0)
	systemtest.DoLines(t, first, "CONFIG RESETSTAT")
	tool := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"import", "--from", redis.Addr, "--to", a, "--flush"}})
	testkit.Eventually(t, "keys arrive", func() bool { return strings.Contains(testkit.Ask(t, first, "INFO", "commandstats"), "cmdstat_restore") })
	c.Kill(t, 0)
	if state, err := tool.Wait(testkit.Patience); err != nil || !state.Success() {
		t.Fatal(state, err, tool.Log())
	}
	holdsSame(t, c.Nodes[1], redis)
}

func TestMoveInFromRedisCluster(t *testing.T) {
	c := testkit.StartCluster(t, 3)
	primaries, old := oldRedisCluster(t)
	importing := []string{"import", "--from", primaries[1].Addr, "--to", c.Nodes[0].Addr}
	systemtest.DoLines(t, old[0], "CLUSTER SETSLOT 1 MIGRATING "+testkit.Must(t, old[1], "CLUSTER", "MYID").Text())
	systemtest.Fails(t, "finish the resharding", importing...)
	systemtest.DoLines(t, old[0], "CLUSTER SETSLOT 1 STABLE")
	systemtest.Succeeds(t, importing...)
	holdsSame(t, c.Nodes[2], primaries...)

	// An export has all primaries too.
	for _, format := range []string{"rdb", "jsonl"} {
		file := filepath.Join(t.TempDir(), "export")
		systemtest.Succeeds(t, "export", "--from", primaries[1].Addr, "--format", format, "-o", file)
		systemtest.Succeeds(t, "import", file, "--to", c.Nodes[0].Addr, "--flush")
		holdsSame(t, c.Nodes[2], primaries...)
	}
	exportAs := func(host string) []string {
		return []string{"export", "--from", host, "--user", "copier", "--pass", "secret", "-o", filepath.Join(t.TempDir(), "export")}
	}
	const copier = "ACL SETUSER copier on >secret ~* +sync +replconf +ping"
	systemtest.DoLines(t, old[0], copier)
	systemtest.Fails(t, "one node of a Redis Cluster", exportAs(primaries[0].Addr)...)
	systemtest.DoLines(t, c.Dial(t, 0), copier)
	systemtest.Succeeds(t, exportAs(c.Nodes[0].Addr)...)

	// And back.
	systemtest.DoLines(t, c.Dial(t, 0), "DEL 1", "SET new 1")
	systemtest.Succeeds(t, "import", "--from", c.Nodes[0].Addr, "--to", primaries[0].Addr, "--flush", "--replace")
	holdsSame(t, c.Nodes[2], primaries...)

	// Two nodes follow a primary each, and replace only the keys of its slots.
	systemtest.DoLines(t, c.Dial(t, 0), "SET a stale", "SET b stale")
	for i, primary := range primaries {
		systemtest.Follow(t, c.Dial(t, i), primary.Addr)
		caughtUpWith(t, c.Dial(t, i), old[i])
	}
	holdsSame(t, c.Nodes[2], primaries...)
	systemtest.DoLines(t, old[0], "INCR b", "FLUSHALL", "INCR b", "FUNCTION DELETE moved")
	systemtest.DoLines(t, old[1], "INCR a", "FUNCTION DELETE moved")

	// A third finds the slots taken, and does not wait for its turn.
	third := c.Dial(t, 2)
	systemtest.Follow(t, third, primaries[0].Addr)
	awaitLogLine(t, c.Nodes[2], "another node follows a primary with the same slots")
	testkit.Eventually(t, "it has given up", func() bool { return systemtest.Info(t, third, "role") == "master" })
	for i := range primaries {
		caughtUpWith(t, c.Dial(t, i), old[i])
	}
	holdsSame(t, c.Nodes[2], primaries...)
}

// RESTORE without REPLACE is the only way not to overwrite a key that a client creates during the import.
func TestAnImportIntoAClusterWritesOnlyAbsentKeys(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 1, "--replication-factor", "1", "--slowlog-log-slower-than", "0")
	file := systemtest.WriteConfig(t, `{"key":"k","type":"string","value":"v"}`)
	renamed := filepath.Join(t.TempDir(), "keys.jsonl")
	if err := os.Rename(file, renamed); err != nil {
		t.Fatal(err)
	}
	conn := c.Dial(t, 0)
	for _, flags := range [][]string{nil, {"--replace"}} {
		testkit.Must(t, conn, "SLOWLOG", "RESET")
		systemtest.Succeeds(t, append([]string{"import", renamed, "--to", c.Nodes[0].Addr}, flags...)...)
		if log := testkit.Ask(t, conn, "SLOWLOG", "GET", "100"); !strings.Contains(log, "RESTORE") || strings.Contains(log, "REPLACE") != (flags != nil) {
			t.Errorf("with %q:\n%s", flags, log)
		}
	}
}
