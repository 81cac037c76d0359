package durability

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// gone wants that there is nothing of a name, nor anything that begins with it.
func gone(t *testing.T, path string) {
	t.Helper()
	if names := systemtest.Files(t, filepath.Dir(path), filepath.Base(path)+"*"); len(names) > 0 {
		t.Errorf("there is %q", names)
	}
}

// A backup of a running server that nobody writes to is what it has, on any number of
// shards; and so is one of the directory when the server was killed, log included.
func TestBackup(t *testing.T) {
	dir, dest := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--enable-debug-command", "yes")
	c := testkit.Connect(t, s)
	systemtest.WriteAllTypes(t, c)
	want := systemtest.Digest(t, c)
	if out := systemtest.Succeeds(t, "backup", dir, dest); !strings.Contains(out, dest+": 507 keys in snapshot 1, ") ||
		!strings.Contains(out, " in 3 files; all checksums and contents are right") {
		t.Errorf("backup says %s", out)
	}
	systemtest.Checks(t, 0, dest, false, "a start would load snapshot 1 (507 keys); there is no log to repeat")
	for _, shards := range []int{2, 1, 5} {
		if got := systemtest.Digest(t, systemtest.StartRestored(t, dest, shards)); got != want {
			t.Errorf("on %d shards the digest is %s, and was %s", shards, got, want)
		}
	}
	systemtest.WriteRound(t, c, 100, "b") // which only the log has
	want = systemtest.Digest(t, c)
	s.Kill()
	systemtest.Fails(t, dest+" is not empty", "backup", dir, dest)
	dest += "2"
	if out := systemtest.Succeeds(t, "backup", dir, dest); !strings.Contains(out, dest+": 507 keys in snapshot 1, 100 effects of the log, ") {
		t.Errorf("backup says %s", out)
	}
	for _, shards := range []int{2, 3} {
		if got := systemtest.Digest(t, systemtest.StartRestored(t, dest, shards)); got != want {
			t.Errorf("with the log, on %d shards, the digest is %s, and was %s", shards, got, want)
		}
	}
	// A backup is a data directory by itself, and what happens there does not reach back.
	other := systemtest.StartDurable(t, dest, "everysec", 2, "--enable-debug-command", "yes")
	c = testkit.Connect(t, other)
	testkit.Expect(t, c, "OK", "SET", "only", "here")
	testkit.Expect(t, c, "OK", "SAVE")
	other.Stop()
	s = systemtest.StartDurable(t, dir, "everysec", 2, "--enable-debug-command", "yes")
	if got := systemtest.Digest(t, testkit.Connect(t, s)); got != want {
		t.Errorf("the original has %s, and had %s", got, want)
	}
}

// A backup that is taken while clients write is a state between the moments before and
// after, and transactions over several shards are in it whole or not at all.
func TestBackupUnderLoad(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2)
	c := testkit.Connect(t, s)
	systemtest.WriteAllTypes(t, c)
	stop, done := make(chan bool), make(chan bool)
	go func() {
		defer close(done)
		other, err := testkit.Dial(s.Network, s.Addr)
		if err != nil {
			return
		}
		defer other.Close()
		for {
			select {
			case <-stop:
				return
			default:
			}
			testkit.Load(t, other, 400, func(i int) []string {
				pair := "pair:" + strconv.Itoa(i/4%10)
				return [][]string{{"MULTI"}, {"INCR", pair + ":left"}, {"INCR", pair + ":right"}, {"EXEC"}}[i%4]
			})
		}
	}()
	count := func(c *testkit.Conn, key string) int {
		t.Helper()
		v, err := c.Do("GET", key)
		if err != nil {
			t.Fatal(err)
		}
		n, _ := strconv.Atoi(v.Text())
		return n
	}
	apart := 0
	for round := range 4 {
		dest := filepath.Join(t.TempDir(), "backup")
		before := count(c, "pair:0:left")
		if round == 2 { // one is under way already
			testkit.Expect(t, c, "Background saving started", "BGSAVE")
		}
		systemtest.Succeeds(t, "backup", dir, dest)
		after := count(c, "pair:0:left")
		from := systemtest.StartRestored(t, dest, 1+round)
		for i := range 10 {
			pair := "pair:" + strconv.Itoa(i)
			left, right := count(from, pair+":left"), count(from, pair+":right")
			if left != right {
				t.Errorf("%s: %d on one side, %d on the other", pair, left, right)
			}
			if i == 0 && (left < before || left > after) {
				t.Errorf("it was %d before and %d after, and is %d", before, after, left)
			}
		}
		apart += after - before
	}
	close(stop)
	<-done
	if apart < 20 {
		t.Errorf("only %d writes while backups were taken, which proves little", apart)
	}
}

