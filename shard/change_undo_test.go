package shard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard/object"
)

// script runs bodies as one unit, and ends what can be undone with end.
func (s *tester) script(limit int, end func(*Call), bodies ...Handler) {
	s.t.Helper()
	s.NewExclusive().Run(false, func(c *Call) {
		w := resp.Writer{Proto: 2}
		c.BeginUnit()
		c.BeginUndo(limit)
		for _, body := range bodies {
			c.BeginClient(&s.client, &w)
			c.Begin(0, [][]byte{[]byte("TOY"), []byte("arg")})
			c.Execute(body, clock.TakeStamp())
		}
		end(c)
		c.EndUnit()
		c.EndClient()
	})
}

// Who watches keys sees nothing of what is undone, and everything else as if it could not have
// been.
func TestUndoneBeforeWatchers(t *testing.T) {
	put := func(key string, deadline int64) Handler {
		return func(c *Call) error { c.DB.Set([]byte(key), []byte("v"), deadline); return nil }
	}
	remove := func(c *Call) error { c.DB.Delete([]byte("k"), c.DB.Peek([]byte("k"))); return nil }
	flush := func(c *Call) error { c.Flush(0, false); return nil }
	swap := func(c *Call) error { c.SwapDB(0, 5); return nil }
	signal := func(c *Call) error { c.DB.Signal([]byte("k")); return nil }
	for name, bodies := range map[string][]Handler{
		"set": {put("k", 0)}, "deleted": {remove}, "flushed": {flush}, "exchanged": {swap}, "signalled": {signal},
		"flushed and set": {flush, put("k", 0)}, "exchanged twice": {swap, put("k", 0), swap}, "flushed when stale": {put("k", start+1), flush},
	} {
		s := newTester(t, 3, false, Hooks{})
		s.set(0, "k", "v", 0)
		set := s.watch(0, "k")
		s.script(1<<20, (*Call).Undo, bodies...)
		if s.failed(set) || set.Dirty() {
			t.Errorf("%s and undone: the watch fails", name)
		}
		s.script(1<<20, (*Call).EndUndo, put("other", 0))
		if s.failed(set) {
			t.Errorf("%s and undone: the watch fails later", name)
		}
		s.script(1<<20, (*Call).EndUndo, bodies...)
		if !s.failed(set) {
			t.Errorf("%s: the watch does not fail", name)
		}
		set.Drop()
	}
}

// What was changed before in the same unit has changed, whatever is undone after it.
func TestUndoneInsideUnit(t *testing.T) {
	var events []string
	s := newTester(t, 1, false, Hooks{Event: func(_ *Shard, _ int, _ EventClass, name string, key []byte) {
		events = append(events, name+" "+string(key))
	}})
	set, other := s.watch(0, "k"), s.watch(0, "other")
	put := func(c *Call, key, value string) {
		c.Begin(0, nil)
		c.Event(EventString, value, []byte(key))
		c.DB.Set([]byte(key), []byte(value), 0)
	}
	s.NewExclusive().Run(false, func(c *Call) {
		c.BeginUnit()
		put(c, "k", "1")
		for range 3 {
			c.BeginUndo(1 << 20)
			put(c, "k", "2")
			put(c, "other", "2")
			c.Undo()
		}
		c.EndUnit()
		if value := string(c.DB.Peek([]byte("k")).Text(make([]byte, 20))); value != "1" {
			t.Errorf("the key has %q", value)
		}
	})
	if !s.failed(set) || s.failed(other) {
		t.Errorf("watches fail: %v and %v, want true and false", s.failed(set), s.failed(other))
	}
	if !slices.Equal(events, []string{"1 k"}) {
		t.Errorf("the events are %q", events)
	}
}

