package migration

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	_ "hyperkv/persist/backend/lmdb"
	_ "hyperkv/persist/backend/rocksdb"
	"hyperkv/resp"
)

// A volume is the files of a Redis, by their paths in its directory.
type volume map[string]string

func readVolume(t *testing.T, dir string) volume {
	t.Helper()
	v := volume{}
	if err := fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			v[path] = systemtest.Read(t, dir, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return v
}

// writeTo writes the files, and wants them unchanged at the end of the test.
func (v volume) writeTo(t *testing.T, dir string) string {
	t.Helper()
	for name, content := range v {
		path := filepath.Join(dir, name)
		_ = os.MkdirAll(filepath.Dir(path), 0o700) // WriteFile tells
		if err := os.WriteFile(path, []byte(content), 0o400); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if systemtest.Read(t, path) != content {
				t.Errorf("%s has changed", name)
			}
		})
	}
	return dir
}

func (v volume) with(more volume) volume {
	all := maps.Clone(v)
	maps.Copy(all, more)
	return all
}

// aofOf encodes commands, each written as words with spaces between them.
func aofOf(lines ...string) string {
	var text []byte
	for _, line := range lines {
		text = resp.AppendCommandString(text, strings.Fields(line)...)
	}
	return string(text)
}

// dumpOf returns the RDB file that Redis writes after some commands.
func dumpOf(t *testing.T, lines string) string {
	t.Helper()
	dir := t.TempDir()
	s := testkit.StartRedis8(t, "--dir", dir)
	defer s.Kill()
	run(t, testkit.Connect(t, s), lines+"\nSAVE")
	return systemtest.Read(t, dir, "dump.rdb")
}

func TestAVolumeOfEachServerStarts(t *testing.T) {
	t.Parallel()
	const olderWrites = "SET $string text EX 100000\nRPUSH $list a 1\nSADD $set a b\nZADD $zset 1.5 a\nXADD $stream 1-1 a b\n" +
		"XGROUP CREATE $stream group 0\nXREADGROUP GROUP group alice STREAMS $stream >\nCOPY $list $copy DB 1"
	for _, server := range []struct {
		name, writes string
		start        func(testing.TB, ...string) *testkit.Server
	}{{"Redis 7.0", olderWrites, testkit.StartRedis}, {"Redis 8.8", commonWrites, testkit.StartRedis8}, {"Valkey 9.1", commonWrites, testkit.StartValkey9}} {
		for _, settings := range []string{"", "--appendonly yes", "--dbfilename shop.rdb",
			"--appendonly yes --aof-use-rdb-preamble no --appenddirname logs --appendfilename shop.aof"} {
			t.Run(server.name+" "+settings, func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				redis := server.start(t, append(strings.Fields(settings), "--dir", dir)...)
				if redis == nil {
					t.Skip("there is no redis-server")
				}
				c := testkit.Connect(t, redis)
				run(t, c, strings.ReplaceAll(server.writes, "$", "first:"))
				testkit.Must(t, c, "FUNCTION", "LOAD", libraryNamed("shop"))
				if testkit.Must(t, c, "SAVE"); strings.Contains(settings, "appendonly") {
					rewriteAOF(t, c)
					run(t, c, strings.ReplaceAll(server.writes, "$", "second:"))
				}
				want := contents(t, redis)
				redis.Stop()

				flags := []string{"--data-dir", readVolume(t, dir).writeTo(t, t.TempDir())}
				if settings != "" {
					conf := volume{"redis.conf": strings.ReplaceAll(settings, "--", "\n")}.writeTo(t, t.TempDir())
					flags = append(flags, "--config", filepath.Join(conf, "redis.conf"))
				}
				for _, start := range []string{"the first start", "the start after a kill"} {
					s := testkit.StartBinary(t, flags...)
					expectContents(t, start, s, want)
					testkit.Expect(t, testkit.Connect(t, s), "(integer) 1", "FCALL", "shop", "0")
					s.Kill()
				}
			})
		}
	}
}

