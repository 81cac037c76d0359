package object

import "slices"

// OutgrowsPackedHash reports whether fields and their values, which follow each other in pairs, make a large hash, given that no
// field stands there twice.
func OutgrowsPackedHash(l *Limits, pairs [][]byte) bool {
	return len(pairs)/2 > l.HashListpackEntries || slices.ContainsFunc(pairs, func(text []byte) bool { return len(text) > l.HashListpackValue })
}

// Fill gives the hash of a key that was just created its fields, as a large hash with full leaves. Each leaf is written once,
// where Set would move it for each field. Fill changes nothing, and reports false, if two fields may be the same.
func (h *HashView) Fill(pairs [][]byte, deadline int64) bool {
	var space [64]uint64
	order := slices.Grow(space[:0], len(pairs)/2) // the hash of a field, and below that its place in pairs
	for i := 0; i < len(pairs); i += 2 {
		order = append(order, uint64(memberHash(pairs[i]))<<32|uint64(i))
	}
	slices.Sort(order)
	for i := 1; i < len(order); i++ {
		if order[i]>>32 == order[i-1]>>32 {
			return false
		}
	}
	d := newDict(h.home, true)
	leaves := leafBuilder{tree: &d.members, format: d.format()}
	for _, field := range order {
		pair := pairs[uint32(field):]
		it := dictItem{hash: uint32(field >> 32), deadline: deadline, member: ElementOf(pair[0]), value: ElementOf(pair[1])}
		d.pack(&it, leaves.room(d.size(&it)))
		d.noteDeadline(it.hash, 0, deadline)
	}
	leaves.flush()
	d.save()
	h.dict = d
	return true
}
