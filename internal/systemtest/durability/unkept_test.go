package durability

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// refusedFor wants that no write is accepted for a while.
func refusedFor(t *testing.T, s *testkit.Server, what string, patience time.Duration) {
	t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(10 * time.Millisecond) {
		c := testkit.Connect(t, s)
		// A reply that cannot be kept is not given.
		if v, err := c.Do("SET", "key:1", "unkept"); err == nil && !strings.HasPrefix(v.Text(), "MISCONF ") {
			t.Fatalf("%s: SET is answered %s", what, v)
		}
		c.Close()
	}
}

// A log that is wanted keeps nothing before it is there: writes are refused as without it, SHUTDOWN
// does not rely on it, and what was accepted at last is there after the end.
func TestWantedLogKeepsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--disable-aof")
	c := testkit.Connect(t, s)
	systemtest.WriteRound(t, c, 10, "a")
	blocked := filepath.Join(dir, "snapshots")
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.Expect(t, c, "(error) ERR", "SAVE")
	testkit.Eventually(t, "writes are refused", func() bool { return strings.HasPrefix(testkit.Ask(t, c, "SET", "key:1", "a"), "(error) MISCONF") })
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "appendonly", "yes")
	refusedFor(t, s, "the log is wanted", time.Second)
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "appendonly", "no")
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "appendonly", "yes")
	refusedFor(t, s, "the log is wanted once more", 500*time.Millisecond)
	testkit.Expect(t, c, "(error) ERR Errors trying to SHUTDOWN. Check logs.", "SHUTDOWN")
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "a snapshot that begins no log", func() bool { return testkit.Ask(t, c, "SAVE") == "OK" })
	testkit.Eventually(t, "the log", func() bool { return testkit.Ask(t, c, "SET", "key:1", "b") == "OK" })
	s.Kill()
	s = systemtest.StartDurable(t, dir, "everysec", 2)
	testkit.Expect(t, testkit.Connect(t, s), `"b"`, "GET", "key:1")
}

// Where a log cannot be written, switching it off does not make writes safe, and neither does
// switching it on again.
func TestSwitchTheLogOnFullDisk(t *testing.T) {
	testkit.MayTrace(t)
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 1)
	c := testkit.Connect(t, s)
	systemtest.WriteRound(t, c, 10, "a")
	room := testkit.Inject(t, s.PID, "pwrite64:error=ENOSPC")
	answers(t, s, misconf, "SET", "key:1", "unkept")
	for _, on := range []string{"no", "yes", "no"} {
		testkit.Expect(t, c, "OK", "CONFIG", "SET", "appendonly", on)
		refusedFor(t, s, "appendonly is "+on, 500*time.Millisecond)
	}
	testkit.Expect(t, c, "OK", "CONFIG", "SET", "appendonly", "yes")
	room()
	testkit.Eventually(t, "there is room", func() bool { return testkit.Ask(t, c, "SET", "key:1", "b") == "OK" })
	s.Kill()
	s = systemtest.StartDurable(t, dir, "everysec", 1)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, `"b"`, "GET", "key:1")
	testkit.Expect(t, c, `"a"`, "GET", "key:2")
}
