package shard

import (
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/shard/evict"
)

func TestMemoryShareIgnoresEmptyGroups(t *testing.T) {
	s := newTester(t, 8, false, Hooks{})
	full := s.Shards[0]
	s.writeOn(full, "key", 1000)
	full.Do(full.publishFootprint)
	bytes := full.footprint.publicBytes.Load()

	// The node has all slots, in two of its shards. It leads one of these, and some that are empty.
	s.routeBySlot()
	s.Hosted.Store(slot.Count)
	for i, sh := range s.Shards {
		if sh.SetWeight(0); i < 2 {
			sh.SetWeight(slot.Count / 2)
		}
	}
	for _, empty := range s.Shards[2:] {
		full.role.follows.Store(false)
		empty.role.follows.Store(false)
		if got, _ := s.UsedByShare(); bytes < 1000*1000 || got != 2*bytes {
			t.Fatalf("%d bytes in half of the slots count as %d", bytes, got)
		}
	}
	full.role.follows.Store(true)
	if got, _ := s.UsedByShare(); got != 0 {
		t.Errorf("empty shards count as %d bytes", got)
	}
}

// The node leads the first of two shards, and has all slots.
func TestLeaderCountsWhatNodesHold(t *testing.T) {
	f := func(policy string, ledKeys, followedKeys, surplusKeys, wantKeys int) {
		t.Helper()
		s := newTester(t, 2, false, Hooks{})
		s.writeOn(s.Shards[0], "led", ledKeys)
		s.writeOn(s.Shards[1], "followed", followedKeys)
		keyBytes := s.Bytes() / int64(ledKeys+followedKeys)
		if policy != "noeviction" {
			s.SetLimit(Limit{Bytes: 1 << 40, Background: 1 << 40, Rules: s.Rules().With(evict.Settings{Policy: evict.PolicyNamed(policy)}, s.Now())})
		}
		s.routeBySlot()
		s.Hosted.Store(2)
		s.Shards[0].role.follows.Store(false)
		s.Shards[1].Do(s.Shards[1].publishFootprint)
		s.SetSurplus(int64(surplusKeys) * keyBytes)
		if got := int(s.Used() / keyBytes); got < wantKeys*97/100 || got > wantKeys*103/100 {
			t.Errorf("%d keys count, want %d", got, wantKeys)
		}
		if s.Moving.Store(100); s.Used() > 2*s.Shards[0].DataBytes() {
			t.Errorf("data that moves counts: %d keys", s.Used()/keyBytes)
		}
	}
	for _, policy := range []string{"noeviction", "volatile-lru", "allkeys-lru"} {
		f(policy, 1000, 1000, 0, 2000)
		f(policy, 1500, 300, 0, 2000) // 1,800 are nine tenths of that
		f(policy, 1500, 300, 450, 2500)
	}
	f("allkeys-lru", 300, 1500, 0, 600)
	f("allkeys-lru", 300, 1500, 5000, 600)
	f("volatile-lru", 300, 1500, 0, 1800)
	f("noeviction", 300, 1500, 0, 1800)
	f("noeviction", 300, 1500, 1000, 2800)
}
