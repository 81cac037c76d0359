package clustertest_test

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
)

func TestClientOfASingleServer(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "0 1")
		s.lead(b, "2")
		s.lead(c, "3")
		x, other := s.client(b), s.client(a)
		x.Expect("SET a 3;SET b 0;PING;SET d 2;GET a;SELECT 5;GET a;SET a 5;SELECT 0;GET b;GET d;GET a", "OK; OK; PONG; OK; 3; OK; (nil); OK; OK; 0; 2; 3")
		x.Expect("MSET {a}1 1 {a}2 2;MGET {a}1 {a}2;MGET a b", "OK; [1 2]; CROSSSLOT…")

		x.Expect("MULTI;INCR a;SELECT 5;INCR a;EXEC;GET a;SELECT 0;GET a", "OK; QUEUED; QUEUED; QUEUED; [4 OK 6]; 6; OK; 4")
		x.Expect("MULTI;INCR a;INCR b;EXEC;GET a", "OK; QUEUED; QUEUED; CROSSSLOT…; 4")
		x.Expect("MULTI;INCR a;CLIENT SETNAME x;EXEC;GET a", "OK; QUEUED; QUEUED; MOVED 15495 …; 4")
		x.Expect("MULTI;READONLY;GET a;EXEC", "OK; QUEUED; QUEUED; MOVED 15495 …")
		x.Expect("MULTI;DBSIZE;EXEC", "OK; CROSSSLOT DBSIZE spans all slots…; EXECABORT…")
		x.Expect("WATCH a;WATCH {a}1;GET a;MULTI;INCR a;EXEC", "OK; OK; 4; OK; QUEUED; [5]")
		x.Expect("WATCH a;SELECT 1", "OK; OK")
		other.Expect("INCR a", "6")
		x.Expect("MULTI;INCR a;EXEC;SELECT 0", "OK; QUEUED; (nil); OK")
		x.Expect("WATCH a;UNWATCH;INCR a;MULTI;INCR a;EXEC", "OK; OK; 7; OK; QUEUED; [8]")

		// An error of a script is no redirection.
		sha := x.Ask(`SCRIPT LOAD "redis.call('incr', KEYS[1]) return {err='MOVED 1 nowhere:1'}"`)
		x.Expect("EVALSHA "+sha+" 1 a;GET a;SCRIPT FLUSH;EVALSHA "+sha+" 1 a", "MOVED 1 nowhere:1; 9; OK; NOSCRIPT…")
		x.Expect(`EVAL "return redis.call('get', '{a}1')" 1 a;EVAL "return redis.call('set', 'b', 1)" 1 a;GET b`, "1; …non local key…; 0")
		// One that names no keys belongs to the slot of the first that it comes to, however late.
		const incr, late = `"return redis.call('incr', ARGV[1])" 0 `, `"for i = 1, 1e6 do end return redis.call('incr', ARGV[1])" 0 `
		x.Expect(`EVAL "return 1" 0;EVAL `+incr+"{d}n;EVAL "+incr+"{a}n;GET {d}n;EVAL "+late+"{a}n;EVAL "+late+"{d}n;GET {a}n", "1; 1; 1; 1; 2; 2; 2")
		x.Post("CLIENT REPLY SKIP;EVAL " + incr + "{d}n;EVAL " + incr + "{d}n")
		x.Hears("4")
		x.Expect(`EVAL "redis.call('get', 'b') return redis.call('get', 'a')" 0`, "…non local key…")
		s.client(b).Expect("ASKING;EVAL "+incr+"a;EVAL "+incr+`{d}n;EVAL "return 1" 0`, "OK; MOVED 15495 …; 5; 1")
		x.Expect("RPUSH {a}l 2 1;SORT {a}l GET {a}*;SORT {a}l BY w*", "2; [1 2]; ERR BY option of SORT denied in Cluster mode…")

		x.Post("BLPOP {a}q 0")
		s.client(c).Awaits("INFO clients", "…blocked_clients:1…")
		other.Expect("RPUSH {a}q job", "1")
		x.Hears("[{a}q job]")
		gone := s.client(b)
		gone.Post("BLPOP {a}q 0")
		s.client(c).Awaits("INFO clients", "…blocked_clients:1…")
		gone.Close()
		s.client(c).Awaits("INFO clients", "…blocked_clients:0…")

		socket, err := net.Dial("tcp", s.Address(b))
		if err != nil {
			s.Fatal(err)
		}
		defer socket.Close()
		half := client{TB: s.TB, Conn: testkit.NewConn(socket)}
		half.Post("XADD {a}s 1 f v;XREAD STREAMS {a}s 0")
		socket.(*net.TCPConn).CloseWrite()
		half.Hears("1-0")
		half.Hears("[[{a}s [[1-0 [f v]]]]]")

		large := strings.Repeat("x", 3<<20)
		if testkit.Must(s, x, "SET", "a", large); testkit.Must(s, x, "GET", "a").Text() != large {
			s.Error("a large value has changed")
		}
		x.Expect("CLUSTER PROXY ANEW guess default 0 2 leader false;SET a 1", "NOPERM…; (closed)")
		other.Expect("WAIT 1 0;WAIT 2 0;WAITAOF 1 2 0;SET b last;QUIT", "1; 2; [1 2]; OK; OK")
		s.agree(a, b, c)
	})
}