func TestWhichFilesOfAVolumeAreLoaded(t *testing.T) {
	t.Parallel()
	dump := dumpOf(t, "SET k dump\nSELECT 9\nSET other value")
	const manifest, incr = "appendonlydir/appendonly.aof.manifest", "appendonlydir/appendonly.aof.1.incr.aof"
	log := aofOf("SET k aof")
	both := volume{"dump.rdb": dump, manifest: "file appendonly.aof.1.incr.aof seq 1 type i\n", incr: log}
	document := "REDIS0011\x00\x01k\x01v\x07\x03doc\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x02{}\x00\xff" + strings.Repeat("\x00", 8)
	module := strings.Replace(document, "\x45\xe2\x52\x38\xdf\x91\x2c\x03", "\x4d\x20\xc1\xf9\x36\x0f\x10\x06", 1) // a time series
	for _, c := range []struct {
		name           string
		files          volume
		flags          string
		value, refusal string
	}{
		{"both", both, "", "", "set appendonly"},
		{"both with the same data", both.with(volume{incr: log + aofOf("SET k dump", "SET gone v PXAT 1000", "SELECT 9", "SET other value")}), "", `"dump"`, ""},
		{"both but for a TTL", both.with(volume{incr: aofOf("SET k dump", "SELECT 9", "SET other value PXAT 4000000000000")}), "", "", "set appendonly"},
		{"AOF on", both, "--appendonly yes", `"aof"`, ""},
		{"AOF off", both, "--appendonly no", `"dump"`, ""},
		{"abandoned AOF by its time alone", both, "", "", "set appendonly"},
		{"abandoned AOF that is asked for", both, "--appendonly yes", `"aof"`, ""},
		{"turned off", both, "--load-redis-files no", "(nil)", ""},
		{"old AOF", volume{"appendonly.aof": log, "dump.rdb": dump}, "--appendonly yes", `"aof"`, ""},
		{"old AOF with preamble", volume{"appendonly.aof": dump + aofOf("APPEND k +aof")}, "", `"dump+aof"`, ""},
		{"old AOF half moved", volume{"appendonly.aof": log, manifest: "file appendonly.aof seq 1 type b\n"}, "", `"aof"`, ""},
		{"expired counter", volume{"appendonly.aof": aofOf("SET k 1 PXAT 1000", "INCR k")}, "", "(nil)", ""},
		{"torn AOF", both.with(volume{incr: log + "*3\r\n$3\r\nSE"}), "--appendonly yes", `"aof"`, ""},
		{"torn AOF, strictly", both.with(volume{incr: log + "*3\r\n$3\r\nSE"}), "--aof-load-truncated no", "", "middle of a command"},
		{"damaged AOF", both.with(volume{incr: log + "garbage\r\n" + log}), "", "", "incr.aof: at byte"},
		{"damaged tail", both.with(volume{incr: log + "garbage\r\n"}), "--appendonly yes --aof-load-corrupt-tail-max-size 100", `"aof"`, ""},
		{"no manifest", volume{"dump.rdb": dump, incr: log}, "", "", "manifest is missing"},
		{"only a manifest", volume{"dump.rdb": dump, manifest: both[manifest]}, "", "", "incr.aof"},
		{"truncated dump", volume{"dump.rdb": dump[:len(dump)-12]}, "", "", "dump.rdb"},
		{"empty dump", volume{"dump.rdb": ""}, "", "", "dump.rdb"},
		{"damaged dump", volume{"dump.rdb": strings.Replace(dump, "value", "vAlue", 1)}, "", "", "checksum"},
		{"JSON", volume{"dump.rdb": document, "appendonly.aof": document + aofOf("JSON.SET doc $.a 1")}, "--appendonly yes", `"v"`, ""},
		{"module type", volume{"dump.rdb": module}, "", "", `"doc"`},
		{"Bloom filter", volume{"appendonly.aof": log + aofOf("BF.ADD seen a")}, "", `"aof"`, ""},
		{"module command", volume{"appendonly.aof": log + aofOf("TS.ADD series 1 2")}, "", "", "TS.ADD"},
		{"few databases", volume{"dump.rdb": dump}, "--databases 4", "", "(databases)"},
		{"few databases, AOF", volume{"appendonly.aof": aofOf("SELECT 9") + log}, "--databases 4", "", "(databases)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := c.files.writeTo(t, t.TempDir())
			if long := time.Now().Add(-time.Hour); strings.HasPrefix(c.name, "abandoned") {
				if err := os.Chtimes(filepath.Join(dir, incr), long, long); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 { // a refusal leaves nothing that the next start takes for data
				s, err := testkit.LaunchBinary(t, nil, append(strings.Fields(c.flags), "--data-dir", dir)...)
				if (err != nil) != (c.refusal != "") {
					t.Fatalf("the start: %v", err)
				} else if err != nil {
					systemtest.Contains(t, strings.ReplaceAll(err.Error(), `\"`, `"`), c.refusal, "load_redis_files")
				} else {
					testkit.Expect(t, testkit.Connect(t, s), c.value, "GET", "k")
					s.Kill()
				}
			}
		})
	}
}

