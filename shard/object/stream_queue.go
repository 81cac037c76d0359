package object

import (
	"math"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// The claim queue of a group has the pending entries in the order in which XREADGROUP claims them: released entries in
// the order of their release, and then the others in the order of their deliveries.
//
// A group has no queue until EachClaimable is first called. The queue lies in the group's index (nested.go), behind the
// consumers by number. So undo, compaction and the count of memory cover the queue, and the queue is never stored or
// copied: a copy builds a queue of its own when a client claims from it.
//
//	kind        key                           leaf
//	head        queueHead │ 0                 empty; says that the group has a queue
//	released    queueHead + serial │ 0        ID
//	delivered   queueDelivered + time │ run   ID
//
// Leaves with equal keys are in the order of their IDs. A run is a series of deliveries with the same time and
// ascending IDs. Runs keep the order of deliveries within a millisecond, which the pending entries do not record.
//
// Invariant: each leaf but the head is that of a pending entry, and each pending entry that the stream still has, has a leaf.
const (
	queueHead      uint64 = 1 << 32 // above the numbers of all consumers
	queueDelivered uint64 = 1 << 63

	// queueRunsMax bounds the runs of one time, which a removal searches one by one. Further deliveries join the last run.
	queueRunsMax = 32
)

// DeliveredAt is when a pending entry was delivered, and not below 0. As in Redis, that is 0 for a released entry.
func (p *StreamPending) DeliveredAt() int64 {
	if p.Released() {
		return 0
	}
	return max(p.Time, 0)
}

// queuePlace is the Hi of the entry's key in the queue.
func (p *StreamPending) queuePlace() uint64 {
	if p.Released() {
		return queueHead + uint64(p.Time)
	}
	return queueDelivered + uint64(p.DeliveredAt())
}

// hasQueue reports whether the group has a claim queue.
func (g *StreamGroup) hasQueue() bool { return g.numbers.Len() > g.consumers.Len() }

// EachClaimable calls f with the pending entries in the order of the claim queue, until f returns false; f changes
// nothing. It stops at the first entry that was delivered after the time latest, and returns when that was; next is
// below 0 if it has met no such entry. Entries that were deleted from the stream are left out, and stay pending.
//
// Only the first call for a group reads all pending entries. EachClaimable is no change of the stream.
func (g *StreamGroup) EachClaimable(latest int64, f func(p StreamPending) bool) (next int64) {
	return g.EachClaimableWhile(latest, nil, f)
}

// EachClaimableWhile is EachClaimable that also stops before it reads an entry for which mayRead, unless nil, returns false.
func (g *StreamGroup) EachClaimableWhile(latest int64, mayRead func(StreamID) bool, f func(p StreamPending) bool) (next int64) {
	if !g.hasQueue() {
		g.buildQueue()
	}
	t := &g.numbers
	var deleted []StreamPending
	next = -1
	for c := t.Seek(Key{Hi: queueHead}, nil); c.Next(); {
		if at := c.Key().Hi; at >= queueDelivered && int64(at-queueDelivered) > latest {
			next = int64(at - queueDelivered)
			break
		}
		p, found := g.FindPending(readID(t.Leaf(c.Leaf())))
		invariant.Assert(found, "an entry is in the claim queue and not pending")
		if mayRead != nil && !mayRead(p.ID) {
			break
		}
		if g.stream.Has(p.ID) {
			if !f(p) {
				break
			}
		} else if !g.stream.LastID().Less(p.ID) { // XADD cannot bring the entry back
			deleted = append(deleted, p)
		}
	}
	if len(deleted) > 0 {
		for i := range deleted {
			g.dequeue(&deleted[i])
		}
		g.saveQueue()
	}
	return next
}

func (g *StreamGroup) buildQueue() {
	g.numbers.Append(g.numbers.NewLeaf(0, 0), Key{Hi: queueHead}, 1)
	g.EachPending(StreamID{}, func(p *StreamPending) bool {
		g.enqueue(p)
		return true
	})
	g.saveQueue()
}

// saveQueue stores the state of the index, and tells nobody but the undo log: no snapshot or checkpoint reads the index.
func (g *StreamGroup) saveQueue() {
	arena := g.numbers.arena
	keepLeaf(arena, g.ref)
	g.numbers.Save(leafBytes(arena, nil, g.ref)[groupNumbersAt:])
}

// seekQueued returns the last leaf of the index that is not behind an ID under a key.
func (g *StreamGroup) seekQueued(key Key, id StreamID) Cursor {
	t := &g.numbers
	return t.Seek(key, func(leaf ds.Ref) int {
		if id.Less(readID(t.Leaf(leaf))) {
			return 1
		}
		return 0
	})
}

// firstQueued returns the first leaf of a place; found is false if the place has none.
func (g *StreamGroup) firstQueued(place uint64) (c Cursor, found bool) {
	c = g.numbers.Seek(Key{place - 1, math.MaxUint64}, nil)
	found = c.Next() && c.Key().Hi == place
	return c, found
}

// enqueue puts an entry behind all others of its time. The caller saves the group.
func (g *StreamGroup) enqueue(p *StreamPending) {
	t, key := &g.numbers, Key{Hi: p.queuePlace()}
	c := t.Seek(Key{key.Hi, math.MaxUint64}, nil)
	if c.Key().Hi == key.Hi {
		if key = c.Key(); p.ID.Less(readID(t.Leaf(c.Leaf()))) {
			if first, _ := g.firstQueued(key.Hi); key.Lo+1-first.Key().Lo < queueRunsMax {
				key.Lo++
			} else {
				c = g.seekQueued(key, p.ID)
			}
		}
	}
	ref := t.NewLeaf(idBytes, 0)
	writeID(t.Leaf(ref), p.ID)
	c.InsertAfter(ref, key, 1)
}

// findQueued returns the leaf of a pending entry.
func (g *StreamGroup) findQueued(p *StreamPending) (c Cursor, found bool) {
	t := &g.numbers
	if c, found = g.firstQueued(p.queuePlace()); !found || readID(t.Leaf(c.Leaf())) == p.ID {
		return c, found
	}
	for key := c.Key(); ; key.Lo++ {
		if c = g.seekQueued(key, p.ID); c.Key() == key && readID(t.Leaf(c.Leaf())) == p.ID {
			return c, true
		}
		if !c.Next() || c.Key().Hi != key.Hi {
			return c, false
		}
	}
}

// dequeue removes the leaf of a pending entry, if the entry has one. The caller saves the group.
func (g *StreamGroup) dequeue(p *StreamPending) {
	if c, found := g.findQueued(p); found {
		g.numbers.FreeLeaf(c.Leaf())
		c.Remove()
	}
}

// requeue gives leaves to the pending entries in a range of IDs, which the stream may get again after their deletion.
func (s *StreamView) requeue(from, to StreamID) {
	view := *s // EachGroup would move the StreamView of every XADD to the heap
	defer func() { *s = view }()
	view.EachGroup(func(g *StreamGroup) bool {
		if !g.hasQueue() {
			return true
		}
		g.EachPending(from, func(p *StreamPending) bool {
			if to.Less(p.ID) {
				return false
			}
			if _, found := g.findQueued(p); !found {
				g.enqueue(p)
			}
			return true
		})
		g.saveQueue()
		return true
	})
}

// checkQueue panics on a broken invariant, and returns the number of leaves in the queue; for tests.
func (g *StreamGroup) checkQueue() (leaves int) {
	if !g.hasQueue() {
		return 0
	}
	c := g.numbers.Seek(Key{Hi: queueHead}, nil)
	invariant.Assert(c.Key().Hi == queueHead, "a claim queue has no head")
	queued := map[StreamID]bool{}
	for c.Next() {
		p, pending := g.FindPending(readID(g.numbers.Leaf(c.Leaf())))
		invariant.Assert(pending && !queued[p.ID], "a leaf of a claim queue has no pending entry of its own")
		at, found := g.findQueued(&p)
		invariant.Assert(found && at.Leaf() == c.Leaf(), "an entry is not found in the claim queue")
		queued[p.ID] = true
	}
	g.EachPending(StreamID{}, func(p *StreamPending) bool {
		invariant.Assert(queued[p.ID] || !g.stream.Has(p.ID), "a pending entry is missing from the claim queue")
		return true
	})
	return 1 + len(queued)
}