func TestCommandsOverTheKeyspace(t *testing.T) {
	tell(t, "", func(s story) {
		s.client(a).Fill("k", 300, "v")
		scan := func(node int) (keys int) {
			x := s.client(node)
			for cursor := ""; cursor != "0"; {
				page := testkit.Must(s, x, "SCAN", cmp.Or(cursor, "0"))
				cursor, keys = page.Elems[0].Text(), keys+len(page.Elems[1].Elems)
			}
			x.Expect("DBSIZE;RANDOMKEY", fmt.Sprint(keys, "; k…"))
			if listed := len(testkit.Must(s, x, "KEYS", "*").Elems); listed != keys {
				s.Errorf("KEYS has %d, SCAN %d", listed, keys)
			}
			return keys
		}
		if sum := scan(a) + scan(b) + scan(c); sum != 300 {
			s.Errorf("the nodes have %d keys together", sum)
		}
		s.client(a).Expect("CONFIG SET cluster-proxy all", "OK")
		if all := scan(c); all != 300 {
			s.Errorf("one node shows %d keys", all)
		}
		s.client(b).Expect("SWAPDB 0 1;DEBUG POPULATE 1;SCAN x;FLUSHALL;DBSIZE;RANDOMKEY;SCAN 0",
			"…not allowed in cluster mode; …not allowed in cluster mode; ERR invalid cursor; OK; 0; (nil); [0 (empty array)]")
		s.agree(a, b, c)
	})
}

func TestTransferEndsWatches(t *testing.T) {
	tell(t, "", func(s story) {
		s.lead(a, "")
		here, there := s.client(a), s.client(c)
		here.Expect("WATCH b;SET c v PX 3600000", "OK; OK")
		there.Expect("WATCH b", "OK")
		s.lead(b, "")
		// The new leader expires what the old one has set.
		s.client(b).Expect("DEBUG CLOCK-OFFSET 3000;PEXPIRE c 1", "OK; 1")
		s.client(a).Awaits("INFO keyspace", `# Keyspace\r\n`)
		s.lead(a, "")
		for _, x := range []client{here, there} {
			x.Expect("WATCH b;MULTI;SET b 1;EXEC;GET b", "OK; OK; QUEUED; (nil); (nil)")
		}
	})
}

func TestKeysWhileSlotsMove(t *testing.T) {
	tell(t, "--cluster-proxy all", func(s story) {
		const keys = 300
		x, reader := s.client(a), s.client(b)
		x.Fill("k", keys, "v")
		var reading sync.WaitGroup
		var moved atomic.Bool
		defer reading.Wait()
		defer moved.Store(true)
		reading.Go(func() {
			for !moved.Load() {
				reply, err := reader.Do("KEYS", "*")
				if err != nil || len(reply.Elems) != keys {
					s.Errorf("KEYS has returned %d keys of %d: %v, %v", len(reply.Elems), keys, err, reply.Err())
					return
				}
			}
		})
		for i := range 8 {
			x.Move("15000-16383", 3*(i%2))
		}
	})
}

func TestKillReachesTheBusyNode(t *testing.T) {
	tell(t, "--busy-reply-threshold 3600000", func(s story) {
		s.lead(a, "")
		runner, killer, aware := s.client(b), s.client(c), s.client(c)
		aware.Expect("ASKING", "OK")
		runner.Expect(`FUNCTION LOAD "#!lua name=lib\nredis.register_function('spin', function() while true do end end)"`, "lib")

		// A function that keeps nobody BUSY is not killed from another node.
		runner.Post("FCALL spin 1 a")
		leader := s.client(a)
		leader.Awaits("FUNCTION STATS", "…spin…")
		killer.Expect("FUNCTION KILL", "NOTBUSY…")
		leader.Expect("FUNCTION KILL", "OK")
		runner.Hears("…killed…")

		killer.Expect("CONFIG SET busy-reply-threshold 10", "OK")
		for family, script := range map[string]string{"SCRIPT": `EVAL "redis.call('set', 'a', 1) while true do end" 1 a`, "FUNCTION": "FCALL spin 1 a"} {
			runner.Post(script)
			leader.Awaits("PING", "BUSY…")
			aware.Expect(family+" KILL", "NOTBUSY…")
			killer.Expect(map[string]string{"SCRIPT": "FUNCTION", "FUNCTION": "SCRIPT"}[family]+" KILL", "BUSY…"+family+" KILL…")
			killer.Expect(family+" KILL", "OK")
			runner.Hears("…killed…")
			killer.Expect("GET a;"+family+" KILL", "(nil); NOTBUSY…")
		}
	})
}
