package replicated

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"hyperkv/cluster/group"
	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// followerOfAllShards is the state of a cluster's only group, on a node that does nothing else.
func followerOfAllShards(t testing.TB) *state {
	d := &Dataset{log: slog.New(slog.DiscardHandler), shards: defaultShards, o: Options{Config: config.Default()}}
	e, err := engine.New(engine.Options{Config: d.o.Config, Families: embedded.Families(), Cluster: d, ClusterShards: d.shards})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	rules := topology.Rules{Shards: d.shards, Replicas: 1, CrossSlot: true, Databases: 16, ElectionMillis: 300}
	cluster := topology.Found("test", rules, []topology.Node{{ID: "a/1"}})
	d.engine, d.recorders = e, make([]recorder, d.shards)
	d.topology.Store(cluster)
	e.Shards.Router.SetLayout(&shard.Layout{Slots: *cluster.Table()})
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) { c.SetEffects(d.record) })
	return newState(d, 0, e.Shards.Shards)
}

func batchOf(database int, effects ...string) (b group.Batch) {
	for _, line := range effects {
		b.Effects = effect.Append(b.Effects, database, bytes.Fields([]byte(line))...)
	}
	return b
}

// randomEffect is one whose result depends on its place among the others. A barrier reads one shard and writes another.
func randomEffect(r *rand.Rand, barrier bool) string {
	x, n := r.IntN(40), r.IntN(1000)
	y := (x + 1 + r.IntN(39)) % 40
	templates := []string{"APPEND s%[1]d %[3]d", "APPEND s%[1]d %[3]d", "SET s%[1]d %[3]d PXAT 9000000000%[3]d", "MSET s%[1]d %[3]d s%[2]d x%[3]d",
		"DEL s%[1]d s%[2]d", "RPUSH l%[1]d %[3]d", "RPUSH l%[1]d %[2]d", "LPOP l%[1]d", "HINCRBY h%[1]d f%[2]d %[3]d", "ZADD z%[1]d %[3]d m%[2]d",
		"SADD t%[1]d %[2]d", "SET w%[3]d %[1]d"}
	if barrier {
		templates = []string{"LMOVE l%[1]d l%[2]d LEFT RIGHT", "COPY s%[1]d s%[2]d REPLACE", "SUNIONSTORE t%[1]d t%[2]d t0", "MOVE s%[1]d %[4]d",
			"SORT l%[1]d BY nosort GET w* STORE copy%[2]d", "ZUNIONSTORE z%[1]d 2 z%[2]d z0", "SWAPDB 2 %[4]d", "MSETNX n%[3]d 1 s%[1]d 2"}
	}
	return fmt.Sprintf(templates[r.IntN(len(templates))], x, y, n, r.IntN(2))
}

func TestParallelApplyEqualsSerial(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	serial, parallel := followerOfAllShards(t), followerOfAllShards(t)
	parallel.exclusive(func(c *shard.Call) {
		if !c.AllowsParallelRepeats() {
			t.Error("the batches would not be divided")
		}
	})
	r := rand.New(rand.NewPCG(1, 2))
	for _, barrierEvery := range []int{1 << 30, 1000, 300, 100, 5, 200} {
		var all group.Batch
		for range 3000 {
			one := batchOf(2, randomEffect(r, r.IntN(barrierEvery) == 0))
			if err := serial.Apply(one); err != nil {
				t.Fatal(err)
			}
			all.Effects = append(all.Effects, one.Effects...)
		}
		if err := parallel.Apply(all); err != nil || len(all.Effects) <= parallelBatchBytes {
			t.Fatalf("a batch of %d bytes: %v", len(all.Effects), err)
		}
		if got, want := datasetDigest(parallel), datasetDigest(serial); got != want {
			t.Fatalf("with a barrier every %d effects the digest is %s, want %s", barrierEvery, got, want)
		}
	}
}

func TestParallelApplyReportsTheFirstFailure(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	f := func(want string, wrong ...string) {
		t.Helper()
		var sets []string
		for i := range 1000 {
			sets = append(sets, fmt.Sprintf("SET key%d value", i))
		}
		err := followerOfAllShards(t).Apply(batchOf(0, slices.Concat(sets, wrong, sets)...))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	f("LPUSH", "LPUSH key1 x", "HSET key2 f v", "HSET key3 f v")
	f("NOSUCH", "NOSUCH key1")
	f("PUBLISH", "PUBLISH channel message")
	f("MSET", "MSET a 1 b")
}

// datasetDigest is the reply of DEBUG DIGEST.
func datasetDigest(s *state) (sum string) {
	s.exclusive(func(c *shard.Call) {
		_ = timeless(c, func(c *shard.Call) error { // whose only error would be that of this function
			sum = string(s.newDigest(c, 0).ask("debug", "digest", nil))
			return nil
		})
	})
	return sum
}
