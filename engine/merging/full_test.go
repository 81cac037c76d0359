package merging

import (
	"strings"
	"testing"
	"time"
)

func TestSiteWithAFullDiskTakesOnlyRemovals(t *testing.T) {
	data := func(s *site) string { return s.show("{k}s") + " " + s.show("{k}h") + " " + s.show("{k}l") }
	f := func(commands string, isRefused bool) {
		t.Helper()
		w := newWorld(t, 13, 2, "{k}s", "{k}h", "{k}l")
		w.tells("1 SET {k}s a-value-of-some-length; 1 HSET {k}h f 1 g 2; 1 RPUSH {k}l a b; settle")
		from, full := w.sites[0], w.sites[1]
		w.cut(from, full)
		w.tells(commands)
		l, before := w.connect(from, full)[0], data(full)
		l.inlet.book.engine.SetVolumeFull()
		for !w.carry(from, full, allSteps) {
		}
		if isRefused && data(full) != before || !isRefused && data(full) != data(from) {
			t.Errorf("after %s, the full site has %s", commands, data(full))
		}
		if err := l.inlet.Refusal(); err != nil {
			t.Errorf("after %s, the link ends before there is room: %v", commands, err)
		}
		l.inlet.book.engine.SetStorageFull(true) // storage_max_disk alone refuses no site
		if err := l.inlet.Refusal(); (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "no space left") {
			t.Errorf("after %s, with room on the disk: %v", commands, err)
		}
		w.cut(from, full)
		if w.exchange(from, full); data(full) != data(from) {
			t.Errorf("after %s, the next link leaves %s", commands, data(full))
		}
		l.inlet.book.engine.SetStorageFull(false)
		w.finish()
	}
	for _, commands := range []string{"1 SET {k}s another-long-value", "1 HSET {k}h h 3", "1 RPUSH {k}l c", "1 HDEL {k}h f; 1 RPUSH {k}l c"} {
		f(commands, true)
	}
	for _, commands := range []string{"1 DEL {k}s {k}h {k}l", "1 HDEL {k}h f", "1 LPOP {k}l", "1 EXPIRE {k}h 1000", "1 DEL {k}s; 1 HSET {k}h h 3"} {
		f(commands, false)
	}
}

// Only another link brings removals that were made behind a refused change.
func TestLinkOfAFullSiteEndsForLaterRemovals(t *testing.T) {
	f := func(linkAge time.Duration, valueBytes int, pause time.Duration) {
		t.Helper()
		w := newWorld(t, 13, 2, "{k}s", "{k}t")
		w.tells("1 SET {k}s a-value-of-some-length; settle")
		from, full := w.sites[0], w.sites[1]
		w.cut(from, full)
		in := w.connect(from, full)[0].inlet
		w.pass(linkAge)
		in.book.engine.SetVolumeFull()
		for _, command := range []string{"1 SET {k}t " + strings.Repeat("v", valueBytes), "1 DEL {k}s"} {
			w.tells(command)
			w.carry(from, full, allSteps)
		}
		if w.pass(pause - time.Second/2); in.Refuses() == nil || in.Refusal() != nil {
			t.Errorf("before %v, changes are refused with %v, and the link ends with %v", pause, in.Refuses(), in.Refusal())
		}
		if w.pass(time.Second); in.Refusal() == nil {
			t.Errorf("a link of %v lasts beyond %v", linkAge, pause)
		}
		w.close()
	}
	f(0, 2_000_000, 3*time.Second)
	f(time.Hour, 1, 10*time.Second)
	f(time.Hour, 2_000_000, 12*time.Second)
}
