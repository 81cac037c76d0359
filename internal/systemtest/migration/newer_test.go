package migration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// run runs commands, one a line, none of which may fail.
func run(t *testing.T, c *testkit.Conn, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		args, err := testkit.Split(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		testkit.Must(t, c, args...)
	}
}

// contents describes the keys of databases 0 and 1 with their values and TTLs, in a form that all servers share.
func contents(t *testing.T, s *testkit.Server) string {
	t.Helper()
	c := testkit.Connect(t, s)
	texts := func(args ...string) (all []string) {
		for _, v := range testkit.Must(t, c, args...).Elems {
			all = append(all, v.Text())
		}
		slices.Sort(all)
		return all
	}
	var b strings.Builder
	for _, db := range []string{"0", "1"} {
		testkit.Must(t, c, "SELECT", db)
		for _, key := range texts("KEYS", "*") {
			kind := testkit.Must(t, c, "TYPE", key).Text()
			fmt.Fprintln(&b, db, key, kind, testkit.Ask(t, c, "PEXPIRETIME", key))
			switch kind {
			case "string":
				fmt.Fprintln(&b, testkit.Ask(t, c, "GET", key))
			case "list":
				fmt.Fprintln(&b, testkit.Ask(t, c, "LRANGE", key, "0", "-1"))
			case "set":
				fmt.Fprintln(&b, texts("SMEMBERS", key))
			case "zset":
				fmt.Fprintln(&b, testkit.Ask(t, c, "ZRANGE", key, "0", "-1", "WITHSCORES"))
			case "stream":
				fmt.Fprintln(&b, testkit.Ask(t, c, "XRANGE", key, "-", "+"), testkit.Ask(t, c, "XPENDING", key, "group"))
			case "hash":
				for _, field := range texts("HKEYS", key) {
					fmt.Fprintln(&b, field, testkit.Ask(t, c, "HGET", key, field), testkit.Ask(t, c, "HPEXPIRETIME", key, "FIELDS", "1", field))
				}
			}
		}
	}
	return b.String()
}

func expectContents(t *testing.T, what string, s *testkit.Server, want string) {
	t.Helper()
	if have := contents(t, s); have != want {
		t.Errorf("%s has\n%s\nwant\n%s", what, have, want)
	}
}

// rewriteAOF returns when the AOF has a new base.
func rewriteAOF(t *testing.T, c *testkit.Conn) {
	t.Helper()
	testkit.Must(t, c, "BGREWRITEAOF")
	testkit.AwaitReply(t, c, "aof_rewrite_scheduled:0", "INFO", "persistence")
	testkit.AwaitReply(t, c, "aof_rewrite_in_progress:0", "INFO", "persistence")
}

func withAOF(dir string, more ...string) []string {
	return append([]string{"--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"}, more...)
}

// commonWrites make each type in its small and its large encoding. $ stands for a prefix of the keys.
var commonWrites = strings.ReplaceAll(`
	SET $string text EX 100000
	MSETEX 2 $m1 a $m2 b PX 100000000
	INCRBYFLOAT $float 1.5
	RPUSH $list a 1 LONG
	SADD $intset 1 2 3
	SADD $set a b
	SADD $bigset a LONG
	ZADD $zset 1.5 a inf b
	ZADD $bigzset 1 LONG
	HSET $hash a 1 b 2 c 3 d 4
	HEXPIRE $hash 100000 FIELDS 2 a b
	HGETEX $hash PERSIST FIELDS 1 b
	HGETDEL $hash FIELDS 1 c
	HINCRBYFLOAT $hash a 0.5
	HSETEX $hash KEEPTTL FIELDS 1 a 7
	HSETEX $bighash FNX EX 100000 FIELDS 2 a LONG b 2
	HPEXPIREAT $bighash 1 FIELDS 1 b
	XADD $stream 1-1 a b
	XADD $stream MAXLEN ~ 5 2-1 c d
	XGROUP CREATE $stream group 0
	XREADGROUP GROUP group alice COUNT 1 STREAMS $stream >
	COPY $hash $copy DB 1
	SET $gone x
`, "LONG", strings.Repeat("x", 100))

