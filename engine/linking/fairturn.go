package linking

import "time"

// fairTurnMax is the longest time for which steps follow each other in one turn.
const fairTurnMax = 5 * time.Millisecond

// repeatFairly calls step under the turn, until that has no more to do or has had the turn for as long as it has waited for it.
// With one step per turn, a search behind busy clients would fall behind the ledger that they fill.
func repeatFairly(waited time.Duration, step func() (more bool)) {
	for end := time.Now().Add(min(waited, fairTurnMax)); step() && time.Now().Before(end); {
	}
}
