package migration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const migrationPage, migrationReference = "../../../docs/migration.md", "../../../docs/reference/migration.md"

// blocks are the fenced blocks of a page that are in a language.
func blocks(page, language string) (all []string) {
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		all = append(all, match[1])
	}
	return all
}

// What docs/migration.md and its reference say to type does what they say.
func TestMigrationPage(t *testing.T) {
	dir := t.TempDir()
	redis := systemtest.StartRedisIn(t, dir, "--appendonly", "yes", "--repl-diskless-sync-delay", "0", "--save", "3600 1")
	testkit.Program(t, "redis-cli")
	mine := systemtest.StartWithDebug(t, 2)
	systemtest.FillDatabases(t, redis)
	port := func(s *testkit.Server) string { _, port, _ := strings.Cut(s.Addr, ":"); return port }
	conf := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(conf, []byte("port "+port(redis)+"\nappendonly yes\ndir "+dir+"\nprotected-mode yes\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tools := t.TempDir()
	if err := os.Symlink(testkit.Binary(t), filepath.Join(tools, "hyperkv")); err != nil {
		t.Fatal(err)
	}
	here, backup := t.TempDir(), t.TempDir()
	systemtest.StartDurable(t, backup, "everysec", 2).Kill()
	replace := strings.NewReplacer("/etc/redis/redis.conf", conf, "/var/lib/redis", dir, "/backup/of/hyperkv", backup,
		"6379", port(redis), "7000", port(mine))
	page := systemtest.Read(t, migrationPage) + systemtest.Read(t, migrationReference)
	compared := 0
	for _, block := range blocks(page, "sh") {
		fills := strings.Contains(block, "--to 127.0.0.1:7000") || strings.Contains(block, "REPLICAOF 127.0.0.1 6379")
		empties := strings.Contains(block, "--pipe")
		switch {
		case fills:
			testkit.Must(t, testkit.Connect(t, mine), "FLUSHALL")
		case empties:
			testkit.Must(t, testkit.Connect(t, redis), "FLUSHALL")
		}
		cmd := exec.Command("sh", "-e", "-c", replace.Replace(block))
		cmd.Dir = here
		cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s\n%s", err, block, out)
		}
		asking := testkit.Connect(t, redis)
		testkit.Eventually(t, "the AOF is rewritten", func() bool {
			info := testkit.Must(t, asking, "INFO", "persistence").Text()
			return !strings.Contains(info, "aof_rewrite_in_progress:1") && !strings.Contains(info, "aof_rewrite_scheduled:1")
		})
		if fills || empties {
			compared++
			if have, want := digest(t, mine), digest(t, redis); have != want {
				t.Errorf("the digests are %s and %s, after\n%s", have, want, block)
			}
		}
	}
	if compared < 6 {
		t.Errorf("only %d blocks move data", compared)
	}
	// The last block has written what the page shows.
	unmarked := strings.NewReplacer(`,"first":true`, "", `,"last":true`, "") // the order of keys varies
	lines := "\n" + unmarked.Replace(systemtest.Read(t, filepath.Join(here, "keys.jsonl")))
	shown := blocks(page, "json")
	if len(shown) != 1 {
		t.Fatalf("%d blocks of JSON", len(shown))
	}
	for line := range strings.Lines(shown[0]) {
		if !strings.Contains(lines, "\n"+line) {
			t.Errorf("no line\n%s", line)
		}
	}
	// And the first a configuration.
	if _, errs, failed := hyperkv(t, "check", filepath.Join(here, "hyperkv.yaml")); failed {
		t.Error(errs)
	}
}
