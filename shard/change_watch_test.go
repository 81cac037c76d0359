package shard

import (
	"fmt"
	"testing"
	"time"
)

func (s *tester) watch(database int, keys ...string) *WatchSet {
	set := new(WatchSet)
	for _, sh := range s.Shards {
		set.Ask(sh)
	}
	s.watchMore(set, database, keys...)
	return set
}

func (s *tester) watchMore(set *WatchSet, database int, keys ...string) {
	s.client.Watch = set
	s.run(database, func(c *Call) error {
		for _, key := range keys {
			c.DB.Watch([]byte(key))
		}
		return c.Reply.OK()
	})
	s.client.Watch = nil
}

// failed is what EXEC would find.
func (s *tester) failed(set *WatchSet) (failed bool) {
	s.run(0, func(c *Call) error {
		failed = set.Dirty()
		for _, sh := range c.Shards() {
			failed = failed || set.Expired(sh, s.Now())
		}
		return c.Reply.OK()
	})
	return failed
}

func TestWatchedChanges(t *testing.T) {
	s := newTester(t, 3, false, Hooks{})
	f := func(name string, want bool, before, change func()) {
		t.Helper()
		for _, other := range []int{0, 1, 5} {
			s.run(0, func(c *Call) error { c.Flush(other, false); return c.Reply.OK() })
		}
		before()
		set := s.watch(0, "k")
		change()
		if got := s.failed(set); got != want {
			t.Errorf("%s: %v", name, got)
		}
		set.Drop()
	}
	alive := func() { s.set(0, "k", "v", 0) }
	mortal := func() { s.set(0, "k", "v", s.Now()+10) }
	stale := func() { mortal(); s.ExpiryHeld.Add(1); s.clock.Advance(20 * time.Millisecond) }
	free := func() { s.ExpiryHeld.Add(-1) }
	later := func() { s.clock.Advance(20 * time.Millisecond) }
	flush := func() { s.run(0, func(c *Call) error { c.Flush(0, false); return c.Reply.OK() }) }
	swap := func() { s.run(0, func(c *Call) error { c.SwapDB(0, 5); return c.Reply.OK() }) }
	none := func() {}
	f("nothing", false, alive, none)
	f("set", true, alive, alive)
	f("created", true, none, alive)
	f("elsewhere", false, alive, func() { s.set(1, "k", "v", 0) })
	f("deadline passes, still there", true, mortal, later)
	f("deadline passes and somebody looks", true, mortal, func() { later(); s.has(0, "k") })
	f("stale goes away", false, stale, func() { free(); s.has(0, "k") })
	f("stale stays", false, stale, free)
	f("stale goes away and a new one comes", true, stale, func() { free(); s.has(0, "k"); alive() })
	f("stale is overwritten", true, stale, func() { free(); alive() })
	f("flushed", true, alive, flush)
	f("flushed when absent", false, none, flush)
	f("flushed when stale", false, stale, func() { free(); flush() })
	f("swapped away", true, alive, swap)
	f("swapped in", true, func() { s.set(5, "k", "v", 0) }, swap)
	f("swapped, absent in both", false, none, swap)
	f("flushed, then set", true, none, func() { flush(); alive() })
}

// check counts who is in the table, and checks that its lists hang together.
func (t *watchTable) check(tb testing.TB) (watchers int) {
	tb.Helper()
	for number, d := range t.databases {
		for key, k := range d.keys {
			if k == nil || k.previous != nil {
				tb.Fatalf("the watchers of %q do not begin with the first", key)
			}
			for ; k != nil; k = k.next {
				watchers++
				if k.key != key || int(k.database) != number || !k.noted || k.next != nil && k.next.previous != k {
					tb.Fatalf("a watcher of %q in %d is out of place: %+v", key, number, k)
				}
			}
		}
	}
	if watchers != t.count {
		tb.Fatalf("%d watchers, counted %d", watchers, t.count)
	}
	return watchers
}

// Nothing stays of what clients have watched that no longer look, and many watches are
// forgotten a few at a time.
func TestWatchesAreForgotten(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	table := &s.Shards[0].watched
	kept := s.watch(0, "kept")
	for i := range 100 {
		s.watch(i%3, fmt.Sprint("k", i), "same").Drop()
		if n := table.check(t); n != 1 {
			t.Fatalf("%d watchers after %d have come and gone", n, i)
		}
	}
	const many = 40_000
	keys := make([]string, many)
	for i := range keys {
		keys[i] = fmt.Sprint("many ", i)
	}
	large, other := s.watch(0, keys...), s.watch(0, "many 1", "many 2")
	if large.Keys() != many || large.Bytes() < many*WatchedKeyBytes {
		t.Fatalf("%d keys, %d bytes", large.Keys(), large.Bytes())
	}
	large.Drop()
	if n := table.check(t); n != many+3-watchForgetMax {
		t.Errorf("%d watchers after the first step", n)
	}
	steps := 0
	for table.tidy() {
		steps++
	}
	if n := table.check(t); n != 3 || steps < many/watchForgetMax-2 {
		t.Errorf("%d watchers after %d more steps", n, steps)
	}
	if most := table.databases[0].most; most > watchMapLeast {
		t.Errorf("the map is still that of %d keys", most)
	}
	s.set(0, "many 1", "v", 0)
	s.set(0, "kept", "v", 0)
	if !kept.Dirty() || !other.Dirty() {
		t.Errorf("dirty %v, %v", kept.Dirty(), other.Dirty())
	}
	other.Drop()
	kept.Drop()
	kept.Drop() // which changes nothing
	if table.count != 0 || table.databases[0].keys != nil {
		t.Errorf("%d watchers, %d keys", table.count, len(table.databases[0].keys))
	}
	// Once dirty, nothing more is noted.
	for range 10 {
		s.watchMore(kept, 0, "kept", "more")
	}
	if kept.Keys() != 1 || table.count != 0 {
		t.Errorf("%d keys", kept.Keys())
	}
	twice := s.watch(0, "x", "x", "y")
	s.watchMore(twice, 0, "x")
	if twice.Keys() != 2 || table.count != 2 {
		t.Errorf("%d keys, %d watchers", twice.Keys(), table.count)
	}
}

// The table stays whole whatever happens to the keys and to those who watch them.
func TestWatchTable(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	table := &s.Shards[0].watched
	var sets []*WatchSet
	for i := range 600 {
		key := fmt.Sprint("k", i%7)
		set := s.watch(i%2, key, "other", fmt.Sprint("k", i%5))
		sets = append(sets, set)
		switch i % 6 {
		case 0:
			s.set(i%2, key, "v", s.Now()+5)
		case 1:
			s.clock.Advance(10 * time.Millisecond)
			s.has(0, key)
		case 2:
			sets[i/2].Drop()
			sets[i/2] = s.watch(0, key)
		case 3:
			s.run(0, func(c *Call) error { c.SwapDB(0, 1); return c.Reply.OK() })
		case 4:
			s.run(0, func(c *Call) error { c.Flush(i%2, false); return c.Reply.OK() })
		}
		table.check(t)
	}
	for _, set := range sets {
		set.Drop()
	}
	if n := table.check(t); n != 0 || table.leaving != nil {
		t.Errorf("%d watchers are left", n)
	}
}
