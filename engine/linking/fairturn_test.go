package linking

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStepsHaveTheTurnAsLongAsTheyWaited(t *testing.T) {
	const stepTime = fairTurnMax / 50
	for _, c := range []struct {
		waited     time.Duration
		work, want int
	}{{0, 100, 1}, {10 * stepTime, 100, 10}, {time.Second, 100, 50}, {time.Second, 3, 3}} {
		synctest.Test(t, func(t *testing.T) {
			steps := 0
			repeatFairly(c.waited, func() bool {
				time.Sleep(stepTime)
				steps++
				return steps < c.work
			})
			if steps != c.want {
				t.Errorf("%d of %d steps after a wait of %v, want %d", steps, c.work, c.waited, c.want)
			}
		})
	}
}
