package backoff

import (
	"testing"
	"time"
)

func TestOnlyAStableLinkBeginsAgain(t *testing.T) {
	b := Backoff{Min: 10, Max: 50}
	f := func(upFor, want time.Duration) {
		t.Helper()
		if got := b.Next(upFor); got != want {
			t.Errorf("after a link that was up for %v: %d, want %d", upFor, got, want)
		}
	}
	f(0, 10)
	f(0, 20)
	f(StableAfter-1, 40)
	f(0, 50)
	f(0, 50)
	f(StableAfter, 10)
	f(0, 20)
}
