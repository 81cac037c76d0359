package durability

import (
	"strings"
	"testing"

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
	systemtest.DoLines(t, c, "SET marker saved", "SAVE", "SET marker cancelled")
	saves := systemtest.Info(t, c, "rdb_saves")
	// With DBSIZE the transaction holds all shards, so the snapshot cannot end before it is cancelled.
	systemtest.DoLines(t, c, "MULTI", "BGSAVE", "BGSAVE CANCEL", "DBSIZE")
	if reply := testkit.Ask(t, c, "EXEC"); !strings.Contains(reply, "2) Background saving cancelled") {
		t.Errorf("EXEC: %s", reply)
	}
	testkit.AwaitReply(t, c, "rdb_bgsave_in_progress:0", "INFO", "persistence")
	if now := systemtest.Info(t, c, "rdb_saves"); now != saves {
		t.Errorf("rdb_saves went from %s to %s", saves, now)
	}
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
	dir := t.TempDir()
	start := func() *testkit.Server {
		return systemtest.StartDurable(t, dir, "no", 2, "--aof-enabled=false", "--busy-reply-threshold=3600000")
	}
	s := start()
	c, holder, other := testkit.Connect(t, s), testkit.Connect(t, s), testkit.Connect(t, s)
	bulky(t, c, 1000)
	// The script holds a shard, so the snapshot cannot end before it is cancelled.
	if err := holder.Send("EVAL_RO", "redis.log(redis.LOG_WARNING, 'holding') while true do end", "1", "key"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the script runs", func() bool { return strings.Contains(s.Log(), "holding") })
	if err := c.Send("SHUTDOWN", "SAVE", "FORCE"); err != nil {
		t.Fatal(err)
	}
	testkit.AwaitReply(t, other, "rdb_bgsave_in_progress:1", "INFO", "persistence")
	testkit.Expect(t, other, "Background saving cancelled", "BGSAVE", "CANCEL")
	testkit.Eventually(t, "the script can be killed", func() bool {
		v, err := other.Do("SCRIPT", "KILL")
		return err != nil || v.Err() == nil // the server may stop before it replies
	})
	systemtest.Exits(t, s, 0)
	if !strings.Contains(s.Log(), "snapshot cancelled") {
		t.Errorf("no snapshot was cancelled:\n%s", s.Log())
	}
	testkit.Expect(t, testkit.Connect(t, start()), "(integer) 1000", "DBSIZE")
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
