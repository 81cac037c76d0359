package sites

import (
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A site is a server, which may be started again and again.
type site struct {
	*testkit.Conn
	t       testing.TB
	number  int
	address string // of its site_port
	dir     string
	peers   string
	server  *testkit.Server
	program string // unless it is today's
}

// newSites makes some that name each other, and starts none. Each has a loopback address of its own beside 127.0.0.1.
func newSites(t testing.TB, count int) (all []*site) {
	if test, is := t.(*testing.T); is {
		test.Parallel()
	}
	network := fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))
	for i := range count {
		all = append(all, &site{t: t, number: i + 1, address: fmt.Sprint(network, i+1, ":", testkit.FreePort(t)), dir: filepath.Join(t.TempDir(), "data")})
	}
	for _, s := range all {
		s.peers = peersOf(s, all)
	}
	return all
}

func peersOf(s *site, all []*site) (peers string) {
	for _, other := range all {
		if other != s {
			peers += fmt.Sprintf("%d=%s ", other.number, other.address)
		}
	}
	return peers
}

func startSites(t testing.TB, count int, flags ...string) []*site {
	all := newSites(t, count)
	for _, s := range all {
		s.start(flags...)
	}
	return all
}

func (s *site) flags(more ...string) []string {
	host, port, _ := strings.Cut(s.address, ":")
	return append([]string{"--host", "127.0.0.1 " + host, "--site-id", strconv.Itoa(s.number), "--site-port", port, "--site-peers", s.peers,
		"--data-dir", s.dir, "--worker-threads", strconv.Itoa(s.number)}, more...)
}

func (s *site) start(flags ...string) { s.startWith(s.flags(flags...)) }

func (s *site) startWith(flags []string) {
	s.t.Helper()
	if s.program == "" {
		s.server = testkit.StartBinary(s.t, flags...)
	} else {
		s.server = startProgram(s.t, s.program, flags)
	}
	s.Conn = testkit.Connect(s.t, s.server)
	s.await("loading:0", "INFO", "persistence")
}

func (s *site) kill() { s.server.Kill() }

func (s *site) do(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		testkit.Must(s.t, s, strings.Fields(command)...)
	}
}

const patience = 60 * time.Second

// await waits for a reply that has something in it.
func (s *site) await(want string, command ...string) {
	s.t.Helper()
	testkit.AwaitReply(s.t, s, want, command...)
}

// agree waits until all have what the first has, and have settled that.
func agree(all ...*site) {
	all[0].t.Helper()
	time.Sleep(200 * time.Millisecond) // for which INFO may be behind
	for _, s := range all {
		s.await("crdt_partitions_unsettled:0\r\ncrdt_partitions_awaited:0\r\ncrdt_ledger_keys:0\r", "INFO", "crdt")
	}
	for _, s := range all {
		s.await(testkit.Ask(s.t, all[0], "CRDT.DIGEST"), "CRDT.DIGEST")
		s.await("crdt_divergences_total:0\r\ncrdt_refusals_total:0\r", "INFO", "crdt")
	}
}

func (s *site) fact(section, name string) (n float64) {
	_, after, _ := strings.Cut(testkit.Must(s.t, s, "INFO", section).Text(), "\n"+name+":")
	if _, err := fmt.Sscan(after, &n); err != nil {
		s.t.Fatal(name, err)
	}
	return n
}

func (s *site) fill(prefix string, keys int) {
	testkit.Load(s.t, s.Conn, keys, func(i int) []string { return []string{"SET", prefix + strconv.Itoa(i), strings.Repeat("v", i%400)} })
}

func TestPauseAndResume(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	a.do("SADD s x y", "INCR n")
	b.await(`"1"`, "GET", "n")
	b.await("2", "SCARD", "s")
	a.do("CRDT.PAUSE 2")
	b.await("it says of this site: it is paused", "CRDT.STATUS")
	a.do("SREM s x y", "INCRBY n 10")
	b.do("SADD s x", "INCRBY n 100")
	a.await("state=paused,connected=0,unconfirmed_partitions=2,", "INFO", "crdt")
	a.await("text added", "CRDT.DEBUG", "n")
	testkit.Expect(t, b, `"101"`, "GET", "n")
	a.do("CRDT.RESUME 2")
	agree(all...)
	testkit.Expect(t, b, `"111"`, "GET", "n")
	testkit.Expect(t, a, `1) "x"`, "SMEMBERS", "s")
}

func TestNothingLeavesBehindAPause(t *testing.T) {
	all := startSites(t, 2, "--disable-aof")
	a, b := all[0], all[1]
	for round := range 12 {
		n := strconv.Itoa(round)
		a.do("SET k before" + n)
		b.await("before"+n, "GET", "k")
		time.Sleep(10 * time.Millisecond) // so that the link is waiting
		if err := a.Write([]byte("CRDT.PAUSE 2\r\nSET k behind\r\n")); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if v, err := a.Receive(patience); err != nil || v.Err() != nil {
				t.Fatal(v, err)
			}
		}
		time.Sleep(10 * time.Millisecond)
		testkit.Expect(t, b, `"before`+n+`"`, "GET", "k")
		a.do("CRDT.RESUME 2")
	}
}

