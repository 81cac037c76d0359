package shard

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/shard/evict"
)

// A largeCache is a set whose limit is large enough for views: most of it is taken by other bytes.
type largeCache struct {
	*tester
	other, limit int64
	value        []byte
	written      int
}

func newLargeCache(t *testing.T, shards int) *largeCache {
	c := &largeCache{other: 256 << 20, value: make([]byte, 200)}
	c.tester = newTester(t, shards, false, Hooks{OtherBytes: func() int64 { return c.other }})
	return c
}

// full makes what is used now the limit.
func (c *largeCache) full(policy evict.Policy) {
	rules := c.Rules().With(evict.Settings{Policy: policy, Samples: 5, LogFactor: 10, DecayMillis: 60_000}, c.Now())
	c.limit = c.Used()
	c.SetLimit(Limit{Bytes: c.limit, Background: c.limit, Rules: rules, Batch: 10, Nanos: int64(time.Hour)})
}

// write sets a new key in a turn of its own, on the given shard or on any, and reports whether there was room.
func (c *largeCache) write(on *Shard) (room bool) {
	var key []byte
	var sh *Shard
	for sh == nil || on != nil && sh != on {
		c.written++
		key = strconv.AppendInt(key[:0], int64(c.written), 10)
		sh = c.Of(key, Hash(key))
	}
	sh.Do(func() {
		c.execute(sh.Call(), 0, func(call *Call) error {
			if room = call.MakeRoom(); room {
				call.DB.Set(key, c.value, 0)
			}
			return call.Reply.OK()
		})
	})
	return room
}

// fill writes n keys while time passes, and returns the most that was used.
func (c *largeCache) fill(n int, on *Shard) (peak int64) {
	c.t.Helper()
	for i := range n {
		if i%500 == 0 {
			c.clock.Advance(time.Second)
		}
		if !c.write(on) {
			c.t.Fatal("no room")
		}
		peak = max(peak, c.Used())
	}
	return peak
}

func TestFullCacheReadsOtherShardsOncePerStep(t *testing.T) {
	testkit.Slow(t)
	const keys, writes = 60_000, 30_000
	for _, shards := range []int{2, 16, 64} {
		// Under LFU thresholds move faster, and more often yield no victim.
		for order, readsPerStep := range map[evict.Order]int{evict.LRU: 2, evict.LFU: 5} {
			t.Run(fmt.Sprintf("%d shards/order %d", shards, order), func(t *testing.T) {
				c := newLargeCache(t, shards)
				c.fill(keys, nil)
				c.full(evict.Policy{Order: order})
				c.fill(writes/3, nil)
				c.allSteps()
				peak := c.fill(writes, nil)
				reads, steps := c.allSteps().limitReads, writes*len(c.value)/roughStep
				t.Logf("%d writes of %d steps have read the other shards; %d bytes above the limit at most, %d now", reads, steps, peak-c.limit, c.Used()-c.limit)
				if reads > readsPerStep*steps {
					t.Errorf("%d of %d writes have read the other shards", reads, writes)
				}
				if peak > c.limit+c.viewSlack() || c.Used() < c.limit-c.viewSlack() {
					t.Errorf("%d bytes were used at most, and %d are now, of %d", peak, c.Used(), c.limit)
				}
			})
		}
	}
}

func TestViewsEvictTheWorstKeysOfAnotherShard(t *testing.T) {
	c := newLargeCache(t, 2)
	cold, warm := c.Shards[0], c.Shards[1]
	c.fill(5000, cold)
	c.clock.Advance(time.Minute)
	c.fill(5000, warm)
	c.full(evict.Policy{Order: evict.LRU})
	peak := c.fill(4000, warm)
	if reads := c.allSteps().limitReads; warm.stats.evicted != 0 || peak > c.limit+c.viewSlack() || reads > 200 {
		t.Errorf("%d warm keys went; %d bytes of %d; %d reads", warm.stats.evicted, peak, c.limit, reads)
	}
	if !cold.Enter() {
		t.Fatal("the turn is not free")
	}
	defer cold.Exit()
	if peak := c.fill(10_000, warm); peak > c.limit+c.limit/graceParts+c.viewSlack() || !cold.eviction.wanted.Load() {
		t.Errorf("beside a busy shard, %d bytes were used of %d", peak, c.limit)
	}
}

func TestViewEndsWhenMemoryChangesElsewhere(t *testing.T) {
	c := newLargeCache(t, 2)
	c.fill(10_000, nil)
	c.full(evict.Policy{Order: evict.LRU})
	for _, grow := range []func(){
		func() { c.other += 200 << 10 },
		func() { c.set(0, "{a}large", string(make([]byte, 200<<10)), 0) },
		func() { c.set(0, "{b}large", string(make([]byte, 200<<10)), 0) },
	} {
		for _, sh := range c.Shards {
			c.fill(100, nil)
			grow()
			if c.write(sh); c.Used() > c.limit+c.viewSlack() {
				t.Errorf("after a write %d bytes are used of %d", c.Used(), c.limit)
			}
		}
	}
	c.other -= 1 << 20
	evicted := c.stats().Evicted
	if c.fill(2000, nil); c.stats().Evicted != evicted {
		t.Errorf("%d keys were evicted though there was room", c.stats().Evicted-evicted)
	}
}

func TestAllShardsRefuseOnceOneHas(t *testing.T) {
	c := newLargeCache(t, 16)
	c.other += 1 << 20
	c.full(evict.Policy{Order: evict.LRU, Volatile: true})
	c.other -= 1 << 20
	for c.Used() < c.limit-c.viewSlack()/2 {
		c.write(nil)
	}
	for hot := c.Shards[0]; c.write(hot); {
		if c.Used() > c.limit+c.viewSlack() {
			t.Fatalf("%d bytes are used of %d", c.Used(), c.limit)
		}
	}
	for _, sh := range c.Shards {
		if c.write(sh) {
			t.Errorf("shard %d has room", sh.Index)
		}
	}
}
