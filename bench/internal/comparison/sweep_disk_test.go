package comparison

import "testing"

func TestTurnsOfADiskSweepHaveOtherSeeds(t *testing.T) {
	s := &diskSweeper{sweeper: newSweeper(Plan{Rounds: 3})}
	seen := map[uint64]bool{}
	for range 2 {
		for round := -1; round < s.plan.Rounds; round++ {
			seen[s.readSeed(round)] = true
		}
		s.sweep.Loads = append(s.sweep.Loads, SweepLoad{})
	}
	if len(seen) != 8 {
		t.Errorf("8 turns have %d seeds", len(seen))
	}
}
