package bench

import "testing"

func TestTurnsOfADiskSweepReadOtherKeys(t *testing.T) {
	s := &diskSweeper{sweeper: newSweeper(Plan{Rounds: 3})}
	seen := map[uint64]bool{}
	for range 2 {
		for round := -1; round < s.plan.Rounds; round++ {
			keys := newPicker(Keys{Count: 1 << 40}.withDefaults(), s.readSeed(round), 0, 1)
			for range 100 {
				seen[keys.next()] = true
			}
		}
		s.sweep.Loads = append(s.sweep.Loads, SweepLoad{})
	}
	if len(seen) != 800 {
		t.Errorf("8 turns of 100 requests have read %d keys", len(seen))
	}
}
