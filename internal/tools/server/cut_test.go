package server_test

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/resp"
)

// A mode is a way in which a server takes the bytes of its clients.
type mode struct {
	testkit.Target
	// follows is the cluster whose first node runs the commands; nil if there is none such.
	follows *testkit.Cluster
	// keepsSlotsApart says that transcripts do not apply, since they use keys of many slots together.
	keepsSlotsApart bool
	// demote moves all values to the backend; nil without one.
	demote func() error
}

// inEachMode runs a test for all modes at the same time, since such a test mostly waits.
func inEachMode(t *testing.T, test func(t *testing.T, m mode)) {
	single := func(t *testing.T, opts testkit.ServerOptions) mode {
		opts.Flags["enable_debug_command"] = "yes"
		s := open(t, opts)
		m := mode{Target: testkit.Address("server", "tcp", s.Addresses()[0])}
		if opts.Flags["storage_backend"] != "" {
			m.demote = s.Engine().Storage().DemoteAll
		}
		return m
	}
	overTLS := func(t *testing.T, opts testkit.ServerOptions) mode {
		ca := testkit.NewAuthority(t, "ca")
		id, port := ca.Sign("server"), strconv.Itoa(testkit.FreePort(t))
		opts.Flags = map[string]string{"tls-port": port, "tls-cert-file": id.CertFile, "tls-key-file": id.KeyFile, "tls-auth-clients": "no"}
		single(t, opts)
		return mode{Target: testkit.Dialer("server", func(t testing.TB) net.Conn {
			raw, err := net.Dial("tcp", "127.0.0.1:"+port)
			if err != nil {
				t.Fatal(err)
			}
			return tls.Client(halving{raw}, &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"})
		})}
	}
	var running sync.WaitGroup
	for name, start := range map[string]func(t *testing.T) mode{
		"epoll": func(t *testing.T) mode {
			return single(t, testkit.ServerOptions{Shards: 1, Inline: true, Flags: map[string]string{"netio_engine": "epoll"}})
		},
		"io_uring": func(t *testing.T) mode {
			return single(t, testkit.ServerOptions{Shards: 3, Inline: true, Uring: true, Flags: map[string]string{}})
		},
		"no inline": func(t *testing.T) mode {
			return single(t, testkit.ServerOptions{Shards: 3, Flags: map[string]string{}})
		},
		"TLS": func(t *testing.T) mode {
			return overTLS(t, testkit.ServerOptions{Shards: 2, Inline: true, Uring: true})
		},
		"backend": func(t *testing.T) mode {
			name := fmt.Sprint("cut", rand.Uint64())
			backend.Register(name, backendtest.NewMemory().Open)
			return single(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"storage_backend": name}})
		},
		"cluster": func(t *testing.T) mode { // the node leads some groups, and forwards the commands of others
			c := testkit.StartCluster(t, 3, "--cluster-election-timeout", "2000", "--cluster-allow-cross-slot=false")
			return mode{Target: c.Nodes[0].Target("server"), keepsSlotsApart: true}
		},
		"follower": func(t *testing.T) mode {
			c := startLedCluster(t, 3, "--cluster-allow-cross-slot=true")
			return mode{Target: c.Nodes[1].Target("server"), follows: c}
		},
	} {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, start(t)) }) })
	}
	running.Wait()
}

// halving is a connection that sends each write in two, so that TLS records arrive in pieces.
type halving struct{ net.Conn }

func (h halving) Write(p []byte) (int, error) {
	n, err := h.Conn.Write(p[:len(p)/2])
	if err != nil {
		return n, err
	}
	more, err := h.Conn.Write(p[n:])
	return n + more, err
}

// No reply depends on where the bytes of a client are divided, and no division lets an HTTP request through.
func TestRepliesDoNotDependOnCuts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	seed := testkit.Seed(t)
	inEachMode(t, func(t *testing.T, m mode) {
		t.Run("pipelines", func(t *testing.T) { playCutPipelines(t, m, seed) })
		t.Run("HTTP", func(t *testing.T) { sendCutHTTP(t, m, seed) })
		if m.keepsSlotsApart {
			return
		}
		for name, folder := range map[string]string{"transactions": "engine", "scripts": "engine/internal/commands/scripting", "lists": "engine/internal/commands/lists"} {
			target := testkit.Cut(m.Target, seed)
			if m.follows != nil {
				target = testkit.Variant{Target: follower{target, m.follows}, Traits: []testkit.Trait{testkit.Clustered, testkit.Follower}}
			}
			if m.follows == nil || name != "scripts" { // whose switches of DEBUG would reach the leader ahead of a burst
				target = testkit.Burst(target)
			}
			t.Run(name, func(t *testing.T) { testkit.RunTranscripts(t, "../../../"+folder+"/testdata/*.txt", target) })
		}
	})
}

