package cluster

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// leaveSingleData leaves a snapshot and a log in a directory, and says what they hold.
func leaveSingleData(t *testing.T, dir string, keys int) string {
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--enable-debug-command", "yes")
	defer s.Kill()
	c := testkit.Connect(t, s)
	systemtest.DoLines(t, c, "DEBUG POPULATE "+strconv.Itoa(keysToMove(keys)), "SAVE")
	systemtest.WriteAllTypes(t, c)
	testkit.Must(t, c, "FUNCTION", "LOAD", movedLibrary)
	return keysAndLibraries(t, c)
}

func TestMoveInWithDataDirectory(t *testing.T) {
	c := testkit.NewCluster(t, 3)
	want := leaveSingleData(t, c.Dir(2), 50000)
	leaveSingleData(t, c.Dir(1), 1)
	for i := range 3 {
		c.Start(t, i)
	}
	awaitLogLine(t, c.Nodes[0], "both have the data of a single server")
	c.Kill(t, 1)
	if err := os.Mkdir(c.Dir(3), 0o750); err != nil {
		t.Fatal(err)
	}
	move := func(from, to string, names ...string) {
		for _, name := range names {
			if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	move(c.Dir(1), c.Dir(3), datadir.Snapshots, datadir.Journal)
	c.Start(t, 1)

	// The heir dies while its keys arrive. Nobody sees a part of them.
	a := c.Dial(t, 0)
	testkit.Eventually(t, "keys arrive", func() bool { return strings.Contains(testkit.Ask(t, a, "INFO", "keyspace"), "keys=") })
	c.Kill(t, 2)
	if got := testkit.Ask(t, a, "GET", "key:99"); !strings.Contains(got, "CLUSTERDOWN") && got != `"value:99"` {
		t.Errorf("a client is told %s", got)
	}
	c.Start(t, 2)
	c.Settle(t)
	testkit.Eventually(t, "the files are set aside", func() bool { return !datadir.HoldsData(c.Dir(2)) })
	if got := keysAndLibraries(t, gathered(t, c.Nodes[0])); got != want {
		t.Fatalf("the cluster has %s\nwant %s", got, want)
	}

	// It dies between the two folders that it sets aside. What clients have done stays.
	systemtest.DoLines(t, a, "SET key:1 newer")
	c.Kill(t, 2)
	aside := filepath.Join(c.Dir(2), datadir.BeforeCluster)
	move(aside, c.Dir(2), datadir.Journal)
	c.Start(t, 2)
	awaitLogLine(t, c.Nodes[2], "the cluster has the data of the single server")
	c.Settle(t)
	testkit.Expect(t, a, `"newer"`, "GET", "key:1")
	if got := keysAndLibraries(t, systemtest.StartRestored(t, aside, 1)); got != want {
		t.Errorf("the old files have %s\nwant %s", got, want)
	}

	_ = c.Launch(t, 3) // it may answer before it ends
	awaitLogLine(t, c.Nodes[3], "only a founder of a cluster can bring")
	systemtest.Exits(t, c.Nodes[3], 1)
	systemtest.Checks(t, 0, c.Dir(3), false, "a start would load snapshot")
}
