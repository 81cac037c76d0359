package cluster

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

func TestClientOfASingleServer(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.lead(a, "0 1")
		s.lead(b, "2")
		s.lead(c, "3")
		x, other := s.client(b), s.client(a)
		x.expect("SET a 3;SET b 0;PING;SET d 2;GET a;SELECT 5;GET a;SET a 5;SELECT 0;GET b;GET d;GET a", "OK; OK; PONG; OK; 3; OK; (nil); OK; OK; 0; 2; 3")
		x.expect("MSET {a}1 1 {a}2 2;MGET {a}1 {a}2;MGET a b", "OK; [1 2]; CROSSSLOT…")

		x.expect("MULTI;INCR a;SELECT 5;INCR a;EXEC;GET a;SELECT 0;GET a", "OK; QUEUED; QUEUED; QUEUED; [4 OK 6]; 6; OK; 4")
		x.expect("MULTI;INCR a;INCR b;EXEC;GET a", "OK; QUEUED; QUEUED; CROSSSLOT…; 4")
		x.expect("MULTI;INCR a;CLIENT SETNAME x;EXEC;GET a", "OK; QUEUED; QUEUED; MOVED 15495 …; 4")
		x.expect("MULTI;READONLY;GET a;EXEC", "OK; QUEUED; QUEUED; MOVED 15495 …")
		x.expect("MULTI;DBSIZE;EXEC", "OK; CROSSSLOT DBSIZE spans all slots…; EXECABORT…")
		x.expect("WATCH a;WATCH {a}1;GET a;MULTI;INCR a;EXEC", "OK; OK; 4; OK; QUEUED; [5]")
		x.expect("WATCH a;SELECT 1", "OK; OK")
		other.expect("INCR a", "6")
		x.expect("MULTI;INCR a;EXEC;SELECT 0", "OK; QUEUED; (nil); OK")
		x.expect("WATCH a;UNWATCH;INCR a;MULTI;INCR a;EXEC", "OK; OK; 7; OK; QUEUED; [8]")

		// An error of a script is no redirection.
		sha := x.ask(`SCRIPT LOAD "redis.call('incr', KEYS[1]) return {err='MOVED 1 nowhere:1'}"`)
		x.expect("EVALSHA "+sha+" 1 a;GET a;SCRIPT FLUSH;EVALSHA "+sha+" 1 a", "MOVED 1 nowhere:1; 9; OK; NOSCRIPT…")
		x.expect(`EVAL "return redis.call('get', '{a}1')" 1 a;EVAL "return redis.call('set', 'b', 1)" 1 a;GET b`, "1; …non local key…; 0")
		// One that names no keys belongs to the slot of the first that it comes to, however late.
		const incr, late = `"return redis.call('incr', ARGV[1])" 0 `, `"for i = 1, 1e6 do end return redis.call('incr', ARGV[1])" 0 `
		x.expect(`EVAL "return 1" 0;EVAL `+incr+"{d}n;EVAL "+incr+"{a}n;GET {d}n;EVAL "+late+"{a}n;EVAL "+late+"{d}n;GET {a}n", "1; 1; 1; 1; 2; 2; 2")
		x.send("CLIENT REPLY SKIP;EVAL " + incr + "{d}n;EVAL " + incr + "{d}n")
		x.hears("4")
		x.expect(`EVAL "redis.call('get', 'b') return redis.call('get', 'a')" 0`, "…non local key…")
		s.client(b).expect("ASKING;EVAL "+incr+"a;EVAL "+incr+`{d}n;EVAL "return 1" 0`, "OK; MOVED 15495 …; 5; 1")
		x.expect("RPUSH {a}l 2 1;SORT {a}l GET {a}*;SORT {a}l BY w*", "2; [1 2]; ERR BY option of SORT denied in Cluster mode…")

		x.send("BLPOP {a}q 0")
		s.client(c).awaits("INFO clients", "…blocked_clients:1…")
		other.expect("RPUSH {a}q job", "1")
		x.hears("[{a}q job]")
		gone := s.client(b)
		gone.send("BLPOP {a}q 0")
		s.client(c).awaits("INFO clients", "…blocked_clients:1…")
		gone.Close()
		s.client(c).awaits("INFO clients", "…blocked_clients:0…")

		socket, err := net.Dial("tcp", s.Nodes[b].Addr)
		if err != nil {
			s.Fatal(err)
		}
		defer socket.Close()
		half := client{s, testkit.NewConn(socket)}
		half.send("XADD {a}s 1 f v;XREAD STREAMS {a}s 0")
		socket.(*net.TCPConn).CloseWrite()
		half.hears("1-0")
		half.hears("[[{a}s [[1-0 [f v]]]]]")

		large := strings.Repeat("x", 3<<20)
		if testkit.Must(s, x, "SET", "a", large); testkit.Must(s, x, "GET", "a").Text() != large {
			s.Error("a large value has changed")
		}
		x.expect("CLUSTER PROXY ANEW guess default 0 2 leader false;SET a 1", "NOPERM…; (closed)")
		other.expect("WAIT 1 0;WAIT 2 0;WAITAOF 1 2 0;SET b last;QUIT", "1; 2; [1 2]; OK; OK")
		s.agree(a, b, c)
	})
}