// playCutPipelines holds the replies to random pipelines against those to the same commands, sent one by one.
func playCutPipelines(t *testing.T, m mode, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 10))
	c := m.Dial(t).(*testkit.Conn)
	defer c.Close()
	for round := range testkit.Size(8, 3) {
		var steps []step
		var all []byte
		for range 10 + r.IntN(60) {
			steps = append(steps, randomStep(r))
			all = append(all, steps[len(steps)-1].bytes...)
		}
		reset := func() {
			testkit.Must(t, c, "FLUSHALL")
			for i := range stepKeys {
				testkit.Must(t, c, "SET", stepKey(i), "0")
			}
			if m.demote != nil {
				if err := m.demote(); err != nil {
					t.Fatal(err)
				}
			}
		}
		reset()
		var want []string
		for _, s := range steps {
			if err := c.Write(s.bytes); err != nil {
				t.Fatal(err)
			}
			want = append(want, receiveAll(t, c, s.replies)...)
		}
		for _, pieces := range []int{1, 4, 30} {
			reset()
			cuts := testkit.RandomCuts(r, len(all), pieces-1)
			if err := c.WriteCut(all, cuts...); err != nil {
				t.Fatalf("seed %d, round %d, cuts %d: %v", seed, round, cuts, err)
			}
			for i := range want {
				if got := receiveAll(t, c, 1)[0]; got != want[i] {
					t.Fatalf("seed %d, round %d, cuts %d: reply %d is %.200s, want %.200s", seed, round, cuts, i, got, want[i])
				}
			}
		}
	}
}

func receiveAll(t *testing.T, c *testkit.Conn, n int) (replies []string) {
	t.Helper()
	for range n {
		_, frame, err := c.Frame(testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}
		replies = append(replies, string(frame))
	}
	return replies
}

// A step is one or more commands, which leave the connection in the state in which they found it.
type step struct {
	bytes   []byte
	replies int
}

const stepKeys = 4

func stepKey(i int) string { return "{" + strconv.Itoa(i) + "}n" }

func randomStep(r *rand.Rand) step {
	key, padding := stepKey(r.IntN(stepKeys)), strings.Repeat("p", r.IntN(400))
	of := func(commands ...[]string) (s step) {
		for _, args := range commands {
			s.bytes = resp.AppendCommandString(s.bytes, args...)
		}
		s.replies = len(commands)
		return s
	}
	eval := func(script string) []string { return []string{"EVAL", script, "1", key, padding} }
	const count = "return {redis.call('incr', KEYS[1]), #ARGV[1]}"
	switch r.IntN(28) {
	case 0:
		return of([]string{"INCR", key})
	case 1:
		return step{[]byte("INCRBY '" + key + "' \"2\"\r\n"), 1}
	case 2:
		return step{[]byte("\r\n*0\r\n\n"), 0}
	case 3:
		return of([]string{"MULTI"}, []string{"INCR", key}, eval(count), []string{"EXEC"})
	case 4:
		return of([]string{"WATCH", key}, []string{"MULTI"}, []string{"INCR", key}, []string{"EXEC"})
	case 5:
		return of([]string{"RPUSH", key + "l", padding}, []string{"BLPOP", key + "l", "0"})
	case 6:
		return of([]string{"HELLO", "4"}, []string{"NOSUCH", padding}, []string{"ECHO", padding})
	case 7:
		s := of([]string{"CLIENT", "REPLY", "SKIP"}, eval(count))
		return step{s.bytes, 0}
	case 8, 9: // a long reply ends a series of scripts
		return of(eval("return string.rep('x', 70000)"))
	case 10: // and so does one that leaves the event loop
		return of(eval("for i = 1, 200000 do end " + count))
	case 11: // begins again, for a key that it has not declared
		return of([]string{"EVAL", "return redis.call('incr', ARGV[1])", "0", key})
	case 12:
		return of(eval("redis.call('incr', KEYS[1]) error('enough')"))
	case 13: // in a cluster, the node that runs FCALL has the library by then
		source := fmt.Sprintf("#!lua name=l\nredis.register_function('f', function() return %d end)", r.Int32())
		return of([]string{"FUNCTION", "LOAD", "REPLACE", source}, []string{"FCALL", "f", "1", key})
	case 14:
		if r.IntN(8) == 0 { // a large command is collected while it arrives
			padding = strings.Repeat("P", 1100_000)
		}
	}
	return of(eval(count))
}

func sendCutHTTP(t *testing.T, m mode, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 11))
	for _, method := range []string{"POST", "PUT"} {
		request := []byte(method + " / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 17\r\n\r\nSET from-http 1\r\n")
		web := m.Dial(t).(*testkit.Conn)
		defer web.Close()
		_ = web.WriteCut(request, testkit.RandomCuts(r, len(request), 2)...) // it may be closed in the middle
		v, err := web.Receive(testkit.Patience)
		if method == "PUT" && err == nil && v.Err() != nil {
			v, err = web.Receive(testkit.Patience)
		}
		if !testkit.IsClosed(err) {
			t.Errorf("%s: %v, %v; want the end of the connection", method, v, err)
		}
	}
	c := m.Dial(t)
	defer c.Close()
	testkit.Expect(t, c, "(integer) 0", "EXISTS", "from-http")
}
