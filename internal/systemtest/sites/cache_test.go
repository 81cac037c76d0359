package sites

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/cluster/sitelink"
	"hyperkv/internal/testkit"
)

// cacheKeys is how many keys fill a cache once its CRDT metadata has settled. Shares of keys are of this number.
const cacheKeys = 30_000

// cacheTurnovers is how many times cacheKeys are written during a cut. Tombstones for all would take more than the limit.
const cacheTurnovers = 4

// A cache is a site that is written to with ever new keys.
type cache struct {
	*site
	name    string
	written int
}

// write runs commands, separated by semicolons, for each of so many new keys. K is the key, and V a value of 100 bytes.
// Any error fails the test, OOM included.
func (c *cache) write(commands string, keys int) {
	c.t.Helper()
	each := strings.Split(commands, "; ")
	testkit.Load(c.t, c.Conn, keys*len(each), func(i int) []string {
		words := strings.Fields(each[i%len(each)])
		for j, word := range words {
			switch word {
			case "K":
				words[j] = fmt.Sprintf("key:%s:%010d", c.name, c.written+i/len(each))
			case "V":
				words[j] = strings.Repeat(fmt.Sprintf("%020d", rand.Uint64()), 5)
			}
		}
		return words
	})
	c.written += keys
}

// limit makes the memory that each site uses its limit.
func limit(all ...*site) {
	for _, s := range all {
		s.do(fmt.Sprintf("CONFIG SET maxmemory %.0f", s.fact("memory", "used_memory")*1.01))
	}
}

// expectShare counts the keys of a server, or of all nodes of a cluster.
func (s *site) expectShare(when string, percent int64, otherNodes ...*site) {
	s.t.Helper()
	var keys int64
	for _, node := range append(otherNodes, s) {
		keys += testkit.Must(s.t, node, "DBSIZE").Int
	}
	share := keys * 100 / cacheKeys
	s.t.Logf("%s: %d %% of the keys; of %.0f bytes, %.0f are keys and metadata, and %.0f the metadata's %.0f entries", when, share, s.fact("memory", "maxmemory"),
		s.fact("everything", "arena_bytes"), s.fact("crdt", "crdt_ledger_bytes"), s.fact("crdt", "crdt_ledger_keys"))
	if share < percent {
		s.t.Errorf("%s the cache has %d %% of the keys, want %d %%", when, share, percent)
	}
}

// A cut takes site 1 away from site 2, the cache, and returns what mends it. Site 2 has room for its tombstones.
type cut func(away *site, c *cache) (mend func())

func paused(_ *site, c *cache) func() {
	c.do("CRDT.PAUSE 1")
	return func() { c.do("CRDT.RESUME 1") }
}

func killed(away *site, _ *cache) func() {
	away.kill()
	return func() {
		away.server = away.server.Restart(away.t)
		away.Conn = testkit.Connect(away.t, away.server)
		away.await("loading:0", "INFO", "persistence")
	}
}

