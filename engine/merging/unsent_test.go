package merging

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
)

// makeCaches gives all sites an evicting policy, also those that start later.
func (w *world) makeCaches(policy string) {
	w.policy = policy
	for _, s := range w.sites {
		s.applyPolicy()
		s.tick()
	}
}

func (s *site) applyPolicy() {
	if s.policy != "" {
		s.configure("maxmemory-policy", s.policy)
		s.configure("maxmemory-eviction-tenacity", "100")
		s.configure("maxmemory", "1gb")
	}
}

func (s *site) configure(name, value string) {
	if err := s.engine.Params.Set([]config.Pair{{Name: name, Value: value}}); err != nil {
		s.t.Fatal(err)
	}
}

// evict is the command EVICT of stories: it lowers the limit until all keys are evicted.
func (s *site) evict() string {
	if s.leads() > 0 { // a key that is arriving would stay
		return "OK"
	}
	s.configure("maxmemory", "1")
	for s.engine.MakeRoom(); s.ask("DBSIZE") != "0"; {
		s.engine.MakeRoom()
	}
	s.configure("maxmemory", "1gb")
	s.each(func(*Book) {}) // a keeper may be in the middle of a slice
	return "OK"
}

func newCaches(t *testing.T, sites int) *world {
	w := newWorld(t, 1, sites, "k", "{k}other")
	w.makeCaches("allkeys-lru")
	return w
}

// entries is how many entries all tables of the ledger have for the keys of database 0.
func (s *site) entries() (n int) {
	s.each(func(b *Book) {
		for table := range positionsTable + 1 {
			n += b.reader.DBAt(tableOf(0, table)).Len()
		}
	})
	return n
}

var (
	creations = map[string]string{
		"string": "1 SET k a; 1 APPEND k b", "counter": "1 INCR k; 1 INCR k", "hash": "1 HSET k f a; 1 HINCRBY k n 1; 1 HDEL k f",
		"set": "1 SADD k a b; 1 SREM k a", "sorted set": "1 ZADD k 1 a; 1 ZINCRBY k 2 b", "list": "1 RPUSH k a b; 1 LPOP k",
		"stream": "1 XADD k * f a; 1 XGROUP CREATE k g 0", "HyperLogLog": "1 PFADD k a",
	}
	removals = map[string]string{
		"eviction": "1 EVICT", "DEL": "1 DEL k", "expiry": "1 PEXPIRE k 5; wait 10; expire 1", "FLUSHALL": "1 FLUSHALL",
		"RENAME": "1 RENAME k {k}other; 1 DEL {k}other",
	}
)

func eachRemoval(t *testing.T, test func(w *world, create, remove string)) {
	for kind, create := range creations {
		for how, remove := range removals {
			t.Run(kind+"/"+how, func(t *testing.T) {
				w := newCaches(t, 2)
				test(w, create, remove)
				w.tells("k = nil; {k}other = nil")
				w.finish()
			})
		}
	}
}

// A stalled link has the key's values on its roll, ready to be sent.
func TestUnsentKeyLeavesNoTombstone(t *testing.T) {
	for link, before := range map[string]string{"no link": "wait 1", "stalled link": "1 SET k a; sync; 1 DEL k; settle"} {
		t.Run(link, func(t *testing.T) {
			eachRemoval(t, func(w *world, create, remove string) {
				w.tells(before + "; " + create + "; " + remove)
				if n := w.sites[0].entries(); n != 0 {
					w.fail("the ledger has %d entries", n)
				}
			})
		})
	}
}

func TestKeyThatAnotherSiteMayHaveLeavesATombstone(t *testing.T) {
	for name, between := range map[string]func(w *world, create string){
		"sent":                func(w *world, _ string) { w.tells("sync") },
		"sent and written":    func(w *world, create string) { w.tells("sync; " + strings.Split(create, "; ")[0]) },
		"settled and written": func(w *world, create string) { w.tells("settle; " + strings.Split(create, "; ")[0]) },
		"settled and made anew": func(w *world, create string) {
			w.tells("settle; 1 DEL k; " + create)
		},
		"sent before a restart": func(w *world, _ string) {
			w.tells("sync")
			w.sites[0].restart(0)
		},
		"sent under noeviction": func(w *world, create string) {
			w.makeCaches("noeviction")
			w.tells("sync; " + strings.Split(create, "; ")[0])
			w.makeCaches("allkeys-lru")
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachRemoval(t, func(w *world, create, remove string) {
				w.tells(create)
				between(w, create)
				w.tells(remove)
			})
		})
	}
}

func TestUnsentKeyWithMergedMembersLeavesATombstone(t *testing.T) {
	w := newCaches(t, 2)
	w.tells("1 SADD k a; 2 SADD k b")
	w.carry(w.sites[1], w.sites[0], allSteps)
	w.tells("1 SCARD k → 2; 1 EVICT; k = nil")
	w.finish()
}

