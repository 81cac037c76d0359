package archive

import (
	"slices"
	"time"
)

// A Retention says which chains stay: those that either rule keeps, and always the last. The zero
// Retention keeps all.
type Retention struct {
	// For keeps each second of so long a time, and the last one before it: so there is always
	// something of that age.
	For time.Duration
	// Last keeps so many chains.
	Last int
}

// Expired are the chains that go.
func (r Retention) Expired(chains []Chain, now time.Time) (expired []Chain) {
	if r == (Retention{}) {
		return nil
	}
	begins := now.Add(-r.For).UnixMilli()
	reached := r.For == 0 // a chain stays that has the beginning of the time, or something before it
	for i, c := range slices.Backward(chains) {
		if i >= len(chains)-max(r.Last, 1) || !reached || r.For > 0 && c.ToMillis() >= begins {
			reached = reached || c.FromMillis() <= begins
		} else {
			expired = append(expired, c)
		}
	}
	slices.Reverse(expired)
	return expired
}
