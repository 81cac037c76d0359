package inverted

import (
	"unsafe"

	"hyperkv/shard/ds"
)

// A table maps numbers to objects of the arena, and gives out the lowest number that is free.
type table struct {
	// pages have pageRefs each, but for the first, which grows to that.
	pages [][]uint64
	// end is above all numbers in use, and free has the others below it as its lows.
	end  uint32
	free tree
}

const pageRefs = 16 << 10

func (t *table) at(number uint32) *ds.Ref {
	page := t.pages[number/pageRefs]
	return &unsafe.Slice((*ds.Ref)(unsafe.Pointer(&page[0])), 2*len(page))[number%pageRefs]
}

// get returns 0 for a number that is not in use.
func (t *table) get(number uint32) ds.Ref {
	if number >= t.end {
		return 0
	}
	return *t.at(number)
}

func (t *table) take() uint32 {
	if p, exists := t.free.first(); exists {
		t.free.remove(p)
		return p.low
	}
	switch {
	case len(t.pages) == 0:
		t.pages = append(t.pages, ds.NewWords(8))
	case t.end < pageRefs && int(t.end) == 2*len(t.pages[0]):
		grown := ds.NewWords(int(t.end))
		copy(grown, t.pages[0])
		t.pages[0] = grown
	case int(t.end) == len(t.pages)*pageRefs:
		t.pages = append(t.pages, ds.NewWords(pageRefs/2))
	}
	t.end++
	return t.end - 1
}

func (t *table) release(number uint32) {
	*t.at(number) = 0
	t.free.insert(pair{low: number})
}

// trim lowers the end by some free numbers, and reports whether it has.
func (t *table) trim() bool {
	before := t.end
	for before-t.end < 256 && t.end > 0 && t.free.remove(pair{low: t.end - 1}) {
		t.end--
	}
	for len(t.pages) > int(t.end/pageRefs)+1 {
		ds.FreeWords(t.pages[len(t.pages)-1])
		t.pages = t.pages[:len(t.pages)-1]
	}
	return t.end < before
}

func (t *table) close() {
	for _, page := range t.pages {
		ds.FreeWords(page)
	}
	t.pages, t.end = nil, 0
}
