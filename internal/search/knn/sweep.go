package knn

import (
	"math/bits"
	"slices"
)

const (
	// A sweep begins when the index has one newly removed slot for this many live ones. A sweep visits every slot, so
	// this trades memory for work.
	livePerRemoved = 16

	// A graph with more removed slots than this for each live one is built anew. That is cheaper than mending it, and the
	// few survivors might not find each other.
	removedPerLiveMax = 3

	// stepWork bounds a step of maintenance, in slots that are looked at. Mending the links of one level costs mendWork.
	stepWork = 1024
	mendWork = 128

	// detourMax bounds the doomed nodes through which one node looks for new links.
	detourMax = 512
)

// A sweep takes the slots that were removed before it began out of an index. Links have no way back, so only a visit to
// every node finds those that lead to a removed one.
//
//  1. Wait until the searches that began before the sweep have ended. No search sees the removed slots any more.
//  2. Mark: retire the removed duplicates, and doom the removed nodes that have no duplicates left. No builder links to a
//     doomed node, but walks still pass through it. A FLAT index retires its removed slots here, and is done.
//  3. Mend: in each other node, replace the links to doomed nodes.
//  4. Retire the doomed nodes.
//
// Guarded by Index.building.
type sweep struct {
	phase phase
	from  Slot // where the phase goes on
	heir  Slot // the highest node that survives, in case the entry does not
}

type phase uint8

const (
	marking phase = iota
	mending
	retiringDoomed
)

// canSweep reports whether a sweep can begin or go on. The caller holds mu.
func (x *Index) canSweep() bool {
	if x.sweepAt != 0 {
		return x.sweepAt <= x.horizon()
	}
	return x.unswept*livePerRemoved > x.Len()
}

// canFree reports whether retired slots can be freed, or begin their grace period. The caller holds mu.
func (x *Index) canFree() bool {
	if x.retired != 0 {
		return x.retiredAt <= x.horizon()
	}
	return x.retiring != 0
}

// maintain takes one step of freeing and one of sweeping.
func (b *builder) maintain() {
	x := b.x
	x.building.Lock()
	defer x.building.Unlock()
	x.freeRetired()

	x.mu.Lock()
	if x.sweepAt == 0 && x.canSweep() {
		x.sweepAt, x.unswept, x.sweep = x.clock, 0, sweep{}
	}
	began, canSweep := x.sweepAt, x.canSweep()
	isRuined := x.options.Graph && x.removedLinked > removedPerLiveMax*(x.linked-x.removedLinked)
	x.mu.Unlock()

	switch {
	case !canSweep:
		return
	case isRuined:
		x.discardGraph()
	case !b.sweepSome(began):
		return
	}
	x.mu.Lock()
	x.sweepAt = 0
	x.mu.Unlock()
}

// sweepSome goes on with the sweep that began at that time, and reports whether the sweep is done.
func (b *builder) sweepSome(began uint64) (isDone bool) {
	x, sw := b.x, &b.x.sweep
	for work := 0; work < stepWork; work++ {
		s := x.slots.next(sw.from, linkedSlots)
		sw.from = s + 1
		if s == 0 {
			if !x.options.Graph || sw.phase == retiringDoomed {
				return true
			}
			if sw.phase == marking {
				x.replaceEntry(began)
			}
			sw.phase++
			continue
		}
		switch h := x.header(s); {
		case !x.options.Graph && h.isRemovedBy(began), sw.phase == retiringDoomed && h.role == roleDoomed:
			x.retireLinked(s)
		case !x.options.Graph || h.role != roleNode:
		case sw.phase == marking:
			work += x.mark(s, began)
		case sw.phase == mending:
			for level := range int(h.level) + 1 {
				work += b.mend(s, level)
			}
		}
	}
	return false
}

// mark does step 2 for a node, and returns the work that this took.
func (x *Index) mark(s Slot, began uint64) (work int) {
	h := x.header(s)
	for before := h; before.duplicate.Load() != 0; work++ {
		duplicate := Slot(before.duplicate.Load())
		if d := x.header(duplicate); d.isRemovedBy(began) {
			before.duplicate.Store(d.duplicate.Load())
			x.retireLinked(duplicate)
		} else {
			before = d
		}
	}
	switch {
	case !h.isUseless(began):
		if x.sweep.heir == 0 || h.level > x.header(x.sweep.heir).level {
			x.sweep.heir = s
		}
	case s != Slot(x.entry.Load()):
		h.role = roleDoomed
	}
	return work
}

func (h *header) isUseless(began uint64) bool { return h.isRemovedBy(began) && h.duplicate.Load() == 0 }

// replaceEntry dooms a useless entry, which mark spares because a graph needs an entry at all times.
func (x *Index) replaceEntry(began uint64) {
	if entry := Slot(x.entry.Load()); x.sweep.heir != 0 && x.header(entry).isUseless(began) {
		x.entry.Store(uint32(x.sweep.heir))
		x.header(entry).role = roleDoomed
	}
}

