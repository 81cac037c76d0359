package durability

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/quantity"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A dataset that changes is saved again and again, and one that does not is not.
func TestSnapshotInterval(t *testing.T) {
	t.Parallel()
	s := systemtest.StartDurable(t, t.TempDir(), "no", 2, "--snapshot-interval", "1")
	c := testkit.Connect(t, s)
	for _, want := range []string{"1", "2"} {
		systemtest.WriteRound(t, c, 10, want)
		testkit.Eventually(t, "the interval", func() bool { return systemtest.Info(t, c, "rdb_saves") == want })
	}
	time.Sleep(2500 * time.Millisecond)
	if n := systemtest.Info(t, c, "rdb_saves"); n != "2" {
		t.Errorf("%s snapshots, and nothing had changed since the second", n)
	}
}

// The log of a burst does not stay on an idle server because the burst fell into a snapshot.
func TestWritesDuringASnapshotBeginTheNext(t *testing.T) {
	testkit.MayTrace(t)
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--auto-aof-rewrite-min-size", "1mb")
	c := testkit.Connect(t, s)
	systemtest.WriteRound(t, c, 100, "a")
	held, release := testkit.Hold(t, s.PID, "fdatasync", filepath.Join(dir, "snapshots", "snapshot-000001-0000.hks"))
	testkit.Must(t, c, "BGSAVE")
	testkit.Eventually(t, "the snapshot is held", held)
	testkit.Must(t, c, "SET", "burst", strings.Repeat("x", 2<<20))
	release()
	testkit.Eventually(t, "a rewrite", func() bool { return systemtest.Info(t, c, "aof_rewrites") == "1" })
}

// While one client waits for SAVE, others go on, and what they write then is not in the
// snapshot but in the log.
func TestSaveStopsNobody(t *testing.T) {
	testkit.MayTrace(t)
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--snapshot-compression", "no")
	c, other := testkit.Connect(t, s), testkit.Connect(t, s)
	bulky(t, c, 5000)
	// A file is synced after each 16 MiB, so the snapshot stops in the middle of the shard's 25 MB.
	held, release := testkit.Hold(t, s.PID, "fdatasync", filepath.Join(dir, "snapshots", "snapshot-000001-0000.hks"))
	if err := c.Send("SAVE"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the snapshot is held", held)
	for i := range 20 { // on both shards
		testkit.Expect(t, other, "OK", "SET", fmt.Sprint("meanwhile:", i), "x")
	}
	total := systemtest.Info(t, other, "current_save_keys_total")
	if done := systemtest.Info(t, other, "current_save_keys_processed"); total != "5000" || done == total {
		t.Errorf("the snapshot has %s of %s keys, and was to stop before the last of 5000", done, total)
	}
	release()
	if v, err := c.Receive(testkit.Patience); err != nil || v.Text() != "OK" {
		t.Fatalf("SAVE: %v %v", v, err)
	}
	s.Kill()
	systemtest.Checks(t, 0, dir, false, "a start would load snapshot 1 (5000 keys)")
	s = systemtest.StartDurable(t, dir, "everysec", 2)
	testkit.Expect(t, testkit.Connect(t, s), "(integer) 5020", "DBSIZE")
}

// With a log a server that stops takes no snapshot, unless there are points of save: the log
// has it all.
func TestStopWithLog(t *testing.T) {
	dir := t.TempDir()
	stop := func(how func(s *testkit.Server, c *testkit.Conn), round string, more ...string) {
		t.Helper()
		s := systemtest.StartDurable(t, dir, "everysec", 2, more...)
		c := testkit.Connect(t, s)
		systemtest.WriteRound(t, c, 100, round)
		how(s, c)
		if _, err := s.Wait(testkit.Patience); err != nil {
			t.Fatal(err)
		}
	}
	signal := func(s *testkit.Server, _ *testkit.Conn) { _ = s.Signal(syscall.SIGTERM) }
	shutdown := func(_ *testkit.Server, c *testkit.Conn) { _ = c.Send("SHUTDOWN") }
	stop(signal, "a")
	stop(shutdown, "b")
	if names := systemtest.Files(t, dir, "snapshots/*.json"); len(names) > 0 {
		t.Errorf("there is %q", names)
	}
	systemtest.Checks(t, 0, dir, false, "a start would repeat 200 effects of the log, from its beginning on")
	stop(signal, "c", "--save", "3600 1")
	stop(shutdown, "d", "--save", "3600 1")
	if names := systemtest.Files(t, dir, "snapshots/*.json"); len(names) != 2 {
		t.Errorf("there is %q", strings.Join(names, " "))
	}
	systemtest.Checks(t, 0, dir, false, "a start would load snapshot 2 (100 keys), and repeat 0 effects")
}

// A snapshot that cannot be written is tried again later, and stops nobody; a server that is
// told to stop by a signal does so, and its exit code tells.
func TestFailedSnapshots(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	blocked := filepath.Join(dir, "snapshots")
	s := systemtest.StartDurable(t, dir, "no", 2, "--disable-aof", "--snapshot-interval", "1", "--stop-writes-on-bgsave-error=no")
	c := testkit.Connect(t, s)
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	systemtest.WriteRound(t, c, 100, "a")
	testkit.Eventually(t, "the failure", func() bool { return systemtest.Info(t, c, "rdb_last_bgsave_status") == "err" })
	began := time.Now()
	testkit.Expect(t, c, "(error) ERR", "SAVE")
	if n, _ := strconv.Atoi(systemtest.Info(t, c, "rdb_saves_consecutive_failures")); n < 2 {
		t.Errorf("%d failures are counted after those of the schedule and of SAVE", n)
	}
	systemtest.WriteRound(t, c, 100, "b")
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "another try", func() bool { return systemtest.Info(t, c, "rdb_saves") == "1" })
	if took := time.Since(began); took < 4*time.Second {
		t.Errorf("it was tried again after %v", took)
	}
	if n := systemtest.Info(t, c, "rdb_saves_consecutive_failures"); n != "0" {
		t.Errorf("%s failures are counted after a success", n)
	}
	systemtest.WriteRound(t, c, 100, "c")
	if err := os.RemoveAll(blocked); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if state, err := s.Wait(testkit.Patience); err != nil || state.ExitCode() != 1 {
		t.Errorf("%v %v\n%s", state, err, s.Log())
	}
}

