package ds

import "unsafe"

// Compact needs objects that know who refers to them. Where they do not, their owner goes through
// all its references instead, for as long as that takes:
//
//	BeginVacating   chooses slabs whose objects find room in others; Alloc avoids them
//	Relocate        for each reference; a slab is released when its last object has left
//	EndVacating     slabs that something has stayed in are used again

// BeginVacating chooses the slabs to be emptied, the sparsest first, and returns what they occupy.
func (a *Arena) BeginVacating() (bytes int64) {
	for i := range a.classes {
		c := &a.classes[i]
		a.releaseUnused(c)
		free := c.capacity - c.used
		for bin := range bins {
			for number := c.partly[bin]; number != 0 && uint64(a.slabs[number].slots) <= free; number = c.partly[bin] {
				free -= uint64(a.slabs[number].slots)
				bytes += a.slotsTouched(number)
				a.unlink(number)
				a.details[number].bin = binEvacuating
				a.vacating = append(a.vacating, number)
			}
		}
	}
	return bytes
}

// Vacating says that slabs are chosen.
func (a *Arena) Vacating() bool { return len(a.vacating) > 0 }

// Leaving says that an object is in one of them.
func (a *Arena) Leaving(ref Ref) bool {
	return !IsLarge(ref) && a.details[ref>>slotBits].bin == binEvacuating
}

// Relocate gives an object that was asked for with n bytes another slot of the same size.
func (a *Arena) Relocate(ref Ref, n int) Ref {
	to := a.Alloc(n)
	copy(unsafe.Slice((*byte)(a.At(to)), n), unsafe.Slice((*byte)(a.At(ref)), n))
	a.Free(ref, n)
	return to
}

// EndVacating returns what the chosen slabs occupy that have not become empty.
func (a *Arena) EndVacating() (bytes int64) {
	for _, number := range a.vacating {
		if d := &a.details[number]; d.bin == binEvacuating {
			bytes += a.slotsTouched(number)
			a.link(number, int8(uint32(d.used)*bins/a.slabs[number].slots))
		}
	}
	a.vacating = nil
	return bytes
}

func (a *Arena) slotsTouched(number uint32) int64 {
	return int64(a.details[number].high) * int64(a.slabs[number].size)
}