// The data of Redis 8.8 and Valkey 9.1 arrives whole by each way: as a replica, from an RDB file, from an AOF, by
// --from, and back by export.
func TestNewerServersArriveWhole(t *testing.T) {
	for _, server := range []struct {
		name, format, writes string
		start                func(testing.TB, ...string) *testkit.Server
	}{
		{"Redis 8.8", "rdb", `
			SET $string other IFEQ text KEEPTTL
			DELEX $gone IFEQ x
			INCREX $counter BYINT 5 EX 100000
			XACKDEL $stream group DELREF IDS 1 1-1
			SETBIT $bits 3 1
			BITOP DIFF $diff $bits $m1`, testkit.StartRedis8},
		{"Valkey 9.1", "valkey", `
			SET $string other IFEQ text KEEPTTL
			DELIFEQ $gone x`, testkit.StartValkey9},
	} {
		t.Run(server.name, func(t *testing.T) {
			dir := t.TempDir()
			primary := server.start(t, withAOF(dir)...)
			c := testkit.Connect(t, primary)
			write := func(prefix string) {
				run(t, c, strings.ReplaceAll(commonWrites+strings.TrimSpace(server.writes), "$", prefix))
			}
			write("snapshot:")
			rewriteAOF(t, c)
			mine := systemtest.StartWithDebug(t, 3, "--rdb-version-check", "strict", "--repl-diskless-sync-delay", "0")
			replica := testkit.Connect(t, mine)
			systemtest.Follow(t, replica, primary.Addr)
			testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication")
			write("stream:")
			run(t, c, "SET last write\nSAVE")
			testkit.AwaitReply(t, replica, "write", "GET", "last")
			want := contents(t, primary)
			expectContents(t, "the replica", mine, want)
			if info := testkit.Must(t, replica, "INFO", "replication").Text(); strings.Contains(info, "replica_diverged:1") {
				t.Error(info)
			}
			testkit.Must(t, replica, "REPLICAOF", "NO", "ONE")

			for _, source := range []string{filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "appendonlydir"), "--from=" + primary.Addr} {
				systemtest.Succeeds(t, "import", source, "--to", mine.Addr, "--flush")
				expectContents(t, "the import of "+source, mine, want)
			}

			back := t.TempDir()
			systemtest.Succeeds(t, "export", "--from", mine.Addr, "--format", server.format, "-o", filepath.Join(back, "dump.rdb"))
			expectContents(t, "the export", server.start(t, "--dir", back), want)
		})
	}
}

// Idempotent IDs and released entries arrive from an AOF too, whose commands are replayed before they are sent.
func TestStreamStateArrivesFromAOF(t *testing.T) {
	dir := t.TempDir()
	redis, mine := testkit.StartRedis8(t, withAOF(dir, "--aof-use-rdb-preamble", "no")...), systemtest.StartWithDebug(t, 2)
	c, target := testkit.Connect(t, redis), testkit.Connect(t, mine)
	run(t, c, "XGROUP CREATE s group 0 MKSTREAM\nXCFGSET s IDMP-DURATION 86400")
	id := testkit.Must(t, c, "XADD", "s", "IDMP", "producer", "first", "*", "a", "b").Text()
	run(t, c, "XREADGROUP GROUP group alice STREAMS s >\nXNACK s group FAIL IDS 1 "+id)
	for range 2 { // the commands of clients, then those of a rewrite
		systemtest.Succeeds(t, "import", filepath.Join(dir, "appendonlydir"), "--to", mine.Addr, "--flush")
		testkit.Expect(t, target, strconv.Quote(id), "XADD", "s", "IDMP", "producer", "first", "*", "a", "b")
		testkit.Expect(t, target, testkit.Ask(t, c, "XINFO", "GROUPS", "s"), "XINFO", "GROUPS", "s")
		rewriteAOF(t, c)
	}
}

// Hashes with field TTLs reach Valkey by MIGRATE, whichever error Valkey gives for Redis' format.
func TestMigrateFieldTTLsToValkey(t *testing.T) {
	valkey, mine := testkit.StartValkey9(t), systemtest.StartWithDebug(t, 2)
	c, there := testkit.Connect(t, mine), testkit.Connect(t, valkey)
	host, port, _ := net.SplitHostPort(valkey.Addr)
	for _, check := range []string{"strict", "relaxed"} {
		run(t, there, "FLUSHALL\nCONFIG SET rdb-version-check "+check)
		run(t, c, "HSETEX a PXAT 4000000000000 FIELDS 1 f v\nHSET a g w\nSET b text\nHSETEX c EX 100000 FIELDS 1 f v")
		want := contents(t, mine)
		testkit.Expect(t, c, "OK", "MIGRATE", host, port, "", "0", "60000", "KEYS", "a", "b", "c")
		expectContents(t, "Valkey", valkey, want)
		expectContents(t, "HyperKV", mine, "")
	}

	// Redis 7.0 takes neither format, and the key stays.
	host, port, _ = net.SplitHostPort(systemtest.StartRedisIn(t, t.TempDir()).Addr)
	run(t, c, "HSETEX a EX 100000 FIELDS 1 f v")
	testkit.Expect(t, c, "(error) ERR Target instance replied with error: ERR DUMP payload version or checksum are wrong", "MIGRATE", host, port, "a", "0", "60000")
	testkit.Expect(t, c, `"v"`, "HGET", "a", "f")

	// A time that only Valkey can hold becomes the latest that HyperKV can.
	run(t, there, "HSETEX far PXAT 9007199254740991 FIELDS 1 f v")
	testkit.Must(t, c, "RESTORE", "far", "0", testkit.Must(t, there, "DUMP", "far").Text())
	testkit.Expect(t, c, "1) (integer) 70368744177663", "HPEXPIRETIME", "far", "FIELDS", "1", "f")
}

