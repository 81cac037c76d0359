package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

const (
	loads    = "storage_loads_total"
	blocking = "storage_blocking_reads_total"
	written  = "storage_written_bytes_total"
)

func TestOthersGoOnWhileOneWaitsForTheDisk(t *testing.T) {
	disk, name := pretend()
	s := start(t, name, "worker_threads=1")
	s.do("SET cold first", "DEBUG DEMOTE", "SET warm w")
	release, reads := disk.HoldReads(), disk.Reads()
	defer release()
	a, b := s.dial(t), s.dial(t)
	a.send("GET cold", "SET warm overtaken")
	testkit.Eventually(t, "the read", func() bool { return disk.Reads() > reads })
	b.send("APPEND cold !")
	time.Sleep(50 * time.Millisecond)
	s.expect("GET warm", `"w"`)
	release()
	a.hears(`"first`, "OK")
	b.hears("6")
	if n := disk.Reads() - reads; n != 1 || s.fact(blocking) != 0 {
		t.Errorf("%d reads for two who waited, and %d under the turn", n, s.fact(blocking))
	}
}

func TestReadCountsOnlyWhileTheKeyHasThatValue(t *testing.T) {
	for change, want := range map[string]string{"SET k new": `"new"`, "DEL k": "(nil)", "FLUSHALL": "(nil)", "SWAPDB 0 1": `"of 1"`} {
		disk, name := pretend()
		s := start(t, name)
		s.do("SET k old", "SELECT 1", `SET k "of 1"`, "SELECT 0", "DEBUG DEMOTE")
		release, reads := disk.HoldReads(), disk.Reads()
		defer release()
		a := s.dial(t)
		a.send("GET k")
		testkit.Eventually(t, "the read", func() bool { return disk.Reads() > reads })
		s.do(change, "DEBUG DEMOTE")
		release()
		a.hears(want)
	}
}

func TestWhatNeedsNoValueReadsNone(t *testing.T) {
	disk, name := pretend()
	s := start(t, name)
	s.fill("k", 20)
	s.do("HSET h f v", "DEBUG DEMOTE")
	reads := disk.Reads()
	s.expect("STRLEN k0", "1000")
	s.expect("TYPE h", "hash")
	s.do("EXISTS k0 h", "TTL k0", "SCAN 0 TYPE hash", "KEYS *", "KEYS k0", "DBSIZE", "RANDOMKEY", "TOUCH k0", "EXPIRE k1 1000", "PERSIST k1", "WATCH k1",
		"UNWATCH", "DEL k2", "UNLINK k3", "SET k4 v", "SET k5 v NX", "SET k6 v XX KEEPTTL", "SETEX k7 100 v", "SETNX k8 v", "MSET k9 v k10 v", "MSETNX k11 v",
		"PEXPIRE h 1", "DEBUG DEMOTE")
	s.await("DBSIZE", "18")
	if n := disk.Reads() - reads; n != 0 {
		t.Errorf("%d reads", n)
	}
	s.read("k", 0, 2)
}

