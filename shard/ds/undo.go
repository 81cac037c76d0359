package ds

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"hyperkv/internal/invariant"
)

// An UndoLog keeps what is needed to give all objects of an arena back what they had when it was
// begun, under their old Refs:
//
//	allocated since   is freed by Undo
//	changed since     gets its bytes back: who changes an object calls Arena.Keep before
//	freed since       is there until End
//
// So an object is copied once, however often it changes, and not at all if it only goes. Owned as
// the arena is.
type UndoLog struct {
	arena   *Arena
	budget  *UndoBudget
	objects []undoneObject
	copies  []byte
	// index finds one of many objects: the last one, by the end of its hash.
	index []int32
}

// An UndoBudget says how much memory UndoLogs may take. Once it is Exceeded they keep nothing more,
// and can only be ended.
type UndoBudget struct {
	Left     int
	Exceeded bool
}

// Take says whether there is memory for n bytes more.
func (b *UndoBudget) Take(n int) bool {
	b.Left -= n
	b.Exceeded = b.Exceeded || b.Left < 0
	return !b.Exceeded
}

// UndoBytesMax is how much an UndoBudget may have.
const UndoBytesMax = math.MaxInt32

// An undoneObject is one that was allocated, changed or freed.
type undoneObject struct {
	ref  Ref
	next int32  // the object before this one with a hash that ends alike, or -1
	size int32  // that Alloc or Free was asked with
	room uint32 // of a large one that has changed: what was charged for it
	at   uint32 // where its copy begins
	copy uint32 // how long that is
	// fresh says that it was allocated since the log was begun, freed that it was freed since; a
	// fresh one that is freed is gone.
	fresh, freed bool
}

const (
	// undoFew is how many objects are looked through one by one.
	undoFew = 8
	// undoObjectBytes is about what a log needs for each object.
	undoObjectBytes = int(unsafe.Sizeof(undoneObject{})) + 12
	// undoKeptMost is how much memory a log keeps for the next time, in objects and in bytes of copies.
	undoKeptMost, undoCopiesMost = 1 << 8, 32 << 10
)

// Begin makes the log that of an arena, which has none.
func (u *UndoLog) Begin(a *Arena, b *UndoBudget) {
	invariant.Assert(a.undo == nil && u.arena == nil, "an arena gets a second undo log")
	u.arena, u.budget, a.undo = a, b, u
}

// Undoing says whether somebody may want to undo what happens to the arena: then Keep has to be
// called.
func (a *Arena) Undoing() bool { return a.undo != nil }

// Keep is called before an object changes, of which the first n bytes are in use.
func (a *Arena) Keep(ref Ref, n int) {
	if a.undo != nil {
		a.undo.keep(ref, n)
	}
}

// SuspendUndo lets what follows happen as if the arena had no log: it concerns other objects than
// those that are to be as they were. ResumeUndo gets what it returns.
func (a *Arena) SuspendUndo() *UndoLog {
	u := a.undo
	a.undo = nil
	return u
}

// ResumeUndo ends what SuspendUndo has begun.
func (a *Arena) ResumeUndo(u *UndoLog) { a.undo = u }

func (u *UndoLog) place(ref Ref) *int32 {
	return &u.index[uint32(ref)*0x9e3779b1>>(32-bits.Len(uint(len(u.index)-1)))]
}

func (u *UndoLog) find(ref Ref) *undoneObject {
	if len(u.index) == 0 {
		for i := range u.objects {
			if o := &u.objects[i]; o.ref == ref {
				return o
			}
		}
		return nil
	}
	for i := *u.place(ref); i >= 0; i = u.objects[i].next {
		if o := &u.objects[i]; o.ref == ref {
			return o
		}
	}
	return nil
}