// What is reserved of the disk by a server without data is what the page says.
func TestReservedRoom(t *testing.T) {
	dir := t.TempDir()
	systemtest.StartDurable(t, dir, "everysec", 2, "--aof-staging", "yes")
	var room int64
	for _, name := range systemtest.Files(t, dir, "*/*/*") {
		if info, err := os.Stat(name); err == nil {
			room += info.Size()
		}
	}
	const moments, heads = 16 << 10, 3 * 64
	if room != 2*224<<10+moments+heads || !strings.Contains(systemtest.Read(t, "../../../docs/reference/data-directory.md"), "takes 224 KiB per shard") {
		t.Errorf("two shards take %s", quantity.Bytes(room))
	}
}

// With aof_fsync_policy always too, a full disk refuses writes until it is larger, and nothing that
// was acknowledged is missing.
func TestAlwaysOutlivesAFullDisk(t *testing.T) {
	dir := systemtest.SmallDisk(t, "24m")
	s := systemtest.StartDurable(t, dir, "always", 1)
	c := testkit.Connect(t, s)
	acked := 0
	for testkit.Ask(t, c, "SET", "key"+strconv.Itoa(acked), incompressible(acked)) == "OK" && acked < 1000 {
		acked++
	}
	systemtest.Contains(t, testkit.Ask(t, c, "SET", "refused", "x"), misconf, "except for deletions")
	if out, err := exec.Command("mount", "-o", "remount,size=64m", dir).CombinedOutput(); err != nil {
		t.Fatalf("mount: %v %s", err, out)
	}
	testkit.AwaitReply(t, c, "OK", "SET", "again", "x")
	s.Kill()
	s = systemtest.StartDurable(t, dir, "always", 1)
	c = testkit.Connect(t, s)
	for i := range acked {
		testkit.Expect(t, c, "(integer) 65536", "STRLEN", "key"+strconv.Itoa(i))
	}
	if acked < 50 {
		t.Errorf("only %d writes were acknowledged", acked)
	}
}
