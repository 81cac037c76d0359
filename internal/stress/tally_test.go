//go:build linux

package stress

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// A tick orders what clients and events do. 0 is never.
type tick int64

// A write is what a client knows of one command.
type write struct {
	site               int
	sent, acknowledged tick
}

// A doubt is a span of time whose writes may be lost: at one site, or at all if site is 0.
type doubt struct {
	site     int
	from, to tick
}

// A timeline has what events have done to the data. Safe for concurrent use.
type timeline struct {
	clock atomic.Int64

	timelineMu sync.Mutex
	// losses may have undone any write. deletions may have removed what was added.
	losses, deletions []doubt
	flushes           []write
}

func (t *timeline) now() tick { return tick(t.clock.Add(1)) }

// doubt puts writes in doubt by one of the exceptions, from a tick until end is called. A nil site stands for all.
func (t *timeline) doubt(exception int, at *site, from tick) (end func()) {
	t.timelineMu.Lock()
	defer t.timelineMu.Unlock()
	doubts, d := &t.losses, doubt{from: from, to: math.MaxInt64}
	if exception == flushed || exception == resynchronized {
		doubts = &t.deletions
	}
	if at != nil {
		d.site = at.number
	}
	index := len(*doubts)
	*doubts = append(*doubts, d)
	return func() {
		t.timelineMu.Lock()
		defer t.timelineMu.Unlock()
		(*doubts)[index].to = t.now()
	}
}

func (t *timeline) noteFlush(flush write) {
	t.timelineMu.Lock()
	defer t.timelineMu.Unlock()
	t.flushes = append(t.flushes, flush)
}

func (w write) meets(d doubt) bool {
	return (d.site == 0 || d.site == w.site) && w.sent <= d.to && w.acknowledged >= d.from
}

// stands needs timelineMu.
func (t *timeline) stands(w write) bool {
	return w.acknowledged != 0 && !slices.ContainsFunc(t.losses, w.meets)
}

// An item is one thing that an application adds once, and may remove: a key, a member, a job or an increment.
type item struct {
	added, removed write
	// isTakenTwice says that a consumer got the item after its removal.
	isTakenTwice bool
}

type fate int

const (
	eitherWay fate = iota
	present
	absent
)

func (t *timeline) fateOf(it item) fate {
	t.timelineMu.Lock()
	defer t.timelineMu.Unlock()
	isFlushed := func(flush write) bool {
		return t.stands(flush) && t.stands(it.added) && flush.site == it.added.site && it.added.acknowledged < flush.sent
	}
	switch {
	case t.stands(it.removed) || slices.ContainsFunc(t.flushes, isFlushed):
		return absent
	case t.stands(it.added) && it.removed.sent == 0 && !slices.ContainsFunc(t.deletions, it.added.meets):
		return present
	}
	return eitherWay
}

// A tally has the items of an application, by their numbers. Safe for concurrent use.
type tally struct {
	mu    sync.Mutex
	items []item
	// live counts the items that were added and not removed. unnamedRemovals counts pops without a reply.
	live, peak, unnamedRemovals int
}

func (t *tally) newItems(count int) (ids []int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range count {
		ids, t.items = append(ids, len(t.items)), append(t.items, item{})
	}
	return ids
}

func (t *tally) noteAdded(id int, w write) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.items[id].added = w; w.acknowledged != 0 {
		t.live++
		t.peak = max(t.peak, t.live)
	}
}

func (t *tally) noteRemoved(id int, w write) {
	t.mu.Lock()
	defer t.mu.Unlock()
	it := &t.items[id]
	if it.removed.sent == 0 {
		t.live--
	}
	if it.removed.acknowledged != 0 {
		it.isTakenTwice = true
	} else {
		it.removed = w
	}
}

// noteMissing is for a removal that has found nothing. The item keeps its fate, and the check will miss it too.
func (t *tally) noteMissing() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.live--
}

func (t *tally) noteUnnamedRemoval() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unnamedRemovals++
}

func (t *tally) counts() (all, live, peak int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.items), t.live, t.peak
}
