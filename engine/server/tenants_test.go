package server_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

const noDatabase = "(error) NOPERM No permissions to access database"

// A caller sends lines of words.
type caller struct {
	t *testing.T
	testkit.Client
}

func dial(t *testing.T, s *familykit.Server, lines ...string) caller {
	t.Helper()
	c := caller{t, s.Dial(t)}
	for _, line := range lines {
		c.expect(line, "OK")
	}
	return c
}

func (c caller) ask(line string) string {
	c.t.Helper()
	return testkit.Ask(c.t, c, strings.Fields(line)...)
}

func (c caller) expect(line, part string) {
	c.t.Helper()
	if got := c.ask(line); !strings.Contains(got, part) {
		c.t.Errorf("%.80s: got %s, want %s", line, got, part)
	}
}

// expectPipeline sends all lines before it reads their replies, each of which has to be OK.
func (c caller) expectPipeline(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		if err := c.Send(strings.Fields(line)...); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, line := range lines {
		if v, err := c.Receive(time.Minute); v.String() != "OK" {
			c.t.Errorf("%s: %v, %v", line, v, err)
		}
	}
}

var kilobyte = strings.Repeat("x", 1000)

// fill sets so many keys of a kilobyte, and counts those that are refused.
func (c caller) fill(prefix string, keys int) (refused int) {
	c.t.Helper()
	for i := range keys {
		if got := c.ask("SET " + prefix + strconv.Itoa(i) + " " + kilobyte); strings.HasPrefix(got, "(error) OOM") {
			refused++
		} else if got != "OK" {
			c.t.Fatal(got)
		}
	}
	return refused
}

func TestDatabaseRules(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	admin := dial(t, s, "SET secret x", "ACL SETUSER a on nopass ~* &* +@all db=2,1,1",
		"ACL SETUSER b on nopass ~k* +get +select resetdbs (db=3 +set ~*) (+del ~x)")
	admin.expect("ACL LIST", "user a on nopass sanitize-payload ~* &* db=1,2 +@all")
	admin.expect("ACL LIST", "~k* resetchannels resetdbs -@all +get +select (~* resetchannels db=3 -@all +set) (~x resetchannels -@all +del)")
	admin.expect("ACL GETUSER a", `"db=1,2"`)
	admin.expect("ACL GETUSER b", `"alldbs"`)
	for _, rule := range []string{"db=", "db=1,", "db=x"} {
		admin.expect("ACL SETUSER c "+rule, "Syntax error")
	}
	admin.expect("ACL SETUSER c db=-1", "out of range")
	admin.expect("ACL DRYRUN a swapdb 1 3", "User a has no permissions to access database 3")
	admin.expect("ACL DRYRUN a debug reload", "no permissions to access database")
	admin.expect("ACL DRYRUN b get k", "no permissions to run the 'get' command")

	a := dial(t, s, "AUTH a x")
	a.expect("PING", "PONG")
	for _, line := range []string{"GET secret", "DBSIZE", "SCAN 0", "FLUSHDB", "WATCH secret", "MOVE secret 1", "COPY secret mine DB 1"} {
		a.expect(line, noDatabase)
	}
	for _, line := range []string{"CLUSTER GETKEYSINSLOT 0 1", "CLUSTER COUNTKEYSINSLOT 0", "CLUSTERSCAN 0", "BULKDEL DRYRUN *"} {
		a.expect(line, noDatabase)
	}
	for _, line := range []string{"MULTI", "SELECT 1", "SET k v"} {
		a.ask(line)
	}
	a.expect("EXEC", "2) OK")
	for _, line := range []string{
		"SELECT 0", "MOVE k 0", "COPY k j REPLACE DB 0", "COPY k j DB 2 DB 0", "SWAPDB 1 0", "SWAPDB 0 1", "FLUSHALL", "MONITOR", "SYNC",
		"SAMPLE KEYS 0 0 10", "SAMPLE NAMES 0 0 10 *", "SAMPLE HOT 1 1", "HOTKEYS GET", "SLOWLOG GET", "COMMANDLOG GET 1 SLOW",
		"CLUSTER FLUSHSLOT 0", "REPLICAOF NO ONE", "SLAVEOF NO ONE",
	} {
		a.expect(line, noDatabase)
	}
	a.expect("SELECT 99", "DB index is out of range")
	a.expect("COPY k j DB 2", "(integer) 1")
	a.expect("EVAL redis.call('select',0) 0", "ACL failure in script: User a has no permissions to access database 0")
	a.expect("EVAL redis.call('select',2);return(redis.call('get','j')) 0", `"v"`)
	a.expect("EVAL return(redis.acl_check_cmd('move','k','0')) 0", "(nil)")
	admin.expect("ACL LOG 1", `"database"`)

	// A queued command, and one that blocks, are checked again when they run.
	blocked := dial(t, s, "AUTH a x", "SELECT 1")
	if err := blocked.Send("BLPOP", "queue", "0"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "BLPOP waits", func() bool { return s.BlockedCount() == 1 })
	a.ask("MULTI")
	a.ask("GET k")
	dial(t, s, "ACL SETUSER a db=2", "SELECT 1").ask("RPUSH queue x")
	a.expect("EXEC", "no permission to access the database")
	if v, err := blocked.Receive(time.Minute); !strings.Contains(v.String(), "NOPERM") {
		t.Errorf("BLPOP: %v, %v", v, err)
	}
}

