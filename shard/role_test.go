package shard

import (
	"testing"

	"hyperkv/internal/slot"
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
