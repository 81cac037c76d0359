package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The servers of a comparison keep their files where --dir says, be it named from here, and
// take them with them; --big-keys is heard by all that is done with many keys.
func TestComparisonHearsItsFlags(t *testing.T) {
	binary := testkit.Binary(t)
	t.Chdir(t.TempDir())
	if err := os.Mkdir("disk", 0o700); err != nil {
		t.Fatal(err)
	}
	f := func(want float64, args ...string) {
		t.Helper()
		args = append([]string{"bench", "--compare", "--subject", binary, "--no-peers", "--sections", "startup", "--dir", "disk", "--raw", "raw.json"}, args...)
		if _, errs, failed := hyperkv(t, args...); failed {
			t.Fatal(errs)
		}
		text, err := os.ReadFile("raw.json")
		if err != nil {
			t.Fatal(err)
		}
		var raw struct {
			Settings map[string]float64 `json:"settings"`
		}
		if err := json.Unmarshal(text, &raw); err != nil || raw.Settings["snapshot_keys"] != want {
			t.Errorf("%v keys in snapshots, want %v (%v)", raw.Settings["snapshot_keys"], want, err)
		}
		if left, _ := filepath.Glob("disk/*"); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	}
	f(5_000_000)
	f(3000, "--big-keys", "3000")
	f(0, "--big-keys", "0")

	if _, errs, failed := hyperkv(t, "bench", "--compare", "--subject", binary, "--no-peers", "--sections", "startup", "--dir", "elsewhere"); !failed || !strings.Contains(errs, "elsewhere") {
		t.Errorf("a disk that is not there: %v %q", failed, errs)
	}

	// What was measured can be reported again.
	if _, errs, failed := hyperkv(t, "bench", "--from", "raw.json", "--out", "report.md"); failed {
		t.Fatal(errs)
	}
	report, err := os.ReadFile("report.md")
	if err != nil || !strings.Contains(string(report), "### Start to first PONG") || !strings.Contains(string(report), "`raw.json`") {
		t.Errorf("%s, %v", report, err)
	}
	// A part that was measured again takes the place of what was there.
	if _, errs, failed := hyperkv(t, "bench", "--from", "raw.json", "--from", "raw.json", "--out", "merged.md"); failed {
		t.Fatal(errs)
	}
	if merged, err := os.ReadFile("merged.md"); err != nil || !strings.Contains(string(merged), ": startup.") || strings.Contains(string(merged), "raw.json") {
		t.Errorf("%s, %v", merged, err)
	}
	if _, errs, failed := hyperkv(t, "bench", "--from", "report.md"); !failed || !strings.Contains(errs, "report.md") {
		t.Errorf("a report is no raw data: %v %q", failed, errs)
	}
}

// What the cache profile cannot do is said before a server is started.
func TestCacheProfileChecksItsFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("keys.txt", []byte("a\na\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(args, want string) {
		t.Helper()
		if _, errs, failed := hyperkv(t, strings.Fields("bench --subject ./absent "+args)...); !failed || !strings.Contains(errs, want) {
			t.Errorf("%s: %q, want %q", args, errs, want)
		}
	}
	f("--profile cash", "standard or cache")
	f("--profile cache --socket absent.sock", "starts its own servers")
	f("--profile cache --sections speed", "no part of the profile")
	f("--profile cache --sections cache-memory --trace keys.txt", "--trace needs")
	f("--profile seed", "standard or cache")
	f("--profile standard --trace keys.txt", "--trace needs")
	f("--profile cache --trace .", "is a directory")
	f("--profile cache --trace keys.txt --trace ./keys.txt", "two traces are called keys.txt")
	f("--compare --sections cache --trace absent.txt", "read trace: open absent.txt")
	f("--profile cache --sections cluster", "cluster-set is no part of the profile")
	f("--profile cache --cluster", "--compare --sections cluster")
	f("--compare --kills 0", "at least 1")
}

// Peers are named by variables, and an earlier build by a path that may be relative.
func TestComparisonFindsItsServers(t *testing.T) {
	binary, redis := testkit.Binary(t), testkit.Program(t, "redis-server")
	t.Chdir(t.TempDir())
	if err := os.Symlink(binary, "old"); err != nil {
		t.Fatal(err)
	}
	f := func(variable, args, want string) {
		t.Helper()
		t.Setenv("REDIS8", redis)
		t.Setenv("VALKEY9", variable)
		out, errs, _ := hyperkv(t, append([]string{"bench", "--subject", binary}, strings.Fields(args)...)...)
		if !regexp.MustCompile(want).MatchString(out + errs) {
			t.Errorf("%s: %q, want %q", args, out+errs, want)
		}
	}
	const nothing = "--compare --sections fill --big-keys 0 "
	f(redis, nothing+"--previous ./old", `\nHyperKV \S+, previous HyperKV \S+, Redis \S+, Valkey \S+, Redis io-threads \S+, Valkey io-threads \S+\n`)
	f(redis, nothing+"--io-threads 1", `\nHyperKV \S+, Redis \S+, Valkey \S+\n`)
	f("./absent", nothing, "VALKEY9: .*absent")
	f(redis, nothing+"--previous ./absent", "--previous: .*absent")
	f(redis, nothing+"--io-threads -1", "must not be negative")
	f(redis, "--memory --previous ./old", "--previous needs --compare")
}
