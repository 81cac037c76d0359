package knn

import (
	"cmp"
	"errors"
	"io"
	"math"
	"slices"
)

var errStaleGraph = errors.New("most vectors of the saved graph are gone")

// Hold keeps the builders from an empty index, until Adopt or Release. Searches scan the vectors meanwhile.
func (x *Index) Hold() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.isHeld = x.isHeld || x.options.Graph && x.slots.used == 0
}

// IsHeld reports whether the index waits for Adopt or Release.
func (x *Index) IsHeld() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.isHeld
}

// Release lets the builders begin.
func (x *Index) Release() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.isHeld = false
	x.schedule()
}

// An adoption gives the vectors of a held index their links from a saved graph:
//
//  1. Each node of the file gets a slot with its fingerprint. Further such slots become duplicates.
//  2. A node whose vector is gone gets a doomed slot, which is never published.
//  3. The slots get their levels and links. A link to a node that the file lacks, or that lacks the level, is dropped.
//  4. The links to doomed slots are mended, as in a sweep, and those slots are retired.
//  5. The slots count as linked. Up to here a failure leaves all of them to the builders.
//
// Searches scan all the while, since the generation is odd.
type adoption struct {
	builder
	stop func() bool
	// vectors are the slots of the index, by fingerprint, and nodes those of the file, by their saved slots.
	vectors []fingerprinted
	nodes   []adoptedNode
}

type fingerprinted struct {
	fingerprint uint64
	slot        Slot
	// original is the slot's node: the slot itself, another of which it is a duplicate, or 0 if the file has none.
	original Slot
}

type adoptedNode struct {
	saved, slot Slot
	level       uint8
	isGone      bool
}

// Adopt links the vectors of a held index as a file of Save says, and returns how many those are. With or without an error, the builders then
// link the rest. stop is polled, and ends the work with ErrStopped.
func (x *Index) Adopt(file io.ReadSeeker, stop func() bool) (adopted int, err error) {
	if !x.IsHeld() || !x.enter() {
		return 0, ErrClosed
	}
	defer x.exit()
	defer x.Release()
	x.building.Lock()
	defer x.building.Unlock()
	x.generation.Add(1)
	defer x.generation.Add(1)

	a := &adoption{stop: stop}
	a.x = x
	defer a.retireGone()
	for _, step := range []func(io.ReadSeeker) error{a.match, a.raise, a.copyLinks, a.mendLinks} {
		if err := step(file); err != nil {
			x.entry.Store(0)
			return 0, err
		}
	}
	return a.publish(), nil
}

// poll is called for each node, with a number that rises by one.
func (a *adoption) poll(i int) error {
	if i%64 == 0 && a.stop() {
		return ErrStopped
	}
	return nil
}

// match is step 1.
func (a *adoption) match(file io.ReadSeeker) error {
	x, gone := a.x, 0
	a.vectors = make([]fingerprinted, 0, x.Len())
	for s := x.slots.next(0, unlinkedSlots); s != 0; s = x.slots.next(s+1, unlinkedSlots) {
		if h := x.header(s); h.removedAt.Load() == 0 {
			a.vectors = append(a.vectors, fingerprinted{fingerprint: x.fingerprint(h), slot: s})
		}
	}
	slices.SortFunc(a.vectors, func(v, w fingerprinted) int { return cmp.Compare(v.fingerprint, w.fingerprint) })
	err := x.readGraph(file, func(n *savedNode) error {
		node := adoptedNode{saved: n.slot, level: uint8(len(n.links) - 1), isGone: true}
		at, _ := slices.BinarySearchFunc(a.vectors, n.fingerprint, func(v fingerprinted, f uint64) int { return cmp.Compare(v.fingerprint, f) })
		for i := at; i < len(a.vectors) && a.vectors[i].fingerprint == n.fingerprint && a.vectors[i].original == 0; i++ {
			node.slot, node.isGone, a.vectors[i].original = a.vectors[at].slot, false, a.vectors[at].slot
		}
		if a.nodes = append(a.nodes, node); node.isGone {
			gone++
		}
		if gone > len(a.vectors) {
			return errStaleGraph
		}
		return a.poll(len(a.nodes))
	})
	if err == nil && 2*gone >= len(a.nodes) { // mending would cost as much as linking
		return errStaleGraph
	}
	return err
}

// raise is step 2, and gives the slots their levels.
func (a *adoption) raise(io.ReadSeeker) (err error) {
	x := a.x
	for i := range a.nodes {
		n := &a.nodes[i]
		if n.isGone {
			if n.slot, err = x.reserve(); err != nil {
				return err
			}
			*x.header(n.slot) = header{shape: shape{residual: float32(math.Inf(1))}, role: roleDoomed}
			x.exit()
		}
		h := x.header(n.slot)
		if x.raiseTower(h, int(n.level)); h.level != n.level {
			return errFull
		}
	}
	return nil
}

// copyLinks is step 3. It trusts nothing of the first reading.
func (a *adoption) copyLinks(file io.ReadSeeker) error {
	x, i, entry := a.x, 0, adoptedNode{}
	err := x.readGraph(file, func(n *savedNode) error {
		if i == len(a.nodes) || a.nodes[i].saved != n.slot || int(a.nodes[i].level) != len(n.links)-1 {
			return errDamagedGraph
		}
		own := a.nodes[i]
		for level, links := range n.links {
			a.pruned = a.pruned[:0]
			for _, to := range links {
				at, exists := slices.BinarySearchFunc(a.nodes, to, func(n adoptedNode, s Slot) int { return cmp.Compare(n.saved, s) })
				if exists && at != i && int(a.nodes[at].level) >= level {
					a.pruned = append(a.pruned, neighbour(a.nodes[at].slot))
				}
			}
			storeLinks(x.links(x.header(own.slot), level), a.pruned)
		}
		if !own.isGone && (entry.slot == 0 || own.level > entry.level) {
			entry = own
		}
		i++
		return a.poll(i)
	})
	if err == nil && i < len(a.nodes) {
		return errDamagedGraph
	} else if err == nil {
		x.entry.Store(uint32(entry.slot))
	}
	return err
}

// mendLinks is step 4.
func (a *adoption) mendLinks(io.ReadSeeker) error {
	for i, n := range a.nodes {
		for level := 0; level <= int(n.level) && !n.isGone; level++ {
			a.mend(n.slot, level)
		}
		if err := a.poll(i); err != nil {
			return err
		}
	}
	return nil
}

func (a *adoption) retireGone() {
	for _, n := range a.nodes {
		if n.isGone && n.slot != 0 {
			a.x.mu.Lock()
			a.x.retire(n.slot)
			a.x.mu.Unlock()
		}
	}
}

// publish is step 5.
func (a *adoption) publish() (adopted int) {
	x := a.x
	for _, v := range a.vectors {
		if v.original == 0 {
			continue
		} else if v.original != v.slot {
			x.chain(v.slot, v.original)
		}
		x.mu.Lock()
		x.noteLinked(v.slot)
		x.mu.Unlock()
		adopted++
	}
	return adopted
}
