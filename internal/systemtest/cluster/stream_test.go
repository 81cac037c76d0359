package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// The cluster has two shard groups at first, so the stream meets groups that are younger than itself.
func TestStreamToRedisAndValkey(t *testing.T) {
	tell(t, 3, followedFlags+"--cluster-shards 2", func(s story) {
		for node := range s.Nodes {
			s.Kill(s, node)
		}
		for node := range s.Nodes {
			s.Start(s, node, "--cluster-shards", "4")
		}
		s.Settle(s)
		testkit.Must(s, s.client(a), "FUNCTION", "LOAD", pushLibrary)
		awaitWrites, stop := s.keepSending(a, anyOf(40, ordinaryWrites...))
		awaitWrites(50)
		followers := []follower{s.follow(testkit.StartRedis8(s), a), s.follow(testkit.StartValkey9(s), a), s.follow(systemtest.StartWithDebug(s, 2), c)}
		s.lead(b, "0")
		awaitWrites(50)
		s.Kill(s, b)
		awaitWrites(50)
		s.Start(s, b, "--cluster-shards", "4")
		s.Settle(s)
		for _, shards := range []string{"4", "3"} {
			s.operate(a, "reshard "+shards)
			awaitWrites(50)
		}
		stop()
		want := s.client(a).describeKeys()
		for _, f := range followers {
			f.catchUp()
			f.expectKeys(want)
			f.expectOnlyFirstSync()
		}
		followers[0].expect("REPLICAOF NO ONE;FCALL push 1 own 1", "OK; 1")
	})
}

// movesUnder has a server follow while slots move to and fro under some writes. It returns when these have stopped.
func (s story) movesUnder(first int64, tags int, writes ...string) follower {
	awaitWrites, stop := s.keepSending(a, anyOf(tags, writes...))
	awaitWrites(first)
	f := s.follow(systemtest.StartWithDebug(s, 2), a)
	for _, move := range []string{"0-6000 --to 1", "0-12000 --to 0", "3000-12000 --to 1", "3000-8191 --to 0"} {
		s.operate(a, "move "+move)
		awaitWrites(50)
	}
	stop()
	return f
}

func TestStreamOfAFullCacheWhileSlotsMove(t *testing.T) {
	tell(t, 3, followedFlags+"--cluster-shards 2 --max-memory 10mb --eviction-policy allkeys-lru", func(s story) {
		f := s.movesUnder(150, 100_000, "SETRANGE @ 8000 #")
		hasEvicted := func(node int) bool { return systemtest.Info(s, s.client(node).Conn, "evicted_keys") != "0" }
		if !hasEvicted(a) && !hasEvicted(b) && !hasEvicted(c) {
			s.Error("the cache is not full")
		}
		s.client(a).expect("CONFIG SET maxmemory 0", "OK")
		f.catchUp()
		f.expectKeys(s.client(a).describeKeys())
		f.expectOnlyFirstSync()
	})
}

func TestStreamOfShortTTLsWhileSlotsMove(t *testing.T) {
	tell(t, 3, followedFlags+"--cluster-shards 2", func(s story) {
		f := s.movesUnder(100, 2000, "APPEND @text ?", "PEXPIRE @text #", "PERSIST @text", "SET @brief # PX #", "HINCRBY @hash f? #", "HPEXPIRE @hash # FIELDS 1 f?")
		time.Sleep(time.Second) // the longest TTL
		s.client(a).awaits("INFO keyspace", "…expires=0,…")
		want := s.client(a).describeKeys()
		f.catchUp()
		f.expectKeys(want)
		f.expectOnlyFirstSync()
	})
}

// With four nodes, the collector pulls some groups from others.
func TestStreamThroughStallsAndAKilledCollector(t *testing.T) {
	tell(t, 4, followedFlags, func(s story) {
		status, collector := s.Settle(s), d
		if held := len(status.Reports[status.Self.ID].Replicas); topology.Name(status.Self.ID) != "d" || held > 4 {
			s.Fatalf("node %s has %d replicas", status.Self.ID, held)
		}
		testkit.Must(s, s.client(a), "FUNCTION", "LOAD", pushLibrary)
		awaitWrites, stop := s.keepSending(a, anyOf(40, ordinaryWrites...))
		f := s.follow(systemtest.StartWithDebug(s, 2), collector)
		for _, victim := range []int{b, collector} {
			awaitWrites(50)
			s.Kill(s, victim)
			awaitWrites(50)
			s.Start(s, victim)
			s.Settle(s)
			f.catchUp()
		}

		// The follower stands still while slots move, and while more is written than sockets and the backlog hold.
		if err := f.server.Signal(syscall.SIGSTOP); err != nil {
			s.Fatal(err)
		}
		s.Cleanup(func() { _ = f.server.Signal(syscall.SIGCONT) }) // it may have ended
		large := strings.Repeat("0123456789", 3_000_000)
		testkit.Must(s, s.client(a), "SET", k0, large)
		s.operate(a, "move 3000-3500 --to 1") // with that key
		awaitWrites(100)
		if err := f.server.Signal(syscall.SIGCONT); err != nil {
			s.Fatal(err)
		}
		stop()
		f.catchUp()
		if got := testkit.Must(s, f, "GET", k0).Text(); got != large {
			s.Errorf("the large value has %d bytes", len(got))
		}
		s.client(a).expect("DEL "+k0, "1")
		f.catchUp()
		f.expectKeys(s.client(a).describeKeys())
		f.expectOnlyFirstSync()
	})
}