// mend does step 3 for one level of a node, and returns the work that this took. As a rule the new links are chosen from
// the neighbours of the lost ones. A node that has lost most of its links may be cut off, and looks for new ones from the entry.
func (b *builder) mend(s Slot, level int) (work int) {
	x, h := b.x, b.x.header(s)
	links := x.links(h, level)
	kept := b.plan[0][:0]
	b.detour = b.detour[:0]
	for i := 0; i < len(links) && links[i].Load() != 0; i++ {
		if to := Slot(links[i].Load()); x.header(to).role == roleDoomed {
			b.detour = append(b.detour, to)
		} else {
			kept = append(kept, neighbour(to))
		}
	}
	b.plan[0] = kept
	if len(b.detour) == 0 {
		return len(kept)
	}
	b.probe = x.probeOf(h)
	for i, n := range kept {
		kept[i] = b.measure(n.slot(), x.header(n.slot()))
	}
	slices.Sort(kept)

	work = mendWork
	if entry := Slot(x.entry.Load()); len(b.detour) > len(kept) && level <= int(x.header(entry).level) {
		b.findCandidates(entry, b.descend(entry, level), level)
		b.candidates = slices.DeleteFunc(b.candidates, func(n neighbour) bool { return n.slot() == s })
		work = stepWork
	} else {
		b.findDetours(s, kept, level)
	}
	chosen := x.choose(kept, b.candidates, len(links))
	b.plan[0] = chosen
	storeLinks(links, chosen)
	for i, n := range chosen {
		// The node may also have lost all links that led to it, so its nearest old neighbour is asked too.
		if i == 0 || i >= len(kept) {
			b.linkBack(s, n, level)
		}
	}
	return work
}

// findDetours fills b.candidates with the surviving neighbours of the doomed nodes in b.detour, other than s and its links.
// While it has few, it goes on through further doomed nodes: points on a line have only one link to each side.
func (b *builder) findDetours(s Slot, kept []neighbour, level int) {
	b.visited.clear()
	b.visited.add(s)
	for _, n := range kept {
		b.visited.add(n.slot())
	}
	b.candidates = b.candidates[:0]
	for next := 0; next < len(b.detour); next++ {
		fresh := b.expand(b.detour[next], level)
		for i, v := range fresh {
			b.prefetchAfter(fresh, i)
			if v.header.role != roleDoomed {
				b.candidates = append(b.candidates, b.measure(v.slot, v.header))
			} else if len(b.candidates) < b.x.options.M && len(b.detour) < detourMax {
				b.detour = append(b.detour, v.slot)
			}
		}
	}
	slices.Sort(b.candidates)
	b.candidates = b.candidates[:min(len(b.candidates), b.x.options.EFConstruction)]
}

// discardGraph makes every slot unlinked. Builders then retire the removed slots, and link the others again.
func (x *Index) discardGraph() {
	x.generation.Add(1)
	defer x.generation.Add(1)
	x.entry.Store(0)
	const wordsPerLock = 1024
	for p := range x.slots.pagesFrom(0) {
		for from := 0; from < len(p.present); from += wordsPerLock {
			x.mu.Lock()
			for i := from; i < min(from+wordsPerLock, len(p.present)); i++ {
				linked := p.present[i].Load() &^ p.unlinked[i].Load()
				p.unlinked[i].Or(linked)
				p.unlinkedCount.Add(int32(bits.OnesCount64(linked)))
				x.unlinked.Add(int64(bits.OnesCount64(linked)))
			}
			x.mu.Unlock()
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.linked, x.removedLinked, x.unswept = 0, 0, 0
}

func (x *Index) retireLinked(s Slot) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.linked--
	x.removedLinked--
	x.retire(s)
}

// retire hides a slot, to which no link leads, from scans. The caller holds mu.
func (x *Index) retire(s Slot) {
	p, offset := x.slots.pageOf(uint32(s))
	clearBit(p.present, offset)
	x.header(s).next, x.retiring = x.retiring, s
}

// freeRetired frees some slots whose grace period is over, and unmaps the pages that become spare.
func (x *Index) freeRetired() {
	freed := 0
	for freed < stepWork && x.freeOne() {
		freed++
	}
	if freed == 0 {
		return
	}
	for spare := x.towers.detachSpare(); spare != nil; spare = x.towers.detachSpare() {
		unmapMemory(spare)
	}
	for {
		x.mu.Lock()
		spare := x.slots.detachSpare()
		x.mu.Unlock()
		if spare == nil {
			return
		}
		unmapMemory(spare)
	}
}

func (x *Index) freeOne() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.retired == 0 && x.retiring != 0 {
		x.clock++
		x.retired, x.retiring, x.retiredAt = x.retiring, 0, x.clock
	}
	if !x.canFree() {
		return false
	}
	s, h := x.retired, x.header(x.retired)
	x.retired = h.next
	for number := h.tower; number != 0; {
		above := *(*uint32)(x.towers.at(number))
		x.towers.free(number)
		number = above
	}
	x.slots.free(uint32(s))
	return true
}