// Effects and events leave in their order in the end. Undone, those of keys stay that have expired
// without having been touched; others come back, and expire once more.
func TestUndoneEffectsAndEvents(t *testing.T) {
	var told []string
	s := newTester(t, 1, false, Hooks{
		Effects: func(_ []*Shard, effects []effect.Effect) {
			for _, e := range effects {
				told = append(told, "> "+strings.Join(words(e.Args), " "))
			}
		},
		Event: func(_ *Shard, _ int, _ EventClass, name string, key []byte) {
			told = append(told, fmt.Sprintf("! %s %s", name, key))
		},
	})
	set := func(key string) Handler {
		return func(c *Call) error {
			c.DB.Set([]byte(key), []byte("1"), 0)
			c.Event(EventString, "set", []byte(key))
			c.Effect([]byte("SET"), []byte(key))
			if len(told) > 0 {
				t.Errorf("%q were told too early", told)
			}
			return nil
		}
	}
	look := func(key string) Handler {
		return func(c *Call) error {
			if c.DB.Exists([]byte(key)) {
				t.Errorf("%s is there", key)
			}
			return nil
		}
	}
	pass := func(*Call) error { s.clock.Advance(time.Second); return nil }
	touch := func(c *Call) error {
		c.DB.SetDeadline([]byte("touched"), c.DB.Peek([]byte("touched")), c.Now+500)
		return nil
	}
	f := func(end func(*Call), want ...string) {
		t.Helper()
		now := s.Now()
		s.run(0, func(c *Call) error { c.Flush(0, false); return nil })
		s.set(0, "untouched", "v", now+1000)
		s.set(0, "touched", "v", now+1000)
		told = nil
		s.script(1<<20, end, set("a"), touch, pass, look("untouched"), look("touched"), set("b"))
		if !slices.Equal(told, want) {
			t.Errorf("told %q, want %q", told, want)
		}
		told = nil
		look := s.has(0, "touched") || s.has(0, "untouched")
		if again := len(told) > 0; look || again != (len(want) < 5) {
			t.Errorf("later %v, and told %q", look, told)
		}
	}
	f((*Call).Undo, "> DEL untouched", "! expired untouched")
	f((*Call).EndUndo, "> SET a", "> TOY arg", "> DEL untouched", "> DEL touched", "> SET b",
		"! set a", "! expired untouched", "! expired touched", "! set b")
}

