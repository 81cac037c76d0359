package knn

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"hyperkv/internal/vector"
)

const (
	// A search polls its stop function after it has read pollBytes, which takes about 100 µs. Each slot counts as
	// visitBytes more than its size, and sorting polls after pollComparisons.
	pollBytes       = 400 << 10
	visitBytes      = 256
	pollComparisons = 8192

	// scanFactor is about how many slots can be scanned for the cost of one more place in a walk's beam. A search whose
	// walk would cost more than a scan scans.
	scanFactor = 16

	// rangeBreadth is the beam of a walk for a range, beside the nodes that are in the range.
	rangeBreadth = 32

	// pooledCandidatesMax bounds the buffers that are kept for the next search.
	pooledCandidatesMax = 1 << 14
)

// A Candidate is a vector that a search proposes. Its Distance from the query lies between Least and Most.
type Candidate struct {
	Owner       uint64
	Slot        Slot
	Least, Most float64
}

type estimated struct {
	Candidate
	estimate float64
}

// A Search is one query. It sees every vector that the index had at Begin, even if the vector is removed meanwhile, and may
// see those that are added later. So an owner whose vector is replaced may be proposed twice. The slices that its methods
// return belong to the caller. After an error, every call returns that error.
//
// Owned by one goroutine at a time.
type Search struct {
	x            *Index
	began        uint64  // by Index.clock
	older, newer *Search // guarded by Index.mu

	stop      func() bool
	untilPoll int // bytes
	err       error

	*scratch // nil unless the search is running
}

// scratch has the buffers of a Search, and the state of its current call.
type scratch struct {
	walker
	code  []byte
	wide  []int16
	nodes []neighbour

	k          int           // 0 for a range
	keptMax    int           // bounds the result
	threshold  float64       // a vector whose Least is greater is of no interest
	mosts      heap[float64] // the negatives of the k least values of Most
	candidates []estimated
	pruneAt    int     // the length of candidates at which they are pruned next
	seen       int     // visible vectors
	offered    slotSet // where one slot may turn up twice
}

var idleScratch = sync.Pool{New: func() any { return new(scratch) }}

// Begin starts a search, which the caller must End soon: until then, no slot that is removed can be reused. stop may be nil.
// It is polled about every 100 µs, and once it returns true the methods return ErrStopped.
func (x *Index) Begin(query []float32, stop func() bool) *Search {
	s := &Search{x: x, stop: stop, untilPoll: pollBytes}
	if len(query) != x.options.Dim {
		s.err = ErrDimension
		return s
	}
	if !x.register(s) {
		s.err = ErrClosed
		return s
	}
	s.scratch = idleScratch.Get().(*scratch)
	s.walker.x, s.search = x, s
	if x.quantized {
		s.wide = slices.Grow(s.wide[:0], x.codeBytes)[:x.codeBytes]
		s.probe = probe{shape: quantize(&x.codec, s.wide, query, vector.Int16Max), wide: s.wide}
	} else {
		s.code = slices.Grow(s.code[:0], x.codeBytes)[:x.codeBytes]
		s.probe = probe{shape: x.encode(s.code, query), code: s.code}
	}
	return s
}

func (x *Index) register(s *Search) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return false
	}
	x.users++
	s.began, s.older = x.clock, x.newest
	if x.newest != nil {
		x.newest.newer = s
	} else {
		x.oldest = s
	}
	x.newest = s
	return true
}

// End ends the search. Calling it again has no effect.
func (s *Search) End() {
	if s.scratch == nil {
		return
	}
	s.walker.x, s.search = nil, nil
	if max(cap(s.candidates), cap(s.frontier)) <= pooledCandidatesMax {
		idleScratch.Put(s.scratch)
	}
	s.scratch, s.err = nil, ErrStopped

	x := s.x
	x.mu.Lock()
	defer x.mu.Unlock()
	if s.older != nil {
		s.older.newer = s.newer
	} else {
		x.oldest = s.newer
	}
	if s.newer != nil {
		s.newer.older = s.older
	} else {
		x.newest = s.older
	}
	s.older, s.newer = nil, nil
	x.leave()
}

// Nearest returns candidates for the k nearest vectors, sorted by their estimated distances. There are at least k, unless
// the search sees fewer. exhausted reports that they are all the vectors that the search sees.
//
// FLAT returns every vector that can be among the k nearest. A graph looks at the unlinked slots and at the results of a walk
// of breadth max(ef, k), and returns at most 2k+10. A graph is scanned if that is cheaper, or if the walk finds too few.
func (s *Search) Nearest(k, ef int) (found []Candidate, exhausted bool, err error) {
	if s.err != nil || k <= 0 {
		return nil, false, s.err
	}
	k = min(k, math.MaxInt32/4)
	keptMax := math.MaxInt
	if s.x.options.Graph {
		keptMax = 2*k + 10
	}
	s.reset(k, keptMax, math.Inf(1))
	isScan := !s.tryGraph(max(ef, k)) || s.seen < k
	if isScan {
		s.reset(k, keptMax, math.Inf(1))
		s.scan(allSlots)
	}
	found, err = s.finish()
	return found, err == nil && isScan && len(found) == s.seen, err
}

// NearestAmong returns every one of slots that can be among their k nearest, sorted as by Nearest. The caller must have
// learned the slots after Begin, or they may name other vectors by now.
func (s *Search) NearestAmong(k int, slots []Slot) ([]Candidate, error) {
	if s.err != nil || k <= 0 {
		return nil, s.err
	}
	s.reset(k, math.MaxInt, math.Inf(1))
	for i, slot := range slots {
		if !s.spend(1) {
			break
		}
		if i+1 < len(slots) && s.x.isPresent(slots[i+1]) {
			s.x.prefetchVector(s.x.header(slots[i+1]))
		}
		if s.x.isPresent(slot) && s.offered.add(slot) {
			s.offer(slot)
		}
	}
	return s.finish()
}

