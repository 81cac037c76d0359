package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

const (
	// A long queue has so many elements of longBytes, which is twice smallLimit.
	longElements = 16_000
	longBytes    = 1000
	tooMuch      = "OOM the command"
)

func eachQueue(t *testing.T, test func(t *testing.T, q queue)) {
	t.Parallel()
	for _, q := range queues {
		t.Run(q.name, func(t *testing.T) { test(t, q) })
	}
}

// startLong starts a server that has a long queue, most of which is on disk.
func startLong(t *testing.T, name string, q queue, settings ...string) inside {
	t.Helper()
	s := start(t, name, append([]string{"data_dir=" + quickDir(t), "appendonly=no", withinSmallLimit}, settings...)...)
	s.produce(q, 1, longElements+1, longBytes)
	s.checkpoint()
	if n := s.fact("used_memory_dataset"); n > smallLimit/16 {
		t.Fatalf("memory has %d bytes of the queue", n)
	}
	return s
}

func TestCommandsThatNeedAllOfALongQueueAreRefused(t *testing.T) {
	testkit.Slow(t)
	refused := map[string][]string{
		"list": {"LRANGE q 0 -1", "LPOP q 15000", "RPOP q 99999", "LMPOP 1 q LEFT COUNT 15000", "LMOVEM q other LEFT LEFT COUNT 15000 BULK",
			"SORT q ALPHA LIMIT 0 1", "SORT q BY nosort STORE other"},
		"stream": {"XRANGE q - +", "XREVRANGE q + -", "XREAD STREAMS q 0", "XINFO STREAM q FULL COUNT 0"},
	}
	eachQueue(t, func(t *testing.T, q queue) {
		_, name := pretend()
		s, target := startLong(t, name, q), start(t, "memory")
		digest, peak := s.ask("DEBUG DIGEST"), watchData(s.server)
		for _, command := range append(refused[q.name], "DUMP q", "RENAME q other", "RENAME q {q}2", "RENAMENX q other", "COPY q other", "MOVE q 1",
			"DEBUG DIGEST-VALUE q", "MIGRATE "+strings.Replace(target.server.Addresses()[0], ":", " ", 1)+" q 0 5000", `EVAL "return redis.call('dump', KEYS[1])" 1 q`) {
			s.expect(command, tooMuch)
			s.do("DEBUG DEMOTE")
			s.expect(command, tooMuch)
		}
		for _, command := range []string{"MEMORY USAGE q", "OBJECT ENCODING q", "DEBUG OBJECT q", "INFO everything", "MEMORY STATS", "MEMORY DOCTOR"} {
			s.ask(command) // which need not read it, but must not end the server
		}
		wantPeakWithinLimit(t, peak())
		s.expect("DEBUG DIGEST", digest)
		s.expect(q.at(9000), label(9000))
	})
}

func TestSearchesOfALongListStayWithinLimit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[0])
	peak := watchData(s.server)
	s.expect("LPOS q "+element(15_000, longBytes), "(integer) 14999")
	s.expect("LINSERT q BEFORE "+element(9000, longBytes)+" twice", "(integer) 16001")
	s.expect("LSET q 3000 twice", "OK")
	s.checkpoint()
	s.expect("LREM q 0 twice", "(integer) 2")
	for i := 100; i < 15_000; i += 20 {
		s.do(fmt.Sprint("LSET q ", i, " often"))
	}
	s.checkpoint()
	s.expect("LREM q 0 often", tooMuch) // which would change too many leaves at once
	s.expect("LREM q 100 often", "(integer) 100")
	wantPeakWithinLimit(t, peak())
}

