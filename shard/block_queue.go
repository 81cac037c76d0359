package shard

import (
	"cmp"
	"slices"

	"hyperkv/shard/object"
)

// A waitQueue holds the waiters of one key. Waiters that want the same of the key share a lane:
//
//	key ──► lane: a list           w1 ◄─► w4 ◄─► w5
//	        lane: group "mail"     w2 ◄─► w6
//	        lane: group "audit"    w3
//
// When the key has nothing for one waiter of a lane, it has nothing for the rest of the lane. So a
// change costs one step for each lane and for each waiter that is served, however many others wait.
// Owned by the shard's turn.
type waitQueue struct {
	at          waitedKey
	lanes       []*waitLane             // without a condition: one for each type that is waited for
	byCondition map[waitClass]*waitLane // the other lanes
	noted       bool                    // the key is in waitTable.ready
	version     uint64                  // from 1; rises with each change that may end a wait
	onDeletion  int                     // entries whose wait ends when the key is deleted
}

// A waitClass is what a waiter wants of one key; see Wait.
type waitClass struct {
	typ         object.Type
	deletion    bool
	conditional bool
	condition   string
}

// A waitLane lists the waiters of one class in the order of their arrival. It is never empty.
type waitLane struct {
	queue       *waitQueue
	class       waitClass
	first, last *waitEntry
	// added is the entry that was added last, or one before it. The search for a place begins there, so that waiters
	// which return in their order cost one step each.
	added *waitEntry
	// unmetAt is the version of the queue at which the lane's condition was last found unmet.
	unmetAt uint64
}

// A waitEntry is a waiter's place in one lane. A removed entry keeps next, so that a walk which stands
// on the entry can go on.
type waitEntry struct {
	waiter         *Waiter
	lane           *waitLane
	previous, next *waitEntry
}

// lane returns the lane of a class, and adds the lane if there is none.
func (q *waitQueue) lane(class waitClass) *waitLane {
	if !class.conditional {
		for _, l := range q.lanes {
			if l.class == class {
				return l
			}
		}
		l := &waitLane{queue: q, class: class}
		q.lanes = append(q.lanes, l)
		return l
	}
	l := q.byCondition[class]
	if l == nil {
		if q.byCondition == nil {
			q.byCondition = make(map[waitClass]*waitLane)
		}
		l = &waitLane{queue: q, class: class}
		q.byCondition[class] = l
	}
	return l
}

// add puts a waiter into its lane, in the order of arrival. It returns nil if the waiter is there: a key may be named twice.
func (q *waitQueue) add(w *Waiter, class waitClass) *waitEntry {
	l := q.lane(class)
	previous := l.lastUpTo(w.Order)
	if previous != nil && previous.waiter == w {
		return nil
	}
	e := &waitEntry{waiter: w, lane: l, previous: previous}
	if previous == nil {
		e.next, l.first = l.first, e
	} else {
		e.next, previous.next = previous.next, e
	}
	if e.next == nil {
		l.last = e
	} else {
		e.next.previous = e
	}
	l.added = e
	return e
}

// lastUpTo returns the last entry that has not arrived after the given place in the order, nil if there is none.
func (l *waitLane) lastUpTo(order uint64) *waitEntry {
	if l.last == nil || l.last.waiter.Order <= order {
		return l.last
	}
	e := cmp.Or(l.added, l.first)
	for e.waiter.Order <= order {
		e = e.next
	}
	for e != nil && e.waiter.Order > order {
		e = e.previous
	}
	return e
}

// remove unlinks an entry, and drops its lane if that is empty then.
func (q *waitQueue) remove(e *waitEntry) {
	l := e.lane
	if l.added == e {
		l.added = e.previous
	}
	if e.previous == nil {
		l.first = e.next
	} else {
		e.previous.next = e.next
	}
	if e.next == nil {
		l.last = e.previous
	} else {
		e.next.previous = e.previous
	}
	switch {
	case l.first != nil:
	case l.class.conditional:
		delete(q.byCondition, l.class)
	default:
		q.lanes = slices.DeleteFunc(q.lanes, func(other *waitLane) bool { return other == l })
	}
}

func (q *waitQueue) empty() bool { return len(q.lanes) == 0 && len(q.byCondition) == 0 }

// unmet reports whether the key has not changed since a waiter of the lane has found nothing in it.
func (l *waitLane) unmet() bool { return l.unmetAt == l.queue.version }

// A waitWalk merges the lanes of a queue in the order of arrival. It holds the next entry of each
// lane, the earliest last.
type waitWalk []*waitEntry

// walk begins a waitWalk in the given memory.
func (q *waitQueue) walk(walk waitWalk) waitWalk {
	for _, l := range q.lanes {
		walk = append(walk, l.first)
	}
	for _, l := range q.byCondition {
		if !l.unmet() {
			walk = append(walk, l.first)
		}
	}
	slices.SortFunc(walk, laterFirst)
	return walk
}

func laterFirst(a, b *waitEntry) int { return cmp.Compare(b.waiter.Order, a.waiter.Order) }

// behind returns the walk with the entry that follows e in its lane.
func (walk waitWalk) behind(e *waitEntry) waitWalk {
	if e.next == nil {
		return walk
	}
	at, _ := slices.BinarySearchFunc(walk, e.next, laterFirst)
	return slices.Insert(walk, at, e.next)
}
