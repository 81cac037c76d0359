package durability

import (
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A cancelled snapshot is no failure: writes go on, also where only snapshots keep the data.
func TestCancelledSaveLeavesThePreviousSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func() *testkit.Server { return systemtest.StartDurable(t, dir, "no", 2, "--aof-enabled=false") }
	s := start()
	c := testkit.Connect(t, s)
	const nothingToCancel = "(error) ERR Background saving is currently not in progress or scheduled"
	testkit.Expect(t, c, nothingToCancel, "BGSAVE", "CANCEL")
	bulky(t, c, 1000)
	testkit.InTime(t, "BGSAVE CANCEL during a snapshot", 0, func(time.Duration) bool {
		systemtest.DoLines(t, c, "SET marker saved", "SAVE", "SET marker cancelled")
		saves := systemtest.Info(t, c, "rdb_saves")
		systemtest.DoLines(t, c, "MULTI", "BGSAVE", "BGSAVE CANCEL")
		cancelled := strings.Contains(testkit.Ask(t, c, "EXEC"), "2) Background saving cancelled")
		testkit.AwaitReply(t, c, "rdb_bgsave_in_progress:0", "INFO", "persistence")
		return cancelled && systemtest.Info(t, c, "rdb_saves") == saves
	})
	if status := systemtest.Info(t, c, "rdb_last_bgsave_status"); status != "ok" {
		t.Errorf("rdb_last_bgsave_status:%s", status)
	}
	testkit.Expect(t, c, "OK", "SET", "later", "accepted")
	testkit.Expect(t, c, nothingToCancel, "BGSAVE", "CANCEL")
	s.Kill()
	testkit.Expect(t, testkit.Connect(t, start()), `"saved"`, "GET", "marker")
}

// FORCE excuses a snapshot that fails, but not one that another client has cancelled.
func TestShutdownSavesInSpiteOfCancel(t *testing.T) {
	t.Parallel()
	testkit.InTime(t, "BGSAVE CANCEL during the snapshot of SHUTDOWN", 0, func(time.Duration) bool {
		dir := t.TempDir()
		start := func() *testkit.Server { return systemtest.StartDurable(t, dir, "no", 2, "--aof-enabled=false") }
		s := start()
		c, other := testkit.Connect(t, s), testkit.Connect(t, s)
		bulky(t, c, 1000)
		if err := c.Send("SHUTDOWN", "SAVE", "FORCE"); err != nil {
			t.Fatal(err)
		}
		for {
			if v, err := other.Do("BGSAVE", "CANCEL"); err != nil || strings.HasSuffix(v.Text(), "cancelled") {
				break
			}
		}
		systemtest.Exits(t, s, 0)
		testkit.Expect(t, testkit.Connect(t, start()), "(integer) 1000", "DBSIZE")
		return strings.Contains(s.Log(), "snapshot cancelled")
	})
}

func TestShutdownOptionsOfASignal(t *testing.T) {
	t.Parallel()
	f := func(options, snapshots, want string) {
		t.Helper()
		dir := t.TempDir()
		s := systemtest.StartDurable(t, dir, "no", 1, "--aof-enabled=false", "--snapshot-enabled="+snapshots, "--shutdown-on-sigterm", options)
		c := testkit.Connect(t, s)
		testkit.Expect(t, c, "(error) ERR SHUTDOWN FAILOVER is only supported in cluster mode.", "SHUTDOWN", "FAILOVER")
		testkit.Expect(t, c, "OK", "SET", "a", "b")
		s.Stop()
		systemtest.Exits(t, s, 0)
		testkit.Expect(t, testkit.Connect(t, systemtest.StartDurable(t, dir, "no", 1, "--aof-enabled=false")), want, "GET", "a")
	}
	f("safe failover", "true", `"b"`)
	f("nosave", "true", "(nil)")
	f("save", "false", `"b"`)
}
