package migration

import (
	"path/filepath"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// Libraries of functions come along in RDB files: from a Redis, and in an export that a Redis starts with.
func TestFunctionsInFiles(t *testing.T) {
	t.Parallel()
	library := func(name string) string {
		return "#!lua name=" + name + "\nredis.register_function{function_name='" + name + "', flags={'no-writes'}, callback=function() return '" + name + "' end}"
	}
	theirs, dir, back := t.TempDir(), t.TempDir(), t.TempDir()
	redis := testkit.Connect(t, systemtest.StartRedisIn(t, theirs))
	testkit.Must(t, redis, "FUNCTION", "LOAD", library("theirs"))
	testkit.Must(t, redis, "SAVE")
	s := systemtest.StartDurable(t, dir, "always", 2)
	c := testkit.Connect(t, s)
	if _, errs, failed := hyperkv(t, "import", filepath.Join(theirs, "dump.rdb"), "--to", s.Addr); failed {
		t.Fatal(errs)
	}
	testkit.Expect(t, c, `"theirs"`, "FCALL_RO", "theirs", "0")
	testkit.Expect(t, c, `"ours"`, "FUNCTION", "LOAD", library("ours"))
	s.Kill()
	if _, errs, failed := hyperkv(t, "export", dir, "-o", filepath.Join(back, "dump.rdb")); failed {
		t.Fatal(errs)
	}
	again := testkit.Connect(t, systemtest.StartRedisIn(t, back))
	for _, name := range []string{"theirs", "ours"} {
		if got := testkit.Must(t, again, "FCALL_RO", name, "0").Text(); got != name {
			t.Errorf("%s: %s", name, got)
		}
	}
}
