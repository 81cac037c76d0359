package testkit

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// Redis starts the reference redis-server for this test and returns it as the
// judge: transcripts with -update take their expectations from it.
//
// In the first tier of tests, or without an installed redis-server, the target skips with a line in the log. In
// CI, or with HYPERKV_REQUIRE_REDIS set, a missing judge fails the test, so that a
// broken installation does not pass for agreement.
func Redis(t testing.TB, flags ...string) Target {
	t.Helper()
	if Quick() {
		return missing{name: "redis", reason: slowReason}
	}
	s := StartRedis(t, flags...)
	if s == nil {
		return missing{name: "redis", reason: "redis-server is not installed"}
	}
	judge := &address{name: "redis", network: s.Network, addr: s.Addr, judge: true}
	judge.version = serverVersion(t, s)
	return judge
}

// StartRedis starts a redis-server without persistence. It returns nil when none
// is installed and none is required; see Redis.
func StartRedis(t testing.TB, flags ...string) *Server {
	t.Helper()
	return startRedis(t, withoutPersistence(t, flags))
}

// StartRedis8 starts Redis 8.8 without persistence. The variable REDIS8 names its redis-server; a test is
// Lacking without it.
func StartRedis8(t testing.TB, flags ...string) *Server {
	t.Helper()
	Slow(t)
	path := os.Getenv("REDIS8")
	if path == "" {
		Lacking(t, "REDIS8 does not name the redis-server of Redis 8.8")
	}
	return startProgram(t, path, withoutPersistence(t, flags))
}

func withoutPersistence(t testing.TB, flags []string) func(port int) []string {
	dir := t.TempDir()
	return func(port int) []string {
		return append([]string{
			"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
			"--save", "", "--appendonly", "no", "--daemonize", "no",
			"--enable-debug-command", "local",
		}, flags...)
	}
}

// StartSentinel starts redis-server as a Sentinel, which keeps what it knows in its configuration
// file. It returns nil where StartRedis does.
func StartSentinel(t testing.TB, file string) *Server {
	t.Helper()
	return startRedis(t, func(port int) []string {
		return []string{file, "--sentinel", "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--daemonize", "no"}
	})
}

func startRedis(t testing.TB, arguments func(port int) []string) *Server {
	t.Helper()
	Slow(t)
	path, err := exec.LookPath("redis-server")
	if err != nil {
		if redisRequired() {
			t.Fatalf("redis-server is required here: %v", err)
		}
		t.Logf("no redis-server: %v", err)
		return nil
	}
	return startProgram(t, path, arguments)
}

func startProgram(t testing.TB, path string, arguments func(port int) []string) *Server {
	t.Helper()
	dir := t.TempDir()
	return StartInstalled(t, func(port int) *exec.Cmd {
		cmd := exec.Command(path, arguments(port)...)
		cmd.Dir = dir // whatever its arguments say, it writes nothing into the tree
		return cmd
	})
}

func redisRequired() bool {
	return inCI() || os.Getenv("HYPERKV_REQUIRE_REDIS") != ""
}
