package storage

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

func TestExternalProcessDies(t *testing.T) {
	t.Parallel()
	s, dir := startStore(t), quickDir(t)
	p := s.launch(dir)
	p.everything()
	p.fill("k", 300)
	p.do("DEBUG DEMOTE", "SET hot acknowledged")
	s.Kill()

	p.expect("GET k1", "the backend process is unavailable at "+s.path("socket"))
	p.expect("SET hot refused", "MISCONF The storage backend cannot be written: the backend process is unavailable")
	p.expect("GET hot", "acknowledged")
	p.expect("STRLEN k1", "1000")
	for _, command := range []string{"MGET hot k1", "GETRANGE long 0 1", "SUNION set set600", "SORT_RO list BY k*", "DUMP hash", "XINFO STREAM stream",
		"DEBUG DIGEST", "DEBUG RELOAD", `EVAL_RO "return redis.call('get', 'k2')" 0`} {
		p.expect(command, "IOERR")
	}
	p.expect("SAVE", "(error)")
	if failing := p.fact("storage_failing"); failing != 1 {
		t.Errorf("storage_failing is %d", failing)
	}

	s.start()
	p.awaitWrites()
	p.read("k", 0, 300)
	p.do("DEBUG DEMOTE", "SET hot again")
	digest := testkit.Digest(t, p)
	p.do("DEBUG RELOAD")

	// The database fails, and its process lives.
	p.do("DEBUG DEMOTE", "SET hot again")
	s.fault("fail-reads", true)
	p.expect("GET k1", "ConnectionError: the database  +is gone")
	p.awaitRefusal("the database  +is gone")
	s.fault("fail-reads", false)
	p.awaitWrites()
	s.fault("fail-commit", true)
	p.ask("SET hot again") // a checkpoint that was tried again may have written the last one, or may be failing already
	p.expect("DEBUG DEMOTE", "the quota is used up")
	p.awaitRefusal("RuntimeError: the quota is used up")
	p.read("k", 0, 10)

	s.Kill()
	terminate(t, p.Process)
	s.refusesStart(dir, "the backend process is unavailable", "--storage-timeout", "0.1")
	s.fault("fail-commit", false)
	s.start()
	if got := testkit.Digest(t, s.launch(dir)); got != digest {
		t.Errorf("the digest is %s, and was %s", got, digest)
	}
}

func TestExternalProcessHangs(t *testing.T) {
	t.Parallel()
	s, dir := startStore(t), quickDir(t)
	p := s.launch(dir)
	p.fill("k", 100)
	p.do("RPUSH cold " + valueOf("element"))
	terminate(t, p.Process)
	p = s.launch(dir, "--storage-timeout", "3")

	// A script is let in before the outage is known, and meets values that nobody has prefetched after it has written.
	_ = s.Signal(syscall.SIGSTOP) // the replies tell
	p.expect(`EVAL "redis.call('rpush', 'hot', 'x'); return redis.call('lmove', 'hot', 'cold', 'left', 'left')" 0`, "(storage_timeout)")
	p.awaitRefusal("(storage_timeout)")
	p.expect("GET k1", "IOERR")
	_ = s.Signal(syscall.SIGCONT)
	p.await("GET k1", valueOf("k1"))

	// A commit times out, and lands later. Meanwhile the library that it has is deleted again.
	p.await("SET n 1", "OK")
	p.await(`FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)"`, `"l"`)
	other := client{testkit.Connect(t, p.Server), t}
	s.holdCommit(func() { other.send("DEBUG DEMOTE") })
	p.ask("FUNCTION FLUSH") // which a machine under load may refuse already
	other.hears("has not answered")
	s.fault("hold-commit", false)
	p.await("FUNCTION FLUSH", "OK")
	p.await("DEBUG DEMOTE", "OK")
	p.await("INCR n", "(integer) 2")

	// The server stops while the process hangs in a commit, which lands before the next start.
	s.holdCommit(func() { other.send("DEBUG DEMOTE") })
	terminate(t, p.Process)
	s.fault("hold-commit", false)
	p = s.launch(dir)
	p.expect("GET n", `"2"`)
	p.expect("FCALL f 0", "Function not found")
	p.read("k", 0, 100)
}

