package migration

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// What a Redis has left on disk is loaded into servers of both kinds, and is what the Redis
// itself finds when it starts again.
func TestImport(t *testing.T) {
	dir := t.TempDir()
	redis := systemtest.StartRedisIn(t, dir, "--appendonly", "yes", "--appendfsync", "always")
	systemtest.FillDatabases(t, redis)
	c := testkit.Connect(t, redis)
	testkit.Must(t, c, "SAVE")
	saved := digest(t, redis)
	testkit.Must(t, c, "BGREWRITEAOF")
	testkit.AwaitReply(t, c, "aof_rewrite_in_progress:0", "INFO", "persistence")
	testkit.Must(t, c, "SELECT", "7")
	testkit.Must(t, c, "RPUSH", "list:1", "behind the base")
	testkit.Must(t, c, "MULTI")
	testkit.Must(t, c, "INCR", "counter")
	testkit.Must(t, c, "DEL", "text:1")
	if v, err := c.Do("EXEC"); err != nil || v.Err() != nil {
		t.Fatal(v, err)
	}
	redis.Kill()
	conf := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(conf, []byte("dir "+dir+"\nappendonly yes\nport 6379\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(dir, "appendonlydir")
	again := systemtest.StartRedisIn(t, dir, "--appendonly", "yes")
	logged := digest(t, again)
	again.Stop()
	if logged == saved {
		t.Fatal("the log says nothing new")
	}
	targets := map[string]*testkit.Server{"Redis": systemtest.StartRedisIn(t, t.TempDir()), "1 shard": systemtest.StartWithDebug(t, 1), "3 shards": systemtest.StartWithDebug(t, 3)}
	f := func(source, want string, more ...string) {
		t.Helper()
		for name, to := range targets {
			_, errs, failed := hyperkv(t, append([]string{"import", source, "--to", to.Addr, "--flush"}, more...)...)
			if failed || !strings.Contains(errs, "imported ") {
				t.Fatalf("%s into %s: %s", source, name, errs)
			}
			if have := digest(t, to); have != want {
				t.Errorf("%s into %s: the digest is %s, want %s", source, name, have, want)
			}
		}
	}
	f(filepath.Join(dir, "dump.rdb"), saved)
	f(log, logged)
	f(filepath.Join(log, "appendonly.aof.manifest"), logged)
	f(conf, logged)
	// A second time it is there already, and stays so.
	for name, to := range targets {
		_, errs, failed := hyperkv(t, "import", log, "--to", to.Addr)
		if failed {
			t.Errorf("a second time into %s: %s", name, errs)
		}
		if _, errs, failed := hyperkv(t, "import", log, "--to", to.Addr, "--replace"); failed {
			t.Errorf("a third time into %s: %s", name, errs)
		}
		if have := digest(t, to); have != logged {
			t.Errorf("in the end of %s the digest is %s, want %s", name, have, logged)
		}
	}
	// The log is cut off in the middle of a command: that is told.
	files, err := filepath.Glob(filepath.Join(log, "*.incr.aof"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	last := files[len(files)-1]
	info, err := os.Stat(last)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(last, info.Size()-3); err != nil {
		t.Fatal(err)
	}
	to := targets["3 shards"]
	if _, errs, failed := hyperkv(t, "import", log, "--to", to.Addr, "--flush"); failed || !strings.Contains(errs, "note: "+last+" ends in the middle of a transaction") {
		t.Errorf("%v %s", failed, errs)
	}
	if err := os.WriteFile(conf, []byte("dir "+dir+"\nappendonly yes\naof-load-truncated no\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, errs, failed := hyperkv(t, "import", conf, "--to", to.Addr, "--flush"); !failed || !strings.Contains(errs, "ends in the middle") {
		t.Errorf("%v %s", failed, errs)
	}
}

// A running HyperKV gives the TTLs of set members to whoever can keep them, and to nobody else.
func TestMemberTTLsOfARunningServer(t *testing.T) {
	from, to := systemtest.StartWithDebug(t, 3), systemtest.StartWithDebug(t, 1)
	const deadline = 4_000_000_000_000
	c := testkit.Connect(t, from)
	testkit.Must(t, c, "SADD", "s", "a", "b")
	testkit.Must(t, c, "SPEXPIREAT", "s", strconv.Itoa(deadline), "MEMBERS", "1", "a")
	for _, format := range []string{"jsonl", "resp"} {
		if out, errs, failed := hyperkv(t, "export", "--from", from.Addr, "--format", format); failed || !strings.Contains(out, strconv.Itoa(deadline)) {
			t.Errorf("%s: %q, %s", format, out, errs)
		}
	}
	for _, way := range []string{"--flush", "--single-pass"} {
		testkit.Must(t, testkit.Connect(t, to), "FLUSHALL")
		if _, errs, failed := hyperkv(t, "import", "--from", from.Addr, "--to", to.Addr, way); failed || digest(t, to) != digest(t, from) {
			t.Errorf("%s: the data differs: %s", way, errs)
		}
		testkit.AwaitReply(t, testkit.Connect(t, to), strconv.Itoa(deadline), "SPEXPIRETIME", "s", "MEMBERS", "1", "a")
	}
	redis := systemtest.StartRedisIn(t, t.TempDir())
	systemtest.Fails(t, "TTLs of set members", "import", "--from", from.Addr, "--to", redis.Addr)
	testkit.Expect(t, testkit.Connect(t, redis), "(integer) 0", "DBSIZE")
	systemtest.Succeeds(t, "import", "--from", from.Addr, "--to", redis.Addr, "--skip-unsupported")
	testkit.Expect(t, testkit.Connect(t, redis), "(integer) 2", "SCARD", "s")
}
