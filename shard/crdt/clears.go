package crdt

import "slices"

// clears are the last Clear of each site, for content that has no dots: it goes with every clear that it has not
// seen. So here a removal wins over what others add at the same time.
type clears Vector

// with has the clear of an event too, if there is anything to clear.
func (c clears) with(e Event, exists bool) clears {
	if exists {
		return clears(Vector(c).With(e.Dot))
	}
	return c
}

func (c clears) union(other clears) clears { return clears(Vector(c).Union(Vector(other))) }

func (c clears) settle(h Horizon) clears {
	return slices.DeleteFunc(slices.Clone(c), h.Settled.Has)
}

// mergeClears returns the clears of two values, and empties the content of either that has not seen the other's.
func mergeClears[Content any](c, other clears, m Meeting, mine, theirs *Content) clears {
	var none Content
	if !m.Mine.Covers(Vector(other)) {
		*mine = none
	}
	if !m.Theirs.Covers(Vector(c)) {
		*theirs = none
	}
	return c.union(other).settle(m.Horizon)
}