// A server without a backend shows what each command has to leave, also after a restart.
func TestOverwrittenValuesAreNotRead(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	dir := "data_dir=" + quickDir(t)
	s, plain := start(t, name, dir, withinSmallLimit), start(t, "memory")
	both := func(commands ...string) {
		t.Helper()
		for _, command := range commands {
			if got, want := s.ask(command), plain.ask(command); got != want {
				t.Fatalf("%.60s: %s, want %s", command, got, want)
			}
		}
	}
	large := "for i = 1, 3000 do redis.call('HSET', KEYS[1], i, string.rep('v', 70)) end"
	destinations := map[string]string{"string": "SETRANGE %s 5000 old", "small": "HSETEX %s PXAT 9999999999999 FIELDS 1 f v", "paged": `EVAL "` + large + `" 1 %s`}
	both("RPUSH source a b")
	commands := []string{
		"RENAME text %s", "RENAME long %s", "RENAME set %s", "RENAMENX text %s", "COPY set %s", "COPY set %s REPLACE", "COPY long %s REPLACE",
		"RESTORE %s 0 PAYLOAD", "RESTORE %s 0 PAYLOAD REPLACE", "RESTORE %s 1 PAYLOAD REPLACE ABSTTL", "BITOP OR %s text long", "BITOP OR %s none",
		"SUNIONSTORE %s set", "SINTERSTORE %s none", "ZUNIONSTORE %s 1 places", "ZDIFFSTORE %s 1 none", "ZRANGESTORE %s places 0 -1", "ZRANGESTORE %s places 5 9",
		"SORT set STORE %s", "SORT none STORE %s", "GEOSEARCHSTORE %s places FROMLONLAT 13 38 BYRADIUS 1 km", "GEORADIUS places 0 0 1 km STORE %s",
	}
	payload := `"`
	for _, b := range []byte(testkit.Must(t, plain, "DUMP", "source").Text()) {
		payload += fmt.Sprintf(`\x%02x`, b)
	}
	for kind, create := range destinations {
		for i := range commands {
			both(fmt.Sprintf(create, fmt.Sprint(kind, i)))
		}
		s.do("DEBUG DEMOTE")
		for i, command := range commands {
			key := fmt.Sprint(kind, i)
			both("SET text t", "SET long "+strings.Repeat("l", 70_000), "DEL set places", "SADD set 1 2", "GEOADD places 13 38 here")
			if kind == "paged" && i%2 == 0 {
				both("HGET " + key + " 7") // which leaves its index and a leaf in memory
			}
			command = strings.Replace(fmt.Sprintf(command, key), "PAYLOAD", payload+`"`, 1)
			if n := s.during(loads, func() { both(command) }); n != 0 {
				t.Errorf("%s: %d loads", command, n)
			}
		}
	}
	both("DEBUG DIGEST")
	if err := s.stop(); err != nil {
		t.Fatal(err)
	}
	s = start(t, name, dir, withinSmallLimit)
	both("DEBUG DIGEST")
}

func TestDeclaredKeysAreLoadedBefore(t *testing.T) {
	_, name := pretend()
	s := start(t, name)
	s.fill("k", 200)
	s.do("RPUSH l 1 2", "SELECT 2", "SET k0 elsewhere", "SELECT 0")
	many := "MGET"
	for i := range 200 {
		many += fmt.Sprint(" k", i)
	}
	for _, commands := range [][]string{
		{many}, {"MULTI", "GET k1", "SELECT 2", "GET k0", "SELECT 0", "EXEC"}, {`EVAL "return redis.call('get', KEYS[1])" 1 k1`}, {"SET k2 v GET"},
		{"BLMOVE l l LEFT RIGHT 0"}, {"RENAME k3 to"}, {"APPEND k4 " + strings.Repeat("x", 2<<20)},
	} {
		s.do("DEBUG DEMOTE")
		if n := s.during(loads, func() { s.do(commands...) }); n == 0 || s.fact(blocking) != 0 {
			t.Fatalf("%.40q: %d loads, %d of them under the turn", commands, n, s.fact(blocking))
		}
	}
	s.do("DEBUG DEMOTE")
	s.send("SELECT 2", "GET k0", "SELECT 0")
	s.hears("OK", "elsewhere", "OK")
	if n := s.during(blocking, func() { s.expect("SORT l BY nosort GET k1*", valueOf("k12")) }); n != 2 || s.fact(blocking) != 2 {
		t.Errorf("%d reads under the turn for two keys that nobody has named", n)
	}
}

func TestValuesThatDoNotFitTogether(t *testing.T) {
	_, name := pretend()
	s := start(t, name, "max_memory=16mb")
	var gets, wants []string
	all := "MGET"
	for i := range 12 {
		s.do(fmt.Sprint("SETRANGE k", i, " 900000 end"))
		gets, wants, all = append(gets, fmt.Sprint("GETRANGE k", i, " -3 -1")), append(wants, "end"), fmt.Sprint(all, " k", i)
	}
	s.do("DEBUG DEMOTE")
	s.send(all, "PING")
	s.hears("OOM the values that the command needs", "PONG")
	s.do("GETRANGE k0 0 0", "PING", "PING", "PING", "DEBUG DEMOTE")
	s.send(gets...)
	s.hears(wants...)
}

func TestReadError(t *testing.T) {
	disk, name := pretend()
	s := start(t, name)
	s.do("SET k v", "SET lost v", "DEBUG DEMOTE", "SET warm w")
	disk.FailReads(errors.New("input/output error"))
	s.expect("APPEND k !", `IOERR the value of "k" cannot be read from the storage backend: value`)
	s.expect(`EVAL "return redis.call('get', 'k')" 0`, "input/output error")
	s.expect("SAVE", "ERR")
	s.expect("GET warm", `"w"`)
	s.expect("DEL lost", "1")
	disk.FailReads(nil)
	s.expect("GET k", `"v"`)
}