// A shutdown does not wait for a process that is slow and meets no timeout.
func TestExternalShutdownIsBounded(t *testing.T) {
	t.Parallel()
	s, dir := startStore(t), quickDir(t)
	p := s.launch(dir, "--storage-timeout", "3600", "--shutdown-timeout", "1")
	p.do("INCR n")
	_ = s.Signal(syscall.SIGSTOP) // or the test is a weaker one
	terminate(t, p.Process)
	s.Kill()
	s.start()
	s.launch(dir).expect("GET n", `"1"`)
}

// Either process is killed under load, and all acknowledged transactions stay.
func TestExternalKilledAtAnyMoment(t *testing.T) {
	t.Parallel()
	s, dir, acknowledged := startStore(t), quickDir(t), 0
	for round := range int(2 * length.Seconds()) {
		p := s.launch(dir, "--max-memory", "4mb", "--storage-checkpoint-interval", "0.01")
		counted, _ := strconv.Atoi(testkit.Must(t, p.client, "GET", "a").Text())
		if counted != acknowledged && counted != acknowledged+1 {
			t.Fatalf("%d transactions are there, and %d were acknowledged", counted, acknowledged)
		}
		acknowledged = counted
		p.expect("LLEN d", strconv.Itoa(counted))
		p.read("k", 0, min(counted, 5000))
		victim := []*testkit.Process{p.Process, s.Process}[round%2]
		time.AfterFunc(time.Duration(150+rand.N(300))*time.Millisecond, func() { _ = victim.Signal(syscall.SIGKILL) })
		for ; ; acknowledged++ {
			key := "k" + strconv.Itoa(acknowledged%5000)
			reply, err := p.Do("EVAL", "redis.call('rpush', KEYS[2], 'x'); redis.call('set', KEYS[3], ARGV[1]); return redis.call('incr', KEYS[1])",
				"3", "a", "d", key, valueOf(key))
			if err != nil || reply.Err() != nil {
				break
			}
		}
		if victim.Kill(); victim == s.Process {
			s.start()
			p.awaitWrites()
			p.Kill()
		}
	}
	mustSay(t, ": ok", "check", dir)
}