// Within returns the vectors whose Least is at most radius, sorted as by Nearest. In a graph they are those that a walk
// finds, which passes through vectors that are farther than radius by up to the fraction epsilon.
func (s *Search) Within(radius, epsilon float64) ([]Candidate, error) {
	if s.err != nil || math.IsNaN(radius) {
		return nil, s.err
	}
	reach := radius
	if wider := radius + math.Abs(radius)*epsilon; wider > radius {
		reach = wider
	}
	s.reset(0, math.MaxInt, radius)
	s.isRange, s.reach = true, newNeighbour(reach, math.MaxUint32)
	if math.IsInf(reach, 1) || !s.tryGraph(rangeBreadth) {
		s.reset(0, math.MaxInt, radius)
		s.scan(allSlots)
	}
	return s.finish()
}

func (s *Search) reset(k, keptMax int, threshold float64) {
	const pruneAtFirst = 256
	s.k, s.keptMax, s.threshold = k, keptMax, threshold
	s.mosts, s.candidates, s.pruneAt, s.seen = s.mosts[:0], s.candidates[:0], pruneAtFirst, 0
	s.isRange, s.reach = false, 0
	s.offered.clear()
}

// spend accounts for reading some slots, and reports whether the search may go on.
func (s *Search) spend(slots int) bool {
	if s.untilPoll -= slots * (s.x.codeBytes + visitBytes); s.untilPoll <= 0 {
		s.poll()
	}
	return s.err == nil
}

func (s *Search) poll() {
	s.untilPoll = pollBytes
	if s.err == nil && s.stop != nil && s.stop() {
		s.err = ErrStopped
	}
}

// tryGraph offers the unlinked slots and the results of a walk. It returns false if the caller has to scan instead.
func (s *Search) tryGraph(breadth int) bool {
	x := s.x
	generation := x.generation.Load()
	if !x.options.Graph || breadth >= (x.Len()-x.Unlinked())/scanFactor || generation%2 == 1 || s.probe.isUnbounded() {
		return false
	}
	// In this order, a slot that is linked meanwhile is met by the scan or by the walk.
	if x.Unlinked() > 0 {
		s.scan(unlinkedSlots)
	}
	if entry := Slot(x.entry.Load()); entry != 0 {
		s.nodes = s.walk(s.nodes[:0], s.descend(entry, 0), 0, breadth)
		for _, n := range s.nodes {
			s.offerNode(n.slot())
		}
	}
	return x.generation.Load() == generation
}

// offerNode offers a node, and as many of its duplicates as the result can hold.
func (s *Search) offerNode(slot Slot) {
	for before := s.seen; slot != 0 && s.seen-before < s.keptMax && s.spend(1); {
		if s.offered.add(slot) {
			s.offer(slot)
		}
		if slot = Slot(s.x.header(slot).duplicate.Load()); slot != 0 && !s.visited.add(slot) {
			return // the graph was discarded, and the chain is being reused
		}
	}
}

func (s *Search) scan(which selection) {
	x := s.x
	for slot := x.slots.next(0, which); slot != 0 && s.spend(1); {
		next := x.slots.next(slot+1, which)
		if next != 0 && x.quantized {
			x.prefetchVector(x.header(next))
		}
		if which == allSlots || s.offered.add(slot) {
			s.offer(slot)
		}
		slot = next
	}
}

// offer makes a slot a candidate if it is visible, and its bounds leave it a chance.
func (s *Search) offer(slot Slot) {
	h := s.x.header(slot)
	if h.isRemovedBy(s.began) {
		return
	}
	s.seen++
	estimate := s.x.estimate(&s.probe, h)
	least, most := s.x.bounds(estimate, &s.probe.shape, &h.shape)
	if least > s.threshold {
		return
	}
	s.candidates = append(s.candidates, estimated{Candidate{h.owner, slot, least, most}, estimate})
	if s.k == 0 {
		return
	}
	if s.mosts.push(-most); len(s.mosts) > s.k {
		s.mosts.pop()
	}
	if len(s.mosts) == s.k {
		s.threshold = -s.mosts[0]
	}
	if len(s.candidates) >= s.pruneAt {
		s.prune()
		s.pruneAt = max(s.pruneAt, 2*len(s.candidates))
	}
}

// prune drops the candidates that later ones have ruled out, and those beyond keptMax.
func (s *Search) prune() {
	s.candidates = slices.DeleteFunc(s.candidates, func(c estimated) bool { return c.Least > s.threshold })
	if len(s.candidates) > s.keptMax {
		s.sort()
		s.candidates = s.candidates[:s.keptMax]
	}
}

func (s *Search) sort() {
	comparisons := 0
	slices.SortFunc(s.candidates, func(a, b estimated) int {
		if comparisons++; comparisons%pollComparisons == 0 {
			s.poll()
		}
		if s.err != nil {
			return 0 // equal elements end the sort soon
		}
		return cmp.Or(cmp.Compare(a.estimate, b.estimate), cmp.Compare(a.Slot, b.Slot))
	})
}

func (s *Search) finish() ([]Candidate, error) {
	s.prune()
	s.sort()
	if s.err != nil {
		return nil, s.err
	}
	found := make([]Candidate, len(s.candidates))
	for i, c := range s.candidates {
		found[i] = c.Candidate
	}
	return found, nil
}