func TestCacheHoldsChangesBackFromASilentPeer(t *testing.T) {
	w := newCaches(t, 2)
	first, second := w.sites[0], w.sites[1]
	w.tells("sync")
	frames := func(ticks int) (n int) {
		for range ticks {
			first.do("INCR", "k")
			w.carry(first, second, stepGather)
			first.tick()
		}
		for _, l := range w.connect(first, second) {
			n += len(l.changes)
		}
		return n
	}
	if n, want := frames(2*probeTicks+1), holdBackTicks+2; n != want {
		w.fail("%d frames were gathered, want %d", n, want)
	}
	w.carry(first, second, allSteps)
	w.carry(first, second, allSteps)
	if n := frames(2); n != 2 {
		w.fail("%d frames were gathered after a report, want 2", n)
	}
	w.tells("k = 23")
	w.finish()
}

func TestUnsentRemovalSendsNothingStale(t *testing.T) {
	w := newCaches(t, 2)
	w.tells("sync; 1 HSET k f stale; 1 DEL k; 1 SET k fresh; sync")
	if n := w.sites[1].bookCounts().TypeConflicts; n != 0 {
		w.fail("the removed field has arrived")
	}
	w.tells("k = fresh")
	w.finish()
}

func TestUnsentRemovalKeepsItsDotThroughARestart(t *testing.T) {
	w := newCaches(t, 2)
	w.tells("1 SET k a; 1 DEL k")
	seen := w.sites[0].seen("k")
	if w.sites[0].restart(0); !w.sites[0].seen("k").Covers(seen) {
		w.fail("site 1 had seen %v, and has seen %v", seen, w.sites[0].seen("k"))
	}
	w.finish()
}

// The other site has seen the removal's dot and no tombstone, and the key is back with a dot that it counts as seen.
func TestLostRemovalOfAnUnsentKeyIsRecovered(t *testing.T) {
	w := newCaches(t, 2)
	first := w.sites[0]
	w.tells("1 SET k a")
	kept := len(first.records)
	w.tells("1 DEL k; sync")
	first.restart(len(first.records) - kept)
	w.tells("1 GET k → a; k = nil")
	w.finish()
}

func TestOnlyACacheForgetsAnUnsentExpiry(t *testing.T) {
	for policy, want := range map[string]string{"noeviction": "nil", "allkeys-lru": "5"} {
		w := newWorld(t, 1, 2, "k")
		w.makeCaches(policy)
		w.tells("1 INCR k; 1 PEXPIRE k 10; 2 INCRBY k 5; wait 20; expire 1; sync; expire 2; k = " + want)
		w.finish()
	}
}

func TestKeyOfABacklogIsAsIdleAsItIsOld(t *testing.T) {
	w := newCaches(t, 2)
	w.tells("1 SET k a; wait 60000; sync; 2 OBJECT IDLETIME k → 60")
	w.finish()
}

func TestLedgerIsExemptOnlyWhileABacklogSettles(t *testing.T) {
	w := newCaches(t, 2)
	exempt := func(want bool) {
		t.Helper()
		for _, s := range w.sites {
			s.each(func(b *Book) { b.shard.Publish() })
			set := s.engine.Shards
			if _, other := set.EvictionThreshold(); (set.Used() < set.Bytes()+other) != want {
				w.fail("site %d counts %d of %d bytes", s.number, set.Used(), set.Bytes()+other)
			}
		}
	}
	w.tells("1 SET k a; wait 10; sync; 1 SET k b; sync")
	exempt(true)
	for range catchUpSteps {
		w.tells("1 SET k c; sync")
		for _, s := range w.sites {
			s.advance(true)
		}
	}
	w.tells("1 SET k d; sync")
	exempt(false)
	w.finish()
}

// Both sites are written. TestCacheStaysFullDuringACut in internal/systemtest/sites has the other cases, with servers.
func TestCacheOf64ShardsStaysFullDuringACut(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipSerial(t)
	const keys = 40_000
	w := newWorld(t, 1, 0)
	for number := range slot.Partitions {
		w.used.Add(number)
	}
	w.shardsMin = 64
	first, second := w.addSite(), w.addSite()
	w.makeCaches("allkeys-lru")
	written, value := 0, strings.Repeat("v", 100)
	write := func(s *site) {
		for range keys {
			written++
			if reply := s.ask("SET", fmt.Sprintf("key:%012d", written), value); reply != "OK" {
				t.Fatal(reply)
			}
		}
		w.pass(time.Second)
	}
	expect := func(percent int) {
		t.Helper()
		for _, s := range w.sites {
			n, _ := strconv.Atoi(s.ask("DBSIZE"))
			if t.Logf("site %d has %d %% of the keys", s.number, 100*n/keys); 100*n < percent*keys {
				t.Errorf("want %d %%", percent)
			}
		}
	}
	write(first)
	w.settle(w.sites...)
	for _, s := range w.sites {
		for range catchUpSteps {
			s.advance(true)
		}
		s.configure("maxmemory", strconv.FormatInt(s.engine.Shards.Used()*101/100, 10))
	}
	w.cut(first, second)
	w.cut(second, first)
	for range 3 {
		write(first)
		write(second)
		expect(60)
	}
	w.settle(w.sites...)
	expect(50)
	w.finish()
}
