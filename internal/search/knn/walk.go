package knn

import (
	"math"
	"slices"
	"sync/atomic"
	"unsafe"

	"hyperkv/internal/prefetch"
)

// A neighbour is a distance above a slot, in one integer that sorts by both.
type neighbour uint64

func newNeighbour(distance float64, s Slot) neighbour {
	bits := math.Float32bits(float32(distance))
	return neighbour(bits^(uint32(int32(bits)>>31)|1<<31))<<32 | neighbour(s)
}

func (n neighbour) slot() Slot { return Slot(n) }

// rank sorts as the distance does.
func (n neighbour) rank() uint32 { return uint32(n >> 32) }

// A heap has its least element first. A heap of complements or negatives has the greatest first.
type heap[T neighbour | float64] []T

func (h *heap[T]) push(x T) {
	*h = append(*h, x)
	a, i := *h, len(*h)-1
	for ; i > 0 && x < a[(i-1)/2]; i = (i - 1) / 2 {
		a[i] = a[(i-1)/2]
	}
	a[i] = x
}

func (h *heap[T]) pop() T {
	a, n := *h, len(*h)-1
	top, x, i := a[0], a[n], 0
	for child := 1; child < n; child = 2*i + 1 {
		if child+1 < n && a[child+1] < a[child] {
			child++
		}
		if x <= a[child] {
			break
		}
		a[i], i = a[child], child
	}
	a[i] = x
	*h = a[:n]
	return top
}

// A slotSet is a bitmap that can be cleared in time proportional to its members.
type slotSet struct {
	words []uint64
	dirty []uint32 // the words that are not zero
}

// add reports whether s is new.
func (set *slotSet) add(s Slot) bool {
	i, bit := int(s/64), uint64(1)<<(s%64)
	if i >= len(set.words) {
		set.words = append(set.words, make([]uint64, i+1-len(set.words))...)
	}
	word := set.words[i]
	if word == 0 {
		set.dirty = append(set.dirty, uint32(i))
	}
	set.words[i] = word | bit
	return word&bit == 0
}

func (set *slotSet) clear() {
	for _, i := range set.dirty {
		set.words[i] = 0
	}
	set.dirty = set.dirty[:0]
}

// links returns the links of a node on a level that it has. They end at the first 0. A reader that meets a builder's
// change may see some of the old links and some of the new.
func (x *Index) links(h *header, level int) []atomic.Uint32 {
	if level == 0 {
		return unsafe.Slice((*atomic.Uint32)(unsafe.Add(unsafe.Pointer(h), headerBytes+x.codeBytes)), 2*x.options.M)
	}
	cell := x.towers.at(h.tower)
	for range level - 1 {
		cell = x.towers.at(*(*uint32)(cell))
	}
	return unsafe.Slice((*atomic.Uint32)(unsafe.Add(cell, 4)), x.options.M)
}

// prefetchBytesMax bounds what is prefetched of one slot. The processor follows a longer vector by itself.
const prefetchBytesMax = 2 << 10

func (x *Index) prefetchVector(h *header) {
	prefetch.Lines(unsafe.Pointer(h), min(headerBytes+x.codeBytes, prefetchBytesMax))
}

// A walker searches the graph for the nodes near a probe, for a Search or for a builder. Owned by one goroutine.
type walker struct {
	x     *Index
	probe probe

	search *Search // nil for a builder
	// A walk for a range goes by the lower bounds of distances, and keeps all nodes up to reach.
	isRange bool
	reach   neighbour

	visited  slotSet
	frontier heap[neighbour]
	beam     heap[neighbour] // complements
	fresh    []visit
}

type visit struct {
	slot   Slot
	header *header
}

func (w *walker) measure(s Slot, h *header) neighbour {
	distance := w.x.estimate(&w.probe, h)
	if w.isRange {
		distance, _ = w.x.bounds(distance, &w.probe.shape, &h.shape)
	}
	return newNeighbour(distance, s)
}

// counts reports whether a node may be a result of the walk. The walk passes through the others.
func (w *walker) counts(h *header) bool {
	if w.search == nil {
		return h.role != roleDoomed
	}
	return !h.isRemovedBy(w.search.began) || h.duplicate.Load() != 0
}

// descend goes greedily from the entry through the levels above level, and returns the node at which it arrives.
func (w *walker) descend(entry Slot, level int) neighbour {
	top := w.x.header(entry)
	nearest := w.measure(entry, top)
	w.visited.clear()
	w.visited.add(entry)
	for l := int(top.level); l > level; l-- {
		for from := Slot(0); from != nearest.slot(); {
			from = nearest.slot()
			fresh := w.expand(from, l)
			for i, v := range fresh {
				w.prefetchAfter(fresh, i)
				nearest = min(nearest, w.measure(v.slot, v.header))
			}
		}
	}
	return nearest
}

// expand visits the neighbours of a node that are new to the walk. The result is valid until the next call.
func (w *walker) expand(s Slot, level int) []visit {
	x, fresh := w.x, w.fresh[:0]
	links := x.links(x.header(s), level)
	for i := range links {
		to := Slot(links[i].Load())
		if to == 0 {
			break
		}
		if w.visited.add(to) {
			h := x.header(to)
			prefetch.Lines(unsafe.Pointer(h), 1)
			fresh = append(fresh, visit{to, h})
		}
	}
	if len(fresh) > 0 {
		x.prefetchVector(fresh[0].header)
	}
	w.fresh = fresh
	return fresh
}

func (w *walker) prefetchAfter(fresh []visit, i int) {
	if i+1 < len(fresh) {
		w.x.prefetchVector(fresh[i+1].header)
	}
}

// walk does a beam search on one level, and fills the empty slice found with the results: nearest first, except for a range.
// It ends early if its search is stopped.
func (w *walker) walk(found []neighbour, start neighbour, level, breadth int) []neighbour {
	w.visited.clear()
	w.visited.add(start.slot())
	w.frontier, w.beam = append(w.frontier[:0], start), w.beam[:0]
	if w.counts(w.x.header(start.slot())) {
		w.beam.push(^start)
	}
	for len(w.frontier) > 0 {
		from := w.frontier.pop()
		if len(w.beam) >= breadth && from > ^w.beam[0] && from > w.reach {
			break
		}
		fresh := w.expand(from.slot(), level)
		if w.search != nil && !w.search.spend(1+len(fresh)) {
			break
		}
		for i, v := range fresh {
			w.prefetchAfter(fresh, i)
			n := w.measure(v.slot, v.header)
			if len(w.beam) >= breadth && n.rank() >= (^w.beam[0]).rank() && n > w.reach {
				continue
			}
			w.frontier.push(n)
			if level == 0 {
				prefetch.Lines(unsafe.Pointer(&w.x.links(v.header, 0)[0]), 2*64)
			}
			if w.counts(v.header) {
				w.beam.push(^n)
				if len(w.beam) > breadth && ^w.beam[0] > w.reach {
					w.beam.pop()
				}
			}
		}
	}
	for _, n := range w.beam {
		found = append(found, ^n)
	}
	if !w.isRange {
		slices.Sort(found)
	}
	return found
}