// Import, check and a replica name everything unsupported, and write nothing. With the flag, the rest arrives.
func TestUnsupportedIsNamedFirst(t *testing.T) {
	dir := t.TempDir()
	redis, mine := testkit.StartRedis8(t, withAOF(dir)...), systemtest.StartWithDebug(t, 2)
	c := testkit.Connect(t, redis)
	run(t, c, `
		ARSET array 0 x 12 1.5 "a text that is not short"
		EXPIRE array 100000
		ARINSERT ring a b
		VADD vectors VALUES 2 1 2 element
		MSET kept 1 renamed old copied old restored old`)
	rewriteAOF(t, c)
	// The skipped values overwrite keys that HyperKV could hold: these must not come back.
	run(t, c, "ARSET late 5 x\nVADD vectors VALUES 2 3 4 other\nRENAME ring renamed\nCOPY array copied REPLACE\nINCR kept")
	testkit.Must(t, c, "RESTORE", "restored", "0", testkit.Must(t, c, "DUMP", "array").Text(), "REPLACE")
	testkit.Must(t, c, "SAVE")
	inSnapshot := []string{"an array of Redis 8.8 (type 28): 5 keys", `"late"`, `a vector set of Redis 8: 1 key: "vectors"`}
	says := func(out string, texts []string) {
		t.Helper()
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("%s is not in\n%s", text, out)
			}
		}
	}
	const onlyKept = "0 kept string (integer) -1\n\"2\"\n"
	target := testkit.Connect(t, mine)
	for source, named := range map[string][]string{
		filepath.Join(dir, "dump.rdb"): inSnapshot,
		"--from=" + redis.Addr:         inSnapshot,
		filepath.Join(dir, "appendonlydir"): {"an array of Redis 8.8 (type 28): 3 keys", `"restored"`, `a vector set of Redis 8: 1 key`,
			`the unknown command "ARSET": 1 call: "late"`, `the unknown command "VADD": 1 call: "vectors"`},
	} {
		testkit.Must(t, target, "FLUSHALL")
		says(systemtest.Fails(t, "--skip-unsupported leaves this data out; nothing was written", "import", source, "--to", mine.Addr), named)
		expectContents(t, "the refused import of "+source, mine, "")
		says(systemtest.Succeeds(t, "import", source, "--to", mine.Addr, "--skip-unsupported"), named)
		expectContents(t, "the import of "+source, mine, onlyKept)
		says(systemtest.Fails(t, "does not support", "import", source, "--to", mine.Addr, "--single-pass", "--replace"), named)

		file := filepath.Join(t.TempDir(), "keys")
		says(systemtest.Fails(t, "does not support", "export", source, "--format", "valkey", "-o", file), named)
		if _, err := os.Stat(file); err == nil {
			t.Errorf("the failed export of %s has left a file", source)
		}
		if !strings.HasPrefix(source, "--") {
			says(systemtest.Fails(t, "does not support", "check", source), named)
			says(systemtest.Succeeds(t, "check", source, "--skip-unsupported"), append(named, "ok, 1 keys"))
		}
	}

	systemtest.Follow(t, target, redis.Addr)
	testkit.Eventually(t, "the replica names the types", func() bool {
		return strings.Contains(mine.Log(), "(type 28): 5 keys") && strings.Contains(mine.Log(), "a vector set of Redis 8: 1 key")
	})
	expectContents(t, "the replica", mine, onlyKept)
}

