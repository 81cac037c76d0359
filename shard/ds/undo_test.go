package ds

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"hyperkv/internal/testkit"
)

// Whatever happens to the objects of an arena: undone, all are where they were, as they were. What
// stays is what it would be without a log.
func TestUndo(t *testing.T) {
	testkit.SkipSerial(t)
	r := rand.New(rand.NewPCG(1, 1))
	var a Arena
	defer a.Close()
	has := map[Ref][]byte{}
	var log UndoLog
	change := func() {
		sizes := []int{8, 100, 500, 5000, SlotBytesMax + 1 + r.IntN(300<<10)}
		for ref, was := range has {
			if r.IntN(4) > 0 {
				continue
			}
			switch a.Keep(ref, len(was)); {
			case r.IntN(2) == 0:
				a.Free(ref, len(was))
				delete(has, ref)
				continue
			case IsLarge(ref):
				n := SlotBytesMax + 1 + r.IntN(300<<10)
				a.Resize(ref, len(was), n)
				was = contents(&a, ref, n)
			}
			has[ref] = bytes.Repeat([]byte{byte(r.Uint32())}, len(was))
			copy(contents(&a, ref, len(was)), has[ref])
		}
		for range r.IntN(60) {
			n := sizes[r.IntN(len(sizes))]
			ref := a.Alloc(n)
			has[ref] = bytes.Repeat([]byte{byte(r.Uint32())}, n)
			copy(contents(&a, ref, n), has[ref])
		}
	}
	for i := range 100 {
		before, stats := map[Ref][]byte{}, a.Stats()
		for ref, was := range has {
			before[ref] = was
		}
		log.Begin(&a, &UndoBudget{Left: 1 << 30})
		for range r.IntN(4) {
			change()
		}
		if i%2 == 0 {
			log.Undo()
			has = before
			if now := a.Stats(); now.Requested != stats.Requested || now.Slots != stats.Slots || now.Large != stats.Large || now.Objects != stats.Objects {
				t.Fatalf("round %d: the arena has %+v, and had %+v", i, now, stats)
			}
		} else {
			log.End()
		}
		for ref, want := range has {
			if !a.Live(ref) || !bytes.Equal(contents(&a, ref, len(want)), want) {
				t.Fatalf("round %d: an object of %d bytes is not what it was", i, len(want))
			}
		}
		if n := a.Stats().Objects; n != int64(len(has)) {
			t.Fatalf("round %d: there are %d objects, want %d", i, n, len(has))
		}
		a.Check()
	}
}

// While the log is suspended, an object gets the Ref of one that the log has seen come and go.
func TestUndoKeepsWhatWasAllocatedApart(t *testing.T) {
	for _, freed := range []bool{false, true} {
		var a Arena
		var u UndoLog
		a.Alloc(40) // keeps the slab
		u.Begin(&a, &UndoBudget{Left: 1 << 20})
		gone := a.Alloc(40)
		a.Free(gone, 40)
		suspended := a.SuspendUndo()
		ref := a.Alloc(40)
		if ref != gone {
			t.Fatal("the Ref is not used again")
		}
		first := (*byte)(a.At(ref))
		*first = 1
		a.ResumeUndo(suspended)
		if freed {
			a.Free(ref, 40)
		} else {
			a.Keep(ref, 40)
			*first = 2
		}
		if u.Undo(); *first != 1 || a.Stats().Objects != 2 {
			t.Errorf("freed %v: it begins with %d, among %d objects; want 1, among 2", freed, *first, a.Stats().Objects)
		}
		a.Close()
	}
}
