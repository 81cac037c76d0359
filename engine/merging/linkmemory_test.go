package merging

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/accounts"
	"hyperkv/internal/slot"
)

func newWideWorld(t *testing.T) (w *world, first, second *site) {
	w = newWorld(t, 1, 0)
	for number := range slot.Partitions {
		w.used.Add(number)
	}
	return w, w.addSite(), w.addSite()
}

// rollBytes is what the rolls of all links of a site have.
func (s *site) rollBytes() (n int) {
	s.each(func(b *Book) {
		for _, o := range b.outlets {
			n += o.changed.bytes
		}
		for _, in := range b.inlets {
			n += in.keys.bytes
		}
	})
	return n
}

func (s *site) setKeys(from, count, valueBytes int) {
	for i := range count {
		if reply := s.ask("SET", fmt.Sprintf("key:%012d", from+i), strings.Repeat("v", valueBytes)); reply != "OK" {
			s.t.Fatal(reply)
		}
	}
}

// The links stay open, and the peer takes nothing.
func TestChangesForAHungPeerStayWithinTheirShare(t *testing.T) {
	const keysPerTick = 2000
	w, first, _ := newWideWorld(t)
	w.backlog = 16 << 20
	w.makeCaches("allkeys-lru")
	first.configure("maxmemory", "4mb")
	w.exchange(w.sites...)
	for tick := range 40 {
		first.setKeys(tick*keysPerTick, keysPerTick, 100)
		if first.tick(); first.rollBytes() > int(accounts.PeerBacklog.Of(0)) {
			t.Fatalf("after %d keys the rolls have %d bytes", (tick+1)*keysPerTick, first.rollBytes())
		}
	}
	w.close()
}

// Site 2 is left behind with all keys, so both ends search for their names.
func TestNamesOfATransferComeInWaves(t *testing.T) {
	const keys, limit = 30_000, 8 << 20
	w, first, second := newWideWorld(t)
	first.setKeys(0, keys, 10)
	w.settle(w.sites...)
	w.cut(first, second)
	w.cut(second, first)
	first.dropped[second] = true
	first.setKeys(keys/2, keys, 20)
	w.settle(first)
	first.dropped[second] = false
	w.makeCaches("allkeys-lru")
	for _, s := range w.sites {
		s.configure("maxmemory", strconv.Itoa(limit))
	}
	for rounds := 0; second.bookCounts().Transfers < slot.Partitions; rounds++ {
		first.tick()
		for _, step := range []int{stepReport, stepHear, stepGather, stepTake} {
			w.carry(first, second, step)
			for _, s := range w.sites {
				if n := s.rollBytes(); n > 2*int(accounts.PeerNames.Of(limit)) || rounds > 100_000 {
					t.Fatalf("after %d rounds the rolls of site %d have %d bytes", rounds, s.number, n)
				}
			}
		}
	}
	if n := second.ask("DBSIZE"); n != strconv.Itoa(keys*3/2) {
		t.Errorf("site 2 has %s keys", n)
	}
	w.finish()
}

// No tick comes between the last frame, the new settings and the writes, as on a machine that is busy.
func TestCacheStaysFullBetweenTwoTicks(t *testing.T) {
	const keys = 20_000
	w, first, second := newWideWorld(t)
	first.setKeys(0, keys, 100)
	w.settle(w.sites...)
	first.configure("maxmemory-policy", "allkeys-lru")
	first.configure("maxmemory-eviction-tenacity", "100")
	first.ask("SET", "last", "frame")
	w.carry(first, second, allSteps)
	w.cut(first, second)
	first.configure("maxmemory", strconv.FormatInt(first.engine.Shards.Used()*101/100, 10))
	first.setKeys(keys, 3*keys, 100)
	if n, _ := strconv.Atoi(first.ask("DBSIZE")); 100*n < 70*keys {
		t.Errorf("%d %% of the keys are left", 100*n/keys)
	}
	w.close()
}

// The tombstone of a counter is larger than the counter. A volatile policy evicts none of these counters.
func TestOnlyKeysThatMayBeEvictedReserveTombstones(t *testing.T) {
	for policy, reserves := range map[string]bool{"allkeys-lru": true, "volatile-lru": false} {
		w, first, _ := newWideWorld(t)
		w.makeCaches(policy)
		for i := range 10_000 {
			first.ask("INCR", fmt.Sprintf("key:%012d", i))
		}
		w.settle(w.sites...)
		for range catchUpSteps {
			first.advance(true)
		}
		first.each(func(b *Book) { b.shard.Publish() })
		if set := first.engine.Shards; (set.Used() > set.Bytes()*5/4) != reserves {
			t.Errorf("under %s, %d bytes count for data of %d", policy, set.Used(), set.Bytes())
		}
		w.close()
	}
}

// The reserve that goes with Inlet.Transfers is not held for a short backlog, nor after a long one.
func TestOnlyALongBacklogCountsAsATransfer(t *testing.T) {
	for valueBytes, want := range map[int]bool{100: false, 10_000: true} {
		w, first, second := newWideWorld(t)
		first.setKeys(0, 3000, valueBytes)
		second.tick()
		transfers := func() bool {
			return slices.ContainsFunc(w.connect(first, second), func(l *link) bool { return l.inlet.Transfers() })
		}
		counted := false
		for range 2000 { // a frame for each link
			w.carry(first, second, stepReport|stepHear)
			w.carry(first, second, stepGather|stepTake)
			counted = counted || transfers()
		}
		if keys := second.ask("DBSIZE"); counted != want || transfers() || keys != first.ask("DBSIZE") {
			t.Errorf("values of %d bytes: counted %v, at the end %v, with %s keys", valueBytes, counted, transfers(), keys)
		}
		w.close()
	}
}