// The other nodes write snapshots while the collector is down, as in a rolling upgrade.
func TestStreamOutlastsAStoppedCollector(t *testing.T) {
	tell(t, 3, followedFlags+"--cluster-shards 1 --auto-aof-rewrite-min-size 32kb", func(s story) {
		f := s.follow(systemtest.StartWithDebug(s, 1), c)
		f.catchUp()
		if err := s.Nodes[c].Signal(syscall.SIGTERM); err != nil {
			s.Fatal(err)
		}
		s.ends(c, 0, "")
		snapshots := func(node int) int { return strings.Count(s.Nodes[node].Log(), `by a newer one" group=0`) }
		for x := s.client(a); min(snapshots(a), snapshots(b)) < 3; {
			x.fill("k", 100, strings.Repeat("v", 1000))
		}
		s.client(a).expect("SET last 1", "OK")
		s.Start(s, c)
		f.awaits("GET last", "1")
		f.expectOnlyFirstSync()
	})
}

// Node a hears of the followers of other nodes only once a second.
func TestStreamWaitKnowsAFollowerThatHasJustCome(t *testing.T) {
	tell(t, 3, followedFlags+"--cluster-shards 1", func(s story) {
		server := systemtest.StartWithDebug(s, 1)
		for _, collector := range []int{b, c, b, c} {
			s.follow(server, collector).catchUp()
		}
	})
}

// TestStreamRunbook runs the commands of the manual, with a folder in the place of the bucket.
func TestStreamRunbook(t *testing.T) {
	tell(t, 3, followedFlags+"--auth-password PASSWORD", func(s story) {
		_, section, _ := strings.Cut(systemtest.Read(s, "../../../docs/cluster-runbook.md"), "\n### A follower")
		dir, heir := s.TempDir(), story{t, testkit.NewCluster(t, 1, strings.Fields(followedFlags+"--replication-factor 1")...)}
		archive := filepath.Join(dir, "archive")
		command := func(start string, more ...string) []string {
			_, line, _ := strings.Cut(section, "hyperkv "+start)
			line = strings.NewReplacer(append(more, "/data/follower", dir+"/follower", "/data/restored", heir.Dir(a), "s3://bucket/hyperkv", archive,
				"10.0.0.1 6379", fmt.Sprint(s.Host(b), " ", testkit.NodePort))...).Replace(line[:strings.IndexAny(line, "`\n")])
			words, err := testkit.Split(start + line)
			if err != nil {
				s.Fatal(err)
			}
			return words
		}
		backUp := func() {
			p := testkit.StartProcess(s, testkit.ProcessSpec{Args: command("backup")})
			testkit.Eventually(s, testkit.Last(p.Log), func() bool { return matches(p.Log(), "…: full, …: increment 1, …") })
			p.Stop()
		}
		x := s.client(a)
		x.fill("old", 100, "v")
		f := client{s, testkit.Connect(s, testkit.StartBinary(s, command("--data-dir")...))}
		f.awaits("DBSIZE", "100")
		backUp()

		// All of this happens between two runs.
		x.fill("new", 100, "v")
		x.expect("ACL SETUSER shop on >secret ~* +@all", "OK")
		written := time.Now()
		s.operate(a, "stream wait --password PASSWORD")
		s.operate(a, "stream wait --password PASSWORD")
		second := time.Now()
		x.expect("FLUSHALL;SET after flush", "OK; OK")
		f.awaits("GET after", "flush")
		backUp()

		list := systemtest.Succeeds(s, "backup", "list", archive)
		systemtest.Contains(s, list, "follower of a cluster")
		systemtest.Succeeds(s, "backup", "verify", archive)
		testkit.Expect(s, systemtest.StartRestored(s, archive, 1, "--aclfile", systemtest.WriteConfig(s, "user default on nopass ~* +@all\n")), `1) "after"`, "KEYS", "*")
		for ; ; second = second.Add(-time.Second) { // on a busy machine, a second may have no mark
			out, code := systemtest.Run(s, command("restore", "2026-03-02T09:00:42Z", second.UTC().Format(time.RFC3339))...)
			if code == 0 {
				break
			} else if second.Before(written) {
				s.Fatal(out, list)
			}
		}
		heir.Start(s, a)
		heir.client(a).awaits("AUTH shop secret;DBSIZE;EXISTS after", "OK; 200; 0")
	})
}
