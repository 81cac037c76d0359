package engine

import "container/heap"

// A tickList says which sessions a tick visits, so that idle connections cost a tick nothing. A session is visited
//
//   - after it has read or written anything, and from then on as long as Session.needsTick reports true;
//   - when it may have reached the idle timeout. One that is exempt is visited once per timeout;
//   - once after maxmemory-clients has changed, because only a limit makes sessions count what they hold.
//
// Owned by its loop.
type tickList struct {
	// due are visited by the next tick. Invariant: due[i].ticks.dueSlot == i+1.
	due []*Session
	// byQuiet has all sessions of the loop.
	byQuiet quietHeap
	// clientsMax is maxmemory-clients at the last tick.
	clientsMax int64
	visits     uint64 // so far
}

// tickEntry is a session's place in the tickList of its loop.
type tickEntry struct {
	dueSlot  int32 // 0 if the session is not due
	heapSlot int32
	// quietSince is the earliest time from which the idle timeout may count, as quietMillis counts. Commands do not
	// update it: it is raised when that timeout would be over.
	quietSince int64
}

// add takes in a session that is new on the loop.
func (t *tickList) add(s *Session) {
	s.ticks.quietSince = s.info.lastActive.Load()
	heap.Push(&t.byQuiet, s)
	s.wantTick()
}

// remove undoes add.
func (t *tickList) remove(s *Session) {
	heap.Remove(&t.byQuiet, int(s.ticks.heapSlot))
	t.dropDue(s)
}

// wantTick has the next tick visit the session. On its loop.
func (s *Session) wantTick() {
	if s.ticks.dueSlot == 0 && !s.closed {
		t := &s.loop.ticks
		t.due = append(t.due, s)
		s.ticks.dueSlot = int32(len(t.due))
	}
}

func (t *tickList) dropDue(s *Session) {
	slot, last := s.ticks.dueSlot, len(t.due)-1
	if slot == 0 {
		return
	}
	moved := t.due[last]
	t.due[slot-1], moved.ticks.dueSlot = moved, slot
	t.due[last], s.ticks.dueSlot = nil, 0
	t.due = t.due[:last]
}

// visit calls Session.tick for the sessions that are due.
func (t *tickList) visit(limits *limits, nowMillis int64) {
	if limit := limits.clientsMax(); limit != t.clientsMax {
		t.clientsMax = limit
		for _, s := range t.byQuiet {
			s.wantTick()
		}
	}
	if timeout := limits.timeout.Load(); timeout > 0 {
		t.findQuiet(nowMillis, timeout*1000)
	}
	// Backwards, because a visit may close sessions, and the last one then takes the free slot.
	for i := len(t.due) - 1; i >= 0; i = min(i, len(t.due)) - 1 {
		s := t.due[i]
		t.visits++
		if s.tick(nowMillis); !s.needsTick() {
			t.dropDue(s)
		}
	}
}

// findQuiet makes the sessions due that have sent nothing for longer than the timeout.
func (t *tickList) findQuiet(nowMillis, timeoutMillis int64) {
	for len(t.byQuiet) > 0 && nowMillis-t.byQuiet[0].ticks.quietSince > timeoutMillis {
		s := t.byQuiet[0]
		if s.ticks.quietSince = s.info.lastActive.Load(); nowMillis-s.ticks.quietSince > timeoutMillis {
			s.ticks.quietSince = nowMillis
			s.wantTick()
		}
		heap.Fix(&t.byQuiet, 0)
	}
}

// needsTick reports whether Session.tick may find something to do later although the session neither reads nor writes:
// output that is not sent, paused reading, a buffer to give up, or memory that others change.
func (s *Session) needsTick() bool {
	if s.closed {
		return false
	}
	return s.suspended == waitTransaction || // first, because the transaction may be changing the subscriber
		s.info.flags.Load()&flagReplica != 0 || s.info.watch.Load() != nil ||
		s.info.outputBytes.Load() > 0 || s.replies.unsent() > 0 || s.input.backpressure.paused ||
		cap(s.input.buffer) > len(s.input.buffer) || s.subscriber != nil && s.subscriber.bytes != nil
}

// quietHeap is a min-heap on tickEntry.quietSince. Invariant: h[i].ticks.heapSlot == i.
type quietHeap []*Session

func (h quietHeap) Len() int           { return len(h) }
func (h quietHeap) Less(i, j int) bool { return h[i].ticks.quietSince < h[j].ticks.quietSince }

func (h quietHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].ticks.heapSlot, h[j].ticks.heapSlot = int32(i), int32(j)
}

func (h *quietHeap) Push(session any) {
	s := session.(*Session)
	s.ticks.heapSlot = int32(len(*h))
	*h = append(*h, s)
}

func (h *quietHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return s
}
