package object

import "hyperkv/shard/ds"

// A change of a paged list pins the leaves that it is going to change, before it begins; see paged.go. A push needs none,
// and neither do the leaves that a removal takes whole.

// pinAt pins the leaf that has an element.
func (l *ListView) pinAt(number int, use LeafUse) {
	c, _ := l.tree.AtRank(number)
	c.pin(l.home, listLeaves, use)
}

// pinCuts pins the leaves that are divided if the list is cut before two elements. Each may be the end.
func (l *ListView) pinCuts(from, to int) {
	for _, number := range [...]int{from, to} {
		if number > 0 && number < l.tree.count {
			if c, offset := l.tree.AtRank(number); offset > 0 {
				c.pin(l.home, listLeaves, LeafNeeded)
			}
		}
	}
}

// pinEqual pins the absent leaves that have the first limit elements from a number on that equal e, and returns them.
func (l *ListView) pinEqual(e Element, from, limit int) map[ds.Ref]bool {
	matching, leafEnd := map[ds.Ref]bool{}, 0
	l.Find(e, from, l.Len(), false, func(number int) bool {
		if number >= leafEnd {
			c, offset := l.tree.AtRank(number)
			if leafEnd = number - offset + c.Count(); isAbsent(c.Leaf()) {
				c.pin(l.home, listLeaves, LeafRead)
				matching[c.Leaf()] = true
			}
		}
		limit--
		return limit > 0
	})
	return matching
}

// Charge counts bytes that a command keeps of what Find has shown, against what it may read of a paged list.
func (l *ListView) Charge(bytes int) {
	if l.tree.paged() {
		pagerOf(l.home).Charge(bytes)
	}
}
