package process

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

var kilobyte = strings.Repeat("v", 1000)

// Values that grow leave free slots which nothing fits into.
func TestResidentMemoryKeepsTheLimit(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("resident memory is read from /proc")
	}
	const limit, rounds, writes = 128 << 20, 60, 10_000
	for name, write := range map[string]func(key int, value string) []string{
		"strings": func(key int, value string) []string { return []string{"SET", strconv.Itoa(key), value} },
		"hashes": func(key int, value string) []string {
			return []string{"HSET", strconv.Itoa(key / 2), strconv.Itoa(key), value}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := testkit.Connect(t, testkit.StartBinary(t, "--maxmemory", strconv.Itoa(limit), "--eviction-policy", "random", "--appendonly", "no", "--worker-threads", "2"))
			peak := 0
			for round := range rounds {
				testkit.Load(t, c, writes, func(i int) []string { return write(round*writes+i, kilobyte[:100+round/10*180]) })
				peak = max(peak, anonymousBytes(t, c))
			}
			data, _ := strconv.Atoi(systemtest.Info(t, c, "used_memory_dataset"))
			t.Logf("peak %.3f and data %.3f of the limit", float64(peak)/limit, float64(data)/limit)
			if peak > limit+12<<20 || data < limit*2/3 { // the heap and huge pages grow by megabytes
				t.Fail()
			}
		})
	}
}

// anonymousBytes is the resident anonymous memory of the server of a connection.
func anonymousBytes(t *testing.T, c *testkit.Conn) int {
	t.Helper()
	status, err := os.ReadFile("/proc/" + systemtest.Info(t, c, "process_id") + "/status")
	if err != nil {
		t.Fatal(err)
	}
	kilobytes, _ := strconv.Atoi(string(regexp.MustCompile(`RssAnon:\s*(\d+)`).FindSubmatch(status)[1]))
	return kilobytes << 10
}

// 38 MB of values of all sizes leave a nearly empty slab in each class of each database of each shard.
func TestResidentMemoryWithManyShards(t *testing.T) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("resident memory is read from /proc, and the race detector adds to it")
	}
	const keys, residentMax = 32_000, 100 << 20
	value := strings.Repeat("v", 8<<10)
	for _, size := range []struct{ shards, databases int }{{2, 1}, {16, 8}, {64, 1}} {
		t.Run(fmt.Sprintf("%d shards", size.shards), func(t *testing.T) {
			c := testkit.Connect(t, testkit.StartBinary(t, "--maxmemory", "256mb", "--eviction-policy", "lru", "--appendonly", "no",
				"--worker-threads", strconv.Itoa(size.shards)))
			r := rand.New(rand.NewPCG(1, 1))
			for database := range size.databases {
				testkit.Must(t, c, "SELECT", strconv.Itoa(database))
				testkit.Load(t, c, keys/size.databases, func(i int) []string {
					return []string{"SET", strconv.Itoa(i), value[:int(math.Exp2(3+10*r.Float64()))]}
				})
			}
			t.Logf("%d MiB are resident after the writes", anonymousBytes(t, c)>>20)
			testkit.Eventually(t, "at most 100 MiB are resident", func() bool { return anonymousBytes(t, c) <= residentMax })
			if evicted := systemtest.Info(t, c, "evicted_keys"); evicted != "0" {
				t.Errorf("%s keys were evicted", evicted)
			}
		})
	}
}

func TestKilledWhileEvicting(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 3, "--maxmemory", "4mb", "--eviction-policy", "lru")
	c, written := testkit.Connect(t, s), 0
	for ; ; written++ {
		switch written {
		case 5000:
			testkit.Must(t, c, "BGSAVE")
		case 8000:
			time.AfterFunc(5*time.Millisecond, func() { _ = s.Signal(syscall.SIGKILL) })
		}
		if v, err := c.Do("SET", strconv.Itoa(written), kilobyte); err != nil {
			break
		} else if v.Err() != nil {
			t.Fatal(v)
		}
	}
	s.Kill()
	c = testkit.Connect(t, systemtest.StartDurable(t, dir, "everysec", 3)) // without a limit
	for i := written - 500; i < written; i++ {
		testkit.Expect(t, c, "(integer) 1000", "STRLEN", strconv.Itoa(i))
	}
	if keys := testkit.Must(t, c, "DBSIZE").Int; written < 8000 || keys > 4500 {
		t.Errorf("%d keys of %d are there", keys, written)
	}
}