func TestCommandsOverTheKeyspace(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.client(a).fill("k", 300, "v")
		scan := func(node int) (keys int) {
			x := s.client(node)
			for cursor := ""; cursor != "0"; {
				page := testkit.Must(s, x, "SCAN", cmp.Or(cursor, "0"))
				cursor, keys = page.Elems[0].Text(), keys+len(page.Elems[1].Elems)
			}
			x.expect("DBSIZE;RANDOMKEY", fmt.Sprint(keys, "; k…"))
			if listed := len(testkit.Must(s, x, "KEYS", "*").Elems); listed != keys {
				s.Errorf("KEYS has %d, SCAN %d", listed, keys)
			}
			return keys
		}
		if sum := scan(a) + scan(b) + scan(c); sum != 300 {
			s.Errorf("the nodes have %d keys together", sum)
		}
		s.client(a).expect("CONFIG SET cluster-proxy all", "OK")
		if all := scan(c); all != 300 {
			s.Errorf("one node shows %d keys", all)
		}
		s.client(b).expect("SWAPDB 0 1;DEBUG POPULATE 1;SCAN x;FLUSHALL;DBSIZE;RANDOMKEY;SCAN 0",
			"…not allowed in cluster mode; …not allowed in cluster mode; ERR invalid cursor; OK; 0; (nil); [0 (empty array)]")
		s.agree(a, b, c)
	})
}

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

func TestTransferEndsWatches(t *testing.T) {
	tell(t, 3, "", func(s story) {
		s.lead(a, "")
		here, there := s.client(a), s.client(c)
		here.expect("WATCH b;SET c v PX 3600000", "OK; OK")
		there.expect("WATCH b", "OK")
		s.lead(b, "")
		// The new leader expires what the old one has set.
		s.client(b).expect("DEBUG CLOCK-OFFSET 3000;PEXPIRE c 1", "OK; 1")
		s.client(a).awaits("INFO keyspace", `# Keyspace\r\n`)
		s.lead(a, "")
		for _, x := range []client{here, there} {
			x.expect("WATCH b;MULTI;SET b 1;EXEC;GET b", "OK; OK; QUEUED; (nil); (nil)")
		}
	})
}

func TestMessagesReachAllNodes(t *testing.T) {
	tell(t, 3, "--replication-factor 2 --notify-keyspace-events E$hT --cluster-proxy all", func(s story) {
		listener, x := s.client(c), s.client(a)
		listener.expect("SUBSCRIBE news;SUBSCRIBE __keyevent@0__:set", "[subscribe news 1]; [subscribe … 2]")
		x.expect("PUBLISH news 1;PUBLISH news 2", "0; 0")
		large := strings.Repeat("x", 17<<20)
		testkit.Must(s, x, "PUBLISH", "news", large)
		for _, want := range []string{"1", "2", large} {
			if v, err := listener.Receive(patience); err != nil || v.Elems[2].Text() != want {
				s.Fatalf("%.100v, %v; want %.10s", v, err, want)
			}
		}
		for _, key := range []string{k0, k1, k2, k3} { // once, though two nodes have the key
			x.expect("MULTI;SET "+key+" v;PUBLISH news set;EXEC", "OK; QUEUED; QUEUED; [OK …]")
			listener.hears("[message __keyevent@0__:set " + key + "]")
			listener.hears("[message news set]")
		}
		listener.expect("PSUBSCRIBE __subkeyevent@0__:*", "[psubscribe … 3]")
		for _, key := range []string{k0, k1, k2, k3} {
			x.expect("DEL "+key+";HSET "+key+" a 1 bb 2;HPEXPIRE "+key+" 50 FIELDS 1 bb", "1; 2; [1]")
			for _, event := range []string{"hset %d:%s|1:a,2:bb", "hexpire %d:%s|2:bb", "hexpired %d:%s|2:bb"} {
				listener.hears("[pmessage __subkeyevent@0__:* __subkeyevent@0__:" + fmt.Sprintf(event, len(key), key) + "]")
			}
		}

		// Shard 0 is on a and b.
		s.client(c).expect("SSUBSCRIBE b;SSUBSCRIBE a b", "MOVED 3300 …; CROSSSLOT…")
		x.expect("SSUBSCRIBE b", "[ssubscribe b 1]")
		s.client(c).expect("SPUBLISH b hello", "0")
		x.hears("[smessage b hello]")
		s.operate(b, "drain a")
		x.hears("[sunsubscribe b 0]")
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
