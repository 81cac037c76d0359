package storage

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

const (
	smallLimit = 8 << 20
	// bulkyBytes is more than a sixteenth of smallLimit.
	bulkyBytes = 640 << 10
	onDisk     = "storage_values_on_disk"
)

var withinSmallLimit = fmt.Sprint("max_memory=", smallLimit)

// push makes a list of about so many bytes, in elements of 1,000.
func (c client) push(key string, bytes int) {
	c.t.Helper()
	command := []string{"RPUSH", key}
	for range 64 {
		command = append(command, valueOf(key))
	}
	for range bytes / 64_000 {
		testkit.Must(c.t, c, command...)
	}
}

// wantWithinLimit looks at the data alone: in the test's process, the overhead is that of all tests.
func (c client) wantWithinLimit(when string) {
	c.t.Helper()
	if used := c.fact("used_memory_dataset"); used > smallLimit*11/10 {
		c.t.Fatalf("%s: the data takes %d bytes of %d", when, used, smallLimit)
	}
}

func TestReadingLargeValuesStaysWithinLimit(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const values = 24
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	for i := range values {
		s.push(fmt.Sprint("list", i), bulkyBytes)
		s.do(fmt.Sprint("SETRANGE text", i, " ", bulkyBytes, " end"))
	}
	s.do("DEBUG DEMOTE")
	for _, command := range []string{"GETRANGE text%d 0 9", "LINDEX list%d 7", "RPUSH list%d more", "APPEND text%d !"} {
		for i := range values {
			s.do(fmt.Sprintf(command, i), fmt.Sprintf(command, i), "SET small v") // the second use makes it stay
			s.wantWithinLimit(fmt.Sprintf(command, i))
		}
	}

	s.do("DEBUG DEMOTE")
	var readers []client
	for i := range 2 * values {
		readers = append(readers, s.dial(t))
		readers[i].send(fmt.Sprint("LINDEX list", i%values, " -1"))
	}
	for _, reader := range readers {
		s.wantWithinLimit("with many readers at once")
		reader.hears("more")
	}
	if n := s.fact(blocking); n != 0 {
		t.Errorf("%d reads under the turn", n)
	}

	// Nobody has fetched these.
	s.expect(fmt.Sprintf(`EVAL "for i = 0, %d do redis.call('llen', 'list' .. i) end return 1" 0`, values-1), "1")
	testkit.Eventually(t, "what a script has loaded to leave", func() bool { return s.fact("used_memory_dataset") <= smallLimit })
	s.do("SET small v")
}

func TestBulkyValuesAreReadOneAtATime(t *testing.T) {
	t.Parallel()
	disk, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), withinSmallLimit)
	for i := range 4 {
		s.do(fmt.Sprint("SETRANGE k", i, " ", bulkyBytes, " end"))
	}
	s.do("SET short value", "DEBUG DEMOTE")
	var reads atomic.Int64
	held := make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	disk.BeforeRead(func(table backend.Table, _ backend.Key) {
		if table == backend.Values && reads.Add(1) == 1 {
			<-held
		}
	})
	var readers []client
	for i := range 4 {
		readers = append(readers, s.dial(t))
		readers[i].send(fmt.Sprint("GETRANGE k", i, " -3 -1"))
		testkit.Eventually(t, "the first read", func() bool { return reads.Load() > 0 })
	}
	s.expect("GET short", "value")
	if n := s.fact(loads); n != 1 {
		t.Errorf("%d values were loaded while the first bulky one is being read, want only the short one", n)
	}
	release()
	for _, reader := range readers {
		reader.hears("end")
	}
}

func TestStreamsThatClientsWaitOnLeaveMemory(t *testing.T) {
	t.Parallel()
	const streams = 24
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
	var readers []client
	for i := range streams {
		for range 10 {
			testkit.Must(t, s, "XADD", fmt.Sprint("s", i), "*", "f", strings.Repeat("v", bulkyBytes/10))
		}
		readers = append(readers, s.dial(t))
		readers[i].send(fmt.Sprint("XREAD BLOCK 0 STREAMS s", i, " $"))
		testkit.Eventually(t, "the reader to block", func() bool { return s.fact("blocked_clients") == int64(i+1) })
	}
	testkit.Eventually(t, "the streams to be demoted", func() bool { return s.fact("used_memory_dataset") <= smallLimit })
	for i, reader := range readers {
		s.do(fmt.Sprint("XADD s", i, " * f news"))
		reader.hears("news")
	}
}