// The first changes go into the socket buffers, and their keys need tombstones. The links are still open after the pause.
func hung(away *site, c *cache) func() {
	signal := func(s syscall.Signal) {
		if err := away.server.Signal(s); err != nil {
			away.t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	away.t.Cleanup(func() { _ = away.server.Signal(syscall.SIGCONT) })
	c.write("SET K V", cacheKeys/20)
	time.Sleep(2 * time.Second)
	return func() { signal(syscall.SIGCONT) }
}

// The case of 64 shards is in package merging: in a server, their overhead would take much of a limit as small as this.
func TestCacheStaysFullDuringACut(t *testing.T) {
	testkit.Slow(t)
	for _, row := range []struct {
		name string
		// fill makes the keys that are there before the cut, and write those of the cut. Both are SET unless given.
		fill, write             string
		cut                     cut
		flags                   []string
		both, restarts, limited bool
		// during and after are the least shares of keys during and after the cut: 60 and 50 unless given.
		during, after int64
	}{
		{name: "strings"},
		{name: "counters", write: "INCR K"},
		// A limit from the start makes used_memory include the reserve for tombstones.
		{name: "counters alone", fill: "INCR K", limited: true},
		{name: "counters with a TTL", fill: "SET K 0 EX 1000; INCR K", limited: true, during: 55},
		{name: "short strings", fill: "SET K short", limited: true},
		{name: "hashes", fill: "HSET K f V"},
		{name: "lists", fill: "RPUSH K V"},
		{name: "streams", fill: "XADD K * f V"},
		// The metadata of a set or sorted set has a second copy of each member.
		{name: "sets", fill: "SADD K V"},
		{name: "sorted sets", fill: "ZADD K 1 V"},
		{name: "DEL", write: "SET K V; DEL K"},
		{name: "expiry", write: "SET K V PX 1"},
		{name: "LFU", flags: []string{"--eviction-policy", "allkeys-lfu"}},
		{name: "killed peer", cut: killed},
		{name: "hung peer", cut: hung},
		// After a restart nobody knows which keys were sent, so all that were there then need tombstones.
		{name: "restart", restarts: true},
		{name: "both sites written", both: true},
		// This backend has room for all keys, but tombstones would fill its memory.
		{name: "backend", write: "SET K V; DEL K", flags: []string{"--storage-backend", "lmdb", "--storage-when-full", "evict"}, during: 100, after: 100},
	} {
		t.Run(row.name, func(t *testing.T) {
			testkit.Rotate(t)
			all := newSites(t, 2)
			// Nor does site 1 leave site 2 behind, which would give it an easier time.
			flags := []string{"--eviction-policy", "allkeys-lru", "--peer-max-lag", "0"}
			if row.limited {
				flags = append(flags, "--max-memory", "8mb")
			}
			all[0].start(flags...)
			flags = append(flags, row.flags...)
			all[1].start(flags...)
			away, c := &cache{site: all[0], name: "a"}, &cache{site: all[1], name: "b"}
			for _, s := range all { // or the fill is a backlog, whose metadata is exempt from the limit for the next 10 s
				s.await("connected=1,unconfirmed_partitions=0", "INFO", "crdt")
			}
			fill := cmp.Or(row.fill, "SET K V")
			c.write(fill, cacheKeys)
			agree(all...)
			limit(all...)
			if row.cut == nil {
				row.cut = paused
			}
			mend := row.cut(away.site, c)
			for turnover := range cacheTurnovers {
				if row.restarts && turnover == 1 {
					away.do("CRDT.PAUSE 2")
					bytes := c.fact("memory", "maxmemory")
					c.kill()
					c.start(append(flags, "--max-memory", strconv.Itoa(int(bytes)))...)
					mend = func() { away.do("CRDT.RESUME 2") }
				}
				for range cacheKeys / 1000 {
					c.write(cmp.Or(row.write, fill), 1000)
					if row.name == "expiry" { // keys that wait for their expiry would evict others
						c.await("expires=0", "INFO", "keyspace")
					}
				}
				if row.both {
					away.write(fill, cacheKeys)
				}
				c.expectShare("during the cut", cmp.Or(row.during, 60))
			}
			mend()
			c.await("connected=1,unconfirmed_partitions=0", "INFO", "crdt")
			agree(all...)
			c.expectShare("after the cut", cmp.Or(row.after, 50))
		})
	}
}

func TestClusterStaysFullDuringACut(t *testing.T) {
	c := newCluster(t, "--eviction-policy", "allkeys-lru", "--cluster-shards", "3")
	c.server.start("--eviction-policy", "allkeys-lru")
	c.found(c.asSite()...)
	node := &cache{site: c.client(0), name: "b"}
	node.write("SET K V", cacheKeys)
	c.server.await(strconv.Itoa(cacheKeys), "DBSIZE")
	c.agree()
	limit(c.server, node.site)
	c.server.do("CRDT.PAUSE 2")
	for range cacheTurnovers {
		node.write("SET K V", cacheKeys)
		node.expectShare("during the cut", 60, c.client(1), c.client(2))
	}
	c.server.do("CRDT.RESUME 2")
	for i := range c.Nodes {
		c.client(i).await("connected=1,unconfirmed_partitions=0", "INFO", "crdt")
	}
	c.agree()
	node.expectShare("after the cut", 50, c.client(1), c.client(2))
}

// The two sites that are linked send each other every key, so only leaving the third behind frees their tombstones.
func TestCachesLeaveASilentSiteBehind(t *testing.T) {
	all := startSites(t, 3, "--eviction-policy", "allkeys-lru")
	c, away := &cache{site: all[0], name: "a"}, all[2]
	c.write("SET K V", cacheKeys)
	agree(all...)
	limit(all...)
	away.do("CRDT.PAUSE 1", "CRDT.PAUSE 2", "INCRBY n 5")
	c.write("SET K V", cacheKeys/10)
	time.Sleep(2*sitelink.Silence + 2*time.Second) // each site vouches for a peer that it has heard recently
	leftBehind := func() bool { return strings.Contains(testkit.Must(t, c, "INFO", "crdt").Text(), "left-behind") }
	if leftBehind() {
		t.Fatal("a site is left behind although there is room for its tombstones")
	}
	for !leftBehind() {
		if c.written > 2*cacheKeys {
			t.Fatal("the silent site is not left behind")
		}
		c.write("SET K V", cacheKeys/50)
		c.expectShare("during the cut", 60)
		time.Sleep(200 * time.Millisecond) // for which INFO may be behind
	}
	for range 3 {
		agree(all[:2]...)
		c.write("SET K V", cacheKeys/5)
		c.expectShare("during the cut", 60)
	}
	away.do("GET n", "CRDT.RESUME 1", "CRDT.RESUME 2") // or it is older than all that arrives, and may be evicted for that
	c.await(`"5"`, "GET", "n")
	agree(all...)
	c.expectShare("after the cut", 50)
}
