package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/remote"
	"hyperkv/resp"
)

func TestHealthyServer(t *testing.T) {
	t.Parallel()
	s, c := start(t)
	do(t, c, "SET k v", "RPUSH l a b")
	o := against(t, s, nil)
	r := examine(t, o)
	for _, c := range checks {
		if c.name == "dns" || c.name == "peers" {
			expect(t, r, c.name, Skipped)
		} else {
			expect(t, r, c.name, OK)
		}
	}
	// All settings arrive as they are.
	settings := testkit.Must(t, c, "CONFIG", "GET", "*").Elems
	for i := 0; i < len(settings); i += 2 {
		if name, want := settings[i].Text(), settings[i+1].Text(); r.exam.settings.Text(name) != want {
			t.Errorf("%s is %q, not %q", name, r.exam.settings.Text(name), want)
		}
	}

	f := func(check string, level Level, text string, change func(*exam)) {
		t.Helper()
		expect(t, supposing(t, o, check, change), check, level, text)
	}
	f("server", Note, "loading", saying(t, "loading", "1"))
	f("persistence", Problem, "AOF cannot be written", saying(t, "aof_last_write_status", "err"))
	f("persistence", Warning, "3 times", saying(t, "aof_delayed_fsync", "3"))
	f("versions", Note, "HyperKV 0.0.1", saying(t, "hyperkv_version", "0.0.1"))
	f("peers", Warning, "skipped 2 commands", saying(t, "unexpected_error_replies", "2"))
	f("memory", Warning, "no max_memory", func(e *exam) { saying(t, "maxmemory", "0")(e); saying(t, "used_memory", "15000000000")(e) })
	f("eviction", Warning, "for 30s", func(e *exam) {
		saying(t, "maxmemory_policy", "allkeys-lru")(e)
		saying(t, "current_eviction_exceeded_time", "30000")(e)
	})
	f("disk", Note, "not accessible", saying(t, "run_id", "that of another folder"))
	listening := func(e *exam) { _ = e.settings.Adjust("host", "0.0.0.0", "test") }
	f("access", OK, "not open to the network", listening)
	open := func(e *exam) { listening(e); _ = e.settings.Adjust("protected_mode", "no", "test") }
	f("access", Warning, "Set auth_password", open)
	do(t, c, "ACL SETUSER admin on >secret ~* +@all", "AUTH admin secret", "ACL SETUSER default off")
	o.Login = remote.Login{User: "admin", Password: "secret"}
	f("access", OK, "", open)
}

func TestProcessOfTheServer(t *testing.T) {
	t.Parallel()
	s, _ := start(t, "--max-connections", "896")
	f := func(check string, level Level, text string, changes files) {
		t.Helper()
		expect(t, examine(t, against(t, s, changes)), check, level, text)
	}
	f("limits", Warning, "not for 10000", files{"proc/self/limits": limitsFile(1024, "")}) // it was lowered to fit
	f("limits", OK, "", files{"proc/self/limits": limitsFile(2048, "")})
	f("overcommit", Warning, "commit 512 MiB more", files{"proc/sys/vm/overcommit_memory": "2", "proc/meminfo": "CommitLimit: 524288 kB"})
	f("limits", Warning, "40 % of its periods", files{unit + "cpu.stat": "nr_periods 1000\nnr_throttled 400\n"})
	f("limits", OK, "", files{unit + "cpu.stat": "nr_periods 1000\nnr_throttled 4\n"})
	f("swap", Warning, "100 MiB of the server", files{"proc/self/status": "VmSwap:\t102400 kB"})
	f("memory", Warning, "of the cgroup", files{unit + "memory.max": "1073741824"})
}

