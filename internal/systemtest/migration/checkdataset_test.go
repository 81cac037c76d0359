package migration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A file with what does not exist here is imported all the same: it is said what is left out, by
// check before. A replica does the same.
func TestLeftOut(t *testing.T) {
	const library = "#!lua name=mylib\nredis.register_function('f', function() return 1 end)"
	file := filepath.Join(t.TempDir(), "dump.rdb")
	text := "REDIS0011" +
		"\xfa\x03new\x01x" + // a field that nobody knows
		"\xf7\x81\x7e\xdf\xe2\x9d\xd7\x9f\x44\x01\x02\x02\x05\x03end\x00" + // a module's
		"\xf6\x03old\x03LUA\x01\x04what\x04code" + // a library of a release candidate
		"\xf5\x40" + string(rune(len(library))) + library +
		"\xfe\x00\xf4\x01\x02\x03\x00\x01k\x01v\x00\x01l\x01w\xff" + strings.Repeat("\x00", 8)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	said := []string{`"old"`, "data beside the keys of the module "}
	systemtest.Contains(t, systemtest.Fails(t, "--skip-unsupported", "check", file), said...)
	out, errs, failed := hyperkv(t, "check", file, "--skip-unsupported")
	if failed || !strings.Contains(out, "ok, 2 keys") {
		t.Errorf("check: %v %s%s", failed, out, errs)
	}
	server := systemtest.StartWithDebug(t, 2)
	systemtest.Contains(t, systemtest.Fails(t, "nothing was written", "import", file, "--to", server.Addr), said...)
	_, imported, failed := hyperkv(t, "import", file, "--to", server.Addr, "--skip-unsupported")
	if failed || !strings.Contains(imported, "imported 2 keys") {
		t.Errorf("import: %v %s", failed, imported)
	}
	for _, word := range said {
		if !strings.Contains(out, word) || !strings.Contains(imported, word) {
			t.Errorf("%s is not named by\n%s or by\n%s", word, out, imported)
		}
	}
	if v := testkit.Must(t, testkit.Connect(t, server), "GET", "l").Text(); v != "w" {
		t.Errorf("what stands behind has become %q", v)
	}
	if v := testkit.Must(t, testkit.Connect(t, server), "FCALL", "f", "0").Text(); v != "1" {
		t.Errorf("the function answers %q", v)
	}

	redis := systemtest.StartRedisIn(t, t.TempDir(), "--repl-diskless-sync-delay", "0")
	primary, replica := testkit.Connect(t, redis), testkit.Connect(t, systemtest.StartWithDebug(t, 1))
	testkit.Must(t, primary, "FUNCTION", "LOAD", library)
	testkit.Must(t, primary, "SET", "k", "v")
	systemtest.Follow(t, replica, redis.Addr)
	testkit.Eventually(t, "the key has come", func() bool { return testkit.Ask(t, replica, "GET", "k") == `"v"` })
	// It is there, and might write.
	if v := testkit.Ask(t, replica, "FCALL_RO", "f", "0"); !strings.HasPrefix(v, "(error) READONLY ") {
		t.Errorf("the function of the primary answers %q", v)
	}
}
