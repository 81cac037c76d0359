package server_test

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
)

// clusterKeys is how many keys these tests use: enough for each shard to have some.
const clusterKeys = 64

func TestClusterClients(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, 3, "--cluster-election-timeout", "1000")
	t.Run("go-redis", func(t *testing.T) { testGoRedisCluster(t, c) })
	t.Run("one role each", func(t *testing.T) { testRoles(t, c) })
	t.Run("redis-cli", func(t *testing.T) { testCLICluster(t, c) })
	t.Run("rolling restart", func(t *testing.T) {
		writeThrough(t, c, func(progress func()) {
			for i := range c.Nodes {
				c.Nodes[i].Stop()
				progress()
				c.Start(t, i)
				c.Settle(t)
			}
		})
	})
	t.Run("kill", func(t *testing.T) {
		writeThrough(t, c, func(progress func()) {
			c.Kill(t, 0)
			progress()
			c.Start(t, 0)
			c.Settle(t)
		})
	})
}

func goRedisCluster(t *testing.T, c *testkit.Cluster, o redis.ClusterOptions) *redis.ClusterClient {
	o.Addrs, o.ReadTimeout = []string{c.Nodes[0].Addr}, clusterPatience
	client := redis.NewClusterClient(&o)
	t.Cleanup(func() { client.Close() })
	return client
}

func testGoRedisCluster(t *testing.T, c *testkit.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
	defer cancel()
	client := goRedisCluster(t, c, redis.ClusterOptions{})
	f := func(command redis.Cmder, want string) {
		t.Helper()
		if command.Err() != nil || !strings.HasSuffix(command.String(), want) {
			t.Fatalf("%v, want %s", command, want)
		}
	}
	ok := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	script := redis.NewScript("return redis.call('incr', KEYS[1])")
	f(script.Load(ctx, client), script.Hash())
	ok(client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range clusterKeys {
			script.EvalSha(ctx, p, []string{strconv.Itoa(i)})
		}
		return nil
	}))
	f(client.DBSize(ctx), fmt.Sprint(": ", clusterKeys))
	var scanned atomic.Int64
	ok(nil, client.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error {
		keys := node.Scan(ctx, 0, "", 5).Iterator()
		for range keys.Vals(ctx) {
			scanned.Add(1)
		}
		return keys.Err()
	}))
	if scanned.Load() != clusterKeys {
		t.Errorf("SCAN of all primaries finds %d keys", scanned.Load())
	}
	ok(nil, client.Watch(ctx, func(tx *redis.Tx) error {
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "7").Err() })
		return err
	}, "7"))
	f(client.Get(ctx, "7"), ": 2")
	if err := client.Eval(ctx, "#!lua\nredis.call('get', 'a')", []string{"b"}).Err(); !strings.Contains(fmt.Sprint(err), "the same slot") {
		t.Errorf("a script that leaves its slot: %v", err)
	}
	ok(client.ClusterLinks(ctx).Result())

	awaitEqualDigests(t, c)
	f(goRedisCluster(t, c, redis.ClusterOptions{ReadOnly: true, Protocol: 2}).Get(ctx, "7"), ": 2")

	sharded := client.SSubscribe(ctx, "orders")
	defer sharded.Close()
	ok(sharded.Receive(ctx))
	f(client.SPublish(ctx, "orders", "one"), ": 1")
	ok(sharded.ReceiveMessage(ctx))
}

// Clients keep one entry for each node, from where they meet it first: redis-py and node-redis in CLUSTER SLOTS,
// Lettuce in CLUSTER SHARDS. Either must give each primary all its slots.
func testRoles(t *testing.T, c *testkit.Cluster) {
	c.Settle(t)
	client := goRedisCluster(t, c, redis.ClusterOptions{})
	var slots int64
	seen := map[string]bool{}
	for _, s := range client.ClusterShards(t.Context()).Val() {
		if len(s.Nodes) != 1 || seen[s.Nodes[0].ID] {
			t.Fatalf("a node is in several shards: %+v", s)
		}
		seen[s.Nodes[0].ID] = true
		for _, r := range s.Slots {
			slots += r.End - r.Start + 1
		}
	}
	//lint:ignore SA1019 It is what most clients ask.
	for _, r := range client.ClusterSlots(t.Context()).Val() {
		if slots += int64(r.End - r.Start + 1); len(r.Nodes) != 1 || !seen[r.Nodes[0].ID] {
			t.Errorf("a primary is also a replica: %+v", r)
		}
	}
	if slots != 2*slot.Count {
		t.Errorf("the two replies cover %d slots", slots)
	}
}

func testCLICluster(t *testing.T, c *testkit.Cluster) {
	testkit.Program(t, "redis-cli")
	f := func(line string, wants ...string) {
		t.Helper()
		c.Settle(t)
		out, err := exec.CommandContext(t.Context(), "redis-cli", strings.Fields(line)...).CombinedOutput()
		for _, want := range wants {
			if err != nil || !strings.Contains(string(out), want) {
				t.Errorf("redis-cli %s: %v, want %q in\n%s", line, err, want, out)
			}
		}
	}
	f("--cluster call "+c.Nodes[0].Addr+" FLUSHALL", c.Nodes[0].Addr+": OK", c.Nodes[1].Addr+": OK", c.Nodes[2].Addr+": OK")
	for i, n := range c.Nodes {
		f(fmt.Sprintf("-c -u redis://%s SET key%d x", n.Addr, i), "OK")
		f("--cluster check "+n.Addr, "All nodes agree about slots configuration", "All 16384 slots covered")
		f("--cluster info "+n.Addr, fmt.Sprint(i+1, " keys in 3 masters"))
	}
}

// writeThrough has go-redis write while something happens to the nodes, and finds all that was acknowledged.
// progress waits until every key has been written again.
func writeThrough(t *testing.T, c *testkit.Cluster, happen func(progress func())) {
	// A node that is down sends no MOVED: the client learns of the next leader only by asking.
	client := goRedisCluster(t, c, redis.ClusterOptions{ClusterStateReloadInterval: 200 * time.Millisecond})
	key := func(n int64) string { return fmt.Sprint(t.Name(), n%clusterKeys) }
	ctx, cancel := context.WithCancel(t.Context())
	var acknowledged atomic.Int64
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			n := acknowledged.Load()
			if err := client.SAdd(ctx, key(n), n).Err(); err == nil {
				acknowledged.Add(1)
			} else if ctx.Err() == nil {
				t.Logf("write %d: %v", n, err)
			}
		}
	})
	progress := func() {
		goal := acknowledged.Load() + clusterKeys
		testkit.Eventually(t, "the client writes again", func() bool { return acknowledged.Load() > goal })
	}
	progress()
	happen(progress)
	progress()
	cancel()
	for n := range acknowledged.Load() {
		if there, err := client.SIsMember(t.Context(), key(n), n).Result(); !there {
			t.Fatalf("write %d is lost: %v", n, err)
		}
	}
	awaitEqualDigests(t, c)
}
