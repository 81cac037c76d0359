package keyspace

import "hyperkv/shard/ds"

// A Place is where a record was. Unlike an Entry it may be kept while the DB changes.
type Place ds.Ref

// Place is where the record of the entry is.
func (e Entry) Place() Place { return Place(e.ref) }

// At returns the key whose record is at a place now, if any, and its hash.
func (d *DB) At(p Place) (Entry, uint64) {
	if !d.records.Live(ds.Ref(p)) {
		return Entry{}, 0
	}
	e := d.entry(ds.Ref(p))
	hash := e.Hash()
	if d.Find(hash, e.Key()).ref != e.ref { // only a snapshot has it
		return Entry{}, 0
	}
	return e, hash
}

// Candidates appends about n entries for eviction to choose from: all of them if there are no
// more, and at least one if there is any. Each call goes on where the last has ended, so that all
// keys are looked at equally often.
func (d *DB) Candidates(entries []Entry, n int) []Entry {
	end := len(entries) + min(n, d.Len())
	for len(entries) < end {
		d.hand = d.Scan(d.hand, func(e Entry) { entries = append(entries, e) })
	}
	return entries
}

// VolatileCandidates is Candidates among the keys that have a deadline. Where those are few, they
// are drawn from the order of deadlines; r is where the randomness comes from.
func (d *DB) VolatileCandidates(entries []Entry, n int, r uint64) []Entry {
	t := &d.deadlines
	switch end := len(entries) + n; {
	case t.count <= n:
		t.each(func(ref ds.Ref) { entries = append(entries, d.entry(ref)) })
	case t.count >= d.Len()/2:
		for len(entries) < end {
			d.hand = d.Scan(d.hand, func(e Entry) {
				if e.Deadline() != 0 {
					entries = append(entries, e)
				}
			})
		}
	default:
		for len(entries) < end {
			if ref := t.draw(mix(&r)); ref != 0 {
				entries = append(entries, d.entry(ref))
			}
		}
	}
	return entries
}

// draw returns what is in a random place of the order, 0 for an empty one: so each record is
// equally likely, however full its leaf and its node are.
func (t *deadlines) draw(r uint64) ds.Ref {
	fences := t.node(t.top[r>>32*uint64(len(t.top))>>32].below)
	width := nodeMax
	if len(t.top) == 1 {
		width = len(fences)
	}
	if i := int(uint16(r)) * width >> 16; i < len(fences) {
		leaf := t.leaf(fences[i].below)
		if j := int(uint16(r>>16)) * leafMax >> 16; j < len(leaf) {
			return leaf[j]
		}
	}
	return 0
}
