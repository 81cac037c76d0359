package evict

import (
	"sort"
	"sync"
	"sync/atomic"
)

// A clock gives the ticks of access words: those of wall time, plus a lead. The lead grows when keys
// pass through memory so fast that wall time would not tell them apart. Safe for concurrent use.
type clock struct {
	lead atomic.Int64

	// marks translate between ticks and seconds, where a tick of wall time is a second. They are in
	// the order of time, and immutable once published. mu is held by who replaces them.
	marks atomic.Pointer[[]mark]
	mu    sync.Mutex
}

// A mark is a second in which the lead has grown, and what it was before.
type mark struct{ second, lead int64 }

// markSpacing bounds the marks to some hundreds: two lie at least this part of their age apart,
// which is about how wrong an idle time may be.
const markSpacing = 32

func newClock(lead int64) *clock {
	c := new(clock)
	c.lead.Store(lead)
	c.marks.Store(new([]mark))
	return c
}

// hurry adds a tick within the given second.
func (c *clock) hurry(second int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	marks := withMark(*c.marks.Load(), mark{second, c.lead.Load()})
	c.marks.Store(&marks)
	c.lead.Add(1)
}

// withMark returns a thinned copy of marks that ends in next, or marks itself if next's second has a mark already.
func withMark(marks []mark, next mark) []mark {
	if len(marks) > 0 && marks[len(marks)-1].second >= next.second {
		return marks
	}
	kept := make([]mark, 0, len(marks)+1)
	for i, m := range marks {
		if i == 0 || (m.second-kept[len(kept)-1].second)*markSpacing >= next.second-m.second {
			kept = append(kept, m)
		}
	}
	return append(kept, next)
}

// leadBefore is the lead up to mark i, which may be one that is still to come.
func (c *clock) leadBefore(marks []mark, i int) int64 {
	if i < len(marks) {
		return marks[i].lead
	}
	return c.lead.Load()
}

// secondOf is the second that a tick was in.
func (c *clock) secondOf(tick int64) int64 {
	marks := *c.marks.Load()
	i := sort.Search(len(marks), func(i int) bool { return marks[i].second+marks[i].lead >= tick })
	second := tick - c.leadBefore(marks, i)
	if i > 0 {
		return max(second, marks[i-1].second)
	}
	return second
}

// tickOf is the first tick of a second.
func (c *clock) tickOf(second int64) int64 {
	marks := *c.marks.Load()
	return second + c.leadBefore(marks, sort.Search(len(marks), func(i int) bool { return marks[i].second >= second }))
}