// add adds an object; nil says that there is no memory for it.
func (u *UndoLog) add(ref Ref, size int) *undoneObject {
	if !u.budget.Take(undoObjectBytes) {
		return nil
	}
	u.objects = append(u.objects, undoneObject{ref: ref, size: int32(size), next: -1})
	switch n := len(u.objects); {
	case n > undoFew && n > len(u.index):
		size := 2 << bits.Len(uint(n))
		u.index = slices.Grow(u.index[:0], size)[:size]
		for i := range u.index {
			u.index[i] = -1
		}
		for i := range u.objects {
			u.enter(i)
		}
	case len(u.index) > 0:
		u.enter(n - 1)
	}
	return &u.objects[len(u.objects)-1]
}

func (u *UndoLog) enter(i int) {
	first := u.place(u.objects[i].ref)
	u.objects[i].next, *first = *first, int32(i)
}

// allocated notes a new object.
func (u *UndoLog) allocated(ref Ref, n int) {
	if u.budget.Exceeded {
		return
	}
	o := u.find(ref)
	if o == nil {
		o = u.add(ref, n)
	}
	if o != nil {
		o.fresh, o.freed, o.size = true, false, int32(n)
	}
}

// findLive is find for an object that is in use. If a fresh one with its Ref is gone, it is another one,
// allocated while the log was suspended, of which nothing is known yet.
func (u *UndoLog) findLive(ref Ref) *undoneObject {
	o := u.find(ref)
	if o != nil && o.fresh && o.freed {
		*o = undoneObject{ref: ref, next: o.next}
	}
	return o
}

// frees says whether the log takes over an object that is freed.
func (u *UndoLog) frees(ref Ref, n int) bool {
	if u.budget.Exceeded {
		return false
	}
	o := u.findLive(ref)
	if o == nil {
		if o = u.add(ref, n); o == nil {
			return false
		}
	}
	invariant.Assert(!o.freed, "an object is freed twice")
	o.freed = true
	if !o.fresh {
		o.size = int32(n)
	}
	return !o.fresh
}

func (u *UndoLog) keep(ref Ref, n int) {
	if u.budget.Exceeded {
		return
	}
	o := u.findLive(ref)
	if o != nil && (o.fresh || o.copy > 0) || !u.budget.Take(n) {
		return
	}
	if o == nil {
		if o = u.add(ref, 0); o == nil {
			return
		}
	}
	o.at, o.copy = uint32(len(u.copies)), uint32(n)
	if IsLarge(ref) {
		o.room = uint32(u.arena.Occupied(ref))
	}
	u.copies = append(u.copies, unsafe.Slice((*byte)(u.arena.At(ref)), n)...)
}

// Undo gives all objects back what they had, and ends the log.
func (u *UndoLog) Undo() {
	invariant.Assert(!u.budget.Exceeded, "an arena cannot be undone")
	a := u.arena
	a.undo = nil
	for i := range u.objects {
		o := &u.objects[i]
		switch {
		case o.fresh:
			if !o.freed {
				a.Free(o.ref, int(o.size))
			}
		case o.copy > 0:
			if IsLarge(o.ref) && a.Occupied(o.ref) != int(o.room) {
				a.resizeLarge(o.ref, a.Occupied(o.ref), int(o.room))
			}
			copy(unsafe.Slice((*byte)(a.At(o.ref)), o.copy), u.copies[o.at:])
		}
	}
	u.forget()
}

// End frees what was freed, and ends the log: everything stays as it is.
func (u *UndoLog) End() {
	u.arena.undo = nil
	for i := range u.objects {
		if o := &u.objects[i]; o.freed && !o.fresh {
			u.arena.Free(o.ref, int(o.size))
		}
	}
	u.forget()
}

func (u *UndoLog) forget() {
	if cap(u.objects) > undoKeptMost || cap(u.copies) > undoCopiesMost {
		*u = UndoLog{}
		return
	}
	u.arena, u.budget = nil, nil
	u.objects, u.copies, u.index = u.objects[:0], u.copies[:0], u.index[:0]
}
