package shard

import "testing"

// A glance has all turns or none, and gives back what it has had.
func TestGlance(t *testing.T) {
	s := newTester(t, 3, false, Hooks{})
	held := func() (n int) {
		for _, sh := range s.Shards {
			if sh.turn.Load() != turnFree {
				n++
			}
		}
		return n
	}
	seen := 0
	if !Glance(s.Shards, func() { seen = held() }) || seen != 3 || held() != 0 {
		t.Errorf("%d turns were held meanwhile, %d are now", seen, held())
	}
	s.Shards[1].Enter()
	if Glance(s.Shards, func() { t.Error("a glance at a busy shard") }) || held() != 1 {
		t.Errorf("%d turns are held, want the busy one", held())
	}
	s.Shards[1].Exit()
}