func TestOversizedValueCanBeTrimmed(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", "site_id=1", fmt.Sprint("site_port=", testkit.FreePort(t))) // whose lists cannot outgrow memory
	s.await("CRDT.DIGEST", "integer")
	s.push("queue", smallLimit*3/2)
	s.do(fmt.Sprint("SETRANGE text ", smallLimit, " end"), "DEBUG DEMOTE", fmt.Sprint("CONFIG SET maxmemory ", smallLimit))

	const tooLarge = "OOM the value would grow beyond half of max_memory"
	s.expect("RPUSH queue more", tooLarge)
	s.expect("APPEND text more", tooLarge)
	s.expect(fmt.Sprint("SETBIT new ", 8*smallLimit, " 1"), tooLarge)
	s.expect("SETRANGE text 0 same-length", fmt.Sprint(smallLimit+3))
	s.do("RPUSH other a")
	s.expect("LMOVE other queue LEFT LEFT", tooLarge)

	// A value in use stays, and costs other clients no write.
	const rounds = 50
	n := s.during(loads, func() {
		for range rounds {
			s.expect("SETRANGE text 0 same-length", fmt.Sprint(smallLimit+3))
			s.do("SET small v")
		}
	})
	if n > rounds/5 {
		t.Errorf("%d loads in %d rounds", n, rounds)
	}
	s.do("DEBUG DEMOTE")
	if n := s.during(loads, func() {
		for range rounds {
			s.expect("GETRANGE text 0 3", "same")
		}
	}); n > rounds/5 {
		t.Errorf("%d loads for %d reads in a row", n, rounds)
	}
	testkit.Eventually(t, "the idle value to be demoted", func() bool { return s.fact("used_memory_dataset") < smallLimit })

	s.expect("LMOVE queue other LEFT LEFT", valueOf("queue"))
	s.do("LTRIM queue 0 9", "RPUSH queue more", "SET text short")
	s.expect("LLEN queue", "11")
}

func TestSmallValueIsLoadedBesideAnOversizedOne(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", "worker_threads=1")
	s.do(fmt.Sprint("SETRANGE text ", smallLimit*3/2, " a"), fmt.Sprint("SETRANGE bulky ", smallLimit/8, " a"), "SET small "+element(0, 100))
	s.do("DEBUG DEMOTE", fmt.Sprint("CONFIG SET maxmemory ", smallLimit))

	s.expect("MGET text bulky", "OOM the values that the command needs do not fit into max_memory together")
	s.expect("MGET text small", element(0, 100))
}

func TestFirstStartStaysWithinLimit(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const values = 48
	f := func(what, from string, settings ...string) {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			disk, name := pretend()
			dir := "data_dir=" + quickDir(t)
			s := start(t, map[bool]string{true: name, false: "memory"}[from == "backend"], dir)
			for i := range values {
				if s.do(fmt.Sprint("SETRANGE k", i, " ", bulkyBytes, " end")); from == "snapshot" && i == values-1 {
					s.do("SAVE")
				}
			}
			digest := s.ask("DEBUG DIGEST")
			if err := s.stop(); err != nil {
				t.Fatal(err)
			}
			reads := disk.Reads()
			s = start(t, name, append(settings, dir, withinSmallLimit)...)
			if from == "backend" {
				s.await("CRDT.DIGEST", "integer")
				if disk.Reads() == reads {
					t.Fatal("the site has read no value")
				}
			}
			// The values that a checkpoint has yet to take come on top.
			if n, least := s.fact(onDisk), int64(values-2*smallLimit/bulkyBytes); n < least {
				t.Errorf("%d values are on disk after the start, want at least %d", n, least)
			}
			testkit.Eventually(t, "memory to be within the limit", func() bool { return s.fact("used_memory_dataset") <= smallLimit })
			s.expect("DEBUG DIGEST", digest)
			s.do("SET small v")
		})
	}
	f("from a snapshot", "snapshot")
	f("from a log", "log")
	f("as a site", "backend", "site_id=1", fmt.Sprint("site_port=", testkit.FreePort(t)))
}