func TestThirtyThousandIncrementsWithAKill(t *testing.T) {
	all := startSites(t, 3)
	for half := range 2 {
		for _, s := range all {
			for range 10 {
				for range 500 {
					_ = s.Send("INCR", "n")
				}
				for range 500 {
					if v, err := s.Receive(patience); err != nil || v.Err() != nil {
						t.Fatal(v, err)
					}
				}
			}
		}
		if half == 0 {
			all[2].kill()
			all[2].start("--worker-threads", "2")
		}
	}
	agree(all...)
	testkit.Expect(t, all[0], `"30000"`, "GET", "n")
}

func TestOnForExistingDataAndOffAndOnAgain(t *testing.T) {
	all := newSites(t, 2)
	a, b := all[0], all[1]
	alone := []string{"--data-dir", b.dir, "--worker-threads", "2"}
	b.startWith(alone)
	b.fill("old", 1000)
	b.do("RPUSH l a b", "SAVE", "HSET h f v")
	b.kill()
	a.start()
	b.start()
	agree(b, a)
	b.do("SAVE", "RPUSH l c")
	a.await("3", "LLEN", "l")
	agree(b, a)
	b.kill()

	b.startWith(append(alone, "--site-id", "0"))
	b.kill()
	b.startWith(alone) // the snapshot is still the site's
	testkit.Expect(t, b, "(integer) 1002", "DBSIZE")
	b.await("crdt_enabled:0", "INFO", "crdt")
	b.do("RPUSH l x", "SET off v")
	b.kill()
	a.do("SET on v")
	b.start("--site-accept-copy", "yes")
	b.await(`"v"`, "GET", "on")
	agree(b, a)
	testkit.Expect(t, a, "(integer) 4", "LLEN", "l")
	testkit.Expect(t, a, "(integer) 1004", "DBSIZE")
}

func TestStartThatOnlyLacksTheSiteIDIsRefused(t *testing.T) {
	for _, keeping := range []string{"", "--aof-enabled=no", "--storage-backend=lmdb", "--storage-backend=lmdb --aof-enabled=no"} {
		t.Run(keeping, func(t *testing.T) {
			s, flags := newSites(t, 2)[0], strings.Fields(keeping)
			s.start(flags...)
			s.do("SET k v")
			metadata := testkit.Ask(t, s, "CRDT.DEBUG", "k")
			s.server.Stop()
			out, code := systemtest.Run(t, append([]string{"serve", "--port", "0", "--unixsocket", t.TempDir() + "/s", "--metrics-port", "0", "--data-dir", s.dir}, flags...)...)
			if code == 0 || !strings.Contains(out, "site_id is not set") {
				t.Errorf("exit code %d: %s", code, out)
			}
			s.start(flags...)
			if after := testkit.Ask(t, s, "CRDT.DEBUG", "k"); after != metadata {
				t.Errorf("the metadata was %s, and is %s", metadata, after)
			}
		})
	}
}

func TestReturnFromAnOldBackup(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	a.fill("k", 2000)
	b.do("SET gone v", "SET changed old", "INCRBY n 10")
	agree(all...)
	b.do("SET unsettled v")
	backup := filepath.Join(t.TempDir(), "backup")
	systemtest.Succeeds(t, "backup", b.dir, backup)
	b.do("INCR n", "DEL gone unsettled")
	a.do("SET changed new")
	agree(all...)
	b.kill()
	systemtest.Succeeds(t, "check", b.dir)
	systemtest.Succeeds(t, "restore", "--force", backup, b.dir)
	a.do("CRDT.PAUSE 2")
	b.start()
	testkit.Expect(t, b, "(integer) 110", "INCRBY", "n", "100")
	a.do("CRDT.RESUME 2")
	b.await(`"new"`, "GET", "changed")
	agree(all...)
	testkit.Expect(t, b, "1) (nil)\n2) (nil)\n3) \"111\"", "MGET", "gone", "unsettled", "n")

	b.server.Stop()
	if said := systemtest.Succeeds(t, "export", b.dir, "-o", filepath.Join(t.TempDir(), "dump.rdb")); !strings.Contains(strings.ReplaceAll(said, ",", ""), "2002 keys") {
		t.Errorf("the export of a site has more or less than its keys: %s", said)
	}
}

