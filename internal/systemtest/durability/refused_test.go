package durability

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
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

// A log that was cut, or cannot be read on in the middle, begins with an error that says how much
// is gone.
func TestCutLogIsCounted(t *testing.T) {
	const writes = 100
	for name, c := range map[string]struct {
		wreck func(f *os.File) error
		want  []string
	}{
		"cut": {func(f *os.File) error { return f.Truncate(3000) },
			[]string{"a file of the log was cut", "bytes_missing=" + strconv.Itoa(96<<10-3000)}},
		"overwritten": {func(f *os.File) error {
			_, err := f.WriteAt(make([]byte, 8), 3000)
			return err
		}, []string{"the log cannot be read on in the middle"}},
	} {
		dir := t.TempDir()
		s := systemtest.StartDurable(t, dir, "no", 1, "--snapshot-enabled=no", "--aof-staging=no") // nothing is synced, so nothing is known to be
		client := testkit.Connect(t, s)
		systemtest.WriteRound(t, client, writes, "a")
		s.Kill()
		f, err := os.OpenFile(systemtest.Files(t, dir, "journal/000001/wal-0000-*.log")[0], os.O_RDWR, 0)
		if err == nil {
			err = c.wreck(f)
		}
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		s = systemtest.StartDurable(t, dir, "no", 1)
		left, err := strconv.Atoi(strings.TrimPrefix(testkit.Ask(t, testkit.Connect(t, s), "DBSIZE"), "(integer) "))
		if err != nil || left == 0 || left >= writes {
			t.Errorf("%s: %d keys are left, %v", name, left, err)
		}
		want := append(c.want, "level=ERROR", "last_record="+strconv.Itoa(left))
		if name == "overwritten" {
			want = append(want, "records_lost="+strconv.Itoa(writes-left))
		}
		for _, text := range want {
			if !strings.Contains(s.Log(), text) {
				t.Errorf("%s: it does not say %q:\n%s", name, text, s.Log())
			}
		}
		s.Kill()
		s = systemtest.StartDurable(t, dir, "no", 1)
		if strings.Contains(s.Log(), "level=ERROR") {
			t.Errorf("%s: it says so once more:\n%s", name, s.Log())
		}
	}
}