// The dataset is larger than max_memory. The first start is killed just before its files count as data.
func TestAVolumeIsLoadedOnceInEachMode(t *testing.T) {
	t.Parallel()
	testkit.MayTrace(t)
	const keys = 3000
	files := volume{"appendonly.aof": dumpOf(t, fmt.Sprint("DEBUG POPULATE ", keys/2, " key 10000"))}
	for i := keys / 2; i < keys; i++ {
		files["appendonly.aof"] += aofOf(fmt.Sprintf("SET key:%d value:%[1]d", i), fmt.Sprintf("SETRANGE key:%d 9999 \x00", i))
	}
	files["dump.rdb"] = dumpOf(t, fmt.Sprint("DEBUG POPULATE ", keys, " key 10000"))
	modes := []string{"--worker-threads 64", "--appendonly no", "--snapshot-enabled no", "--max-memory 12mb --eviction-policy noeviction"}
	for _, name := range backend.Names()[1:] {
		modes = append(modes, "--max-memory 12mb --storage-backend "+name, "--max-memory 12mb --appendonly no --storage-backend "+name)
	}
	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			dir, last := files.writeTo(t, t.TempDir()), "snapshots/snapshot-000001.json.tmp"
			if strings.Contains(mode, "backend") {
				last = "backend.json.tmp"
			}
			flags := append([]string{"--data-dir", dir, "--max-memory", "0"}, strings.Fields(mode)...)
			killer := []string{"strace", "-f", "-o", os.DevNull, "-P", filepath.Join(dir, last), "-e", "inject=fdatasync:signal=KILL"}
			if _, err := testkit.LaunchBinary(t, killer, flags...); err == nil || len(systemtest.Files(t, dir, last)) == 0 {
				t.Fatalf("the first start was not killed at %s: %v", last, err)
			}
			s := testkit.StartBinary(t, flags...)
			s.Kill()
			systemtest.Checks(t, 0, dir, false)
			s = s.Restart(t)
			c := testkit.Connect(t, s)
			testkit.Expect(t, c, fmt.Sprint("(integer) ", keys), "DBSIZE")
			testkit.Expect(t, c, "(integer) 10000", "STRLEN", fmt.Sprint("key:", keys-1))
			testkit.Must(t, c, "FLUSHALL")
			s.Kill()
			testkit.Expect(t, testkit.Connect(t, s.Restart(t)), "(integer) 0", "DBSIZE")
		})
	}
}