func TestLongQueueIsReadOnceAndTrimmedUnread(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		disk, name := pretend()
		s := startLong(t, name, q)
		leaves := s.fact(pagedOut)
		if n := s.during(leafReads, func() { s.consume(q, 1, longElements/2, longBytes) }); n < leaves*4/10 || n > leaves*55/100 {
			t.Errorf("%d of %d leaves were read for half of the elements", n, leaves)
		}
		s.do("DEBUG DEMOTE")
		reads := disk.Reads()
		s.do(map[string]string{"list": "LTRIM q -2000 -1", "stream": "XTRIM q MAXLEN 2000"}[q.name])
		if n := disk.Reads() - reads; n > leaves/20 {
			t.Errorf("%d reads to load and trim a queue that had %d leaves", n, leaves)
		}
		s.checkpoint()
		if n := s.fact("storage_disk_bytes"); n > 2000*longBytes*12/10 {
			t.Errorf("the backend has %d bytes for 2000 elements", n)
		}
		s.expect(q.length, "(integer) 2000")
	})
}

func TestLeavesAreReadAheadOfAConsumer(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		disk, name := pretend()
		s := startLong(t, name, q)
		s.consume(q, 1, 101, longBytes)
		testkit.Eventually(t, "leaves to be read that nobody has asked for", func() bool { return disk.Reads() >= s.fact(leafReads)+24 })
	})
}

func TestGroupGetsAPartOfALongStream(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[1])
	for _, id := range []string{">", ">", "0"} {
		if n := len(testkit.Must(t, s, words("XREADGROUP GROUP g c STREAMS q "+id)...).String()); n < smallLimit/32 || n > smallLimit/8 {
			t.Errorf("%d bytes were delivered for %s", n, id)
		}
	}
}

func TestFailedLeafReadChangesNothing(t *testing.T) {
	commands := map[string][]string{
		"list": {"LPOP q 200", "RPOP q 200", "LINDEX q 5000", "LSET q 5000 v", "LTRIM q 5 5001", "LTRIM q 5001 -5", "LREM q 0 " + element(3, longBytes),
			"LINSERT q AFTER none v", "LMOVEM q other LEFT LEFT COUNT 200 BULK"},
		"stream": {"XDEL q 1 5000", "XDELEX q IDS 2 1 5000", "XACKDEL q g IDS 2 1 5000", "XADD q MAXLEN 5001 * f v", "XTRIM q MINID 5000", "XTRIM q MINID 200 DELREF",
			"XREADGROUP GROUP g new COUNT 200 STREAMS q >", "XREADGROUP GROUP g c STREAMS q 0", "XREADGROUP GROUP g new COUNT 2 CLAIM 0 STREAMS q >",
			"XCLAIM q g new 0 1 5000", "XAUTOCLAIM q g new 0 0", "XNACK q g FAIL IDS 2 1 6000 FORCE"},
	}
	eachQueue(t, func(t *testing.T, q queue) {
		disk, name := pretend()
		s := startLong(t, name, q)
		state := func() string { return s.ask("DEBUG DIGEST") + s.ask("XINFO GROUPS q") + s.ask("XPENDING q g") }
		s.ask("XCLAIM q g c 0 1 5000 FORCE")
		before := state()
		s.do("DEBUG DEMOTE", q.length) // so that no leaf is cached
		disk.FailReads(errors.New("bad sector"))
		for _, command := range commands[q.name] {
			s.expect(command, "IOERR")
		}
		s.expect("SAVE", "ERR")
		disk.FailReads(nil)
		if after := state(); after != before {
			t.Errorf("%s\nwas %s", after, before)
		}
	})
}

// The leaf of element 5000 is read, changed, stored under the same number, and paged out again.
func TestLeafThatWasStoredAgainIsNotReadStale(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[0])
	s.do("LSET q 5000 " + element(0, longBytes))
	if n := s.during(pagedOut, s.checkpoint); n == 0 {
		t.Error("the leaf stays in memory")
	}
	s.expect("LINDEX q 5000", label(0))
}

