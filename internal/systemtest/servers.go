package systemtest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// StartDurable starts a server that keeps its data in dir.
func StartDurable(t testing.TB, dir, policy string, shards int, more ...string) *testkit.Server {
	t.Helper()
	return testkit.StartBinary(t, append(DurableFlags(dir, policy, shards), more...)...)
}

// DurableFlags are the flags of StartDurable.
func DurableFlags(dir, policy string, shards int) []string {
	return []string{"--data-dir", dir, "--aof-fsync-policy", policy, "--worker-threads", strconv.Itoa(shards)}
}

// StartWithDebug starts a server with a number of shards that allows DEBUG, and so tells its digest.
func StartWithDebug(t testing.TB, shards int, more ...string) *testkit.Server {
	t.Helper()
	return testkit.StartBinary(t, append([]string{"--worker-threads", strconv.Itoa(shards), "--enable-debug-command", "yes"}, more...)...)
}

// StartRedisIn starts a redis-server in a directory. Without one installed, the test is skipped.
func StartRedisIn(t testing.TB, dir string, flags ...string) *testkit.Server {
	t.Helper()
	s := testkit.StartRedis(t, append([]string{"--dir", dir}, flags...)...)
	if s == nil {
		t.Skip("there is no redis-server to move data from and to")
	}
	return s
}

// StartRestored restores a backup, starts a server with a number of shards on it, and connects.
func StartRestored(t testing.TB, from string, shards int, flags ...string) *testkit.Conn {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	out := Succeeds(t, "restore", from, dir)
	if !strings.HasSuffix(out, "start it with: hyperkv serve --data-dir "+dir+"\n") {
		t.Errorf("restore says %s", out)
	}
	s := StartDurable(t, dir, "everysec", shards, append(flags, "--enable-debug-command", "yes")...)
	return testkit.Connect(t, s)
}

// Exits waits for a server to end by itself, and wants an exit code.
func Exits(t testing.TB, s *testkit.Server, code int) {
	t.Helper()
	if state, err := s.Wait(testkit.Patience); err != nil || state.ExitCode() != code {
		t.Fatalf("%v %v, want exit code %d\n%s", state, err, code, s.Log())
	}
}

// Lives is how often a test kills and restarts its server: a few times, or as often as
// HYPERKV_TEST_LIVES says.
func Lives(t testing.TB) int {
	t.Helper()
	text := os.Getenv("HYPERKV_TEST_LIVES")
	if text == "" {
		return 5
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("HYPERKV_TEST_LIVES=%s is no number of lives", text)
	}
	return n
}
