package durability

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/disk"
)

// A start that is refused names what is missing, and the tool that says more.
func TestRefusedStart(t *testing.T) {
	for what, want := range map[string]string{
		"journal":                        " is missing, and snapshot 2 says that there is more in it",
		"journal/journal.json":           " is missing, and snapshot 2 says that there is more in it",
		"journal/000001/wal-0001-*.log":  " is damaged at byte 0: it is missing (record ",
		"journal/000001/wal-000[01]*log": "",
	} {
		dir := saved(t, 2)
		path := filepath.Join(dir, what)
		names, err := filepath.Glob(path)
		if err != nil || len(names) == 0 {
			t.Fatalf("%s: %q, %v", what, names, err)
		}
		for _, name := range names {
			if err := os.RemoveAll(name); err != nil {
				t.Fatal(err)
			}
		}
		if want != "" {
			refuses(t, dir, "recovery: "+path+want)
		}
		refuses(t, dir, "\n\"hyperkv check "+dir+"\" says what is there")
	}
}

// wreckUnsyncedLog kills a server that has synced none of its writes, and lets wreck change the file of its only log.
func wreckUnsyncedLog(t *testing.T, writes int, wreck func(f *os.File) error) (dir string) {
	dir = t.TempDir()
	s := systemtest.StartDurable(t, dir, "no", 1, "--snapshot-enabled=no", "--aof-staging=no")
	systemtest.WriteRound(t, testkit.Connect(t, s), writes, "a")
	s.Kill()
	f, err := os.OpenFile(systemtest.Files(t, dir, "journal/000001/wal-0000-*.log")[0], os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(wreck(f), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func someKeysLeft(t *testing.T, s *testkit.Server, writes int) int {
	left, err := strconv.Atoi(strings.TrimPrefix(testkit.Ask(t, testkit.Connect(t, s), "DBSIZE"), "(integer) "))
	if err != nil || left == 0 || left >= writes {
		t.Errorf("%d keys are left, %v", left, err)
	}
	return left
}

func TestTruncatedLogIsRefusedUntilRepaired(t *testing.T) {
	lengths := []int64{3000, 4096, 100001}
	if disk.Boot(t.TempDir()) != "" { // which shows that no power loss has taken back the growth of the file
		lengths = append(lengths, 100<<10)
	}
	for _, length := range lengths {
		dir := wreckUnsyncedLog(t, 5000, func(f *os.File) error { return f.Truncate(length) })
		refuses(t, dir, "the file has been truncated")
		refuses(t, dir, "--repair")
		systemtest.Checks(t, 1, dir, false, "--repair would cut it off there")
		systemtest.Checks(t, 0, dir, true, "it was cut off there")
		someKeysLeft(t, systemtest.StartDurable(t, dir, "no", 1), 5000)
	}
}

// A power loss may leave anything in the place of records that were not synced. The start says how much is gone.
func TestCutLogIsCounted(t *testing.T) {
	const writes = 100
	dir := wreckUnsyncedLog(t, writes, func(f *os.File) error {
		_, err := f.WriteAt(make([]byte, 8), 3000)
		return err
	})
	s := systemtest.StartDurable(t, dir, "no", 1)
	left := someKeysLeft(t, s, writes)
	for _, text := range []string{"the log cannot be read on in the middle", "level=ERROR", "last_record=" + strconv.Itoa(left),
		"records_lost=" + strconv.Itoa(writes-left)} {
		if !strings.Contains(s.Log(), text) {
			t.Errorf("it does not say %q:\n%s", text, s.Log())
		}
	}
	s.Kill()
	if s = systemtest.StartDurable(t, dir, "no", 1); strings.Contains(s.Log(), "level=ERROR") {
		t.Errorf("it says so once more:\n%s", s.Log())
	}
}
