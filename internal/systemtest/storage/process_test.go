package storage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

// A process is a real server, with a client.
type process struct {
	client
	*testkit.Server
}

func launch(t testing.TB, name, dir string, flags ...string) process {
	t.Helper()
	s := testkit.StartBinary(t, append([]string{"--storage-backend", name, "--data-dir", dir, "--enable-debug-command", "yes"}, flags...)...)
	p := process{client{testkit.Connect(t, s), t}, s}
	p.await("INFO persistence", "loading:0")
	return p
}

func mustSay(t testing.TB, want string, args ...string) {
	t.Helper()
	if said := systemtest.Succeeds(t, args...); !strings.Contains(said, want) {
		t.Fatalf("%q:\n%s\nwant %q", args, said, want)
	}
}

func TestSaveSurvivesAKillWithoutTheLog(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir, flags := t.TempDir(), []string{"--appendonly", "no", "--storage-checkpoint-interval", "3600"}
		p := launch(t, name, dir, flags...)
		p.do("SET saved 1", "SAVE")
		p.Kill()
		launch(t, name, dir, flags...).expect("GET saved", `"1"`)
	})
}

// Each transaction counts on all shards, and rewrites a value. After a kill all counters are the same, and have what
// was acknowledged and at most one more.
func TestKilledAtAnyMoment(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir, acknowledged := t.TempDir(), 0
		for round := range int(2 * length.Seconds()) {
			p := launch(t, name, dir, "--max-memory", "4mb", "--storage-checkpoint-interval", "0.01", "--worker-threads", strconv.Itoa(2+round%3))
			counted, _ := strconv.Atoi(testkit.Must(t, p.client, "GET", "a").Text())
			if counted != acknowledged && counted != acknowledged+1 {
				t.Fatalf("%d transactions are there, and %d were acknowledged", counted, acknowledged)
			}
			if acknowledged = counted; counted > 0 {
				p.expect("MGET b c", fmt.Sprintf("1) \"%d\"\n2) \"%[1]d\"", counted))
				p.expect("LLEN d", strconv.Itoa(counted))
				p.read("k", 0, min(counted, 5000))
			}
			timer := time.AfterFunc(time.Duration(50+rand.N(300))*time.Millisecond, func() { _ = p.Signal(syscall.SIGKILL) })
			for p.transact(acknowledged) {
				acknowledged++
			}
			timer.Stop()
			p.Kill()
		}
		mustSay(t, ": ok", "check", dir)
	})
}

func (p process) transact(n int) (acknowledged bool) {
	key := fmt.Sprint("k", n%5000)
	commands := [][]string{{"MULTI"}, {"INCR", "a"}, {"INCR", "b"}, {"INCR", "c"}, {"RPUSH", "d", key}, {"SET", key, valueOf(key)}, {"EXEC"}}
	for _, command := range commands {
		_ = p.Send(command...) // there will be no reply
	}
	for range commands {
		if v, err := p.Receive(patience); err != nil {
			return false
		} else if v.Err() != nil {
			p.t.Fatal(v)
		}
	}
	return true
}

func TestConvertCheckBackupExport(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, "memory", dir)
	p.everything()
	for _, name := range append(real, "memory") {
		p.do("INCR number")
		digest := p.ask("DEBUG DIGEST")
		p.Kill()
		mustSay(t, "--storage-backend "+name, "convert", dir, "--to", name)
		mustSay(t, ": ok", "check", dir)
		p = launch(t, name, dir)
		p.expect("DEBUG DIGEST", digest)
		p.expect("FCALL f 0", "7")
		if name == "memory" {
			break
		}
		p.do("APPEND text !")
		digest = p.ask("DEBUG DIGEST")
		live, stopped := filepath.Join(t.TempDir(), "live"), filepath.Join(t.TempDir(), "stopped")
		mustSay(t, "in snapshot", "backup", dir, live)
		p.Kill()
		mustSay(t, "in the backend", "backup", dir, stopped)
		mustSay(t, "24 keys", "export", dir, "-o", filepath.Join(t.TempDir(), "dump.rdb"))
		for _, backup := range []string{live, stopped} {
			dir = t.TempDir()
			mustSay(t, "all checksums and contents are right", "restore", backup, dir)
			p = launch(t, name, dir)
			p.expect("DEBUG DIGEST", digest)
			p.Kill()
		}
		p = launch(t, name, dir)
	}
}

func TestDamagedValue(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, "lmdb", dir)
	p.fill("k", 10)
	p.Stop()
	path := filepath.Join(dir, datadir.Backend, "data.mdb")
	file, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, bytes.ReplaceAll(file, []byte("k3 k3 "), []byte("k3 K3 ")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if said, code := systemtest.Run(t, "check", dir); code == 0 || !strings.Contains(said, `the key "k3" of database 0`) {
		t.Errorf("check: exit code %d\n%s", code, said)
	}
	p = launch(t, "lmdb", dir)
	p.expect("GET k3", "it is damaged")
	p.read("k", 4, 10)
	p.do("DEL k3")
	p.Stop()
	mustSay(t, ": ok", "check", dir)
}

