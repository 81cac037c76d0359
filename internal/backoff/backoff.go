// Package backoff spaces the attempts of anything that fails again and again, by a pause that doubles.
//
// A connection that was made is no success yet: the same byte may break the next one. So only a link that has
// stayed up for StableAfter begins again with the shortest pause.
package backoff

import "time"

// StableAfter is for how long a link has to stay up until its earlier failures are forgotten.
const StableAfter = time.Second

// A Backoff is a pause that doubles from Min to Max with each failure. It has one owner.
type Backoff struct {
	Min, Max time.Duration

	last time.Duration
}

// Next returns the pause behind a failure. upFor is for how long the link has worked before, 0 if it has not.
func (b *Backoff) Next(upFor time.Duration) time.Duration {
	if upFor >= StableAfter {
		b.Reset()
	}
	b.last = Double(b.last, b.Min, b.Max)
	return b.last
}

// Reset makes the next pause the shortest.
func (b *Backoff) Reset() { b.last = 0 }

// Double returns the pause that follows last, which is 0 before the first failure. It is for an owner that reads its current pause
// again; a loop takes a Backoff.
func Double(last, shortest, longest time.Duration) time.Duration {
	return min(max(2*last, shortest), longest)
}
