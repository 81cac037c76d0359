package keyspace

import "hyperkv/shard/ds"

// Compact moves at most budget records or index segments out of sparse slabs,
// so that the slabs can be given back to the system. It returns true if another
// call would find more to do. Entries become invalid. A move costs one to two
// microseconds, most of it cache misses.
//
// Nodes of collections stay where they are: what they leave is used again, but goes back to the
// system only slab by slab, or by TightenNodes.
func (d *DB) Compact(budget int) (more bool) { return d.compact(budget, false) }

func (d *DB) compact(budget int, tight bool) (more bool) {
	step := func(a *ds.Arena, move func(ds.Ref)) bool {
		if tight {
			return a.Tighten(budget, move)
		}
		return a.Compact(budget, move)
	}
	if d.nodes.Stats().Objects == 0 {
		d.nodes.Compact(1, nil) // gives back what it keeps for the next collection
	}
	for range 4 {
		switch d.cursor {
		case 0:
			more = step(&d.records, d.moveRecord)
		case 1:
			more = step(&d.index.arena, d.index.move)
		case 2:
			more = step(&d.deadlines.arena, func(ref ds.Ref) { d.deadlines.move(ref, &d.records) })
		case 3:
			if d.crowd != nil {
				more = step(&d.crowd.arena, d.crowd.move)
			}
		}
		if more {
			return true
		}
		d.cursor = (d.cursor + 1) % 4
	}
	d.check()
	return false
}

// moveRecord gives a record another slot.
func (d *DB) moveRecord(ref ds.Ref) {
	from := d.entry(ref)
	size := from.r.size()
	to := d.entry(d.records.Alloc(size))
	copy(to.r.bytes(0, size), from.r.bytes(0, size))
	d.succeed(from.r.hash(), from, to)
}
