package embedded_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

const (
	cacheBytes = 1 << 20
	cacheKeys  = 900 // about as many as fit, with a cacheValue
)

var cacheValue = strings.Repeat("v", 1000)

// cache is a server of three shards whose time stands still, and a client of it.
type cache struct {
	*familykit.Server
	*testkit.Conn
	t *testing.T
}

func newCache(t *testing.T, policy string) *cache {
	s := familykit.Serve(t, map[string]string{
		"worker_threads": "3", "max_memory": strconv.Itoa(cacheBytes), "eviction_policy": policy,
		"maxmemory_eviction_tenacity": "100", "enable_debug_command": "yes",
	}, embedded.Families()...)
	s.PassTime(0)
	return &cache{s, testkit.ConnectTo(t, "tcp", s.Addr), t}
}

func (c *cache) must(args ...string) string {
	c.t.Helper()
	return testkit.Must(c.t, c.Conn, args...).Text()
}

// each runs a command for n keys, and adds up the replies that are numbers.
func (c *cache) each(n int, command, prefix string, args ...string) (sum int) {
	c.t.Helper()
	for i := range n {
		sum += int(testkit.Must(c.t, c.Conn, append([]string{command, prefix + strconv.Itoa(i)}, args...)...).Int)
	}
	return sum
}

