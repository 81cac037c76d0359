package shard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/shard/evict"
)

// writeOn sets n keys that live on one shard, each with that shard's turn only.
func (s *tester) writeOn(sh *Shard, prefix string, n int) {
	s.t.Helper()
	s.writeOnUntil(sh, prefix, n, 0)
}

// writeOnUntil is writeOn for keys with a deadline.
func (s *tester) writeOnUntil(sh *Shard, prefix string, n int, deadline int64) {
	s.t.Helper()
	for i := 0; n > 0; i++ {
		key := fmt.Append(nil, prefix, i)
		if s.Of(key, Hash(key)) != sh {
			continue
		}
		n--
		sh.Do(func() {
			s.execute(sh.Call(), 0, func(c *Call) error {
				if !c.MakeRoom() {
					s.t.Error("no room")
				}
				c.DB.Set(key, []byte(strings.Repeat("v", 1000)), deadline)
				return c.Reply.OK()
			})
		})
	}
}

// coldAndWarm is a full set of two shards, of which the first has the older keys.
func coldAndWarm(t *testing.T) (s *tester, cold, warm *Shard, limit int64) {
	s = newTester(t, 2, false, Hooks{})
	cold, warm, limit = s.fillColdAndWarm(0, 0)
	return s, cold, warm, limit
}

// fillColdAndWarm gives the first shard older keys and the second newer ones, and sets the limit to what is used then.
func (s *tester) fillColdAndWarm(coldDeadline, warmDeadline int64) (cold, warm *Shard, limit int64) {
	cold, warm = s.Shards[0], s.Shards[1]
	s.writeOnUntil(cold, "cold", 1000, coldDeadline)
	s.clock.Advance(time.Minute)
	s.writeOnUntil(warm, "warm", 1000, warmDeadline)
	limit = s.Used()
	rules := s.Rules().With(evict.Settings{Policy: evict.Policy{Order: evict.LRU}, Samples: 5}, s.Now())
	s.SetLimit(Limit{Bytes: limit, Background: limit, Rules: rules, Batch: 10, Nanos: int64(time.Hour)})
	return cold, warm, limit
}

func TestWorstKeysOfAnIdleShardGo(t *testing.T) {
	s, cold, warm, limit := coldAndWarm(t)
	s.writeOn(warm, "new", 900)
	if warm.stats.evicted != 0 || cold.stats.evicted < 890 || s.Used() > limit+4096 {
		t.Errorf("%d warm and %d cold keys went; %d bytes of %d", warm.stats.evicted, cold.stats.evicted, s.Used(), limit)
	}
}

func TestNobodyWaitsForABusyShard(t *testing.T) {
	s, cold, warm, limit := coldAndWarm(t)
	if !cold.Enter() {
		t.Fatal("the turn is not free")
	}
	s.writeOn(warm, "new", 100)
	if over := s.Used() - limit; over < 4096 || over > limit/graceParts+4096 || warm.stats.evicted < 80 {
		t.Errorf("%d bytes too many, and %d of its own keys went", over, warm.stats.evicted)
	}
	cold.Exit()
	for cold.eviction.wanted.Load() {
		cold.eviction.post(cold) // as its keeper
	}
	if s.Used() > limit || cold.stats.evicted == 0 {
		t.Errorf("the keeper has evicted %d keys, and left %d bytes of %d", cold.stats.evicted, s.Used(), limit)
	}
}

// A lowered limit or a rise of the overhead is no reason to empty the one shard that is not busy.
func TestSuddenExcessWaitsForTheWorstKeysOfABusyShard(t *testing.T) {
	for _, name := range []string{
		"allkeys-lru", "allkeys-lrm", "allkeys-lfu", "allkeys-arc", "allkeys-random",
		"volatile-lru", "volatile-lrm", "volatile-lfu", "volatile-arc", "volatile-random", "volatile-ttl",
	} {
		for _, shards := range []int{2, 64} {
			for _, site := range []bool{false, true} {
				t.Run(fmt.Sprint(name, "/", shards, "/site=", site), func(t *testing.T) {
					checkSuddenExcess(t, evict.PolicyNamed(name), shards, site)
				})
			}
		}
	}
}

func checkSuddenExcess(t *testing.T, policy evict.Policy, shards int, site bool) {
	const writes, hour = 20, 3_600_000
	s := newTester(t, shards, false, Hooks{})
	var coldDeadline, warmDeadline int64
	if policy.Volatile {
		coldDeadline, warmDeadline = s.Now()+hour, s.Now()+2*hour
	}
	cold, warm, limit := s.fillColdAndWarm(coldDeadline, warmDeadline)
	if site {
		warm.Do(func() { warm.SetScribe(&tombstoneScribe{partialScribe: partialScribe{"none"}, shard: warm}) })
	}
	l := *s.limit.Load()
	l.Rules = l.Rules.With(evict.Settings{Policy: policy, Samples: 5, DecayMillis: 60_000}, s.Now())
	l.Bytes = limit - 600_000
	l.Background = l.Bytes
	s.SetLimit(l)
	if !cold.Enter() {
		t.Fatal("the turn is not free")
	}
	s.writeOnUntil(warm, "first", 1, warmDeadline)
	before := s.Used()
	s.writeOnUntil(warm, "new", writes, warmDeadline)
	if warm.stats.evicted > 2*writes || s.Used() > before+4096 {
		t.Errorf("%d writes have evicted %d warm keys; %d bytes are used, and %d before", writes, warm.stats.evicted, s.Used(), before)
	}
	cold.Exit()
	for slices.ContainsFunc(s.Shards, func(sh *Shard) bool { return sh.eviction.wanted.Load() }) {
		for _, sh := range s.Shards {
			sh.eviction.post(sh) // as its keeper
		}
	}
	if s.Used() > l.Bytes || cold.stats.evicted <= warm.stats.evicted {
		t.Errorf("%d cold and %d warm keys went; %d bytes of %d", cold.stats.evicted, warm.stats.evicted, s.Used(), l.Bytes)
	}
}

func TestLimitChangesWhileAWriteEvicts(t *testing.T) {
	s, _, _, limit := coldAndWarm(t)
	l := *s.limit.Load()
	l.Bytes, l.Nanos = limit/2, int64(10*time.Second)
	s.SetLimit(l)
	l.Bytes, l.Rules = limit*3/4, l.Rules.With(evict.Settings{Policy: evict.Policy{Order: evict.Random}}, s.Now())
	s.run(0, func(c *Call) error {
		c.SetEffects(func([]*Shard, []effect.Effect) { s.SetLimit(l) })
		c.MakeRoom()
		return c.Reply.OK()
	})
	if used := s.Used(); used > l.Bytes || used < l.Bytes*9/10 {
		t.Errorf("%d bytes are used of %d", used, l.Bytes)
	}
}

func TestBorrowedTurnStrandsNothing(t *testing.T) {
	sh := newTester(t, 1, false, Hooks{}).Shards[0]
	if !sh.borrow() || sh.borrow() {
		t.Fatal("the turn was not borrowed once")
	}
	job := &doJob{f: func() {}, over: make(chan struct{})}
	sh.Post(&job.Node, job)
	if sh.giveBack(); len(sh.keeper.wake) == 0 {
		t.Error("the keeper is not told of what has arrived")
	}
}