// More than the limit is not kept: the changes stay, and the key is named that was too much.
func TestUndoLimit(t *testing.T) {
	events := 0
	s := newTester(t, 2, false, Hooks{Event: func(*Shard, int, EventClass, string, []byte) { events++ }})
	s.EventClasses.Store(EventMiss.Bit() | EventExpired.Bit())
	long := strings.Repeat("x", 10_000)
	s.set(0, "mortal", "v", start+1)
	fill := func(c *Call) error {
		v := c.DB.Create([]byte("set"), object.Set, object.Hashtable, make([]byte, 2*object.TreeStateBytes), 0)
		set := object.SetOf(v, c.Limits(), 0)
		for i := range 20_000 {
			set.Add(fmt.Append(nil, "member ", i))
		}
		return nil
	}
	for i := range 9 {
		s.set(0, fmt.Sprint("long ", i), long, 0)
	}
	s.run(0, fill)
	bytes := func() (n int64) {
		s.run(0, func(c *Call) error {
			u := c.DatabaseUsage(0)
			n = u.Records + u.Large + u.Nodes
			return nil
		})
		return n
	}
	add := func(c *Call) error {
		v, _ := c.DB.OpenForWrite([]byte("set"), object.Set)
		set := object.SetOf(v, c.Limits(), 0)
		for i := range 10_000 {
			set.Remove(fmt.Append(nil, "member ", i))
		}
		return nil
	}
	write := func(i int) Handler {
		return func(c *Call) error { c.DB.Set(fmt.Append(nil, "long ", i), []byte("short"), 0); return nil }
	}
	f := func(limit int, tooLarge string, bodies ...Handler) {
		t.Helper()
		s.script(limit, func(c *Call) {
			ok, key := c.CanUndo()
			if ok != (tooLarge == "") || string(key) != tooLarge {
				t.Errorf("%d bytes: %v, %q, want %q", limit, ok, key, tooLarge)
			}
			if ok {
				c.Undo()
			} else {
				c.EndUndo()
			}
		}, bodies...)
	}
	before := bytes()
	f(35_000, "", write(0), write(1), write(2))
	f(10<<20, "", add)
	f(10<<20, "", fill)
	if after := bytes(); after != before {
		t.Errorf("%d bytes after undoing all, want %d", after, before)
	}
	f(35_000, "long 3", write(0), write(1), write(2), write(3), write(4))
	f(35_000, "set", add)
	f(35_000, "long 5", write(5), func(c *Call) error {
		for range 1000 {
			c.Event(EventMiss, "keymiss", []byte("none"))
		}
		return nil
	})
	s.script(100, (*Call).EndUndo, func(c *Call) error { // an event that does not fit, of a key that goes in any case
		s.clock.Advance(time.Hour)
		return nil
	}, func(c *Call) error { c.DB.Exists([]byte("mortal")); return nil }, write(6), write(7))
	s.run(0, func(c *Call) error {
		v, _ := c.DB.Open([]byte("set"), object.Set)
		set := object.SetOf(v, c.Limits(), 0)
		if e := c.DB.Peek([]byte("long 4")); set.Len() != 10_000 || e.StringLen() != 5 {
			t.Errorf("%d members, %d bytes: changes are undone that cannot be", set.Len(), e.StringLen())
		}
		return nil
	})
	if after := bytes(); after > before*3/4 {
		t.Errorf("%d bytes are left of %d", after, before)
	}
	if events != 1002 {
		t.Errorf("%d events were told, want 1002", events)
	}
}

// benchmarkUndo measures what it costs that a small change could be undone.
func benchmarkUndo(b *testing.B, change Handler) {
	for _, undo := range []bool{false, true} {
		b.Run(fmt.Sprintf("undo=%v", undo), func(b *testing.B) {
			s := newTester(b, 1, false, Hooks{})
			s.Shards[0].Enter()
			defer s.Shards[0].Exit()
			c, w := s.Shards[0].Call(), resp.Writer{Proto: 2}
			args := [][]byte{[]byte("SET"), []byte("key:000000001234")}
			b.ReportAllocs()
			for b.Loop() {
				w.Buf = w.Buf[:0]
				c.BeginClient(&s.client, &w)
				c.BeginUnit()
				if undo {
					c.BeginUndo(1 << 20)
				}
				c.Begin(0, args)
				c.Execute(change, 0)
				if undo {
					c.EndUndo()
				}
				c.EndUnit()
			}
		})
	}
}

func BenchmarkUndoOfSet(b *testing.B) {
	value := []byte("a value of thirty-two characters")
	benchmarkUndo(b, func(c *Call) error {
		c.DB.Set(c.Key(), value, 0)
		return nil
	})
}

func BenchmarkUndoOfField(b *testing.B) { benchmarkFields(b, 10) }

func BenchmarkUndoOfFieldAmongMany(b *testing.B) { benchmarkFields(b, 10_000) }

func benchmarkFields(b *testing.B, fields int) {
	value := []byte("a value of thirty-two characters")
	benchmarkUndo(b, func(c *Call) error {
		v, _ := c.DB.OpenForWrite(c.Key(), object.Hash)
		if v == nil {
			v = c.DB.Create(c.Key(), object.Hash, object.Listpack, []byte{0}, 0)
			h := object.HashOf(v, c.Limits(), c.Now)
			for i := range fields {
				h.Set(fmt.Append(nil, "field ", i), value, 0)
			}
		}
		h := object.HashOf(v, c.Limits(), c.Now)
		h.Set([]byte("field 7"), value, 0)
		return nil
	})
}