// The files and the replica of a cluster node whose slots have moved away have only the keys that stayed.
func TestFilesOfClusterNodes(t *testing.T) {
	mine := systemtest.StartWithDebug(t, 2)
	for name, start := range map[string]func(testing.TB, ...string) *testkit.Server{"Redis": testkit.StartRedis8, "Valkey": testkit.StartValkey9} {
		t.Run(name, func(t *testing.T) {
			node := func(slots string) (c *testkit.Conn, addr, dir, meet string) {
				dir, bus := t.TempDir(), strconv.Itoa(testkit.FreePort(t))
				s := start(t, withAOF(dir, "--cluster-enabled", "yes", "--cluster-port", bus)...)
				c = testkit.Connect(t, s)
				run(t, c, "CLUSTER ADDSLOTSRANGE "+slots)
				return c, s.Addr, dir, "CLUSTER MEET " + strings.Replace(s.Addr, ":", " ", 1) + " " + bus
			}
			from, fromAddr, fromDir, _ := node("0 16000")
			to, _, toDir, meet := node("16001 16383")
			run(t, from, meet)
			testkit.AwaitReply(t, from, "cluster_state:ok", "CLUSTER", "INFO")
			testkit.AwaitReply(t, to, "cluster_state:ok", "CLUSTER", "INFO")
			run(t, from, "SET a stays\nSET b moves\nRPUSH {b}list moves\nSET c flushed") // in slots 15495, 3300 and 7365
			rewriteAOF(t, from)
			replica := systemtest.StartWithDebug(t, 3)
			follower := testkit.Connect(t, replica)
			systemtest.Follow(t, follower, fromAddr)
			testkit.AwaitReply(t, follower, "flushed", "GET", "c")
			if name == "Redis" {
				run(t, to, "CLUSTER MIGRATION IMPORT 3000 4000")
				run(t, from, "DEL c")
			} else {
				run(t, from, "CLUSTER FLUSHSLOT 7365\nCLUSTER MIGRATESLOTS SLOTSRANGE 3000 4000 NODE "+testkit.Must(t, to, "CLUSTER", "MYID").Text())
			}
			testkit.Eventually(t, "the slots have moved", func() bool {
				return testkit.Must(t, from, "DBSIZE").Int == 1 && testkit.Ask(t, to, "GET", "b") == `"moves"`
			})
			run(t, from, "SET a last")
			testkit.AwaitReply(t, follower, "last", "GET", "a")
			expectContents(t, "the replica", replica, "0 a string (integer) -1\n\"last\"\n")
			if info := testkit.Must(t, follower, "INFO", "replication").Text(); strings.Contains(info, "replica_diverged:1") {
				t.Error(info)
			}
			run(t, from, "SET a stays") // the reply to a write waits for the AOF
			run(t, to, "SET b moves")
			testkit.AwaitReply(t, from, "OK", "SAVE") // refused until the migration's child process has ended
			testkit.AwaitReply(t, to, "OK", "SAVE")
			for _, file := range []string{"dump.rdb", "appendonlydir"} {
				systemtest.Succeeds(t, "import", filepath.Join(fromDir, file), filepath.Join(toDir, file), "--to", mine.Addr, "--flush")
				expectContents(t, file, mine, "0 a string (integer) -1\n\"stays\"\n0 b string (integer) -1\n\"moves\"\n"+
					"0 {b}list list (integer) -1\n1) \"moves\"\n")
			}
		})
	}
}

// A corrupt tail is left out if it is smaller than the limit of the flag or of the redis.conf, as in Redis 8.8.
func TestCorruptTail(t *testing.T) {
	dir, mine := t.TempDir(), systemtest.StartWithDebug(t, 1)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	log := write("appendonly.aof", "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n"+strings.Repeat("\x00", 10))
	const advice, note = "an aof-load-corrupt-tail-max-size above 10", "its last 10 bytes, from byte 27 on, were left out"
	systemtest.Fails(t, advice, "check", log)
	systemtest.Fails(t, advice, "import", log, "--to", mine.Addr, "--aof-load-corrupt-tail-max-size", "10")
	expectContents(t, "the refused import", mine, "")
	conf := write("redis.conf", "dir "+dir+"\nappendonly yes\naof-load-corrupt-tail-max-size 4kb\n")
	for _, source := range [][]string{{conf}, {log, "--aof-load-corrupt-tail-max-size", "11"}} {
		if out := systemtest.Succeeds(t, append([]string{"import", "--flush", "--to", mine.Addr}, source...)...); !strings.Contains(out, note) {
			t.Errorf("%q says %s", source, out)
		}
		expectContents(t, source[0], mine, "0 a string (integer) -1\n\"b\"\n")
	}
	// Only the last file may have a corrupt tail.
	write("next.aof", "")
	manifest := write("x.manifest", "file appendonly.aof seq 1 type i\nfile next.aof seq 2 type i\n")
	systemtest.Fails(t, "at byte 27", "check", manifest, "--aof-load-corrupt-tail-max-size", "1mb")
}
