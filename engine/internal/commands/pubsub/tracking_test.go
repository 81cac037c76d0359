package pubsub_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/pubsub"
	"hyperkv/engine/internal/commands/scripting"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

func serveTracking(t testing.TB, settings map[string]string) *familykit.Server {
	return familykit.Serve(t, settings, pubsub.Family, text.Family, keys.Family, server.Family, connection.Family,
		scripting.Family, engine.Transactions)
}

// patience is how long a message may take.
const patience = testkit.Patience

// do sends a command and returns the reply as text; what was pushed before it goes to pushed.
func do(t testing.TB, c testkit.Client, pushed func(resp.Value), args ...string) resp.Value {
	t.Helper()
	if err := c.Send(args...); err != nil {
		t.Fatal(err)
	}
	for {
		v, err := c.Receive(patience)
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		if v.Kind != resp.KindPush {
			return v
		}
		pushed(v)
	}
}

// Another client can be told instead, in either protocol. When it is gone, the one that has tracked
// hears of that.
func TestRedirectedInvalidations(t *testing.T) {
	for _, target := range []testkit.Target{testkit.Redis(t), serveTracking(t, map[string]string{"worker_threads": "3"})} {
		t.Run(target.Name(), func(t *testing.T) {
			reader, writer, old, fresh := target.Dial(t), target.Dial(t), target.Dial(t), target.Dial(t)
			next := func(c testkit.Client, want string) {
				t.Helper()
				if v, err := c.Receive(patience); err != nil || v.String() != want {
					t.Errorf("%v %v, want %s", v, err, want)
				}
			}
			must := func(c testkit.Client, args ...string) resp.Value {
				t.Helper()
				v := do(t, c, func(v resp.Value) { t.Errorf("%v was pushed", v) }, args...)
				if err := v.Err(); err != nil {
					t.Fatalf("%q: %v", args, err)
				}
				return v
			}
			oldID, freshID := must(old, "CLIENT", "ID").String()[len("(integer) "):], must(fresh, "CLIENT", "ID").String()[len("(integer) "):]
			must(old, "SUBSCRIBE", "__redis__:invalidate")
			must(fresh, "HELLO", "3")
			must(reader, "HELLO", "3")

			must(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", oldID)
			must(reader, "MGET", "a", "b")
			must(writer, "MSET", "a", "1", "c", "1")
			next(old, "1) \"message\"\n2) \"__redis__:invalidate\"\n3) 1) \"a\"")

			// What was read before goes to whoever it is now.
			must(reader, "CLIENT", "TRACKING", "ON", "REDIRECT", freshID)
			must(writer, "SET", "b", "1")
			next(fresh, "1) \"invalidate\"\n2) 1) \"b\"")
			must(writer, "FLUSHALL")
			next(fresh, "1) \"invalidate\"\n2) (nil)")

			must(reader, "GET", "a")
			must(fresh, "QUIT")
			for must(writer, "CLIENT", "LIST", "ID", freshID).Text() != "" {
				time.Sleep(time.Millisecond)
			}
			must(writer, "SET", "a", "2")
			next(reader, "1) \"tracking-redir-broken\"\n2) (integer) "+freshID)
			if v := must(reader, "CLIENT", "TRACKINGINFO").String(); v != "1# \"flags\" => \n   1~ \"on\"\n   2~ \"broken_redirect\"\n2# \"redirect\" => (integer) "+freshID+"\n3# \"prefixes\" => (empty array)" {
				t.Errorf("TRACKINGINFO: %s", v)
			}
			must(old, "UNSUBSCRIBE")
		})
	}
}

// The table never has more keys than it may, over all shards, and who has read one that is dropped is
// told of it.
func TestTrackingTableIsBounded(t *testing.T) {
	target := serveTracking(t, map[string]string{"worker_threads": "3"})
	reader, writer := target.Dial(t), target.Dial(t)
	told := map[string]bool{}
	note := func(v resp.Value) { told[v.Elems[1].Elems[0].Text()] = true }
	expect := func(n int) {
		t.Helper()
		for len(told) < n {
			v, err := reader.Receive(patience)
			if err != nil {
				t.Fatalf("told of %d keys, want %d: %v", len(told), n, err)
			}
			note(v)
		}
		if v, err := reader.Receive(20 * time.Millisecond); err == nil {
			t.Errorf("told of more than %d keys: %v", n, v)
		}
	}
	do(t, writer, nil, "CONFIG", "SET", "tracking-table-max-keys", "10")
	do(t, reader, note, "HELLO", "3")
	do(t, reader, note, "CLIENT", "TRACKING", "ON")
	for i := range 100 {
		do(t, reader, note, "GET", fmt.Sprint("key ", i))
		if stats := target.TrackingStats(); stats.Keys > 10 || stats.Items != stats.Keys {
			t.Fatalf("the table has %d keys and %d readers", stats.Keys, stats.Items)
		}
	}
	expect(90)
	do(t, writer, nil, "CONFIG", "SET", "tracking-table-max-keys", "3")
	expect(97)
	do(t, writer, nil, "FLUSHALL")
	if v, err := reader.Receive(patience); err != nil || v.String() != "1) \"invalidate\"\n2) (nil)" {
		t.Errorf("FLUSHALL: %v %v", v, err)
	}
	if stats := target.TrackingStats(); stats != (engine.TrackingStats{Clients: 1}) {
		t.Errorf("after FLUSHALL there is %+v", stats)
	}
}

// Clients that keep what they read, by whatever command, and forget it when they are told, have nothing
// in the end that the server has not: whoever changes it, and while keys expire and all are deleted.
func TestNobodyKeepsWhatIsStale(t *testing.T) {
	const (
		readers, writers = 8, 3
		keysMax          = 40
	)
	duration := time.Second
	if testing.Short() {
		duration /= 4
	}
	for _, settings := range []map[string]string{
		{"worker_threads": "1"}, {"worker_threads": "3"}, {"worker_threads": "4", "shard_inline": "no", "tracking_table_max_keys": "30"},
	} {
		t.Run(fmt.Sprint(settings), func(t *testing.T) {
			target := serveTracking(t, settings)
			seed := testkit.Seed(t)
			stop := time.Now().Add(duration)
			var writing, reading sync.WaitGroup
			for i := range writers {
				writing.Go(func() {
					c, random := target.Dial(t), rand.New(rand.NewPCG(seed, uint64(i)))
					key := func() string { return strconv.Itoa(random.IntN(keysMax)) }
					for n := 0; time.Now().Before(stop); n++ {
						value := fmt.Sprint(i, " ", n)
						switch random.IntN(12) {
						case 0:
							do(t, c, nil, "FLUSHALL")
						case 1:
							do(t, c, nil, "DEL", key(), key())
						case 2:
							do(t, c, nil, "SET", key(), value, "PX", "3")
						case 3:
							do(t, c, nil, "MULTI")
							do(t, c, nil, "SET", key(), value)
							do(t, c, nil, "RENAME", key(), key())
							do(t, c, nil, "EXEC")
						case 4:
							do(t, c, nil, "EVAL", "redis.call('SET', KEYS[1], ARGV[1]) redis.call('SET', KEYS[2], ARGV[1])", "2", key(), key(), value)
						default:
							do(t, c, nil, "MSET", key(), value, key(), value)
						}
					}
				})
			}
			caches := make([]map[string]string, readers)
			clients := make([]testkit.Client, readers)
			forget := func(cache map[string]string) func(v resp.Value) {
				return func(v resp.Value) {
					if v.Elems[1].Null {
						clear(cache)
					}
					for _, key := range v.Elems[1].Elems {
						delete(cache, key.Text())
					}
				}
			}
			for i := range readers {
				reading.Go(func() {
					cache := map[string]string{}
					c, random := target.Dial(t), rand.New(rand.NewPCG(seed, uint64(100+i)))
					clients[i], caches[i] = c, cache
					forget := forget(cache)
					do(t, c, forget, "HELLO", "3")
					do(t, c, forget, "CLIENT", "TRACKING", "ON")
					for time.Now().Before(stop) {
						a, b := strconv.Itoa(random.IntN(keysMax)), strconv.Itoa(random.IntN(keysMax))
						if _, has := cache[a]; has {
							do(t, c, forget, "PING")
							continue
						}
						switch random.IntN(6) {
						case 0:
							v := do(t, c, forget, "MGET", a, b)
							cache[a], cache[b] = v.Elems[0].String(), v.Elems[1].String()
						case 1:
							v := do(t, c, forget, "EVAL", "return redis.call('GET', KEYS[1])", "1", a)
							cache[a] = v.String()
						case 2: // what it changes itself
							do(t, c, forget, "MULTI")
							do(t, c, forget, "GET", a)
							do(t, c, forget, "SET", b, "mine")
							do(t, c, forget, "GET", b)
							v := do(t, c, forget, "EXEC")
							cache[a], cache[b] = v.Elems[0].String(), v.Elems[2].String()
							if a == b {
								cache[a] = v.Elems[2].String()
							}
						case 3: // what has changed again since
							do(t, c, forget, "MULTI")
							do(t, c, forget, "SET", a, "one")
							do(t, c, forget, "GET", a)
							do(t, c, forget, "SET", a, "two")
							cache[a] = do(t, c, forget, "EXEC").Elems[1].String()
						default:
							cache[a] = do(t, c, forget, "GET", a).String()
						}
					}
				})
			}
			writing.Wait()
			reading.Wait()
			target.PassTime(5 * time.Millisecond) // the last keys expire
			judge := target.Dial(t)
			for i, c := range clients {
				do(t, c, forget(caches[i]), "PING") // all news come before its reply
				for key, kept := range caches[i] {
					if now := do(t, judge, nil, "GET", key).String(); now != kept {
						t.Errorf("client %d has %s for key %s, which is %s", i, kept, key, now)
					}
				}
			}
		})
	}
}

// A script that begins again with all shards has missed each key once.
func TestMissesOfScriptThatBeginsAgain(t *testing.T) {
	target := serveTracking(t, map[string]string{"worker_threads": "7", "notify_keyspace_events": "Em"})
	subscriber, c := target.Dial(t), target.Dial(t)
	testkit.Must(t, subscriber, "SUBSCRIBE", "__keyevent@0__:keymiss")
	for _, between := range []string{"", "redis.call('SET', '{0}k', 1)"} {
		testkit.Must(t, c, "EVAL", "for i = 0, 9 do redis.call('GET', i) "+between+" end", "1", "0")
		for i := range 10 {
			if v, err := subscriber.Receive(patience); err != nil || v.Elems[2].Text() != strconv.Itoa(i) {
				t.Fatalf("%q: miss %d is %v, %v", between, i, v, err)
			}
		}
	}
}