// The process with the server's ID is another one here, so this machine says nothing about the server.
func TestServerElsewhere(t *testing.T) {
	t.Parallel()
	s, _ := start(t)
	o := against(t, s, nil)
	_, port, _ := net.SplitHostPort(s.Addr)
	o.Server.Address, o.Resolver = "store.test:"+port, zone{"store.test": {ownAddress(), "127.0.0.1"}}
	o.Machine.Files = machineFiles(t, nil, files{fmt.Sprint("proc/", s.PID, "/comm"): "bash", fmt.Sprint("proc/", s.PID, "/limits"): limitsFile(10, "")})
	o.Machine.Now = func() time.Time { return time.Now().Add(-time.Hour) }
	r := examine(t, o)
	expect(t, r, "server", OK, "elsewhere")
	for _, check := range []string{"limits", "huge-pages", "swap", "overcommit", "disk"} {
		expect(t, r, check, Skipped, "on the server's machine")
	}
	expect(t, r, "big-keys", OK)
	expect(t, r, "clock", Warning, "ahead of this machine's clock")
}

func TestServersThatDoNotAnswer(t *testing.T) {
	t.Parallel()
	s, c := start(t, "--auth-password", "secret")
	o := against(t, s, nil)
	expect(t, examine(t, o), "server", Problem, "NOAUTH", "--password")
	o.Login.Password = "wrong"
	expect(t, examine(t, o), "server", Problem, "WRONGPASS")

	logIn(t, c, "secret")
	do(t, c, "SET k v", "ACL SETUSER little on >pw +info")
	o.Login = remote.Login{User: "little", Password: "pw"}
	r := examine(t, o)
	expect(t, r, "server", Note, "does not report its settings")
	expect(t, r, "big-keys", Note, "NOPERM", "--user")
	expect(t, r, "slow-readers", Note, "NOPERM")
	expect(t, r, "memory", OK)

	do(t, c, "CONFIG SET maxclients 1")
	expect(t, examine(t, o), "server", Problem, "no more clients")

	o.Server.Address = newImpostor(t, "redis_version:7.0.15").address
	expect(t, examine(t, o), "server", Problem, "not HyperKV")
}

func TestConnections(t *testing.T) {
	t.Parallel()
	s, c := start(t)
	for range 98 {
		do(t, testkit.Connect(t, s), "PING")
	}
	do(t, c, "CONFIG SET maxclients 99")
	await(t, c, "connected_clients:99", "INFO clients")
	if reply, err := testkit.Connect(t, s).Receive(time.Minute); err != nil || reply.Err() == nil {
		t.Fatal(reply, err)
	}
	do(t, c, "CONFIG SET maxclients 108")
	expect(t, examine(t, against(t, s, nil)), "connections", Warning, "100 of 108", "refused 1 connection")
}

func TestEviction(t *testing.T) {
	t.Parallel()
	s, c := start(t)
	f := func(level Level, text string, commands ...string) {
		t.Helper()
		do(t, c, commands...)
		expect(t, examine(t, against(t, s, nil)), "eviction", level, text)
	}
	f(OK, "noeviction", "SETRANGE k 7000000 x")
	counted := testkit.Must(t, c, "MEMORY", "USAGE", "k").Int
	f(Warning, "% of max_memory", fmt.Sprint("CONFIG SET maxmemory ", counted*108/100))
	f(Problem, "used up", "CONFIG SET maxmemory 1mb")
	testkit.Ask(t, c, "SET", "refused", "v")
	f(Warning, "1 command with OOM", "CONFIG SET maxmemory 1gb")
	f(Warning, "no key has a TTL", "CONFIG RESETSTAT", "CONFIG SET maxmemory-policy volatile-lru")
	f(OK, "volatile-lru", "EXPIRE k 1000")
	f(Skipped, "", "CONFIG SET maxmemory 0")
}

func TestFailedSnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, c := start(t, "--data-dir", dir)
	folder := filepath.Join(dir, "snapshots")
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(folder, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.Ask(t, c, "SAVE")
	expect(t, examine(t, against(t, s, nil)), "persistence", Problem, "snapshot has failed")
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	authority := testkit.NewAuthority(t, "authority")
	id := authority.Sign("server", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(50*time.Hour + 30*time.Minute) })
	port := strconv.Itoa(testkit.FreePort(t))
	s, _ := start(t, "--tls-port", port, "--tls-cert", id.CertFile, "--tls-key", id.KeyFile, "--tls-auth-clients", "no")
	o := against(t, s, nil)
	o.Server.Address = "127.0.0.1:" + port
	expect(t, examine(t, o), "server", Problem, "TLS")
	o.Server.TLS = &tls.Config{RootCAs: authority.Pool(), ServerName: "server"}
	expect(t, examine(t, o), "access", Warning, "tls_cert of the server expires in 50 hours")
	const left = "tls_server_cert_expires_in_seconds"
	expect(t, supposing(t, o, "access", saying(t, left, "-1")), "access", Problem, "has expired")
	expect(t, supposing(t, o, "access", saying(t, left, "9000000")), "access", OK)
}

func calls(t *testing.T, c *testkit.Conn, command string) int64 {
	info := parseFields(testkit.Must(t, c, "INFO", "commandstats").Text(), "\n", ":")
	return parseFields(info["cmdstat_"+command], ",", "=").number("calls")
}

func TestBigKeys(t *testing.T) {
	t.Parallel()
	s, c := start(t, "--enable-debug-command", "yes", "--disable-aof", "--eviction-policy", "lfu")
	do(t, c, "DEBUG POPULATE 3000", "SETRANGE large 7000000 x")
	o := against(t, s, nil)
	uses := testkit.Must(t, c, "OBJECT", "FREQ", "large").Int
	expect(t, examine(t, o), "big-keys", OK, "largest of 3001 keys")
	if now := testkit.Must(t, c, "OBJECT", "FREQ", "large").Int; now > uses {
		t.Errorf("measuring has counted as a use: %d, then %d", uses, now)
	}

	do(t, c, "SELECT 3")
	testkit.Must(t, c, "SETRANGE", "\x1b[2J\n"+strings.Repeat("long", 1000), "9000000", "x")
	for i := range 12 {
		testkit.Must(t, c, "HSET", "hash", strconv.Itoa(i), strings.Repeat("v", 1<<20))
	}
	r := examine(t, o)
	expect(t, r, "big-keys", Warning, "2 keys of 8 MiB or more in 3003 keys", `["hash" in database 3: 12`, `"\x1b[2J\nlonglong`)
	if text := shown(r); strings.Contains(text, "\x1b") || len(text) > 4000 {
		t.Errorf("%q", text)
	}

	// The bound holds, and the small database gets its share.
	o.KeysMax = 250
	r = examine(t, o)
	expect(t, r, "big-keys", Warning, "hash")
	if text := strings.Join(strings.Fields(shown(r)), " "); !regexp.MustCompile(`a sample of 2[5-9]\d keys`).MatchString(text) { // up to the end of a bucket
		t.Error(text)
	}
	o.KeysMax = 0
	expect(t, examine(t, o), "big-keys", Skipped)
}

func TestBigKeysLoadNoValues(t *testing.T) {
	t.Parallel()
	s, c := start(t, "--storage-backend", "lmdb", "--enable-debug-command", "yes")
	do(t, c, "DEBUG POPULATE 500 key 200", "SETRANGE large 9000000 x", "EVAL redis.call('HSET','hash','field',string.rep('v',9e6)) 0", "DEBUG DEMOTE")
	await(t, c, "storage_values_on_disk:502", "INFO storage")
	o := against(t, s, nil)
	r := examine(t, o)
	expect(t, r, "big-keys", Warning, "2 keys of 8 MiB or more in 502 keys", `"large"`, `"hash"`)
	expect(t, r, "persistence", OK)
	if info := testkit.Must(t, c, "INFO", "storage").Text(); !strings.Contains(info, "storage_values_on_disk:502\r") || !strings.Contains(info, "storage_loads_total:0\r") {
		t.Error(info)
	}
	expect(t, supposing(t, o, "persistence", saying(t, "storage_failing", "1")), "persistence", Problem, "storage_max_disk")
	expect(t, supposing(t, o, "persistence", saying(t, "storage_read_failures_total", "2")), "persistence", Problem, "hyperkv check")
}

