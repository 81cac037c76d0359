package knn

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"unsafe"
)

const (
	// New brings options into these ranges. The upper bounds keep a builder's step short.
	mDefault, mMin, mMax                     = 16, 2, 512
	efConstructionDefault, efConstructionMax = 200, 4096
	dimMax                                   = 1 << 24
)

var (
	ErrStopped   = errors.New("the vector search was stopped")
	ErrClosed    = errors.New("the vector index is closed")
	ErrDimension = errors.New("the vector does not have the dimension of the index")
)

// Options describe an index.
type Options struct {
	Dim    int
	Metric Metric
	Graph  bool // HNSW; otherwise FLAT

	// M is the number of links of a node on each upper level; level 0 has twice as many. EFConstruction is the breadth of
	// the walk that finds them. Zero selects Redis' defaults, 16 and 200.
	M, EFConstruction int
}

// A Slot names a vector of an index until the vector is removed. No vector has slot 0.
type Slot uint32

// A header begins each slot:
//
//	header │ code: the vector's numbers │ 2M links of level 0, which end at the first 0
//
// Add writes shape and owner before it publishes the slot. A builder writes level and tower before it first links to the slot.
type header struct {
	next Slot // in a list of retired slots; the slab's while the slot is free
	shape
	owner     uint64
	removedAt atomic.Uint64 // by Index.clock; 0 until the slot is removed

	// duplicate chains the slots whose vector equals that of a node. They are no nodes themselves: many equal nodes would
	// fill each other's links, and the beam of every walk that came near.
	duplicate atomic.Uint32
	tower     uint32 // the cell of Index.towers for level 1
	level     uint8
	hasLevel  bool
	role      role // only builders use it
}

const headerBytes = int(unsafe.Sizeof(header{})+15) &^ 15

// A role is what a linked slot is to the graph.
type role uint8

const (
	roleNode role = iota
	roleDuplicate
	roleDoomed // a removed node that gains no more links; see sweep
)

// isRemovedBy reports whether the slot was removed at that time of Index.clock, or earlier.
func (h *header) isRemovedBy(time uint64) bool {
	at := h.removedAt.Load()
	return at != 0 && at <= time
}

// An Index holds the vectors of one field. Safe for concurrent use.
//
// The order of its locks is building, committing, mu.
type Index struct {
	codec
	options Options

	slots  slab // allocated under mu
	towers slab // the links of one upper level, after the number of the cell for the next; allocated by whoever may change links

	entry atomic.Uint32 // the node at which walks begin
	// generation is odd while the graph is being discarded. A walk counts only if the generation was even and has not changed.
	generation atomic.Uint64

	live, unlinked atomic.Int64 // slots; changed under mu
	linkings       atomic.Int64

	// building is shared by builders that link, and exclusive for a step of maintenance. Links change under committing or
	// under the exclusive lock. Writers and searches take neither.
	building   sync.RWMutex
	committing sync.Mutex
	sweep      sweep         // guarded by building
	levels     atomic.Uint64 // how many levels have been drawn

	// mu guards what follows. It is held only for bookkeeping, and never while a distance is computed.
	mu             sync.Mutex
	clock          uint64  // advances with each removal and grace period
	oldest, newest *Search // the running searches
	users          int     // searches and other calls that may touch the pages
	closed         bool
	idle           sync.Cond // signals Wait

	isHeld      bool   // see Hold
	queued      bool   // for a builder
	builders    int    // that are taking a step
	maintaining bool   // a builder has taken a step of maintenance
	linkedLast  bool   // the last step was no maintenance
	claimed     []Slot // unlinked slots that builders are working on
	claimFrom   Slot

	linked        int    // slots, removed ones included
	removedLinked int    // those of them that are removed
	unswept       int    // those of them that came after the last sweep began
	sweepAt       uint64 // the time at which the running sweep began, or 0

	retiring  Slot // a list of retired slots whose grace period has not begun
	retired   Slot // a list of those that are free once no search is older than retiredAt
	retiredAt uint64
}

// New returns an empty index, which has mapped no memory yet.
func New(o Options) *Index {
	o.Dim = min(max(o.Dim, 1), dimMax)
	o.Metric = min(o.Metric, Cosine)
	o.M = min(max(cmp.Or(o.M, mDefault), mMin), mMax)
	o.EFConstruction = min(max(cmp.Or(o.EFConstruction, efConstructionDefault), o.M), efConstructionMax)
	x := &Index{codec: newCodec(o.Metric, o.Dim), options: o}
	x.idle.L = &x.mu
	slotBytes := headerBytes + x.codeBytes
	if o.Graph {
		slotBytes += 2 * o.M * 4
	}
	x.slots.init(slotBytes)
	x.towers.init((1 + o.M) * 4)
	return x
}