func TestLongQueueIsUndone(t *testing.T) {
	changes := map[string][]string{
		"list":   {"'ltrim', 'q', 5001, 9001", "'lset', 'q', 5000, 'v'"},
		"stream": {"'xtrim', 'q', 'maxlen', 5001", "'xdel', 'q', 5000"},
	}
	eachQueue(t, func(t *testing.T, q queue) {
		_, name := pretend()
		s := startLong(t, name, q, "busy-reply-threshold=1")
		end := longElements + 1
		for _, change := range append(changes[q.name], "'del', 'q'", "'set', 'q', 'v'", "'flushall'") {
			a := s.dial(t)
			a.send(`EVAL "redis.call(` + change + `) while true do end" 1 q`)
			s.await("EXISTS q", "BUSY")
			s.do("SCRIPT KILL")
			a.hears("killed")
			s.produce(q, end, end+200, longBytes) // whose leaves take the numbers of any that were dropped
			end += 200
			s.checkpoint()
		}
		s.do("DEBUG DEMOTE")
		s.consume(q, 1, end, longBytes)
	})
}

// The snapshot has a copy-on-write view of a queue that was in memory at its moment.
func TestQueueOutgrowsMemoryDuringASnapshot(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		_, name := pretend()
		s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit)
		s.produce(q, 1, 2001, longBytes)
		digest, resume, peak := s.ask("DEBUG DIGEST"), make(chan struct{}), watchData(s.server)
		held := s.holdSnapshot(resume)
		s.produce(q, 2001, longElements, longBytes)
		s.consume(q, 1, 3001, longBytes)
		wantPeakWithinLimit(t, peak())
		close(resume)
		loaded := start(t, "memory")
		held.loadInto(t, loaded)
		loaded.expect("DEBUG DIGEST", digest)
	})
}

func TestLongQueueKeepsItsDeadlineOnAReplica(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		_, first := pretend()
		_, second := pretend()
		s := startLong(t, first, q, "repl_diskless_sync_delay=0")
		s.do("PEXPIREAT q 99999999999999", "SET other v")
		replica := start(t, second, "data_dir="+quickDir(t), withinSmallLimit)
		peak := watchData(replica.server)
		replica.follow(s)
		replica.await("INFO replication", "master_link_status:up")
		wantPeakWithinLimit(t, peak())
		replica.expect("PEXPIRETIME q", "99999999999999")
		replica.expect("DEBUG DIGEST", s.ask("DEBUG DIGEST"))
	})
}

// A site lets a queue that a single server has left grow no further.
func TestSiteTakesOverALongQueue(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		_, name := pretend()
		dir := "data_dir=" + quickDir(t)
		s := startLong(t, name, q, dir)
		digest := s.ask("DEBUG DIGEST")
		must(t, s.stop())
		s = start(t, name, dir, withinSmallLimit, "site_id=1", fmt.Sprint("site_port=", testkit.FreePort(t)))
		s.expect("DEBUG DIGEST", digest)
		s.await(q.push+" v", "beyond half of max_memory")
		s.consume(q, 1, 201, longBytes)
	})
}

func TestCacheCountsTheLeavesOnDisk(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "appendonly=no", withinSmallLimit, "storage_when_full=evict", "storage_max_disk=36mb", "eviction_policy=allkeys-lru")
	s.produce(queues[0], 1, longElements, longBytes)
	s.checkpoint()
	if s.fact(pagedOut) == 0 || s.fact("evicted_keys") != 1 {
		t.Errorf("a queue of 16 MB, where 12 are allowed: %d leaves paged out, %d keys evicted", s.fact(pagedOut), s.fact("evicted_keys"))
	}
}

func TestNodesOfALongQueueHaveToFit(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := startLong(t, name, queues[0])
	s.do("CONFIG SET maxmemory 480000") // whose half is less than 64 bytes for each of 4,000 leaves
	s.expect("RPUSH q v", "has to stay in memory")
	s.expect("LPOP q", label(1))
}

