package knn

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"
)

// levelMax bounds the level of a node.
const levelMax = 15

// linkNext takes one unlinked slot into the graph. Several builders may do so at once: they walk and choose in parallel,
// and commit one at a time.
func (b *builder) linkNext() {
	x := b.x
	x.building.RLock()
	defer x.building.RUnlock()
	s, isDead := x.claim()
	if s == 0 {
		return
	}
	for !isDead && !b.link(s) {
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	i := slices.Index(x.claimed, s)
	x.claimed = slices.Delete(x.claimed, i, i+1)
	if isDead {
		x.clearUnlinked(s)
		x.retire(s)
		return
	}
	x.noteLinked(s)
	x.linkings.Add(1)
}

// clearUnlinked and noteLinked are called with mu held.
func (x *Index) clearUnlinked(s Slot) {
	p, offset := x.slots.pageOf(uint32(s))
	clearBit(p.unlinked, offset)
	p.unlinkedCount.Add(-1)
	x.unlinked.Add(-1)
}

func (x *Index) noteLinked(s Slot) {
	x.clearUnlinked(s)
	x.linked++
	if x.header(s).removedAt.Load() != 0 {
		x.removedLinked++
		x.unswept++
	}
}

// claim returns an unlinked slot that no other builder has, or 0. isDead reports that no search can see the slot.
func (x *Index) claim() (s Slot, isDead bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.needsLinking() {
		return 0, false
	}
	for s == 0 || slices.Contains(x.claimed, s) {
		s = x.slots.next(x.claimFrom, unlinkedSlots)
		x.claimFrom = s + 1 // after the last slot, this starts over
	}
	x.claimed = append(x.claimed, s)
	x.schedule() // another builder may help
	return s, x.header(s).isRemovedBy(x.horizon())
}

// link makes a slot a node, or a duplicate of one. It returns false if it has to be repeated, because another builder has
// given an empty graph its first node.
func (b *builder) link(s Slot) bool {
	x, h := b.x, b.x.header(s)
	level := int(h.level)
	if !h.hasLevel {
		level = x.drawLevel()
	}
	for l := range level + 1 {
		b.plan[l] = b.plan[l][:0]
	}
	entry, original := Slot(x.entry.Load()), Slot(0)
	if entry != 0 {
		b.probe = x.probeOf(h)
		top := min(level, int(x.header(entry).level))
		start := b.descend(entry, top)
		for l := top; l >= 0; l-- {
			start = b.findCandidates(entry, start, l)
			b.plan[l] = x.choose(b.plan[l], b.candidates, x.options.M)
		}
		original = x.findOriginal(h, b.candidates)
	}

	x.committing.Lock()
	defer x.committing.Unlock()
	if entry == 0 && x.entry.Load() != 0 {
		return false
	}
	if original != 0 {
		x.chain(s, original)
		return true
	}
	if !h.hasLevel {
		x.raiseTower(h, level)
	}
	h.role = roleNode
	h.duplicate.Store(0)
	for l := range int(h.level) + 1 {
		storeLinks(x.links(h, l), b.plan[l])
	}
	// Only now may a walk arrive: it finds links on every level.
	for l := range int(h.level) + 1 {
		for _, n := range b.plan[l] {
			b.linkBack(s, n, l)
		}
	}
	if entry = Slot(x.entry.Load()); entry == 0 || h.level > x.header(entry).level {
		x.entry.Store(uint32(s))
	}
	return true
}

// chain makes a slot a duplicate of a node.
func (x *Index) chain(s, original Slot) {
	h, head := x.header(s), &x.header(original).duplicate
	h.role = roleDuplicate
	h.duplicate.Store(head.Load())
	head.Store(uint32(s))
}

// findCandidates fills b.candidates with the nodes near the probe on one level, and returns the nearest.
func (b *builder) findCandidates(entry Slot, start neighbour, level int) neighbour {
	b.candidates = b.walk(b.candidates[:0], start, level, b.x.options.EFConstruction)
	if len(b.candidates) == 0 { // all were doomed, which the entry never is
		b.candidates = append(b.candidates, b.measure(entry, b.x.header(entry)))
	}
	return b.candidates[0]
}

// drawLevel returns level l with a probability proportional to M^-l. The chance comes from a counter, by SplitMix64, so
// that one builder makes the same graph from the same additions.
func (x *Index) drawLevel() (level int) {
	z := x.levels.Add(1) * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	for m := uint64(x.options.M); level < levelMax && z%m == 0; z /= m {
		level++
	}
	return level
}

// raiseTower gives a slot its upper levels, which it keeps until it is freed. Without memory the slot gets fewer levels.
func (x *Index) raiseTower(h *header, level int) {
	h.hasLevel = true
	for range level {
		number, err := x.towers.alloc()
		if err != nil {
			return
		}
		*(*uint32)(x.towers.at(number)), h.tower = h.tower, number
		h.level++
	}
}

// findOriginal returns the candidate of which h is to be a duplicate, or 0. A removed node stays in the graph while it has
// duplicates. So a single removed node is passed over, or deleting and writing all documents again would double the index.
func (x *Index) findOriginal(h *header, candidates []neighbour) Slot {
	const scaleTolerance = 1e-6 // the multiples of a vector differ by about this much once they are normalized
	passedOver := false
	for _, n := range candidates {
		other := x.header(n.slot())
		if math.Abs(float64(other.scale-h.scale)) > scaleTolerance*float64(h.scale) ||
			other.isUnbounded() != h.isUnbounded() || !bytes.Equal(x.code(other), x.code(h)) {
			continue
		}
		if passedOver || other.removedAt.Load() == 0 || other.duplicate.Load() != 0 {
			return n.slot()
		}
		passedOver = true
	}
	return 0
}

// choose extends the links of a node, up to limit, from candidates that are sorted by their distance to the node. It skips a
// candidate that is nearer to a shorter link's end than to the node, so that links point in different directions.
func (x *Index) choose(chosen, candidates []neighbour, limit int) []neighbour {
	for _, candidate := range candidates {
		if len(chosen) >= limit {
			break
		}
		p := x.probeOf(x.header(candidate.slot()))
		isCovered := slices.ContainsFunc(chosen, func(link neighbour) bool {
			return link.slot() == candidate.slot() ||
				link < candidate && newNeighbour(x.estimate(&p, x.header(link.slot())), 0).rank() < candidate.rank()
		})
		if !isCovered {
			chosen = append(chosen, candidate)
		}
	}
	return chosen
}

func storeLinks(links []atomic.Uint32, chosen []neighbour) {
	if len(chosen) < len(links) {
		links[len(chosen)].Store(0)
	}
	// From the back, so that a reader never passes the old end into links that are left over from earlier.
	for i, n := range slices.Backward(chosen) {
		links[i].Store(uint32(n.slot()))
	}
}

// linkBack offers a link to s to the neighbour n of s. A neighbour that has no room chooses its links anew. It overwrites b.candidates.
func (b *builder) linkBack(s Slot, n neighbour, level int) {
	x, h := b.x, b.x.header(n.slot())
	links := x.links(h, level)
	for i := range links {
		switch Slot(links[i].Load()) {
		case s:
			return
		case 0:
			if i+1 < len(links) {
				links[i+1].Store(0)
			}
			links[i].Store(uint32(s))
			return
		}
	}
	p := x.probeOf(h)
	b.candidates = append(b.candidates[:0], neighbour(n.rank())<<32|neighbour(s))
	for i := range links {
		to := Slot(links[i].Load())
		if other := x.header(to); other.role != roleDoomed {
			b.candidates = append(b.candidates, newNeighbour(x.estimate(&p, other), to))
		}
	}
	slices.Sort(b.candidates)
	b.pruned = x.choose(b.pruned[:0], b.candidates, len(links))
	storeLinks(links, b.pruned)
}
