package crdt

import "time"

// A Stamp decides between changes that have not seen each other: milliseconds since the Unix epoch in the upper 48
// bits, and a counter in the others. Of two changes of which one has seen the other, the stamps do not matter.
type Stamp uint64

const (
	counterBits    = 16
	stampMillisMax = 1<<(64-counterBits) - 1
)

// StampAt is the first stamp of a millisecond.
func StampAt(millis int64) Stamp { return Stamp(min(max(millis, 0), stampMillisMax)) << counterBits }

// Millis is its time.
func (s Stamp) Millis() int64 { return int64(s >> counterBits) }

// A Clock is a hybrid logical clock: it follows the time of day and the stamps of other sites, and never goes back.
// Owned by one goroutine.
type Clock struct {
	// SkewMax is how far ahead of the time of day other sites can pull it.
	SkewMax time.Duration
	// Last is the greatest stamp so far, which is to be kept over a restart.
	Last Stamp
}

// Next is the stamp of a change that is made now. A counter that is used up carries over into the time.
func (c *Clock) Next(nowMillis int64) Stamp {
	c.Last = max(c.Last+1, StampAt(nowMillis))
	return c.Last
}

// Observe takes in the stamp of another site's change, and says whether it is more than SkewMax ahead. Such a change
// counts with its own stamp all the same, since sites must not decide differently.
func (c *Clock) Observe(s Stamp, nowMillis int64) (tooFarAhead bool) {
	limit := nowMillis + c.SkewMax.Milliseconds()
	if tooFarAhead = s.Millis() > limit; tooFarAhead {
		s = StampAt(limit)
	}
	c.Last = max(c.Last, s)
	return tooFarAhead
}
