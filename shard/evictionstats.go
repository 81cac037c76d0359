package shard

import (
	"sync/atomic"
	"time"

	"hyperkv/internal/clock"
	"hyperkv/shard/evict"
)

// exceededTime counts how long memory has stayed above the limit, in nanoseconds. Safe for concurrent use.
type exceededTime struct {
	since atomic.Int64 // a reading of clock.Monotonic; 0 while it is within
	total atomic.Int64
}

func (t *exceededTime) note(exceeded bool) {
	switch since := t.since.Load(); {
	case exceeded && since == 0:
		t.since.CompareAndSwap(0, clock.Monotonic())
	case !exceeded && since != 0 && t.since.CompareAndSwap(since, 0):
		t.total.Add(clock.Monotonic() - since)
	}
}

// Exceeded is for how long memory has been above the limit at present, and in all. Safe for concurrent use.
func (set *Set) Exceeded() (current, total time.Duration) {
	if since := set.exceeded.since.Load(); since != 0 {
		current = time.Duration(clock.Monotonic() - since)
	}
	return current, current + time.Duration(set.exceeded.total.Load())
}

// VictimIdle is for how many seconds the key that was evicted last had not been used. Safe for concurrent use.
func (set *Set) VictimIdle() int64 { return set.victimIdle.Load() }

// Trace is the longest trace of any shard, nil if nothing was evicted. Safe for concurrent use.
func (set *Set) Trace() (longest *evict.Trace) {
	for _, s := range set.Shards {
		if t := s.eviction.trace.Load(); t != nil && (longest == nil || t.Len() > longest.Len()) {
			longest = t
		}
	}
	return longest
}