// A backup of a server that is still loading has all that there is to load.
func TestBackupWhileLoading(t *testing.T) {
	dir, dest := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	s := systemtest.StartDurable(t, dir, "no", 2)
	const keys = 300_000
	testkit.Load(t, testkit.Connect(t, s), keys, func(i int) []string { return []string{"SET", "key:" + strconv.Itoa(i), "value"} })
	s.Kill()
	port := strconv.Itoa(testkit.FreePort(t))
	loading := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"serve", "--port", port, "--metrics-port", "0", "--data-dir", dir, "--worker-threads", "2"}})
	defer loading.Kill()
	var c *testkit.Conn
	testkit.Eventually(t, "it listens", func() (listens bool) {
		var err error
		c, err = testkit.Dial("tcp", "127.0.0.1:"+port)
		return err == nil
	})
	defer c.Close()
	testkit.Expect(t, c, "(error) LOADING Redis is loading the dataset in memory", "PING")
	systemtest.Succeeds(t, "backup", dir, dest)
	testkit.Expect(t, systemtest.StartRestored(t, dest, 3), "(integer) "+strconv.Itoa(keys), "DBSIZE")
}

// A server with a password wants it, on whichever way it comes; and the server that answers
// has to be the one that uses the directory.
func TestBackupPassword(t *testing.T) {
	dir, dest := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	s := systemtest.StartDurable(t, dir, "everysec", 2, "--auth-password", "hunter2")
	c := testkit.Connect(t, s)
	testkit.Expect(t, c, "OK", "AUTH", "hunter2") // which a server that is still loading answers as well
	testkit.Eventually(t, "it has loaded", func() bool { return testkit.Ask(t, c, "PING") == "PONG" })
	systemtest.WriteRound(t, c, 100, "a")
	systemtest.Fails(t, "the server wants a password: use --password or HYPERKV_AUTH_PASSWORD", "backup", dir, dest)
	systemtest.Fails(t, `AUTH was answered with "-WRONGPASS`, "backup", dir, dest, "--password", "hunter3")
	gone(t, dest)
	systemtest.Succeeds(t, "backup", dir, dest, "--password", "hunter2")
	systemtest.Succeeds(t, "backup", dir, dest+"2", "--config", systemtest.WriteConfig(t, "auth_password: hunter2\n"))
	t.Setenv("HYPERKV_AUTH_PASSWORD", "hunter2")
	systemtest.Succeeds(t, "backup", dir, dest+"3")
	t.Setenv("HYPERKV_AUTH_PASSWORD", "")
	if text, err := os.ReadFile(filepath.Join(dir, datadir.LockName)); err != nil || strings.Contains(string(text), "hunter") {
		t.Errorf("%s %v", text, err)
	}

	other := t.TempDir()
	lock, err := datadir.Take(other, datadir.Holder{PID: os.Getpid(), Command: "serve"})
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Release()
	h := *datadir.ReadHolder(dir)
	h.RunID = strings.Repeat("0", 40)
	if err := lock.Say(h); err != nil {
		t.Fatal(err)
	}
	systemtest.Fails(t, "another server answers there", "backup", other, dest+"4", "--password", "hunter2")
	// And a tool that uses the directory is no server.
	if err := lock.Say(datadir.Holder{PID: 1, Command: "check"}); err != nil {
		t.Fatal(err)
	}
	systemtest.Fails(t, "another process uses it (hyperkv check, pid 1)", "backup", other, dest+"4")
	gone(t, dest+"4")
}

// A server that has only a unix socket is reached as well, wherever it was started.
func TestBackupUnixSocket(t *testing.T) {
	home, err := os.MkdirTemp("", "hkv") // short: a socket's path has at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(home)
	server := testkit.StartProcess(t, testkit.ProcessSpec{Dir: home, Args: []string{"serve", "--port", "0", "--unixsocket", "s", "--metrics-port", "0", "--data-dir", "data"}})
	defer server.Stop()
	testkit.Eventually(t, "the socket", func() bool { return testkit.Ping("unix", filepath.Join(home, "s"), time.Second) == nil })
	c := testkit.ConnectTo(t, "unix", filepath.Join(home, "s"))
	systemtest.WriteRound(t, c, 100, "a")
	dest := filepath.Join(home, "backup")
	systemtest.Succeeds(t, "backup", filepath.Join(home, "data"), dest)
	if got := rounds(t, systemtest.StartRestored(t, dest, 3), 100); got["a"] != 100 {
		t.Errorf("%v", got)
	}
}