func TestExternalWrongStore(t *testing.T) {
	t.Parallel()
	s, dir, otherDir := startStore(t), quickDir(t), quickDir(t)
	other := s.launch(otherDir)
	other.do("SET k0 foreign")
	s.refusesStart(dir, "another server uses the store")
	terminate(t, other.Process)
	s.refusesStart(dir, "the dataset of another data directory")
	foreign := s.exchange(nil)

	p := s.launch(dir)
	p.do("SET k0 old", "DEBUG DEMOTE")
	older := s.copy()
	p.await("SET k0 new", "OK")
	p.await("DEBUG DEMOTE", "OK")
	current := s.copy()
	for cause, database := range map[string][]byte{"its store is empty": nil, "its store is older": older, "another data directory": foreign} {
		s.exchange(database)
		p.awaitRefusal(cause)
		p.expect("GET k0", "IOERR")
	}
	s.exchange(current)
	p.await("GET k0", "new")
	p.awaitWrites()
	terminate(t, p.Process)

	current = s.exchange(older)
	s.refusesStart(dir, "its store is older")
	toolFails(t, "its store is older", "check", "--repair", dir)
	s.exchange(current)

	// Of two copies of the data directory, the first that writes keeps the store.
	twin := quickDir(t)
	if err := os.CopyFS(twin, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	terminate(t, s.launch(twin).Process)
	s.refusesStart(dir, "written from a copy of this data directory")

	// The way of the manual to a store whose data directory is lost.
	adopted := quickDir(t)
	if err := os.Mkdir(filepath.Join(adopted, datadir.Backend), 0o750); err != nil {
		t.Fatal(err)
	}
	link := `{"socket":` + strconv.Quote(s.path("socket")) + `}`
	if err := os.WriteFile(filepath.Join(adopted, datadir.Backend, "external.json"), []byte(link), 0o600); err != nil {
		t.Fatal(err)
	}
	mustSay(t, "detached", "check", "--repair", adopted)
	s.launch(adopted).expect("GET k0", "new")
}

func TestExternalWithTools(t *testing.T) {
	t.Parallel()
	s, dir, files := startStore(t), quickDir(t), quickDir(t)
	p := launch(t, "memory", dir)
	p.everything()
	p.fill("k", 500)
	digest := testkit.Digest(t, p)
	terminate(t, p.Process)

	// The server is killed while it fills the store, and the batch lands. The next start deletes that batch, which
	// has a key that is deleted meanwhile.
	p = launch(t, "memory", dir)
	p.do("SET stray 1")
	terminate(t, p.Process)
	var filling *testkit.Process
	s.holdCommit(func() {
		filling = testkit.StartProcess(t, testkit.ProcessSpec{Args: s.flags("--storage-backend", "external", "--data-dir", dir,
			"--host", "127.0.0.1", "--port", strconv.Itoa(testkit.FreePort(t)), "--metrics-port", "0")})
	})
	filling.Kill()
	s.fault("hold-commit", false)
	p = launch(t, "memory", dir)
	p.do("DEL stray")
	terminate(t, p.Process)
	p = s.launch(dir, "--repl-diskless-sync-delay", "0")
	p.do("DEBUG DEMOTE")

	backup, restored := filepath.Join(files, "backup"), filepath.Join(files, "restored")
	mustSay(t, "all checksums", "backup", dir, backup)
	mustSay(t, "all checksums", "restore", backup, restored)
	p.expect("REPLICAOF 127.0.0.1 "+strconv.Itoa(testkit.FreePort(t)), "not allowed with storage_backend external")
	replica := launch(t, "memory", quickDir(t), "--replicaof", strings.Replace(p.Addr, ":", " ", 1))
	replica.await("DEBUG DIGEST", digest)
	replica.Kill()
	p.expect("FAILOVER", "not allowed with storage_backend external")
	terminate(t, p.Process)

	mustSay(t, "the external backend: ", "check", dir)
	toolFails(t, "back it up while it runs", "backup", dir, filepath.Join(files, "offline"))
	toolFails(t, "back it up while it runs", "restore", dir, filepath.Join(files, "offline"))
	mustSay(t, "", "export", dir, "--output", filepath.Join(files, "dump.rdb"))
	mustSay(t, "", "check", filepath.Join(files, "dump.rdb"))
	s.refusesStart(restored, "serve an empty store")
	mustSay(t, "that store is unchanged", "convert", dir, "--to", "memory")

	s.exchange(nil)
	said, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: []string{"convert", restored, "--to", "external"},
		Env: []string{"HYPERKV_STORAGE_SOCKET=" + s.path("socket")}})
	if code != 0 || !strings.Contains(said, "loading the snapshot into external") {
		t.Fatalf("exit code %d:\n%s", code, said)
	}
	for _, p := range []process{launch(t, "memory", dir), s.launch(restored)} {
		if got := testkit.Digest(t, p); got != digest {
			t.Errorf("the digest is %s, and was %s", got, digest)
		}
	}
}

func TestExternalIsForSingleServers(t *testing.T) {
	t.Parallel()
	s := &store{t: t, folder: quickDir(t)}
	s.refusesStart(quickDir(t), "not for a site", "--site-id", "1")
	s.refusesStart(quickDir(t), "not for a replica", "--replicaof", "127.0.0.1 "+strconv.Itoa(testkit.FreePort(t)))
	s.refusesStart(quickDir(t), "set storage_socket", "--storage-socket", "")
	c := testkit.NewCluster(t, 1, append([]string{"--storage-backend", "external"}, s.flags()...)...)
	if err := c.Launch(t, 0); err == nil || !strings.Contains(err.Error(), "not for a cluster node") {
		t.Errorf("a node: %v", err)
	}
}
