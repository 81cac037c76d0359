package ds

import (
	"bytes"
	"testing"
	"unsafe"
)

// The memory of a large object that was freed is there for another one of about its size,
// and goes back to the system if there is none.
func TestKeptRuns(t *testing.T) {
	var p pageSource
	p.kept.aging = true // not before the end of the test
	const mb = 1 << 20
	fill := func(addr, n uintptr) {
		for i := range unsafe.Slice((*byte)(pointer(addr)), n) {
			*(*byte)(pointer(addr + uintptr(i))) = 'x'
		}
	}
	// f frees an object of one size and asks for another.
	f := func(size, n, room uintptr, reused bool) {
		t.Helper()
		addr := p.alloc(size, dense)
		fill(addr, size)
		p.keep(addr, size, size)
		again, length, ok := p.reuse(n, runBytes(room))
		if ok != reused {
			t.Errorf("%d bytes behind %d: reused is %v", n, size, ok)
		}
		if !ok {
			return
		}
		if again != addr || length != runBytes(size) {
			t.Errorf("%d bytes behind %d are at %x, want %x, and have room for %d", n, size, again, addr, length)
		}
		if memory := unsafe.Slice((*byte)(pointer(again)), length); uintptr(bytes.Count(memory, []byte{'x'})) != min(roundUp(n, pageBytes), size) {
			t.Errorf("%d bytes behind %d do not have just the pages that they need", n, size)
		}
		p.release(again, length)
	}
	for _, size := range []uintptr{mb, 10*mb + 5} {
		f(size, size, size, true)
		f(size, size/2+1000, size/2+1000, true)
		f(size, size-1000, size+mb, true)
		f(size, size/4, size/4, false)
		if addr, length, ok := p.reuse(size, size); ok {
			p.release(addr, length)
		} else {
			t.Error("what did not fit is not kept any more")
		}
		f(size, 2*size, 2*size, false)
	}
	f(100_000, 90_000, 90_000, true)
	f(keptBytesMax+1, keptBytesMax, keptBytesMax, false)

	for range 30 {
		p.keep(p.alloc(5*mb, dense), 5*mb, 5*mb)
		if p.kept.bytes > keptBytesMax {
			t.Fatalf("%d bytes are kept", p.kept.bytes)
		}
	}
	p.ageKept()
	if p.kept.bytes != 0 || len(p.kept.runs) != 0 || p.kept.aging {
		t.Errorf("%d bytes of %d runs are kept for ever", p.kept.bytes, len(p.kept.runs))
	}
}

func TestAHardlyUsedSlabServesTheNextArena(t *testing.T) {
	reused := 0
	for round := range 100 {
		var first, next Arena
		*(*uint64)(first.At(first.Alloc(16))) = 77
		mark := first.slabs[1].base
		first.Close()
		ref := next.Alloc(4096) // whose map of free slots is shorter
		if next.slabs[1].base-headerBytes(next.slabs[1].slots) == mark&^(pageBytes-1) && *(*uint64)(pointer(mark)) == 77 {
			reused++
		}
		if summary, _ := next.slabs[1].header(); *summary != [4]uint64{1} || !next.Live(ref) {
			t.Fatalf("round %d: the summary of a new slab is %x", round, *summary)
		}
		next.Close()
	}
	if reused < 50 { // a stall may let the page go
		t.Errorf("%d of 100 arenas have got the page of the last", reused)
	}
}