func TestBackendThatHasReachedItsSize(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir, keys := t.TempDir(), 0
		p := launch(t, name, dir, "--storage-max-disk", "4mb", "--max-memory", "4mb")
		noise := make([]byte, 30_000)
		for ; ; keys++ {
			_, _ = rand.NewChaCha8([32]byte{byte(keys), byte(keys >> 8)}).Read(noise) // which does not fail
			if v, err := p.Do("SET", strconv.Itoa(keys), string(noise)); err != nil || keys > 2000 {
				t.Fatal(keys, err)
			} else if v.Err() != nil {
				break
			}
		}
		p.expect("SET k v", "OOM The storage backend has reached storage_max_disk")
		p.expect(`EVAL "return redis.call('set', 'k', 'v')" 0`, "storage_max_disk")
		p.expect("GETRANGE 0 0 0", `"`)
		p.expect("DEL 0", "1")
		p.expect("DBSIZE", strconv.Itoa(keys-1))
		p.do("FLUSHALL")
		p.await("SET k v", "OK")
	})
}

func TestBusyScript(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, "lmdb", dir, "--busy-reply-threshold", "100", "--worker-threads", "1", "--storage-checkpoint-interval", "0.01")
	p.do("SET cold v", "DEBUG DEMOTE", "SET k acknowledged")
	client{testkit.Connect(t, p.Server), t}.send(`EVAL "while true do end" 1 k`)
	p.await("GET cold", "BUSY")
	p.send("SHUTDOWN NOSAVE")
	if _, err := p.Wait(patience); err != nil {
		t.Fatal(err)
	}
	launch(t, "lmdb", dir).expect("GET k", "acknowledged")
}

func TestSiteWithABackend(t *testing.T) {
	ports, dir := []int{testkit.FreePort(t), testkit.FreePort(t)}, t.TempDir()
	site := func(i int, dir string) process {
		return launch(t, "lmdb", dir, "--max-memory", "8mb", "--site-id", strconv.Itoa(1+i), "--site-port", strconv.Itoa(ports[i]),
			"--site-peers", fmt.Sprint(2-i, "=127.0.0.1:", ports[1-i]))
	}
	a, b := site(0, dir), site(1, t.TempDir())
	a.fill("k", 10_000)
	a.do("SADD s x y", "INCRBY n 1", "RPUSH l a")
	b.await("DBSIZE", "10003")
	b.do("CRDT.PAUSE 1", "SADD s x", "INCRBY n 10", "RPUSH l b", "DEBUG DEMOTE")
	a.do("SREM s x y", "INCRBY n 100", "DEL k0", "APPEND k1 !", "DEBUG DEMOTE")
	a.Stop()
	mustSay(t, "memory", "convert", dir, "--to", "memory")
	a = site(0, dir)
	b.do("CRDT.RESUME 1")
	for _, p := range []process{a, b} {
		p.await("GET n", "111")
		p.await("SMEMBERS s", `1) "x"`)
		p.await("LLEN l", "2")
		p.await("EXISTS k0", "0")
		p.await("STRLEN k1", "1001")
	}
	b.await("DEBUG DIGEST", a.ask("DEBUG DIGEST"))
}

func TestClusterWithABackend(t *testing.T) {
	c := testkit.StartCluster(t, 3, "--storage-backend", "lmdb", "--max-memory", "8mb", "--auto-aof-rewrite-min-size", "1mb", "--cluster-election-timeout", "1000")
	a := client{c.Dial(t, 0), t}
	a.fill("k", 15_000)
	mustSay(t, "has the slots", "cluster", "move", "0-4095", "--to", "1", "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))
	c.Kill(t, 2)
	c.Start(t, 2)
	c.Settle(t)
	mustSay(t, "", "cluster", "transfer", "c", "--host", c.Host(0), "--port", strconv.Itoa(testkit.NodePort))
	last := client{c.Dial(t, 2), t}
	last.read("k", 0, 15_000)
	if n := last.fact("storage_values_on_disk"); n < 5000 {
		t.Errorf("%d values are on disk", n)
	}
}

// The fixtures are directories of version 3 with the keys of everything, and a log behind the checkpoint. They are never
// written anew.
func TestDataOfVersionThreeOpens(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		dir := testkit.Unzip(t, "testdata/"+name+".zip", t.TempDir())
		twin := start(t, "memory")
		twin.everything()
		twin.do("INCR number")
		s := start(t, name, "data_dir="+dir)
		s.expect("DEBUG DIGEST", twin.ask("DEBUG DIGEST"))
		for _, command := range []string{"FCALL f 0", "PEXPIRETIME timed", "HPEXPIRETIME fields FIELDS 1 f", "XPENDING stream g", "HGET hash6000 3-field", "ZRANK zset6000 member-502"} {
			s.expect(command, twin.ask(command))
		}
	})
}

// A start holds a segment of each shard's log in memory.
func TestSegmentsOfTheLogFitIntoMemory(t *testing.T) {
	dir := t.TempDir()
	p := launch(t, "lmdb", dir, "--max-memory", "32mb", "--worker-threads", "1")
	p.fill("k", 30_000)
	p.Kill()
	segments, _ := filepath.Glob(filepath.Join(dir, datadir.Journal, "*", "wal-*.log"))
	if len(segments) == 0 {
		t.Fatal("there is no log")
	}
	for _, segment := range segments {
		if info, err := os.Stat(segment); err != nil || info.Size() > 4<<20 {
			t.Errorf("%+v, %v", info, err)
		}
	}
}