// A client takes a value by a read and a removal in one transaction. If the disk fails for a moment, the value must not be lost.
func TestTransactionKeepsWhatItCouldNotRead(t *testing.T) {
	disk, name := pretend()
	s := start(t, name)
	for _, row := range [][3]string{
		{"SET k v", "GET k", "DEL k"},
		{"SET k v", "GET k", "SET k new"},
		{"HSET k f v", "HGETALL k", "UNLINK k"},
		{"RPUSH k a b", "LRANGE k 0 -1", "EXPIRE k 0"},
		{"JSON.SET k $ [1]", "JSON.GET k", "DEL k"},
	} {
		s.do("FLUSHALL", row[0], "DEBUG DEMOTE")
		before := s.ask("DEBUG DIGEST")
		disk.FailReads(errors.New("input/output error"))
		s.do("MULTI", row[1], row[2])
		if reply := s.ask("EXEC"); !strings.Contains(reply, "IOERR an earlier command") {
			t.Errorf("%s, %s: %s", row[1], row[2], reply)
		}
		disk.FailReads(nil)
		if s.ask("DEBUG DIGEST") != before {
			t.Errorf("%s has changed the value that %s could not read", row[2], row[1])
		}
	}
}

// The server is a process: inside the test's, the memory of other tests would count towards the limit, and push values out.
func TestFourTimesTheMemory(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		const limit, keys, hot = 8 << 20, 32_000, 1500
		s := launch(t, name, t.TempDir(), "--max-memory", fmt.Sprint(limit), "--worker-threads", "3")
		s.fill("k", keys)
		for range 3 {
			s.read("k", 0, hot)
		}
		s.read("k", hot, keys)
		if n := s.during(loads, func() { s.read("k", 0, hot) }); n > hot/10 {
			t.Errorf("a scan has pushed out %d of %d values that were in use", n, hot)
		}
		if used := s.fact("used_memory_dataset"); used > limit || s.fact("evicted_keys") != 0 {
			t.Errorf("%d bytes are used of %d, and %d keys were evicted", used, limit, s.fact("evicted_keys"))
		}
	})
}

func TestKeysThatFillTheMemoryRefuseWrites(t *testing.T) {
	_, name := pretend()
	s := start(t, name, "max_memory=4mb")
	for i := 0; !strings.Contains(s.ask(fmt.Sprintf("SET %01000d %0100d", i, i)), "OOM"); i++ {
		if i == 5000 {
			t.Fatal("5 MB of keys were taken")
		}
	}
	if keys := s.fact("storage_values_on_disk"); keys < 2000 {
		t.Errorf("writes are refused with %d values on disk", keys)
	}
	s.expect(fmt.Sprintf("GET %01000d", 0), fmt.Sprintf("%0100d", 0))
	s.do("FLUSHALL", "SET k v")
}

func TestLargeValuesAreWrittenInParts(t *testing.T) {
	_, name := pretend()
	dir := "data_dir=" + t.TempDir()
	s := start(t, name, dir)
	s.everything()
	for range 100 {
		s.do("XADD stream6000 * f " + strings.Repeat("v", 1000))
	}
	for _, change := range []string{"LSET list6000 3000 x", "SADD set6000 x", "ZADD zset6000 7 x", "HSET hash6000 x x", "XADD stream6000 * x x",
		"SETBIT long 1000000 1", "APPEND long more", "EXPIRE hash6000 100000"} {
		for range 2 { // when it has stayed, and when it was loaded
			s.do("DEBUG DEMOTE")
			if n := s.during(written, func() { s.do(change, "DEBUG DEMOTE") }); n > 24<<10 {
				t.Errorf("%s: %d bytes were written", change, n)
			}
		}
	}
	digest := s.ask("DEBUG DIGEST")
	_ = s.stop()
	start(t, name, dir).expect("DEBUG DIGEST", digest)
}

func TestSmallChangesOfLargeValuesAreNotRefused(t *testing.T) {
	_, name := pretend()
	s := start(t, name, "max_memory=16mb")
	for _, at := range []string{"900000", "0"} {
		for i := range 30 {
			s.do(fmt.Sprint("SETRANGE k", i, " ", at, " x"))
		}
	}
}

func TestStubThatNobodyHasLookedAhead(t *testing.T) {
	_, name := pretend()
	s := start(t, name)
	s.everything()
	s.do("DEBUG DEMOTE", "SELECT 1")
	s.send("SWAPDB 0 1", "HGET hash6000 3-field", "HGET hash6000 8-field")
	s.hears("OK", "value", "value")
}