func TestReplicaLeavesEvictionToItsPrimary(t *testing.T) {
	flags := []string{"--eviction-policy", "arc", "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0", "--maxmemory"}
	s := testkit.StartBinary(t, append(flags, "2mb")...)
	primary, replica := testkit.Connect(t, s), testkit.Connect(t, testkit.StartBinary(t, append(flags, "1mb")...))
	redis := testkit.Connect(t, testkit.StartRedis(t))
	write := func(from int) {
		testkit.Load(t, primary, 4000, func(i int) []string { return []string{"SET", strconv.Itoa(from + i/2), kilobyte} })
	}
	write(0)
	host, port, _ := net.SplitHostPort(s.Addr)
	for _, c := range []*testkit.Conn{replica, redis} {
		testkit.Must(t, c, "REPLICAOF", host, port)
		testkit.Eventually(t, "the link is up", func() bool { return systemtest.Info(t, c, "master_link_status") == "up" })
	}
	write(2000)
	testkit.Eventually(t, "all have the same keys", func() bool {
		return systemtest.Digest(t, primary) == systemtest.Digest(t, replica) && testkit.Ask(t, primary, "DBSIZE") == testkit.Ask(t, redis, "DBSIZE")
	})
	if there, here := systemtest.Info(t, primary, "evicted_keys"), systemtest.Info(t, replica, "evicted_keys"); there == "0" || here != "0" {
		t.Errorf("the primary has evicted %s keys, the replica %s", there, here)
	}
	testkit.Must(t, replica, "CONFIG", "SET", "replica-ignore-maxmemory", "no")
	write(4000)
	testkit.Eventually(t, "the replica keeps its own limit, and its place in the stream", func() bool {
		return testkit.Must(t, replica, "DBSIZE").Int < 1100 && systemtest.Info(t, primary, "master_repl_offset") == systemtest.Info(t, replica, "master_repl_offset")
	})
}

func TestHotKeysAfterARestart(t *testing.T) {
	dir, flags := t.TempDir(), []string{"--eviction-policy", "lfu", "--lfu-decay-time", "0"}
	s := systemtest.StartDurable(t, dir, "no", 2, flags...)
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "SET", "cold", "v")
	testkit.Load(t, c, 2000, func(int) []string { return []string{"RPUSH", "hot", kilobyte} })
	counter := testkit.Must(t, c, "OBJECT", "FREQ", "hot").Int
	testkit.Must(t, c, "SAVE")
	s.Kill()
	host, port, _ := net.SplitHostPort(systemtest.StartDurable(t, dir, "no", 3, flags...).Addr)
	out, err := exec.Command("redis-cli", "-h", host, "-p", port, "--hotkeys").CombinedOutput()
	if want := fmt.Sprintf(`counter: %d\s+keyname: "?hot`, counter); err != nil || counter < 20 || !regexp.MustCompile(want).Match(out) {
		t.Errorf("%v, want %s in\n%s", err, want, out)
	}
}

func TestClientsThatHoldMostAreEvicted(t *testing.T) {
	s := testkit.StartBinary(t, "--maxmemory", "100mb", "--maxmemory-clients", "3%")
	queue := func(kilobytes int, first ...string) *testkit.Conn {
		c := testkit.Connect(t, s)
		testkit.Must(t, c, first...)
		testkit.Must(t, c, "MULTI")
		testkit.Load(t, c, kilobytes, func(int) []string { return []string{"ECHO", kilobyte} })
		return c
	}
	exempt, large, small := queue(5000, "CLIENT", "NO-EVICT", "ON"), queue(2000, "PING"), queue(1000, "PING")
	if v, err := large.Receive(time.Minute); err == nil || os.IsTimeout(err) {
		t.Errorf("the largest client is still there: %v, %v", v, err)
	}
	testkit.Must(t, exempt, "DISCARD")
	testkit.Must(t, small, "DISCARD")

	// What a client has not read is given up at once.
	testkit.Must(t, exempt, "SETRANGE", "long", "50000000", "v")
	if err := small.Write([]byte("GET long\r\n")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "both are counted", func() bool { return systemtest.Info(t, exempt, "evicted_clients") == "2" })
	if _, err := small.Receive(time.Minute); err == nil {
		t.Error("the reply was kept")
	}
}