// stopReading makes a client ask for much, and read none of it. It asks for far more than the sockets can take:
// once the client reads, Linux may let its receive buffer grow to 32 MiB.
func stopReading(t *testing.T, deaf, other *testkit.Conn) {
	do(t, other, "SETRANGE reply 1000000 x")
	if err := deaf.Write([]byte(strings.Repeat("GET reply\r\n", 200))); err != nil {
		t.Fatal(err)
	}
	await(t, other, "events=rw", "CLIENT LIST")
	unread := regexp.MustCompile(`omem=[1-9]\d*`)
	for last, now := "", "?"; last != now; time.Sleep(100 * time.Millisecond) { // until the sockets are full
		last, now = now, unread.FindString(testkit.Must(t, other, "CLIENT", "LIST").Text())
	}
}

func TestClientsThatDoNotRead(t *testing.T) {
	t.Parallel()
	s, c := start(t)
	deaf := testkit.Connect(t, s)
	do(t, deaf, "CLIENT SETNAME deaf")
	stopReading(t, deaf, c)
	o := against(t, s, nil)
	expect(t, examine(t, o), "slow-readers", Warning, "1 client", `name "deaf"`, "CLIENT KILL")

	// One that reads between the two looks is only slow, though much still waits for it.
	var r *Result
	testkit.InTime(t, "the client reads between two looks", readPatience, func(time.Duration) bool {
		looks := calls(t, c, "client|list")
		result := make(chan *Result)
		go func() { result <- examine(t, o) }()
		testkit.Eventually(t, "the first look", func() bool { return calls(t, c, "client|list") != looks })
		seen := time.Now()
		for range 8 {
			if _, err := deaf.Receive(time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		inTime := time.Since(seen) < readPatience/2
		r = <-result
		return inTime
	})
	if r.Level > OK {
		t.Error(shown(r))
	}

	do(t, c, "CONFIG SET maxmemory-clients 1mb")
	await(t, c, "evicted_clients:1", "INFO stats")
	expect(t, examine(t, o), "slow-readers", Note, "disconnected 1 client")
}

// A server may answer any text for any setting.
func TestOddSettings(t *testing.T) {
	for _, text := range []string{"", "~", "~/x", "$HOME/x", "${", "-1", "200%", "a b c", "1=", "\x00\xff", "99999999999999999999"} {
		var pairs []resp.Value
		for _, k := range config.Keys() {
			pairs = append(pairs, resp.Value{Str: []byte(k.Name)}, resp.Value{Str: []byte(text)})
		}
		if settings := reportedSettings(settingsOf(pairs)); text != "" && settings["auth_password"] != "(set, not shown)" {
			t.Errorf("%q: %v", text, settings)
		}
	}
}

// Each setting that advice names is one.
func TestAdviceNamesSettings(t *testing.T) {
	sources, _ := filepath.Glob("*.go")
	others := regexp.MustCompile(`^(overcommit_\w+|nr_hugepages|\w*available_clocksource)$`)
	seen := 0
	for _, source := range sources {
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		for _, quoted := range regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`).FindAllString(string(text), -1) {
			if strings.HasSuffix(source, "_test.go") || strings.Count(quoted, " ") < 3 {
				continue
			}
			for _, name := range regexp.MustCompile(`\b[a-z]+(_[a-z]+)+\b`).FindAllString(quoted, -1) {
				if seen++; !others.MatchString(name) && (config.Lookup(name) == nil || config.Lookup(name).Effect != config.Acts) {
					t.Errorf("%s: %s is no setting that acts", source, name)
				}
			}
		}
	}
	if seen < 50 {
		t.Errorf("only %d names", seen)
	}
}