func (c *cache) info(field string) int {
	c.t.Helper()
	found := regexp.MustCompile(`\n` + field + `:(\d+)`).FindStringSubmatch(c.must("INFO"))
	if found == nil {
		c.t.Fatalf("INFO has no %s", field)
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

func TestPoliciesKeepTheRightKeys(t *testing.T) {
	const all = "lru lfu arc random volatile-lru volatile-lfu volatile-arc volatile-random volatile-ttl"
	for _, policy := range strings.Fields(testkit.Size(all, "arc volatile-ttl")) {
		t.Run(policy, func(t *testing.T) {
			c := newCache(t, policy)
			c.each(100, "SET", "lasting", cacheValue)
			c.each(50, "SET", "hot", cacheValue, "EX", "9000")
			const rounds = 20
			for round := range rounds {
				c.must("SELECT", "0")
				c.each(50, "STRLEN", "hot")
				c.must("SELECT", strconv.Itoa(round%3))
				c.each(100, "SET", fmt.Sprint("cold", round, ":"), cacheValue, "EX", "1000")
				if used := c.info("used_memory"); used > cacheBytes*102/100 || round > 10 && used < cacheBytes*95/100 {
					t.Fatalf("%d bytes are used", used)
				}
			}
			c.must("SELECT", "0")
			if hot := c.each(50, "EXISTS", "hot"); (hot == 50) == strings.HasSuffix(policy, "random") {
				t.Errorf("%d hot keys are left", hot)
			}
			if lasting := c.each(100, "EXISTS", "lasting"); (lasting == 100) != strings.HasPrefix(policy, "volatile") {
				t.Errorf("%d keys without a deadline are left", lasting)
			}
			testkit.Eventually(c.t, "every key is there or counted as evicted", func() bool {
				dbs := c.Stats().Databases
				return c.info("evicted_keys")+int(dbs[0].Keys+dbs[1].Keys+dbs[2].Keys) == 150+100*rounds
			})
		})
	}
}

// Under LRM only a change keeps a key: reads do not, nor write commands that change nothing.
func TestLRMKeepsModifiedKeys(t *testing.T) {
	for _, policy := range []string{"allkeys-lrm", "volatile-lrm"} {
		c := newCache(t, policy)
		for _, prefix := range []string{"read", "appended", "extended"} {
			c.each(20, "SET", prefix, cacheValue, "EX", "9000")
		}
		c.each(20, "HSET", "hash", "f", cacheValue)
		c.each(20, "EXPIRE", "hash", "9000")
		for round := range 25 {
			c.PassTime(time.Second)
			c.each(20, "GET", "read")
			c.each(20, "SETNX", "appended", "v")
			c.each(20, "EXPIRE", "read", "9000", "NX")
			c.each(20, "APPEND", "appended", "v")
			c.each(20, "EXPIRE", "extended", "9000")
			c.each(20, "HINCRBY", "hash", "n", "1")
			c.each(100, "SET", fmt.Sprint("cold", round, ":"), cacheValue, "EX", "1000")
		}
		if left := c.each(20, "EXISTS", "read"); left > 5 {
			t.Errorf("%s: %d keys are left that were only read", policy, left)
		}
		if left := c.each(20, "EXISTS", "extended"); left != 20 {
			t.Errorf("%s: %d keys are left whose TTL was extended", policy, left)
		}
		if bytes := c.each(20, "STRLEN", "appended"); bytes != 20*(len(cacheValue)+25) {
			t.Errorf("%s: the strings that were appended to have %d bytes", policy, bytes)
		}
		if left := c.each(20, "HEXISTS", "hash", "f"); left != 20 {
			t.Errorf("%s: %d of the hashes that were changed are left", policy, left)
		}
	}
}

// The test suite of go-redis asks for an idle time behind a switch to LFU and back.
func TestIdleTimeOutlastsLFU(t *testing.T) {
	c := newCache(t, "noeviction")
	c.must("SET", "k", "v")
	for _, want := range []int{0, 90} {
		c.PassTime(time.Duration(want) * time.Second)
		c.must("CONFIG", "SET", "maxmemory-policy", "volatile-lfu")
		c.must("OBJECT", "FREQ", "k")
		c.must("CONFIG", "SET", "maxmemory-policy", "noeviction")
		if idle := testkit.Must(t, c.Conn, "OBJECT", "IDLETIME", "k").Int; idle != int64(want) {
			t.Errorf("the key is idle for %d s, want %d", idle, want)
		}
	}
}

func TestFewVolatileKeysAreFound(t *testing.T) {
	c := newCache(t, "volatile-lru")
	testkit.Load(t, c.Conn, 8000, func(i int) []string {
		if i%5 == 0 {
			return []string{"SET", strconv.Itoa(i), "v", "EX", strconv.Itoa(i + 1)}
		}
		return []string{"SET", strconv.Itoa(i), "v"}
	})
	written := 0
	for ; testkit.Ask(t, c.Conn, "SET", fmt.Sprint("more", written), cacheValue) == "OK"; written++ {
		if written > 2*cacheKeys {
			t.Fatal("no write is refused")
		}
	}
	testkit.Eventually(c.t, "only keys without a deadline are left", func() bool { return c.must("DBSIZE") == strconv.Itoa(6400+written) })
	if stats := c.must("INFO", "commandstats"); !strings.Contains(stats, "rejected_calls=1,failed_calls=0") {
		t.Error(stats)
	}
}

func TestNothingIsEvictedInsideAUnit(t *testing.T) {
	c := newCache(t, "lru")
	c.must("MULTI")
	c.each(30, "SETRANGE", "k", "100000", "v")
	c.must("DBSIZE")
	if reply := testkit.Ask(t, c.Conn, "EXEC"); !strings.HasSuffix(reply, "31) (integer) 30") {
		t.Errorf("EXEC: %s", reply)
	}
	c.must("FLUSHALL")
	testkit.Expect(t, c.Conn, "(integer) 30", "EVAL", "for i = 1, 30 do redis.call('SETRANGE', i, 100000, 'v') end return redis.call('DBSIZE')", "0")
	// Ten fit. Each shard may have evicted the last one too many.
	if keys := testkit.Must(t, c.Conn, "EVAL", "return redis.call('DBSIZE')", "0").Int; keys < 8 || keys > 10 {
		t.Errorf("the next script finds %d keys", keys)
	}
}

func TestRoomIsRegainedAfterALargeWrite(t *testing.T) {
	c := newCache(t, "lru")
	c.each(cacheKeys, "SET", "{a}", cacheValue)
	c.must("SETRANGE", "{a}large", "500000", "v")
	if used := c.Shards.Used(); used > cacheBytes*102/100 {
		t.Errorf("%d bytes are used", used)
	}
}

func TestWhoHearsOfEviction(t *testing.T) {
	c := newCache(t, "lru")
	c.must("CONFIG", "SET", "notify-keyspace-events", "Ee")
	c.must("XGROUP", "CREATE", "victim", "g", "$", "MKSTREAM")
	subscriber, tracker, waiter := c.Dial(t), c.Dial(t), c.Dial(t)
	testkit.Must(t, subscriber, "SUBSCRIBE", "__keyevent@0__:evicted")
	testkit.Must(t, tracker, "HELLO", "3")
	testkit.Must(t, tracker, "CLIENT", "TRACKING", "ON", "NOLOOP")
	testkit.Must(t, tracker, "XLEN", "victim")
	if err := waiter.Send("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "victim", ">"); err != nil {
		t.Fatal(err)
	}
	if v, err := waiter.Receive(10 * time.Millisecond); err == nil {
		t.Fatal(v)
	}
	testkit.Eventually(c.t, "it waits", func() bool { return c.info("total_blocking_keys") == 1 })
	c.PassTime(42 * time.Second)
	c.must("CONFIG", "SET", "maxmemory", "1")
	for client, want := range map[testkit.Client]string{subscriber: `3) "victim"`, tracker: `1) "victim"`, waiter: "(error)"} {
		if v, err := client.Receive(time.Minute); err != nil || !strings.Contains(v.String(), want) {
			t.Errorf("%v, %v, want %s", v, err, want)
		}
	}
	testkit.Eventually(c.t, "INFO tells", func() bool {
		return c.info("evicted_keys") == 1 && c.info("evicted_last_idle_seconds") == 42 && c.info("current_eviction_exceeded_time") > 0
	})
}

func TestBackgroundEvictionWaitsForAPause(t *testing.T) {
	c := newCache(t, "lfu")
	c.each(cacheKeys, "SET", "k", cacheValue)
	c.must("CLIENT", "PAUSE", "100000", "WRITE")
	c.must("CONFIG", "SET", "memory-usage-threshold", "50%")
	time.Sleep(250 * time.Millisecond)
	testkit.Expect(t, c.Conn, fmt.Sprint("(integer) ", cacheKeys), "DBSIZE")
	c.must("CLIENT", "UNPAUSE")
	testkit.Eventually(c.t, "half is free", func() bool { return c.info("used_memory") <= cacheBytes/2 })
	if used := c.info("used_memory"); used < cacheBytes*45/100 {
		t.Errorf("only %d bytes are left", used)
	}
}

// The memory of a large collection comes back in steps, for which no other keys have to go.
func TestLargeVictim(t *testing.T) {
	c := newCache(t, "lru")
	c.must("CONFIG", "SET", "maxmemory", "0")
	testkit.Load(t, c.Conn, 3000, func(i int) []string { return []string{"RPUSH", "{a}large", cacheValue} })
	c.PassTime(time.Minute)
	c.each(100, "SET", "{a}", cacheValue)
	c.must("CONFIG", "SET", "maxmemory", "1mb")
	testkit.Eventually(c.t, "there is room", func() bool { return c.info("used_memory") <= cacheBytes })
	testkit.Expect(t, c.Conn, "(integer) 100", "DBSIZE")
}

func TestNodesOfCollectionsAreCompacted(t *testing.T) {
	c := newCache(t, "noeviction")
	c.must("CONFIG", "SET", "maxmemory", "0")
	const keys, members = 200, 20
	testkit.Load(t, c.Conn, keys*members, func(i int) []string {
		key, member := fmt.Sprint("{a}", i%keys), strconv.Itoa(i)+strings.Repeat(cacheValue, 1+i%2*2)
		return [][]string{{"RPUSH", key, member}, {"SADD", key, member}, {"HSET", key, member, "v"}, {"ZADD", key, "1", member}, {"XADD", key, "*", "f", member}}[i%5]
	})
	for i := 4; i < keys; i += 5 {
		c.must("XGROUP", "CREATE", fmt.Sprint("{a}", i), "g", "0")
		c.must("XREADGROUP", "GROUP", "g", "c", "COUNT", "9", "STREAMS", fmt.Sprint("{a}", i), ">")
	}
	c.each(keys/2, "DEL", "{a}")
	content := func() string {
		return c.must("DEBUG", "DIGEST") + testkit.Ask(t, c.Conn, "XINFO", "STREAM", "{a}199", "FULL")
	}
	mapped := func() (bytes int64) {
		c.Shards.NewExclusive().Run(false, func(call *shard.Call) { bytes = call.DatabaseUsage(0).Mapped })
		return bytes
	}
	want, before := content(), mapped()
	c.must("CONFIG", "SET", "maxmemory", "20mb", "maxmemory-policy", "lru")
	testkit.Eventually(c.t, "a third of the slabs is given back", func() bool { return mapped() < before*2/3 })
	if content() != want {
		t.Error("the collections are not what they were")
	}
}

func TestUsageOutlivesASnapshot(t *testing.T) {
	f := func(policy, option, subcommand, value string) {
		t.Helper()
		c := newCache(t, policy)
		c.must("SET", "k", "v")
		c.must("RESTORE", "k", "0", c.must("DUMP", "k"), "REPLACE", option, value)
		c.must("DEBUG", "RELOAD")
		testkit.Expect(t, c.Conn, "(integer) "+value, "OBJECT", subcommand, "k")
	}
	f("lru", "IDLETIME", "IDLETIME", "1000")
	f("lfu", "FREQ", "FREQ", "100")
}

func TestDoctorRecommendsAPolicy(t *testing.T) {
	testkit.SkipSerial(t)
	c := newCache(t, "lru")
	// A loop over more keys than fit is what LRU does worst.
	testkit.Load(t, c.Conn, 12_000, func(i int) []string { return []string{"SETRANGE", fmt.Sprint("{a}", i%300), "5000", "v"} })
	if advice := c.must("MEMORY", "DOCTOR"); !strings.Contains(advice, "CONFIG SET maxmemory-policy allkeys-lfu") {
		t.Error(advice)
	}
	c.must("CONFIG", "SET", "maxmemory-policy", "lfu")
	if advice := c.must("MEMORY", "DOCTOR"); strings.Contains(advice, "Policy") {
		t.Error(advice)
	}
}

func TestHitRateByDatabase(t *testing.T) {
	c := newCache(t, "lru")
	c.must("SELECT", "2")
	c.each(3, "SET", "k", "v")
	c.each(4, "GET", "k")
	if stats := c.must("INFO", "stats"); !strings.Contains(stats, "keyspace_misses:1\r\nkeyspace_reads_db2:hits=3,misses=1,hit_rate=0.7500\r\n") {
		t.Error(stats)
	}
	c.must("CONFIG", "RESETSTAT")
	if stats := c.must("INFO", "stats"); strings.Contains(stats, "keyspace_reads") {
		t.Error(stats)
	}
}

// Clients write beside each other while policies and databases change: none is refused or left waiting.
func TestEvictionBesideEverything(t *testing.T) {
	c := newCache(t, "lru")
	var clients sync.WaitGroup
	for id := range uint64(4) {
		conn, r := c.Dial(t), rand.New(rand.NewPCG(id, 1))
		clients.Go(func() {
			for i := range 1500 {
				key, value := strconv.Itoa(r.IntN(3000)), strings.Repeat("v", 1+r.IntN(2*i+1))
				commands := [][]string{
					{"SET", key, value}, {"MSET", key, value, key + "b", value}, {"GET", key}, {"SET", "{a}" + key, value, "EX", "100"},
					{"HSET", "h" + key[:1], key, value}, {"COPY", "h" + key[:1], "copy", "REPLACE"},
					{"EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return #redis.call('GET', KEYS[1])", "1", key, value},
				}
				if i%100 == 0 {
					commands = [][]string{{"SWAPDB", "0", "1"}, {"CONFIG", "SET", "maxmemory-policy", []string{"lru", "lfu", "arc", "random"}[r.IntN(4)]}}
				}
				args := commands[r.IntN(len(commands))]
				if v, err := conn.Do(args...); err != nil || v.Err() != nil {
					t.Errorf("%.20q: %v, %v", args, v, err)
					return
				}
			}
		})
	}
	clients.Wait()
	testkit.Eventually(c.t, "keys have gone, and memory is within the limit", func() bool { return c.info("evicted_keys") > 0 && c.info("used_memory") <= cacheBytes })
}

// stalledSink takes nothing of a snapshot until resume is closed.
type stalledSink struct{ resume chan struct{} }

func (s stalledSink) Write(int, snapshot.Block) error {
	<-s.resume
	return nil
}

// A key that a snapshot has not taken yet stays in memory when it is evicted.
func TestEvictingBesideAStalledSnapshot(t *testing.T) {
	for name, write := range map[string][]string{
		"strings":      {"SET", strings.Repeat("v", 100<<10)},
		"long strings": {"SET", strings.Repeat("v", 300<<10)},
		"long lists":   append([]string{"RPUSH"}, slices.Repeat([]string{cacheValue[:250]}, 1100)...),
	} {
		t.Run(name, func(t *testing.T) {
			const limit = 24 << 20
			writes := limit / len(strings.Join(write, ""))
			c := newCache(t, "lru")
			c.must("CONFIG", "SET", "maxmemory", strconv.Itoa(limit))
			c.each(writes, write[0], "old", write[1:]...)
			before := c.each(writes, "EXISTS", "old")

			cut, sink := make(chan struct{}), stalledSink{make(chan struct{})}
			var taking sync.WaitGroup
			defer taking.Wait()
			defer close(sink.resume)
			taking.Go(func() {
				o := snapshot.Options{Native: true, Slice: -1, AtCut: func(*shard.Call) { close(cut) }}
				if keys, err := snapshot.Take(context.Background(), c.Engine, o, sink); err != nil || int(keys) < before*9/10 {
					t.Errorf("the snapshot has %d keys of %d: %v", keys, before, err)
				}
			})
			<-cut
			c.each(writes, write[0], "new", write[1:]...)
			old, fresh := c.each(writes, "EXISTS", "old"), c.each(writes, "EXISTS", "new")
			if old < before/3 || old+fresh < before*8/10 || old+fresh > before*11/10 {
				t.Errorf("%d keys have become %d old and %d new ones", before, old, fresh)
			}
		})
	}
}
