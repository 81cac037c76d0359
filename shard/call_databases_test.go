package shard

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hyperkv/internal/clock"
)

func TestDatabaseSetAgainstAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var set databaseSet
	model := map[int]bool{}
	for i := range 5000 {
		number := r.IntN(1 << r.IntN(19))
		switch {
		case i%500 == 499:
			set.clear()
			clear(model)
		case r.IntN(3) > 0:
			set.add(number)
			model[number] = true
		default:
			if next := set.nextAround(number); next >= 0 && r.IntN(2) == 0 {
				number = next
			}
			set.remove(number)
			delete(model, number)
		}
		if got, want := slices.Collect(set.all), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) || set.empty() != (len(want) == 0) {
			t.Fatalf("step %d: %v, want %v", i, got, want)
		}
	}
}

// All databases have a key here, and the commands go to the last.
func TestCostDoesNotGrowWithDatabases(t *testing.T) {
	forSizes(t, func(t *testing.T, shards, many int) {
		now, last := clock.NewManual(start), 10*many-1
		s := &tester{t: t, clock: now, Set: newSet(Options{Shards: shards, Databases: last + 1, Commands: 1, Inline: true, Clock: now})}
		t.Cleanup(func() {
			for _, sh := range s.Shards {
				close(sh.keeper.stopped)
			}
			s.Close()
		})
		home := s.Of([]byte("k"), Hash([]byte("k")))
		upkeep := func() {
			for home.upkeep.tick(home); home.upkeep.rounds.Load() > 0; {
				home.upkeep.post(home)
			}
		}
		for number := 0; number < last; number += 10 {
			s.set(number, "k", "v", 0)
		}
		for !home.upkeep.due.empty() {
			upkeep()
		}
		f := func(what string, stepsMax int, do func()) {
			t.Helper()
			s.allSteps()
			do()
			if steps := s.allSteps().databases; steps > stepsMax {
				t.Errorf("%s has visited %d databases, want at most %d", what, steps, stepsMax)
			}
		}
		f("a write", 2, func() { s.set(last, "k", "v", start+100) })
		f("a read", 1, func() {
			s.run(last, func(c *Call) error { c.DB.Lookup([]byte("k")); return c.Reply.OK() })
		})
		if got := s.stats().Databases[last]; got.Keys != 1 || got.Volatile != 1 || got.Hits != 1 {
			t.Errorf("the last database shows %+v", got)
		}
		f("upkeep", 2*(upkeepRotation+1), upkeep)
		if got := s.stats().Databases[last].AverageTTL(); got != 100 {
			t.Errorf("the average TTL is %d", got)
		}
		now.Advance(time.Second)
		f("expiry", 2, home.postExpiry)
		if s.keys(last) != 0 || s.keys(0) != 1 {
			t.Errorf("%d keys are left in the last database, and %d in the first", s.keys(last), s.keys(0))
		}
	})
}

// Expiry follows the keys that SWAPDB has given another number, also before their shard has published that.
func TestExpiryAfterSwap(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	s.set(1, "k", "v", start+100)
	s.clock.Advance(time.Second)
	s.run(0, func(c *Call) error { c.SwapDB(1, 69); return c.Reply.OK() })
	s.set(2, "k", "v", start+2000)
	sh := s.Shards[0]
	sh.Do(func() {
		s.execute(sh.Call(), 0, func(c *Call) error { c.SwapDB(2, 68); return c.Reply.OK() })
		if next := sh.expireSlice(); next != start+2000 || sh.databases[69].Len() != 0 {
			t.Errorf("the next deadline is %d, and %d keys are left", next-start, sh.databases[69].Len())
		}
	})
}
