package engine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// A testBatch is units for ApplyBatch, and the ApplyProgress that checks the order of its calls.
type testBatch struct {
	t       testing.TB
	changes []effect.Effect
	ends    []int

	settled, reported int // units
	settlings         int
	failures          []string
	onSettled         func(units int)
}

// add adds a unit of commands in database 0.
func (b *testBatch) add(lines ...string) {
	for _, line := range lines {
		b.changes = append(b.changes, effect.Effect{Args: bytes.Fields([]byte(line))})
	}
	b.ends = append(b.ends, len(b.changes))
}

func (b *testBatch) Settled(units int) {
	if units <= b.settled || b.reported != b.settled {
		b.t.Errorf("%d units are settled after %d, of which %d were reported", units, b.settled, b.reported)
	}
	b.settled = units
	if b.settlings++; b.onSettled != nil {
		b.onSettled(units)
	}
}

func (b *testBatch) Failed(err error) { b.failures = append(b.failures, err.Error()) }
func (b *testBatch) Reported()        { b.reported = b.settled }

func (b *testBatch) apply(a *Applier) {
	if a.ApplyBatch(b.changes, b.ends, b); b.reported != len(b.ends) {
		b.t.Errorf("%d of %d units were reported", b.reported, len(b.ends))
	}
}

func atShardCounts(t *testing.T, test func(t *testing.T, shards int)) {
	for _, shards := range []int{2, 16, 64} {
		t.Run(strconv.Itoa(shards), func(t *testing.T) { test(t, shards) })
	}
}

// valuesOf reads keys of database 0 at one moment, at which it calls also.
func valuesOf(e *Engine, keys []string, also func()) (values []string) {
	e.Shards.NewExclusive().Run(false, func(c *shard.Call) {
		c.Begin(0, nil)
		for _, key := range keys {
			value := ""
			if entry := c.DB.Peek([]byte(key)); entry.Exists() {
				value = string(entry.Text(nil))
			}
			values = append(values, value)
		}
		also()
	})
	return values
}

func numberedKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, "key"+strconv.Itoa(i))
	}
	return keys
}

// A batch is one transaction and one record, and its shards run at the same time.
func TestBatchRunsOnSeveralCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	atShardCounts(t, func(t *testing.T, shards int) {
		var arrived atomic.Int32
		meet := Family{Name: "meeting", Commands: []Command{{Name: "MEET", Arity: 2, Keys: OneKey("RW"), Flags: Write, Run: func(c *shard.Call) error {
			arrived.Add(1)
			if !testkit.Poll(testkit.Patience, func() bool { return arrived.Load() == 2 }) {
				t.Error("a shard has run alone")
			}
			return c.Reply.OK()
		}}}}
		records := 0
		e := newEngine(t, Options{Families: []Family{meet}, Effects: func([]*shard.Shard, []effect.Effect) { records++ }}, onShards(shards))
		b := &testBatch{t: t}
		b.add("MEET " + keyOn(e, 0, 0))
		for i := range 1000 {
			b.add(fmt.Sprintf("SET a%d x", i))
			b.add(fmt.Sprintf("MSET b%d x c%d x", i, i), fmt.Sprintf("DEL a%d b%d", i, i))
		}
		b.add("MEET " + keyOn(e, shards-1, 0))
		if b.apply(e.NewApplier()); b.settlings != 1 || records != 1 {
			t.Errorf("%d transactions and %d records, want one of each", b.settlings, records)
		}
		connect(t, e).ask(":1000\r\n", "DBSIZE")
		var calls uint64
		for _, s := range e.Shards.Shards {
			if counter := s.FromPrimary(); counter != nil {
				calls += uint64(counter.Calls())
			}
		}
		if calls != uint64(len(b.changes)) {
			t.Errorf("%d commands are counted as %d", len(b.changes), calls)
		}
	})
}

// Neither a short batch nor a long one waits for a shard that it does not name.
func TestBatchHoldsOnlyItsShards(t *testing.T) {
	e := newEngine(t, Options{}, onShards(16))
	defer busy(t, e, 5)()
	x, y := keyOn(e, 0, 0), keyOn(e, 9, 0)
	for _, rounds := range []int{1, 500} {
		b := &testBatch{t: t}
		for range rounds {
			b.add("SET "+x+" 1", "SET "+y+" 1")
		}
		b.add("RENAME " + x + " " + y)
		var done atomic.Bool
		go func() { b.apply(e.NewApplier()); done.Store(true) }()
		testkit.Eventually(t, "the batch is applied", done.Load)
	}
}

