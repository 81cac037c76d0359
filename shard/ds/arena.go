package ds

import (
	"unsafe"

	"hyperkv/internal/invariant"
)

// A Ref names an object of an Arena. The zero Ref names nothing.
type Ref uint32

const (
	slotBits  = 14
	slotsMax  = 1 << slotBits
	slotMask  = slotsMax - 1
	slabsMax  = 1 << (31 - slotBits)
	largeFlag = Ref(1) << 31
)

// An Arena allocates objects without a Go pointer or heap object for any of
// them. The zero Arena is ready for use and holds no memory. Owned by the
// shard's turn.
type Arena struct {
	slabs   []slab       // by number; 0 is never used, so Ref 0 is free to mean nothing
	details []slabDetail // beside slabs: what At does not need
	classes []class      // up to the largest that was wanted
	spare   uint32       // head of the list of unused slab numbers

	large      []largeObject // by number
	spareLarge []uint32      // unused numbers

	evacuating uint32   // slab that Compact is emptying, or 0
	nextClass  int      // where Compact looks next
	vacating   []uint32 // slabs that BeginVacating has chosen

	stats ArenaStats
	undo  *UndoLog // nil unless what happens may be undone

	// Hints is where the arena's user may note how to find objects quickly. The arena does not look at it.
	Hints *[256]uint64
}

// ArenaStats counts bytes, exactly.
type ArenaStats struct {
	Requested int64 // what callers asked for, in slots
	Slots     int64 // slots handed out: Requested plus rounding
	Touched   int64 // parts of slabs that were ever used: an upper bound of what they occupy
	Mapped    int64 // address space of slabs and large objects
	Large     int64 // pages of large objects in use
	Objects   int64
}

// Stats returns the counters.
func (a *Arena) Stats() ArenaStats { return a.stats }

// Bytes returns what the live objects occupy.
func (a *Arena) Bytes() int64 { return a.stats.Slots + a.stats.Large }

// FreeBytes returns what slabs occupy besides.
func (a *Arena) FreeBytes() int64 { return a.stats.Touched - a.stats.Slots }

// Pointer turns an address of arena memory, kept as an integer, back into a
// pointer. The memory is not the collector's, which therefore ignores it.
//
//go:nocheckptr
func Pointer(addr uintptr) unsafe.Pointer { return unsafe.Add(unsafe.Pointer(nil), addr) }

func pointer(addr uintptr) unsafe.Pointer { return Pointer(addr) }

// Alloc returns a new object with room for n bytes. Its contents are arbitrary.
func (a *Arena) Alloc(n int) (ref Ref) {
	a.stats.Objects++
	if n > SlotBytesMax {
		ref = a.allocLarge(n, n)
	} else {
		a.stats.Requested += int64(n)
		ref = a.allocSlot(classOf(n))
	}
	if a.undo != nil {
		a.undo.allocated(ref, n)
	}
	return ref
}

// Free gives back an object that was asked for (or resized) with n bytes.
func (a *Arena) Free(ref Ref, n int) {
	if a.undo != nil && a.undo.frees(ref, n) {
		return
	}
	a.stats.Objects--
	if ref&largeFlag != 0 {
		a.freeLarge(ref)
		return
	}
	a.stats.Requested -= int64(n)
	a.freeSlot(ref)
}

// At returns the address of a live object.
func (a *Arena) At(ref Ref) unsafe.Pointer {
	// The number of a large object is beyond every slab.
	if number := ref >> slotBits; int(number) < len(a.slabs) {
		s := &a.slabs[number]
		if slot := uint32(ref & slotMask); slot < s.slots {
			return Pointer(s.base + uintptr(slot)*uintptr(s.size))
		}
	}
	return a.atLarge(ref)
}

// Slot is At for an object that is known to be of at most SlotBytesMax bytes, and small
// enough to be part of its caller.
func (a *Arena) Slot(ref Ref) unsafe.Pointer {
	if invariant.Enabled {
		return a.At(ref)
	}
	s := &a.slabs[ref>>slotBits]
	return Pointer(s.base + uintptr(ref&slotMask)*uintptr(s.size))
}

// Room returns how many bytes the object can hold where it is.
func (a *Arena) Room(ref Ref) int {
	if ref&largeFlag != 0 {
		l := a.largeAt(ref)
		return int(l.room - l.front)
	}
	return int(a.slabs[ref>>slotBits].size)
}

// Occupied returns what the object counts for in Bytes.
func (a *Arena) Occupied(ref Ref) int {
	if ref&largeFlag != 0 {
		return int(a.largeAt(ref).charged)
	}
	return int(a.slabs[ref>>slotBits].size)
}

// IsLarge tells whether the object has memory of its own.
func IsLarge(ref Ref) bool { return ref&largeFlag != 0 }

// Resize changes the size of an object from n to m bytes and keeps its Ref, or
// returns false if that is impossible: a slot cannot grow beyond its class, nor
// become a large object, nor the other way round. The address of a large object
// may change; its first min(n, m) bytes do not.
func (a *Arena) Resize(ref Ref, n, m int) bool {
	if ref&largeFlag != 0 {
		if m <= SlotBytesMax {
			return false
		}
		a.resizeLarge(ref, n, m)
		return true
	}
	if m > int(a.slabs[ref>>slotBits].size) {
		return false
	}
	a.stats.Requested += int64(m - n)
	return true
}

// Close gives back everything. Safe to call from another goroutine once nobody
// else can reach the arena.
func (a *Arena) Close() {
	for i := range a.slabs {
		if s := &a.slabs[i]; s.slots != 0 {
			s.release(&a.details[i])
		}
	}
	for _, l := range a.large {
		if l.addr != 0 {
			pages.release(l.addr, l.room)
		}
	}
	*a = Arena{}
}