func TestBroadcastTrackingKeepsToTheUsersDatabases(t *testing.T) {
	s := familykit.Serve(t, nil, embedded.Families()...)
	other := dial(t, s, "ACL SETUSER a on nopass ~* +@all db=1")
	a := dial(t, s, "AUTH a x")
	a.ask("HELLO 3")
	a.expect("CLIENT TRACKING ON BCAST", "OK")
	for _, line := range []string{"SET foreign v", "SELECT 1", "SET own v"} {
		other.expect(line, "OK")
	}
	if v, err := a.Receive(time.Minute); !strings.Contains(v.String(), "own") || strings.Contains(v.String(), "foreign") {
		t.Errorf("the first invalidation: %v, %v", v, err)
	}
}

func TestUserFilesOfNewerServers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	const newer = "user newer on nopass sanitize-payload ~* resetchannels db=0,1 +@all -@array -vadd -cluster|flushslot -@json +json.get"
	write(t, path, "user default on nopass sanitize-payload ~* &* alldbs +@all\n"+newer+"\nuser small on maxmemory=1mb db=3 maxops=5\n")
	s := familykit.Serve(t, map[string]string{"aclfile": path}, embedded.Families()...)
	c := dial(t, s, "ACL SAVE", "ACL LOAD")
	want := "user default on nopass sanitize-payload ~* &* +@all\n" + newer +
		"\nuser small on sanitize-payload maxmemory=1048576 maxops=5 resetchannels db=3 -@all\n"
	if text, err := os.ReadFile(path); string(text) != want {
		t.Errorf("saved %s, %v", text, err)
	}
	c.expect("INFO tenants", "kind=user,name=small,used_memory=0,maxmemory=1048576,")
	c.expect("ACL SETUSER newer -flushal", "Unknown command or category name")
	write(t, path, "user small on maxmemory=1mb\n")
	c.expect("ACL LOAD", "maxmemory= needs db=")
	write(t, path, "")
	c.expect("ACL LOAD", "OK")
	c.expect("INFO tenants", "tenants:0")
}

