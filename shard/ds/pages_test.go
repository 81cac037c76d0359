package ds

import "testing"

// inHugePage reports whether an object lies in a chunk that is a huge page, or is to become one.
func inHugePage(a *Arena, ref Ref) bool {
	addr := uintptr(a.At(ref))
	pages.mu.Lock()
	defer pages.mu.Unlock()
	at, found := pages.find(addr)
	if !found {
		at--
	}
	r := pages.regions[at]
	return r.prepared>>((addr-r.base)/chunkBytes)&1 != 0
}

func TestOnlyLargeClassesLieInHugePages(t *testing.T) {
	var large Arena
	defer large.Close()
	small := make([]Arena, 16)
	var refs []Ref
	var last Ref
	for i := range small {
		defer small[i].Close()
		for class := range classCount {
			refs = append(refs, small[i].Alloc(classBytes(class)))
		}
		for range (hugeTouchFromBytes + 8*chunkBytes) / SlotBytesMax / len(small) {
			last = large.Alloc(SlotBytesMax)
		}
	}
	for i, ref := range refs {
		if inHugePage(&small[i/classCount], ref) {
			t.Fatalf("the only object of class %d in arena %d lies in a huge page", i%classCount, i/classCount)
		}
	}
	if !inHugePage(&large, last) {
		t.Errorf("the last object of a class of %d bytes lies in no huge page", large.Bytes())
	}
}

func TestSlabsFillTheirRuns(t *testing.T) {
	for class := range classCount {
		size := classBytes(class)
		for capacity := uint64(0); capacity < 1<<20; {
			slots := slotsFor(size, capacity)
			used := headerBytes(slots) + uintptr(slots)*uintptr(size)
			if unused := int(runBytes(used) - used); slots > slotsMax || unused >= size+64 {
				t.Fatalf("%d slots of %d bytes leave %d bytes of their run unused", slots, size, unused)
			}
			capacity += max(uint64(slots), capacity/8)
		}
	}
}

func TestHalfEmptyRunsLieInNoHugePage(t *testing.T) {
	var a Arena
	defer a.Close()
	var halfEmpty, full Ref
	for range (hugeTouchFromBytes + keptBytesMax + 8*chunkBytes) / unitBytes {
		halfEmpty, full = a.Alloc(unitBytes+1), a.Alloc(unitBytes-1)
	}
	if inHugePage(&a, halfEmpty) || !inHugePage(&a, full) {
		t.Errorf("in a huge page: a half empty run %v, a full one %v", inHugePage(&a, halfEmpty), inHugePage(&a, full))
	}
}

// The source takes giveBack to be running, which here never gets a turn.
func TestFreedRunsDoNotPileUpBehindNewOnes(t *testing.T) {
	for _, bytes := range []uintptr{1 << 20, 2 * runBytesMax} {
		p := pageSource{giving: true}
		for range 100 {
			p.release(p.alloc(bytes, sparse), bytes)
		}
		if mapped := p.mapped.Load(); mapped > 2*int64(bytes) {
			t.Errorf("%d bytes are mapped for runs of %d", mapped, bytes)
		}
		p.giveBack()
	}
}
