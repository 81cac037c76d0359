package migration

import (
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// Idempotent IDs and released entries reach HyperKV and Redis 8.8, and each way that loses them needs --skip-unsupported.
func TestStreamStateIsKeptOrNamed(t *testing.T) {
	const notice = "note: left out: the idempotent IDs"
	dir, ownDir, exported := t.TempDir(), t.TempDir(), t.TempDir()
	origin := testkit.StartRedis8(t, withAOF(dir)...)
	run(t, testkit.Connect(t, origin), `
		XADD s 9000000000000-0 n 0
		XADD s IDMP till a * n 1
		XGROUP CREATE s g 0
		XREADGROUP GROUP g ann STREAMS s >
		XNACK s g FAIL IDS 1 9000000000000-1
		SAVE`)
	file, log := filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "appendonlydir")
	says := func(want bool, args ...string) {
		t.Helper()
		if want {
			systemtest.Fails(t, "idempotent IDs", args...)
			args = append(args, "--skip-unsupported")
		}
		if out := systemtest.Succeeds(t, args...); strings.Contains(out, notice) != want {
			t.Errorf("%q: want a notice: %v\n%s", args, want, out)
		}
	}
	keeps := func(to *testkit.Server, source string) {
		t.Helper()
		says(false, "import", source, "--to", to.Addr, "--flush")
		c := testkit.Connect(t, to)
		id := testkit.Must(t, c, "XADD", "s", "IDMP", "till", "a", "*", "n", "1").Text()
		if idle := testkit.Must(t, c, "XPENDING", "s", "g", "-", "+", "2").Elems[1].Elems[2].Int; id != "9000000000000-1" || idle != -1 {
			t.Errorf("after an import of %s a retry gets %s, and the released entry is idle for %d", source, id, idle)
		}
	}
	mine := systemtest.StartDurable(t, ownDir, "always", 2, "--repl-diskless-sync-delay", "0")
	says(false, "export", "--from", mine.Addr, "-o", filepath.Join(exported, "empty.rdb"))
	keeps(mine, file)
	keeps(mine, log)
	keeps(testkit.StartRedis8(t), file)
	keeps(testkit.StartRedis8(t), "--from="+mine.Addr)
	says(true, "import", file, "--to", systemtest.StartRedisIn(t, t.TempDir()).Addr)

	out := filepath.Join(exported, "dump.rdb")
	says(true, "export", file, "-o", out)
	says(true, "export", log, "-o", out)
	says(true, "export", file, "--format", "jsonl", "-o", out)
	says(true, "export", "--from", mine.Addr, "--format", "resp", "-o", out)
	says(true, "export", "--from", mine.Addr, "-o", out)
	if !strings.Contains(mine.Log(), "leaves out the idempotent IDs") {
		t.Errorf("the server log does not name the loss:\n%s", mine.Log())
	}
	mine.Stop()
	says(true, "export", ownDir, "-o", out)
	if n := testkit.Must(t, testkit.Connect(t, systemtest.StartRedisIn(t, exported)), "XLEN", "s").Int; n != 2 {
		t.Errorf("Redis 7.0 reads %d entries from the export", n)
	}
}