func TestLimitsThatAreRefused(t *testing.T) {
	c := dial(t, familykit.Serve(t, nil, embedded.Families()...))
	for line, want := range map[string]string{
		"ACL SETUSER a maxmemory=1mb":             "maxmemory= needs db=",
		"ACL SETUSER a maxmemory=1mb db=1 (+get)": "maxmemory= needs db=",
		"ACL SETUSER a db=1 maxmemory=-1":         "takes a size",
		"ACL SETUSER a maxops=many":               "takes a whole number",
		"ACL SETUSER default maxclients=1":        "max_connections",
		"CONFIG SET database-limits maxops=1":     "needs a database before it",
	} {
		c.expect(line, want)
	}
	if got := testkit.Ask(t, c, "CONFIG", "SET", "database-limits", "db=16 maxops=1"); !strings.Contains(got, "there is no database 16") {
		t.Error(got)
	}
	cfg, err := config.FromMap(map[string]string{"storage_backend": "lmdb", "database_limits": "db=1 maxmemory=1mb"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := engine.New(engine.Options{Config: cfg}); err == nil || !strings.Contains(err.Error(), "storage_backend") {
		t.Errorf("a limit on memory with a backend: %v", err)
	}
}

func TestTenantIsRefusedMemory(t *testing.T) {
	const limit = 256 << 10
	s := familykit.Serve(t, map[string]string{"worker_threads": "4", "eviction_policy": "noeviction", "database_limits": "db=1 maxmemory=256kb"}, embedded.Families()...)
	tenant, other := dial(t, s, "SELECT 1"), dial(t, s)
	refused := tenant.fill("k", 400)
	if u := s.Tenants()[0]; refused < 100 || refused > 250 || u.WritesRefused != uint64(refused) || u.MemoryBytes > limit*11/10 {
		t.Fatalf("%d writes were refused: %+v", refused, u)
	}
	if other.fill("k", 400) > 0 {
		t.Error("another database was refused")
	}
	testkit.Eventually(t, "all shards have published", func() bool { return s.Tenants()[0].MemoryBytes > limit })
	const full = "OOM command not allowed when used memory > 'maxmemory' of database 1."
	tenant.expect("MSET a 1 b 2", full)
	tenant.expect("EVAL return(redis.call('set','a',1)) 0", full)
	other.expect("MOVE k399 1", full)
	other.expect("COPY k399 new DB 1", full)
	other.ask("MULTI")
	other.ask("SELECT 1")
	other.expect("SET a 1", full)
	other.expect("EXEC", "EXECABORT")
	tenant.expect("STRLEN k0", "1000")
	tenant.expect("COPY k0 out DB 0", "(integer) 1")
	tenant.expectPipeline("FLUSHDB", "SET a 1")
	if got := testkit.Ask(t, tenant, "EVAL", "for i = 1, 5000 do redis.call('set', i, ARGV[1]) end", "0", kilobyte); !strings.Contains(got, full) {
		t.Errorf("a script that writes 20 times the limit: %s", got)
	}
}

func TestTenantEvictsItsOwnKeys(t *testing.T) {
	const limit = 512 << 10
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-arc", "allkeys-random"} {
		s := familykit.Serve(t, map[string]string{"worker_threads": "4", "eviction_policy": policy}, embedded.Families()...)
		other := dial(t, s, "ACL SETUSER a on nopass ~* +@all db=1,2 maxmemory=512kb")
		other.fill("cold", 200)
		a := dial(t, s, "AUTH a x", "SELECT 1")
		refused := a.fill("old", 300)
		s.MoveClock(time.Hour)
		a.expect("SELECT 2", "OK")
		refused += a.fill("{oneshard}", 1200)
		within := func(limit int64) func() bool { return func() bool { return s.Tenants()[0].MemoryBytes <= limit } }
		testkit.Eventually(t, "the tenant is within its limit", within(limit))
		if u := s.Tenants()[0]; refused > 0 || u.EvictedKeys < 900 || u.MemoryBytes < limit*9/10 {
			t.Errorf("%s: %d writes were refused: %+v", policy, refused, u)
		}
		if a.expect("SELECT 1", "OK"); policy == "allkeys-lru" {
			a.expect("DBSIZE", "(integer) 0") // the oldest keys go, whichever shard has them
		}
		other.expect("ACL SETUSER a maxmemory=200kb", "OK")
		testkit.Eventually(t, "a lowered limit evicts without a write", within(200<<10))
		other.expect("DBSIZE", "(integer) 200")

		other.expect("CONFIG SET maxmemory-policy volatile-lru", "OK")
		if a.fill("lasting", 300) == 0 {
			t.Errorf("%s: no write was refused, and no key has a TTL", policy)
		}
	}
}

func TestOneCommandCannotEvictOtherTenants(t *testing.T) {
	s := familykit.Serve(t, map[string]string{
		"worker_threads": "4", "eviction_policy": "allkeys-lru", "max_memory": "16mb", "database_limits": "db=1 maxmemory=64kb",
	}, embedded.Families()...)
	tenant, other, large := dial(t, s, "SELECT 1", "SET page "+kilobyte), dial(t, s), strings.Repeat(kilobyte, 40)
	other.fill("k", 100)
	other.expect("SET large "+large+large, "OK")
	tenant.expect("RPUSH list"+strings.Repeat(" e", 100), "100")
	const oversize = "OOM this command alone needs more memory than 'maxmemory' of database 1."
	for _, line := range []string{
		"SETRANGE new 30000000 x", "SETRANGE page 30000000 x", "SETBIT new 240000000 1", "BITFIELD new SET u8 240000000 1",
		"SET new " + large + large, "MSET a " + large + " b " + large, "SORT list BY nosort GET pag* STORE new",
		"EVAL redis.call('del','new');redis.call('hset','new','f',ARGV[1]..ARGV[1]) 0 " + large,
	} {
		tenant.expect(line, oversize)
	}
	other.expect("COPY large new DB 1", oversize)
	tenant.expect("SET new "+large, "OK")
	tenant.expect("DBSIZE", "(integer) 3")
	other.expect("DBSIZE", "(integer) 101")
	if u := s.Tenants()[0]; u.WritesRefused != 9 {
		t.Errorf("%+v", u)
	}
}

// A tenant's quota evicts by LRM: reads keep no key, and changes do.
func TestTenantEvictsByLRM(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"worker_threads": "4", "eviction_policy": "allkeys-lrm", "database_limits": "db=1 maxmemory=512kb"}, embedded.Families()...)
	tenant, other := dial(t, s, "SELECT 1"), dial(t, s)
	other.fill("oldest", 20)
	refused := tenant.fill("read", 20) + tenant.fill("changed", 20)
	for round := range 30 {
		s.MoveClock(time.Second)
		for i := range 20 {
			tenant.ask("GET read" + strconv.Itoa(i))
			tenant.expect("APPEND changed"+strconv.Itoa(i)+" x", "(integer) "+strconv.Itoa(len(kilobyte)+round+1))
		}
		refused += tenant.fill("cold"+strconv.Itoa(round)+":", 50)
	}
	if left := len(testkit.Must(t, tenant, "KEYS", "read*").Elems); left >= 10 || refused > 0 {
		t.Errorf("%d keys are left that were only read, and %d writes were refused", left, refused)
	}
	other.expect("DBSIZE", "(integer) 20")
}