func TestAVolumeInEachRole(t *testing.T) {
	t.Parallel()
	files := volume{"dump.rdb": dumpOf(t, "SET k dump\nRPUSH list a b")}
	port := func() string { return strconv.Itoa(testkit.FreePort(t)) }
	t.Run("cache", func(t *testing.T) {
		dir := files.writeTo(t, t.TempDir())
		s := testkit.StartBinary(t, "--data-dir", dir, "--disable-aof", "--disable-snapshots")
		testkit.Expect(t, testkit.Connect(t, s), `"dump"`, "GET", "k")
		if s.Stop(); !maps.Equal(files, readVolume(t, dir)) {
			t.Error("a server without persistence has written files")
		}
		systemtest.Contains(t, s.Log(), "deleted keys will return")
	})
	t.Run("replica", func(t *testing.T) {
		primary := testkit.StartBinary(t, "--repl-diskless-sync-delay", "0")
		run(t, testkit.Connect(t, primary), "SET k primary")
		primary.Stop()
		c := testkit.Connect(t, testkit.StartBinary(t, "--data-dir", files.writeTo(t, t.TempDir()), "--replicaof", strings.Replace(primary.Addr, ":", " ", 1)))
		testkit.Expect(t, c, `"dump"`, "GET", "k")
		primary.Restart(t)
		testkit.AwaitReply(t, c, "primary", "GET", "k")
		testkit.Expect(t, c, "(integer) 1", "DBSIZE")
	})
	t.Run("site", func(t *testing.T) {
		first, second := port(), port()
		testkit.StartBinary(t, "--data-dir", files.writeTo(t, t.TempDir()), "--site-id", "1", "--site-port", first, "--site-peers", "2=127.0.0.1:"+second)
		c := testkit.Connect(t, testkit.StartBinary(t, "--site-id", "2", "--site-port", second, "--site-peers", "1=127.0.0.1:"+first))
		testkit.AwaitReply(t, c, "dump", "GET", "k")
		testkit.AwaitReply(t, c, "(integer) 2", "LLEN", "list")
	})
	t.Run("node", func(t *testing.T) {
		cluster := testkit.NewCluster(t, 1, "--replication-factor", "1")
		files.writeTo(t, cluster.Dir(0))
		cluster.Start(t, 0)
		testkit.AwaitReply(t, cluster.Dial(t, 0), "dump", "GET", "k")
		testkit.AwaitReply(t, cluster.Dial(t, 0), "OK", "FLUSHALL")
		cluster.Kill(t, 0)
		cluster.Start(t, 0)
		testkit.AwaitReply(t, cluster.Dial(t, 0), "(integer) 0", "DBSIZE")
		if log := cluster.Nodes[0].Log(); strings.Contains(log, "data of a Redis") {
			t.Error(log)
		}

		files.writeTo(t, cluster.Dir(1))
		_ = cluster.Launch(t, 1) // it may answer before it is refused
		testkit.Eventually(t, "the refusal of a later node with data", func() bool { return !cluster.Nodes[1].Running() })
		systemtest.Contains(t, cluster.Nodes[1].Log(), "load_redis_files")
	})
}

func TestAnEmptyServerNamesTheFilesThatItIgnores(t *testing.T) {
	t.Parallel()
	dir := volume{"shop.rdb": dumpOf(t, "SET k v")}.writeTo(t, t.TempDir())
	for _, name := range []string{"mistyped.rdb", "shop.rdb"} {
		s := testkit.StartBinary(t, "--data-dir", dir, "--dbfilename", name)
		testkit.Expect(t, testkit.Connect(t, s), "(integer) 0", "DBSIZE")
		s.Stop()
		systemtest.Contains(t, s.Log(), filepath.Join(dir, "shop.rdb"))
		systemtest.Contains(t, s.Log(), "hyperkv import")
	}
}

