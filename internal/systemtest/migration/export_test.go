package migration

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// What is exported makes the same data, in servers of both kinds and from both kinds.
func TestExport(t *testing.T) {
	redis := systemtest.StartRedisIn(t, t.TempDir(), "--repl-diskless-sync-delay", "0")
	cli := testkit.Program(t, "redis-cli")
	systemtest.FillDatabases(t, redis)
	want := digest(t, redis)
	mine := systemtest.StartWithDebug(t, 3)
	dir := t.TempDir()
	run := func(args ...string) string {
		t.Helper()
		out, errs, failed := hyperkv(t, append([]string{"export"}, args...)...)
		if failed || !strings.Contains(errs, "exported ") {
			t.Fatalf("%q: %s", args, errs)
		}
		return out
	}
	same := func(what string, s *testkit.Server) {
		t.Helper()
		if have := digest(t, s); have != want {
			t.Errorf("%s: the digest is %s, want %s", what, have, want)
		}
	}
	dump := filepath.Join(dir, "dump.rdb")
	run("--from", redis.Addr, "-o", dump)
	same("an RDB file from Redis, in Redis", systemtest.StartRedisIn(t, dir))
	if _, errs, failed := hyperkv(t, "import", dump, "--to", mine.Addr); failed {
		t.Fatal(errs)
	}
	same("an RDB file from Redis, here", mine)

	// And from here.
	other := t.TempDir()
	run("--from", mine.Addr, "--output", filepath.Join(other, "dump.rdb"))
	same("an RDB file from here, in Redis", systemtest.StartRedisIn(t, other))

	for name, source := range map[string][]string{"a file": {dump}, "Redis": {"--from", redis.Addr}, "here": {"--from", mine.Addr}} {
		commands := run(append(source, "--format", "resp")...)
		for kind, to := range map[string]*testkit.Server{"Redis": systemtest.StartRedisIn(t, t.TempDir()), "HyperKV": systemtest.StartWithDebug(t, 2)} {
			_, port, _ := strings.Cut(to.Addr, ":")
			cmd := exec.Command(cli, "-p", port, "--pipe")
			cmd.Stdin = strings.NewReader(commands)
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "errors: 0") {
				t.Fatalf("redis-cli --pipe: %v %s", err, out)
			}
			same("commands from "+name+" in "+kind, to)
		}
		out := run(append(source, "--format", "jsonl")...)
		if lines := strings.Count(out, "\n"); lines != 2*715 {
			t.Errorf("%d lines of JSON from %s", lines, name)
		}
		whole := run(append(source, "--format", "rdb")...)
		file := filepath.Join(t.TempDir(), "dump.rdb")
		if err := os.WriteFile(file, []byte(whole), 0o600); err != nil {
			t.Fatal(err)
		}
		same("an RDB file from "+name+" by standard output", systemtest.StartRedisIn(t, filepath.Dir(file)))
	}
}