func TestTenantConnections(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"database_limits": "db=1 maxclients=1"}, embedded.Families()...)
	dial(t, s, "ACL SETUSER a on nopass ~* +@all maxclients=2")
	first, second, third := dial(t, s, "AUTH a x", "SELECT 1"), dial(t, s, "AUTH a x", "AUTH a x", "SELECT 1"), dial(t, s)
	third.expect("AUTH a x", "max number of clients reached for user a")
	third.expect("HELLO 2 AUTH a x", "max number of clients reached for user a")
	third.expect("ACL WHOAMI", "default")

	first.expect("SET k v", "OK")
	second.expect("GET k", "max number of clients reached for database 1")
	second.expect("PING", "PONG")
	first.expect("SELECT 0", "OK")
	second.expect("GET k", `"v"`)
	second.Close()
	testkit.Eventually(t, "the closed connection does not count", func() bool { return s.Tenants()[0].Connections == 0 })
	third.expect("AUTH a x", "OK")
	third.expect("INFO tenants", "name=a,used_memory=0,maxmemory=0,clients=2,maxclients=2,")
}

func TestTenantCommandsPerSecond(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"database_limits": "db=1 maxops=3"}, embedded.Families()...)
	other := dial(t, s, `ACL SETUSER a,"b on nopass ~* +@all maxops=3`)
	for i, c := range []caller{dial(t, s, "SELECT 1"), dial(t, s, `AUTH a,"b x`)} {
		began, ran := time.Now(), 0
		for !strings.HasPrefix(c.ask("INCR n"), "(error) RATELIMIT") {
			ran++
			if float64(ran) > 3+3*time.Since(began).Seconds() {
				t.Fatalf("%d commands in %v", ran, time.Since(began))
			}
		}
		if u := s.Tenants()[i]; ran < 3 || u.Commands != uint64(ran) || u.CommandsRefused != 1 {
			t.Errorf("%d commands ran: %+v", ran, u)
		}
		// A transaction runs whole or not at all.
		c.expect("MULTI", "OK")
		for c.ask("INCR n") == "QUEUED" && time.Since(began) < time.Minute {
			continue
		}
		c.expect("EXEC", "EXECABORT")
		c.expect("CONFIG GET databases", "16")
		if other.fill("k", 20) > 0 {
			t.Error("another client was refused")
		}
	}
	var metrics bytes.Buffer
	s.WriteMetrics(&metrics)
	if want := `hyperkv_tenant_refusals_total{kind="user",tenant="a%2C%22b",limit="maxops"} 2`; !strings.Contains(metrics.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}
	other.expect(`ACL SETUSER a,"b resetlimits`, "OK")
	dial(t, s, `AUTH a,"b x`).fill("k", 20)
}