// idleBytesMax is how much an empty arena may keep for its next objects.
const idleBytesMax = 8 << 10

// Reset is Close, unless the arena is empty and small. A queue or a lock may empty its database thousands of times in a second.
func (a *Arena) Reset() {
	if a.stats.Objects > 0 || a.stats.Touched > idleBytesMax {
		a.Close()
	}
}

// A largeObject has pages of its own.
type largeObject struct {
	addr    uintptr // of the run; 0: the number is unused
	front   uintptr // where in it the object begins: see Shift
	room    uintptr // bytes of the run; what was never touched is not resident
	charged uintptr // pages in use
}

func (a *Arena) largeAt(ref Ref) *largeObject {
	l := &a.large[ref&^largeFlag]
	invariant.Assert(l.addr != 0, "reference to a freed large object")
	return l
}

// atLarge is the uncommon part of At, kept apart so that At can be inlined.
//
//go:noinline
func (a *Arena) atLarge(ref Ref) unsafe.Pointer {
	invariant.Assert(ref&largeFlag != 0, "reference beyond the slabs or the slots of its slab")
	l := a.largeAt(ref)
	return pointer(l.addr + l.front)
}

// shiftFrom is how long an object has to be to have a page in front of it, which costs an
// address as long as nothing is shifted there.
const shiftFrom = 128 << 10

// allocLarge maps an object of n bytes that can grow to room.
func (a *Arena) allocLarge(n, room int) Ref {
	l := largeObject{}
	if n >= shiftFrom {
		l.front = pageBytes
	}
	l.room = runBytes(l.front + uintptr(room))
	l.charged = l.pages(n)
	if addr, kept, ok := pages.reuse(l.front+uintptr(n), l.room); ok {
		l.addr, l.room = addr, kept
		return a.addLarge(l)
	}
	end, ok := l.front+l.charged, false
	if l.addr, ok = pages.tryAlloc(l.room, densityOf(end, l.room)); !ok {
		l.room = runBytes(l.front + uintptr(n))
		l.addr = pages.alloc(l.room, densityOf(end, l.room))
	}
	if residentMax.Load() > 0 && l.room <= runBytesMax {
		discardMemory(l.addr+end, l.room-end) // in a huge page, the rest of the run is resident
	}
	return a.addLarge(l)
}

// pages is what n bytes of the object occupy.
func (l *largeObject) pages(n int) uintptr {
	return roundUp(l.front+uintptr(n), pageBytes) - l.front&^(pageBytes-1)
}

func (a *Arena) addLarge(l largeObject) Ref {
	a.stats.Mapped += int64(l.room)
	a.stats.Large += int64(l.charged)
	if last := len(a.spareLarge) - 1; last >= 0 {
		number := a.spareLarge[last]
		a.spareLarge = a.spareLarge[:last]
		a.large[number] = l
		return Ref(number) | largeFlag
	}
	invariant.Assert(len(a.large) < 1<<31-1, "too many large objects in one arena")
	a.large = append(a.large, l)
	return Ref(len(a.large)-1) | largeFlag
}

func (a *Arena) freeLarge(ref Ref) {
	l := a.dropLarge(ref)
	pages.keep(l.addr, l.room, l.front&^(pageBytes-1)+l.charged)
}

func (a *Arena) dropLarge(ref Ref) largeObject {
	l := a.largeAt(ref)
	was := *l
	a.stats.Mapped -= int64(l.room)
	a.stats.Large -= int64(l.charged)
	*l = largeObject{}
	a.spareLarge = append(a.spareLarge, uint32(ref&^largeFlag))
	if len(a.spareLarge) == len(a.large) {
		a.large, a.spareLarge = nil, nil
	}
	return was
}

func (a *Arena) resizeLarge(ref Ref, n, m int) {
	l := a.largeAt(ref)
	switch end, had := roundUp(l.front+uintptr(m), pageBytes), roundUp(l.front+uintptr(n), pageBytes); {
	case l.front+uintptr(m) > l.room:
		if !a.Grow(ref, n, m) {
			fresh := runBytes(l.front + uintptr(m))
			a.moveLarge(l, n, pages.alloc(fresh, dense), fresh)
		}
	case end < had:
		discardMemory(l.addr+end, had-end)
	}
	a.charge(l, m)
}

// charge counts the pages of a large object that has n bytes now.
func (a *Arena) charge(l *largeObject, n int) {
	charged := l.pages(n)
	a.stats.Large += int64(charged) - int64(l.charged)
	l.charged = charged
}

// Front is how many bytes there are in front of a large object.
func (a *Arena) Front(ref Ref) int { return int(a.largeAt(ref).front) }

// Shift lets a large object of n bytes begin a number of bytes later, or up to Front earlier if
// that is below 0, without moving the others: so its beginning can get another length.
func (a *Arena) Shift(ref Ref, n, by int) {
	l := a.largeAt(ref)
	invariant.Assert(int(l.front)+by >= 0 && n-by > SlotBytesMax, "a large object is shifted too far")
	l.front = uintptr(int(l.front) + by)
	a.charge(l, n-by)
}

// Adopt takes a large object over from another arena.
func (a *Arena) Adopt(from *Arena, ref Ref) Ref {
	from.stats.Objects--
	a.stats.Objects++
	return a.addLarge(from.dropLarge(ref))
}

// AllocGrowing is Alloc for an object that is likely to grow: a large one gets
// addresses, but no memory, to spare.
func (a *Arena) AllocGrowing(n int) Ref {
	if n > SlotBytesMax {
		a.stats.Objects++
		return a.allocLarge(n, n+n/2)
	}
	return a.Alloc(n)
}