func TestLongQueueInAnExternalBackend(t *testing.T) {
	testkit.Slow(t)
	eachQueue(t, func(t *testing.T, q queue) {
		store, dir := startStore(t), quickDir(t)
		flags := []string{"--max-memory", fmt.Sprint(smallLimit)}
		p := store.launch(dir, flags...)
		p.produce(q, 1, longElements+1, longBytes)
		p.do("SAVE")
		p.consume(q, 1, 1001, longBytes)
		if n := p.fact("used_memory_dataset"); n > smallLimit/4 || p.fact(leafReads) == 0 {
			t.Errorf("memory has %d bytes of the queue, and %d leaves were read", n, p.fact(leafReads))
		}
		store.Kill()
		p.expect(strings.Replace(q.at(9001), "9000", "8000", 1), "IOERR")
		store.start()
		p.await(strings.Replace(q.at(9001), "9000", "8000", 1), label(9001))
		p.Kill()
		store.launch(dir, flags...).consume(q, 1001, longElements+1, longBytes)
	})
}

// Each queue is below a sixteenth of the limit, and together they exceed the limit.
func TestPushesToManyQueuesLoadNone(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const lists, listBytes = 22, 4_800_000
	s := start(t, anyReal(t), "data_dir="+quickDir(t), "appendonly=no", "max_memory=96mb")
	pushToEach := func() {
		for i := range lists {
			s.do(fmt.Sprint("RPUSH list", i, " more"))
		}
		s.checkpoint()
	}
	for i := range lists {
		s.push(fmt.Sprint("list", i), listBytes)
	}
	pushToEach()
	pushToEach()
	if loaded := s.during(loads, pushToEach); loaded > 0 {
		t.Errorf("a push to each list loads %d of them", loaded)
	}
}

func TestTransactionRemovesNothingThatItCouldNotRead(t *testing.T) {
	testkit.Slow(t)
	removals := map[string][]string{
		"list":   {"LRANGE q 0 1999", "LTRIM q 2000 -1"},
		"stream": {"XRANGE q - + COUNT 2000", "XTRIM q MAXLEN 1"},
	}
	eachQueue(t, func(t *testing.T, q queue) {
		_, name := pretend()
		s := startLong(t, name, q)
		digest := s.ask("DEBUG DIGEST")
		for _, removal := range []string{removals[q.name][1], "DEL other q", "SET q v", "EXPIRE q 0", `EVAL "return redis.call('del', KEYS[1])" 1 q`} {
			s.do("MULTI", removals[q.name][0], removal, "EXISTS q", "INCR other", "SELECT 1", "DEL q", "SELECT 0")
			replies := testkit.Must(t, s, "EXEC").Elems
			for i, reply := range replies {
				if refused := reply.Err() != nil; refused != (i < 2) {
					t.Errorf("with %s, reply %d is %.100s", removal, i, reply.String())
				}
			}
		}
		s.do("DEL other")
		s.expect("DEBUG DIGEST", digest)
		s.do("MULTI", "DEL q")
		s.expect("EXEC", "(integer) 1")
	})
}

func TestApproximateTrimOfALongStreamIsNeverRefused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, command := range []string{"XADD q ACKED MAXLEN ~ 100 * f v", "XTRIM q MAXLEN ~ 100 LIMIT 0 DELREF", "XTRIM q MINID ~ 15900 ACKED"} {
		_, name := pretend()
		s, replica := startLong(t, name, queues[1], "repl_diskless_sync_delay=0"), start(t, "memory")
		s.do("XGROUP CREATE q read $")
		for _, group := range testkit.Must(t, s, "XINFO", "GROUPS", "q").Elems {
			s.do("XGROUP SETID q " + group.Elems[1].Text() + " $")
		}
		replica.follow(s)
		replica.await("INFO replication", "master_link_status:up")
		for range 50 {
			s.do(command)
		}
		if left := testkit.Must(t, s, "XLEN", "q").Int; left > 200 {
			t.Errorf("%s leaves %d entries", command, left)
		}
		replica.await("DEBUG DIGEST", s.ask("DEBUG DIGEST"))
	}
}
