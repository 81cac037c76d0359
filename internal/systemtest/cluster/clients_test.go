package cluster

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestRedirectionsAndReadLevels(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.lead(a, "")
		leader, x := s.client(a), s.client(b)
		moved := "MOVED 15495 " + s.Nodes[a].Addr
		leader.expect("SET a 1;CLIENT READLEVEL QUORUM;GET a;CLIENT READLEVEL;WAIT 2 0", "OK; OK; 1; quorum; 2")
		x.expect("GET a;CLUSTER SLOTS;GET a;MULTI;GET a;EXEC", "1; …; "+moved+"; OK; "+moved+"; EXECABORT…")
		x.expect("READONLY;GET a;SET a 2;PFCOUNT a;MULTI;GET a;EXEC;READWRITE;GET a", "OK; 1; "+moved+"; "+moved+"; OK; QUEUED; [1]; OK; "+moved)

		// Without a majority only those read who have said how old it may be.
		s.Kill(s, a)
		s.Kill(s, c)
		x.awaits("GET a", "CLUSTERDOWN The cluster is down")
		x.expect("CLIENT READLEVEL STALE;GET a;CLIENT READLEVEL STALE 100;GET a;CLUSTER INFO", "OK; 1; OK; CLUSTERDOWN…; cluster_state:fail…")
		x.expect("CONFIG SET maxmemory 1gb;CONFIG SET loglevel notice", "CLUSTERDOWN…; OK")
		if status, _ := s.page(b, "/readyz"); status == http.StatusOK {
			s.Error("a node without a majority is ready")
		}
	})
}

func TestAnySlotsAreAtomicInOneGroup(t *testing.T) {
	tell(t, 3, "--cluster-allow-cross-slot --auto-aof-rewrite-min-size 1kb", func(s story) {
		s.lead(a, "")
		x := s.client(b)
		// Followers get a write over all shards once, and not in parts.
		x.expect("CONFIG RESETSTAT;FLUSHALL;WAIT 2 0", "OK; OK; 2")
		testkit.Eventually(s, "one applied write", func() bool {
			_, page := s.page(b, "/metrics")
			return strings.Contains(page, "\nhyperkv_applied_writes_total 1\n")
		})
		x.fill("k", 200, "v")
		x.expect(`MSET a 1 b 2;WATCH a b;MULTI;RENAME a c;INCR b;DBSIZE;EXEC;EVAL "return redis.call('incr', 'd')" 0;SWAPDB 0 1;SAVE`,
			"OK; OK; OK; QUEUED; QUEUED; QUEUED; [OK 3 202]; 1; OK; OK")
		s.client(a).expect(`GET a;EVAL "return 1" 0 "return 42" 0;DEL a b;EVAL "return 2" 0`, "(nil); 1; 0; 2")
		s.client(b).expect(`CLIENT TRACKING ON;EVAL "return redis.call('get', 'a')" 0`, "OK; MOVED 0 …")
		x.expect("CLUSTER MOVE 1 2", "ERR with cluster_allow_cross_slot…")
		for node := range 3 {
			s.Kill(s, node)
		}
		s.Start(s, b)
		s.Start(s, c)
		s.client(c).awaits("SELECT 1;MGET a b c d;DBSIZE", "OK; [(nil) 3 1 1]; 203")
		s.agree(b, c)
	})
}

func TestSettingsUsersAndLibrariesAreTheClusters(t *testing.T) {
	tell(t, 3, "--auth-password secret", func(s story) {
		s.lead(a, "")
		s.Kill(s, c)
		const load = `FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function(k) return redis.call('incr', k[1]) end)"`
		x, y := s.client(a), s.client(b)
		x.expect(`CONFIG SET maxmemory 1gb loglevel warning;ACL SETUSER ann on >pw ~a +@all "(~b +get)";ACL SETUSER bob;`+load, "OK; OK; OK; lib")
		y.expect("ACL DELUSER bob;MULTI;CONFIG SET timeout 900;EXEC;"+load, "1; OK; QUEUED; [OK]; lib")
		s.Start(s, c)
		s.Start(s, d)
		s.Await(s, "four nodes", func(st *topology.Status) bool { return len(st.Reports) == 4 && st.Settled() })
		users := x.ask("ACL LIST")
		for node := b; node <= d; node++ {
			z := s.client(node)
			z.expect("CONFIG GET maxmemory timeout loglevel;ACL USERS;ACL LIST", "[loglevel notice maxmemory 1073741824 timeout 900]; [ann default]; "+users)
			// What a script calls is judged where it runs.
			z.expect(`AUTH ann pw;FCALL f 1 a;GET c;EVAL "return redis.call('get', '{a}x')" 1 a`, fmt.Sprintf("OK; %d; NOPERM…; …ACL failure…", node))
		}
		y.expect("FUNCTION DELETE lib", "OK")
		x.expect("FUNCTION LIST;FUNCTION DELETE lib", "(empty array); OK")

		// They are in force from the first moment, also without a majority.
		for node := range 4 {
			s.Kill(s, node)
		}
		s.Start(s, b)
		s.client(b).expect("ACL LIST;FUNCTION LIST", users+"; (empty array)")
	})
}

// A follower evicts nothing, so its leaders have to leave it room.
func TestFullFollower(t *testing.T) {
	tell(t, 3, "--max-memory 8mb --eviction-policy allkeys-lru", func(s story) {
		s.lead(a, "0 1 2")
		s.lead(b, "3")
		s.client(a).fill("k", 4000, strings.Repeat("v", 4000))
		s.agree(a, b, c)
		_, metrics := s.page(c, "/metrics")
		if used := metric(metrics, `hyperkv_memory_used_bytes{class="keyspace"}`); used > 8.5e6 || used < 3e6 || metric(metrics, "hyperkv_evicted_keys_total") != 0 {
			s.Errorf("the follower has %v bytes, or has evicted keys itself", used)
		}
		if few, many := metric(metrics, `hyperkv_shard_keys{shard="3"}`), metric(metrics, `hyperkv_shard_keys{shard="0"}`); few > 3*many || many > 3*few {
			s.Errorf("one leader has kept %v keys of a shard, the other %v", few, many)
		}
	})
}

// metric is -1 if it is not there.
func metric(page, name string) float64 {
	value := -1.0
	_, rest, _ := strings.Cut(page, "\n"+name+" ")
	_, _ = fmt.Sscan(rest, &value)
	return value
}

func TestMigrateKeepsNoLeadForLong(t *testing.T) {
	tell(t, 1, "--replication-factor 1", func(s story) {
		silent, err := net.Listen("tcp", s.Host(b)+":0")
		if err != nil {
			s.Fatal(err)
		}
		defer silent.Close()
		s.client(a).expect("SET a 1;MIGRATE "+strings.Replace(silent.Addr().String(), ":", " ", 1)+" a 0 3600000;GET a", "OK; IOERR…; 1")
	})
}