// At any moment the keys are as the settled units have left them.
func TestReplicaReadersSeeAPrefix(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		e, keys := newEngine(t, Options{}, onShards(shards)), numberedKeys(128)
		var settled, reads atomic.Int64 // unit n sets key n%128 to n
		var stop atomic.Bool
		var readers sync.WaitGroup
		for range 2 {
			readers.Go(func() {
				for !stop.Load() {
					var units int
					values := valuesOf(e, keys, func() { units = int(settled.Load()) })
					for n := max(units-len(keys), 0); n < units; n++ {
						if got := values[n%len(keys)]; got != strconv.Itoa(n) {
							t.Errorf("after %d units %s is %q, want %d", units, keys[n%len(keys)], got, n)
							stop.Store(true)
							break
						}
					}
					reads.Add(1)
					runtime.Gosched()
				}
			})
		}
		a, units, transactions := e.NewApplier(), 0, 0
		for round := 0; (round < 30 || reads.Load() < 100) && !stop.Load(); round++ {
			first := units
			b := &testBatch{t: t, onSettled: func(n int) { settled.Store(int64(first + n)) }}
			for range []int{2000, 700, 10}[round%3] {
				b.add(fmt.Sprintf("SET %s %d", keys[units%len(keys)], units))
				units++
			}
			b.apply(a)
			transactions += b.settlings
		}
		stop.Store(true)
		if readers.Wait(); transactions*100 > units {
			t.Errorf("%d transactions for %d units", transactions, units)
		}
	})
}

// Batches give the dataset and the failures of the same units applied one by one, and so does their record.
func TestBatchEqualsUnitByUnit(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		r, keys := rand.New(rand.NewPCG(testkit.Seed(t), 1)), numberedKeys(5000)
		command := func() string {
			x, y, value := keys[r.IntN(len(keys))], keys[r.IntN(len(keys))], strconv.Itoa(r.Int())
			switch n := r.IntN(2000); {
			case n < 4:
				return []string{"RENAME " + x + " " + y, "NONESUCH " + x, "MSET " + x + " 1 " + y, "LGET " + x}[n]
			case n < 100:
				return "FAIL " + x
			case n < 400:
				return "DEL " + x + " " + y
			case n < 800:
				return "MSET " + x + " 0 " + y + " " + value + " " + x + " " + value
			}
			return "SET " + x + " " + value
		}
		replayed := newEngine(t, Options{}, onShards(3))
		replay := replayed.NewApplier()
		batched := newEngine(t, Options{Effects: func(_ []*shard.Shard, effects []effect.Effect) {
			for _, e := range effects {
				if err := replay.Apply([]effect.Effect{e}, func() {}); err != nil {
					t.Error(err)
				}
			}
		}}, onShards(shards))
		b := &testBatch{t: t}
		for range 4000 {
			var lines []string
			for range 1 + r.IntN(2)*r.IntN(4) {
				lines = append(lines, command())
			}
			b.add(lines...)
		}
		single := newEngine(t, Options{}, onShards(shards))
		model := &testBatch{t: t}
		single.NewApplier().applySingly(unitBatch{b.changes, b.ends, model}, 0, len(b.ends))
		b.apply(batched.NewApplier())
		want := valuesOf(single, keys, func() {})
		if !slices.Equal(valuesOf(batched, keys, func() {}), want) || !slices.Equal(valuesOf(replayed, keys, func() {}), want) {
			t.Error("the datasets differ")
		}
		if !slices.Equal(b.failures, model.failures) || !strings.Contains(fmt.Sprint(b.failures), "WRONGTYPE") {
			t.Errorf("failures\n%q, want\n%q", b.failures, model.failures)
		}
	})
}

// A replica that evicts makes room before each command.
func TestEvictingReplicaAppliesUnitByUnit(t *testing.T) {
	for ignores, want := range map[string]int{"yes": 1, "no": 1000} {
		e := newEngine(t, Options{}, map[string]string{"max_memory": "1gb", "eviction_policy": "allkeys-lru", "replica_ignore_maxmemory": ignores})
		e.SetReplica(true)
		b := &testBatch{t: t}
		for _, key := range numberedKeys(1000) {
			b.add("SET " + key + " x")
		}
		if b.apply(e.NewApplier()); b.settlings != want {
			t.Errorf("replica-ignore-maxmemory %s: %d transactions, want %d", ignores, b.settlings, want)
		}
	}
}
