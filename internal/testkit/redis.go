package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
)

// Redis starts Redis 8.8 for this test and returns it as the judge: transcripts with -update take
// their expectations from it.
//
// In the first tier of tests, or without the variable REDIS8, the target skips with a line in the log. In
// CI, or with HYPERKV_REQUIRE_REDIS set, a missing judge fails the test, so that a
// broken installation does not pass for agreement.
func Redis(t testing.TB, flags ...string) Target {
	t.Helper()
	if reason := whyNoJudge("REDIS8"); reason != "" {
		return missing{name: "redis", reason: reason}
	}
	s := StartRedis8(t, flags...)
	return &address{name: "redis", network: s.Network, addr: s.Addr, judge: &judge{version: serverVersion(t, s, "redis_version")}}
}

// Redis7 is Redis for the redis-server of StartRedis.
func Redis7(t testing.TB, flags ...string) Target {
	t.Helper()
	if Quick() {
		return missing{name: "redis", reason: slowReason}
	}
	s := StartRedis(t, flags...)
	if s == nil {
		return missing{name: "redis", reason: "redis-server is not installed"}
	}
	return &address{name: "redis", network: s.Network, addr: s.Addr, judge: &judge{version: serverVersion(t, s, "redis_version")}}
}

// StartRedis starts the redis-server on PATH without persistence. In CI that is Redis 7.0, the oldest supported
// primary, replica and reader of HyperKV's files. It returns nil when none is installed and none is required; see Redis.
func StartRedis(t testing.TB, flags ...string) *Server {
	t.Helper()
	return startRedis(t, withoutPersistence(t, flags))
}

// StartRedis8 starts Redis 8.8 without persistence. The variable REDIS8 names its redis-server; a test is
// Lacking without it.
func StartRedis8(t testing.TB, flags ...string) *Server {
	t.Helper()
	return startProgram(t, NamedProgram(t, "REDIS8"), withoutPersistence(t, flags))
}

// StartValkey9 starts Valkey 9.1 without persistence. The variable VALKEY9 names its valkey-server; a test is
// Lacking without it.
func StartValkey9(t testing.TB, flags ...string) *Server {
	t.Helper()
	return startProgram(t, NamedProgram(t, "VALKEY9"), withoutPersistence(t, flags))
}

// StartFromFile starts the server that a variable names, REDIS8 or VALKEY9, with a configuration file.
func StartFromFile(t testing.TB, variable, file string) *Server {
	t.Helper()
	flags := withoutPersistence(t, nil)
	return startProgram(t, NamedProgram(t, variable), func(port int) []string { return append([]string{file}, flags(port)...) })
}

// Valkey9 starts Valkey 9.1 and returns it as the judge of the transcript blocks that are marked
// "# valkey:". The target skips with a line in the log where StartValkey9 would skip the whole test.
func Valkey9(t testing.TB, flags ...string) Target {
	t.Helper()
	if reason := whyNoJudge("VALKEY9"); reason != "" {
		return missing{name: "valkey", reason: reason}
	}
	s := StartValkey9(t, flags...)
	return &address{name: "valkey", network: s.Network, addr: s.Addr, judge: &judge{valkey: true, version: serverVersion(t, s, "valkey_version")}}
}

// CLIBeside returns the path of a client, such as redis-cli, in the folder of the server that an environment variable names.
func CLIBeside(t testing.TB, variable, name string) string {
	t.Helper()
	return Program(t, filepath.Join(filepath.Dir(NamedProgram(t, variable)), name))
}

// NamedProgram returns the path in an environment variable. A test is Lacking without it.
func NamedProgram(t testing.TB, variable string) string {
	t.Helper()
	Slow(t)
	path := os.Getenv(variable)
	if path == "" {
		if redisRequired() {
			t.Fatalf("%s is required here: see docs/testing.md", variable)
		}
		Lacking(t, variable, " is not set: see docs/testing.md")
	}
	return path
}

// whyNoJudge returns the reason why a test goes on without the judge that the variable names, or "".
func whyNoJudge(variable string) string {
	switch {
	case Quick():
		return slowReason
	case os.Getenv(variable) == "" && !redisRequired():
		return variable + " is not set: see docs/testing.md"
	}
	return ""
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
	s, err := LaunchServer(t, func(port int) ProcessSpec {
		return ProcessSpec{Program: path, Args: arguments(port), Dir: dir} // whatever its arguments say, it writes nothing into the tree
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func redisRequired() bool {
	return inCI() || os.Getenv("HYPERKV_REQUIRE_REDIS") != ""
}