func TestSiteIsAddedAndSilentOneIsLeftBehind(t *testing.T) {
	all := newSites(t, 3)
	a, b, c := all[0], all[1], all[2]
	for _, s := range all[:2] {
		s.start("--site-peers", peersOf(s, all[:2]), "--peer-max-lag", "1")
	}
	a.fill("k", 5000)
	a.do("SET gone v")
	agree(a, b)
	c.start("--peer-max-lag", "1")
	c.await("site_peers does not name it", "CRDT.STATUS")
	testkit.Must(t, a, "CONFIG", "SET", "site_peers", a.peers)
	b.await("crdt_peer3:state=unknown", "INFO", "crdt")
	testkit.Must(t, b, "CONFIG", "SET", "site_peers", b.peers)
	c.await("5001", "DBSIZE")

	c.do("CRDT.PAUSE 1", "CRDT.PAUSE 2", "INCRBY n 5")
	a.do("DEL gone", "INCR n")
	a.await("crdt_peer3:state=left-behind", "INFO", "crdt")
	agree(a, b)
	c.await("crdt_ledger_keys:1\r", "INFO", "crdt") // the smaller part forgets nothing
	c.do("CRDT.RESUME 1", "CRDT.RESUME 2")
	a.await(`"6"`, "GET", "n")
	agree(all...)
	testkit.Expect(t, c, "(nil)", "GET", "gone")
}

func TestRedisReplicaOfASite(t *testing.T) {
	all := startSites(t, 2, "--repl-diskless-sync-delay", "0")
	redis := testkit.StartRedis(t)
	if redis == nil {
		t.Skip("there is no redis-server")
	}
	a, b, replica := all[0], all[1], testkit.Connect(t, redis)
	a.do("CRDT.PAUSE 2", "RPUSH l a", "INCR n", "HSET h f v")
	host, port, _ := strings.Cut(a.server.Addr, ":")
	testkit.Must(t, replica, "REPLICAOF", host, port)
	testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication")
	b.do("RPUSH l b", "INCRBY n 10", "ZINCRBY z 1.5 m", "XADD x 5 f v", "CRDT.SET s ORSET a b", "SET t v EX 1000")
	a.do("RPUSH l c", "RPUSH l "+strings.Repeat("deep ", 3000), "LPUSH l "+strings.Repeat("deep ", 3000), "CRDT.RESUME 2")
	agree(all...)
	testkit.AwaitReply(t, replica, "7", "DBSIZE")
	for _, command := range []string{"LRANGE l 0 -1", "GET n", "ZSCORE z m", "XRANGE x - +", "SCARD s", "PEXPIRETIME t"} {
		testkit.AwaitReply(t, replica, testkit.Ask(t, b, strings.Fields(command)...), strings.Fields(command)...)
	}
	if info := testkit.Must(t, replica, "INFO", "keyspace").Text(); strings.Count(info, "db") != 1 {
		t.Errorf("the replica has got some of the ledger: %s", info)
	}
}

func TestPasswordAndTLS(t *testing.T) {
	all := newSites(t, 2)
	a, b := all[0], all[1]
	secure := func(s *site, ca *testkit.Authority, password string) []string {
		host, _, _ := strings.Cut(s.address, ":")
		id := ca.Sign(host, func(c *x509.Certificate) { c.IPAddresses = append(c.IPAddresses, net.ParseIP(host)) })
		return []string{"--site-tls", "yes", "--tls-cert", id.CertFile, "--tls-key", id.KeyFile, "--tls-ca", ca.File, "--site-password", password}
	}
	ours := testkit.NewAuthority(t, "ours")
	a.start(secure(a, ours, "secret")...)
	a.do("SET k v")
	for want, flags := range map[string][]string{
		"different passwords (site_password)": secure(b, ours, "guess"),
		"who is not trusted here":             secure(b, testkit.NewAuthority(t, "another"), "secret"),
		"only one of the two uses TLS":        {"--site-password", "secret"},
	} {
		b.start(flags...)
		b.await(want, "CRDT.STATUS")
		testkit.Expect(t, b, "(nil)", "GET", "k")
		b.kill()
	}
	b.start(secure(b, ours, "secret")...)
	b.await(`"v"`, "GET", "k")
}

func TestWhatASiteRefuses(t *testing.T) {
	all := newSites(t, 2)
	a := all[0]
	for want, flags := range map[string][]string{
		"1 is the number of this site":        a.flags("--site-peers", "1=localhost:7100"),
		"this server is no site: set site_id": a.flags("--site-id", "0"),
		"a site copies no other server":       a.flags("--replicaof", "127.0.0.1 1"),
	} {
		if _, err := testkit.LaunchBinary(t, nil, flags...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, and not %v", want, err)
		}
	}
	a.start("--enable-debug-command", "yes")
	for _, command := range []string{"REPLICAOF 127.0.0.1 1", "FAILOVER", "DEBUG RELOAD", "DEBUG LOADAOF"} {
		a.await("is not allowed on a site", strings.Fields(command)...)
	}
	a.await("site_peers names no site 3", "CRDT.PAUSE", "3")
	a.await("1 is the number of this site", "CONFIG", "SET", "site_peers", "1=localhost:7100")

	nonsense, err := testkit.Dial("tcp", a.address)
	if err != nil {
		t.Fatal(err)
	}
	if v, err := nonsense.Do("GET", strings.Repeat("k", 100)); err == nil {
		t.Errorf("site_port has answered a client: %v", v)
	}
	a.do("SET k v")
}