// SlotBytes returns the memory that one vector takes on average, links included.
func (x *Index) SlotBytes() int {
	if !x.options.Graph {
		return x.slots.cellBytes
	}
	return x.slots.cellBytes + (x.towers.cellBytes+x.options.M-2)/(x.options.M-1)
}

// Len returns the number of vectors that were added and not removed.
func (x *Index) Len() int { return int(x.live.Load()) }

// Unlinked returns the number of slots that wait for a builder, and that each search scans. It is 0 for FLAT.
func (x *Index) Unlinked() int { return int(x.unlinked.Load()) }

// SearchBytes estimates how much memory a search for the nearest vectors reads, with a beam of some breadth.
func (x *Index) SearchBytes(breadth int) int64 {
	slots := int64(x.Len())
	if x.options.Graph && x.generation.Load()%2 == 0 {
		slots = min(slots, x.unlinked.Load()+int64(breadth)*int64(max(x.options.M, scanFactor)))
	}
	return slots * int64(x.codeBytes+visitBytes)
}

// MappedBytes returns the size of the index's pages, an upper bound of the memory that they occupy.
func (x *Index) MappedBytes() int64 { return x.slots.mapped.Load() + x.towers.mapped.Load() }

func (x *Index) header(s Slot) *header { return (*header)(x.slots.at(uint32(s))) }

func (x *Index) isPresent(s Slot) bool {
	p, offset := x.slots.pageOf(uint32(s))
	return p != nil && hasBit(p.present, offset)
}

// Add stores a copy of vector, which searches find at once and report with owner. A vector with a NaN or an infinity, or
// whose distances overflow float32, is accepted: its bounds are infinite, and its estimate sorts last.
func (x *Index) Add(vector []float32, owner uint64) (Slot, error) {
	if len(vector) != x.options.Dim {
		return 0, ErrDimension
	}
	s, err := x.reserve()
	if err != nil {
		return 0, err
	}
	h := x.header(s)
	*h = header{owner: owner}
	h.shape = x.encode(x.code(h), vector)

	x.mu.Lock()
	defer x.mu.Unlock()
	p, offset := x.slots.pageOf(uint32(s))
	if x.options.Graph {
		setBit(p.unlinked, offset)
		p.unlinkedCount.Add(1)
		if x.unlinked.Add(1) == 1 {
			x.claimFrom = s
		}
	} else {
		x.linked++
	}
	setBit(p.present, offset)
	x.live.Add(1)
	x.leave()
	return s, nil
}

// reserve allocates a slot, and makes the caller a user.
func (x *Index) reserve() (Slot, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return 0, ErrClosed
	}
	number, err := x.slots.alloc()
	if err == nil {
		x.users++
	}
	return Slot(number), err
}

// Remove hides a vector from the searches that begin from now on. The caller must forget s, which will name another vector.
func (x *Index) Remove(s Slot) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed || !x.isPresent(s) || x.header(s).removedAt.Load() != 0 {
		return
	}
	x.clock++
	x.header(s).removedAt.Store(x.clock)
	x.live.Add(-1)
	if p, offset := x.slots.pageOf(uint32(s)); !hasBit(p.unlinked, offset) {
		x.removedLinked++
		x.unswept++
	}
	x.schedule()
}

// Close has the index's memory freed once the running searches and builders have ended. Those searches go on undisturbed;
// later ones, and Add, fail with ErrClosed.
func (x *Index) Close() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = true
	x.schedule()
}

// Wait returns when the builders have nothing left to do for the index, except what a running search holds up. It is for tests
// and benchmarks.
func (x *Index) Wait() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for x.queued || x.builders > 0 {
		x.idle.Wait()
	}
}

// enter makes the caller a user of the pages until exit, and reports false if the index is closed.
func (x *Index) enter() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.closed {
		x.users++
	}
	return !x.closed
}

func (x *Index) exit() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.leave()
}

// leave ends a use of the pages. The caller holds mu.
func (x *Index) leave() {
	x.users--
	x.schedule()
}

// horizon returns the latest time before which no running search began. The caller holds mu.
func (x *Index) horizon() uint64 {
	if x.oldest != nil {
		return x.oldest.began
	}
	return x.clock
}
