package inverted

import "hyperkv/shard/ds"

// A table maps numbers to objects of the arena, and gives out the lowest number that is free.
type table struct {
	array[ds.Ref]
	// end is above all numbers in use, and free has the others below it as its lows.
	end  uint32
	free tree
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
	t.extend(t.end)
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
	t.array.trim(t.end)
	return t.end < before
}

func (t *table) close() {
	t.array.close()
	t.end = 0
}
