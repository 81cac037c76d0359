package scripting_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// Scripts that are sent together run together as far as they can. Whatever comes between them, and
// whatever becomes of one, the replies are those of Redis.
func TestPipelinesOfScripts(t *testing.T) {
	redis := testkit.StartRedis(t)
	if redis == nil {
		t.Skip("redis-server is not installed")
	}
	judge := testkit.Connect(t, redis)
	seed := testkit.Seed(t)
	for _, shards := range []string{"1", "3"} {
		r := rand.New(rand.NewPCG(seed, 2))
		testkit.Must(t, judge, "FLUSHALL")
		server := serve(t, map[string]string{"worker_threads": shards})
		c := testkit.ConnectTo(t, "tcp", server.Addr)
		defer occupy(t, server.Addr)()
		for round := range testkit.Size(60, 15) {
			var sent [][]string
			var bytes []byte
			for range 1 + r.IntN(80) {
				args := between(r)
				sent, bytes = append(sent, args), resp.AppendCommandString(bytes, args...)
			}
			want, got := answers(t, judge, bytes, len(sent)), answers(t, c, bytes, len(sent))
			for i, args := range sent {
				if got[i] != want[i] {
					t.Fatalf("seed %d, %s shards, round %d, command %d of %d: %q\ngot  %s\nwant %s", seed, shards, round, i, len(sent), args, got[i], want[i])
				}
			}
		}
	}
}

// occupy has other clients run scripts, so that shards are busy at times, until it is called off.
func occupy(t *testing.T, addr string) (stop func()) {
	t.Helper()
	var over atomic.Bool
	var clients sync.WaitGroup
	for n := range 2 {
		c := testkit.ConnectTo(t, "tcp", addr)
		clients.Go(func() {
			for i := 0; !over.Load(); i++ {
				v, err := c.Do("EVAL", "for i = 1, 2000 do end return redis.call('incr', KEYS[1])", "1", fmt.Sprint("other:", n, ":", i%5))
				if err != nil || v.Err() != nil {
					t.Error(v, err)
					return
				}
			}
		})
	}
	return func() {
		over.Store(true)
		clients.Wait()
	}
}

// answers sends commands at once and returns the n replies.
func answers(t *testing.T, c *testkit.Conn, commands []byte, n int) (all []string) {
	t.Helper()
	if err := c.Write(commands); err != nil {
		t.Fatal(err)
	}
	for range n {
		v, err := c.Receive(testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, v.String())
	}
	return all
}

// A script that its user may not run is refused once, also behind others.
func TestRefusalAmongScripts(t *testing.T) {
	addr := serve(t, map[string]string{"worker_threads": "1"}).Addr
	admin, c := testkit.ConnectTo(t, "tcp", addr), testkit.ConnectTo(t, "tcp", addr)
	testkit.Must(t, admin, "ACL", "SETUSER", "u", "on", "nopass", "~a", "+@all")
	testkit.Must(t, c, "AUTH", "u", "x")
	var commands []byte
	for _, key := range []string{"a", "b", "a"} {
		commands = resp.AppendCommandString(commands, "EVAL", "return 1", "1", key)
	}
	const refused = "(error) NOPERM No permissions to access a key"
	if got, want := answers(t, c, commands, 3), []string{"(integer) 1", refused, "(integer) 1"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if log := testkit.Must(t, admin, "ACL", "LOG").Elems; len(log) != 1 || log[0].Elems[1].String() != "(integer) 1" {
		t.Errorf("ACL LOG: %v", log)
	}
}

// between is a script, as a rule, or what may come between scripts.
func between(r *rand.Rand) []string {
	key := "k" + strconv.Itoa(r.IntN(4))
	eval := func(script string, more ...string) []string {
		return append([]string{"EVAL", script, "1", key}, more...)
	}
	switch r.IntN(16) {
	case 0:
		return []string{"INCR", key}
	case 1:
		return []string{"GET", key}
	case 2:
		return []string{"PING"}
	case 3: // leaves its loop
		return eval(`local n = 0 for i = 1, 200000 do n = n + i end return {n, redis.call('incr', KEYS[1])}`)
	case 4: // comes to a key that it has not named
		return eval(`redis.call('incr', KEYS[1]) return redis.call('incr', 'k' .. redis.call('incr', KEYS[1]) % 4)`)
	case 5:
		return eval(`redis.call('incr', KEYS[1]) error('enough')`)
	case 6:
		return eval(`return redis.call('lpush', KEYS[1], 'x')`)
	case 7:
		return []string{"EVALSHA", "ffffffffffffffffffffffffffffffffffffffff", "0"}
	case 8:
		return []string{"EVAL", "return 1", "x"}
	case 9:
		return []string{"EVAL", "return 1"}
	case 10:
		return []string{"EVAL_RO", "return redis.call('get', KEYS[1])", "1", key}
	case 11:
		return []string{"EVAL", "return ARGV[1]", "0", "no key"}
	}
	return eval(`return redis.call('incrby', KEYS[1], ARGV[1])`, strconv.Itoa(r.IntN(9)))
}