// startSite starts a site without peers that has values of all types and sizes.
func startSite(t *testing.T, name string) inside {
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", "site_id=1", fmt.Sprint("site_port=", testkit.FreePort(t)))
	s.await("CRDT.DIGEST", "integer")
	s.do("SET text value", "SET timed v PXAT 99999999999999", "SET whole "+strings.Repeat("w", 60_000), "SETRANGE long 300000 end", "SETRANGE long 65535 edge",
		"RPUSH list a b", "SADD ints 1 2", "ZADD zset 1.5 a", "HSET hash f v", "XADD stream * f v", "XGROUP CREATE stream g 0")
	for _, members := range []int{600, 4096, 4097} { // the audit reads up to 4096
		testkit.Load(t, s.Conn, 5*members, func(i int) []string {
			command := []string{"RPUSH list%d %d-%s", "SADD set%d %d-%s", "ZADD zset%d %d %[2]d-%s", "HSET hash%d %d %s", "XADD stream%d * %d %s"}[i%5]
			return strings.Fields(fmt.Sprintf(command, members, i, "a-member-that-makes-it-long"))
		})
		s.do(fmt.Sprint("HEXPIRE hash", members, " 9999 FIELDS 1 3"))
	}
	return s
}

func TestColdAndWarmDigestsAreEqual(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	_, name := pretend()
	s := startSite(t, name)
	warm := s.ask("CRDT.DIGEST")
	s.do("DEBUG DEMOTE")
	keys := testkit.Must(t, s, "DBSIZE")
	if n := s.fact(onDisk); keys.String() != fmt.Sprint("(integer) ", n) {
		t.Fatalf("%d values are on disk of %v", n, keys)
	}
	if n := s.during(loads, func() { s.expect("CRDT.DIGEST", warm) }); n != 0 {
		t.Errorf("the digest has loaded %d values", n)
	}
	if n := s.during(blocking, func() { s.expect("CRDT.DIGEST", warm) }); n != 0 {
		t.Errorf("the digest has read %d values under the turn", n)
	}
}

// One site has its values on disk, the other in memory. They must not find that they differ.
func TestAuditLoadsNothing(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	const keys = 60
	disk, name := pretend()
	ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
	site := func(i int, name string) inside {
		return start(t, name, "data_dir="+quickDir(t), "worker_threads=1", fmt.Sprint("site_id=", 1+i), fmt.Sprint("site_port=", ports[i]),
			fmt.Sprint("site_peers=", 2-i, "=127.0.0.1:", ports[1-i]))
	}
	cold, warm := site(0, name), site(1, "memory")
	warm.fill("k", keys)
	warm.push("list", 200_000)
	warm.do("SETRANGE long 300000 end", "HSET hash f v")
	cold.await("DEBUG DIGEST", warm.ask("DEBUG DIGEST"))
	cold.do("DEBUG DEMOTE")
	before, reads := cold.fact(loads), disk.Reads()
	// Each change makes a digest stale, and so brings about another walk.
	testkit.Eventually(t, "two walks over all values", func() bool {
		cold.do("INCR changes")
		return disk.Reads() >= reads+2*keys
	})
	if n := cold.fact(loads) - before; n != 0 || cold.fact(blocking) != 0 {
		t.Errorf("the audit has loaded %d values, and read %d under the turn", n, cold.fact(blocking))
	}
	if n := cold.fact("crdt_divergences_total") + warm.fact("crdt_divergences_total"); n != 0 {
		t.Errorf("%d partitions differ", n)
	}
}

// No value is bulky, and each pipeline names them all. They grow until they fill memory, and a few are on disk.
func TestPipelineOverAllValuesInMemoryIsNotRefused(t *testing.T) {
	t.Parallel()
	const limitBytes, values, pieceBytes = 16 << 20, 40, 40_000
	piece := strings.Repeat("p", pieceBytes)
	for name, grow := range map[string]string{"string": "APPEND k%d %d%s", "list": "RPUSH k%d %d%s", "hash": "HSET k%d %d x%s"} {
		t.Run(name, func(t *testing.T) {
			p := launch(t, anyReal(t), quickDir(t), "--disable-aof", "--max-memory", fmt.Sprint(limitBytes))
			for round := range limitBytes * 5 / 4 / values / pieceBytes {
				var commands, wants []string
				for i := range values {
					p.do(fmt.Sprintf(grow, i, round, piece))
					commands, wants = append(commands, fmt.Sprintf(grow, i, -1, "")), append(wants, "(integer)")
				}
				for range 3 {
					p.send(commands...)
					p.hears(wants...)
				}
			}
		})
	}
}
