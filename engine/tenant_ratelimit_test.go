package engine

import (
	"testing"
	"time"
)

func TestRateLimiter(t *testing.T) {
	for _, rate := range []int64{1, 7, 1000, 100_000} {
		r := rateLimiter{stripes: make([]rateStripe, 4)}
		r.setRate(rate)
		now := int64(time.Hour)
		clock := func() int64 { return now }
		// drain sends commands on all loops in turn until each loop is refused.
		drain := func() (admitted int64) {
			for before := int64(-1); admitted > before; {
				before = admitted
				for loop := range 4 {
					if r.admits(loop, clock) {
						r.spend(loop)
						admitted++
					}
				}
			}
			return admitted
		}
		after := func(d time.Duration, want int64) {
			t.Helper()
			now += int64(d)
			if got := drain(); got != want {
				t.Errorf("%d per second: %d commands after %v, want %d", rate, got, d, want)
			}
		}
		after(0, rate)
		after(0, 0)
		after(time.Second, rate)
		after(time.Hour, rate) // the bucket holds one second
		script := func(calls int64) {
			for range calls {
				r.charge(0, clock)
			}
		}
		script(2 * rate)
		after(2*time.Second, 0)
		after(time.Second, rate)
		script(20 * rate)
		after((debtSecondsMax+1)*time.Second, rate)
	}
}
