package durability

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

// A server says where it is reached as soon as it is, also when it takes its directory only
// later, because nothing was to be kept.
func TestLockSaysWhere(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := systemtest.StartDurable(t, dir, "no", 2, "--disable-aof", "--snapshot-enabled=no")
	if _, err := os.Stat(dir); err == nil {
		t.Error("there is a directory, and nothing is to be kept")
	}
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "SAVE")
	check := func(s *testkit.Server, dir string) {
		t.Helper()
		testkit.Eventually(t, "LOCK", func() bool { h := datadir.ReadHolder(dir); return h != nil && len(h.Addresses) > 0 })
		if h := datadir.ReadHolder(dir); h.PID != s.PID || h.Command != "serve" || h.Version == "" || len(h.RunID) != 40 ||
			h.Addresses[0] != (datadir.Address{Network: "tcp", Address: s.Addr}) {
			t.Errorf("%+v", h)
		}
	}
	check(s, dir)
	dir = t.TempDir()
	check(systemtest.StartDurable(t, dir, "no", 2), dir)
}

// Where the file system has no locks, a directory whose last user has ended is free, and one whose
// user is seen to live is not.
func TestNoLocks(t *testing.T) {
	testkit.MayTrace(t)
	for _, rule := range []string{"flock:error=ENOLCK", "flock:error=ENOSYS", "flock:error=EOPNOTSUPP"} {
		dir := filepath.Join(t.TempDir(), "data")
		s := systemtest.StartDurable(t, dir, "no", 1, "--disable-aof", "--snapshot-enabled=no") // takes it with SAVE
		owner := systemtest.StartDurable(t, dir, "no", 1)
		defer testkit.Inject(t, s.PID, rule)()
		c := testkit.Connect(t, s)
		testkit.Expect(t, c, "OK", "SET", "a", "1")
		testkit.Expect(t, c, "(error) ERR", "SAVE")
		logs := func(text string) {
			t.Helper()
			testkit.Eventually(t, rule+": the log says "+text, func() bool { return strings.Contains(s.Log(), text) })
		}
		logs("another process uses it (hyperkv serve, pid " + strconv.Itoa(owner.PID))
		owner.Kill()
		testkit.Expect(t, c, "OK", "SAVE")
		logs("the file system has no locks")
	}
}