func TestRedisHasRunAgainSinceTheFirstStart(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--appendonly no", "--appendonly yes", "--appendonly yes --storage-backend lmdb", "older release", "node"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			dir, flags, redisFlags := t.TempDir(), strings.Fields(mode), []string{"--save", ""}
			switch {
			case mode == "older release":
				flags = nil
			case mode == "node":
				flags = []string{"--enable-clustering", "--node-id", "a", "--cluster-port", strconv.Itoa(testkit.FreePort(t)), "--replication-factor", "1"}
			case strings.Contains(mode, "lmdb") && !slices.Contains(backend.Names(), "lmdb"):
				t.Skip("built without LMDB")
			default:
				redisFlags = append(redisFlags, flags[:2]...)
			}
			flags = append(flags, "--data-dir", dir)
			runRedis := func(value string) {
				redis := testkit.StartRedis8(t, append(redisFlags, "--dir", dir)...)
				if run(t, testkit.Connect(t, redis), "SET k "+value); !strings.Contains(mode, "appendonly yes") {
					run(t, testkit.Connect(t, redis), "SAVE")
				}
				redis.Stop()
			}
			serves := func(value string, more ...string) {
				t.Helper()
				s := testkit.StartBinary(t, append(more, flags...)...)
				testkit.AwaitReply(t, testkit.Connect(t, s), value, "GET", "k")
				s.Stop()
			}
			touch := func(at time.Time) {
				for _, path := range append(systemtest.Files(t, dir, "*.rdb"), systemtest.Files(t, dir, "appendonlydir/*")...) {
					if err := os.Chtimes(path, at, at); err != nil {
						t.Fatal(err)
					}
				}
			}
			runRedis("rehearsal")
			serves("rehearsal")
			touch(time.Now().Add(time.Hour)) // as a copy may
			serves("rehearsal")
			if runRedis("cutover"); mode != "older release" {
				touch(time.Now().Add(-time.Hour))
			} else if err := os.Remove(filepath.Join(dir, "redis-files.json")); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				_, err := testkit.LaunchBinary(t, nil, flags...)
				systemtest.Contains(t, fmt.Sprint(err), "two datasets", "load_redis_files")
			}
			serves("rehearsal", "--load-redis-files", "no")
			for _, name := range []string{"journal", "snapshots", "backend", "backend.json", "cluster"} {
				if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
					t.Fatal(err)
				}
			}
			serves("cutover")
			serves("cutover")
		})
	}
}

func TestAnExportInTheDataDirectoryIsNoSecondDataset(t *testing.T) {
	t.Parallel()
	dir := volume{"appendonly.aof": aofOf("SET k v")}.writeTo(t, t.TempDir())
	systemtest.Checks(t, 0, dir, false, "appendonly.aof looks like that of a Redis")
	s := testkit.StartBinary(t, "--data-dir", dir, "--repl-diskless-sync-delay", "0")
	systemtest.Succeeds(t, "export", "--from", s.Addr, "-o", filepath.Join(dir, "dump.rdb"))
	s.Stop()
	testkit.Expect(t, testkit.Connect(t, s.Restart(t)), `"v"`, "GET", "k")
}

// The first snapshot is taken before there is a journal.
func TestAJournalBehindTheFirstSnapshotIsMissed(t *testing.T) {
	t.Parallel()
	for _, starts := range [][]string{{"yes"}, {"no", "yes"}} {
		dir := volume{"dump.rdb": dumpOf(t, "SET k 0")}.writeTo(t, t.TempDir())
		for _, appendonly := range starts {
			s := testkit.StartBinary(t, "--data-dir", dir, "--appendonly", appendonly)
			testkit.Must(t, testkit.Connect(t, s), "INCR", "k")
			s.Stop()
		}
		journal, away := filepath.Join(dir, "journal"), filepath.Join(dir, "away")
		if err := os.Rename(journal, away); err != nil {
			t.Fatal(err)
		}
		systemtest.Checks(t, 1, dir, false, "journal is gone", "a start would be refused: ")
		if err := os.Rename(away, journal); err != nil {
			t.Fatal(err)
		}
		testkit.Expect(t, testkit.Connect(t, testkit.StartBinary(t, "--data-dir", dir)), fmt.Sprintf(`"%d"`, len(starts)), "GET", "k")
	}
}
