package keyspace

import (
	"slices"

	"hyperkv/shard/ds"
)

// A Place is where a record was. Unlike an Entry it may be kept while the DB changes.
type Place ds.Ref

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

// PrefetchAt asks for the memory that At and Delete need.
func (d *DB) PrefetchAt(p Place) { d.records.PrefetchLive(ds.Ref(p)) }

// A Candidate is a key that eviction looks at.
type Candidate struct {
	Place  Place
	Access uint32
}

// Deadline is that of a candidate, until the DB changes.
func (d *DB) Deadline(c Candidate) int64 { return d.entry(ds.Ref(c.Place)).Deadline() }

// EntryAt is the entry of a candidate, until the DB changes.
func (d *DB) EntryAt(p Place) Entry { return d.entry(ds.Ref(p)) }

// PendingAt is Pending for the place of a candidate, until the DB changes.
func (d *DB) PendingAt(p Place) bool { return d.Pending(d.entry(ds.Ref(p))) }

// Candidates appends about n keys for eviction to choose from, or all if there are no more. Each
// call goes on where the last has ended, so that all keys are looked at equally often.
func (d *DB) Candidates(list []Candidate, n int) []Candidate {
	from := len(list)
	for end := from + min(n, d.Len()); len(list) < end; {
		list = d.advanceHand(list)
	}
	d.readAccess(list[from:])
	return list
}

// A hand goes round the buckets of a DB. Unlike a scan it may miss a key that moves.
type hand struct {
	inCrowd bool
	place   uint64 // of the segment
	bucket  int
}

// advanceHand appends the places in the next bucket, or in the stash behind the last of a segment.
func (d *DB) advanceHand(list []Candidate) []Candidate {
	h, x := &d.hand, &d.index
	if h.inCrowd {
		x = d.crowd
	}
	if x == nil || x.count == 0 || h.place >= 1<<prefixBits {
		*h = hand{inCrowd: !h.inCrowd}
		return list
	}
	s := x.atPlace(h.place)
	if h.bucket == 0 {
		ds.Prefetch(ds.Pointer(s.address()), bucketBytes*(s.buckets()+1))
	}
	refs := s.header().refs[:]
	if h.bucket < s.buckets() {
		refs = s.bucket(h.bucket).refs[:]
		h.bucket++
	} else {
		h.place, h.bucket = uint64(s.header().place>>depthBits)+1<<(prefixBits-s.depth()), 0
	}
	for _, ref := range refs {
		if ref != 0 {
			list = append(list, Candidate{Place: Place(ref)})
		}
	}
	return list
}

// readAccess reads the records of candidates. The loop that does so does nothing else, so that as many
// cache misses overlap as the processor allows.
func (d *DB) readAccess(list []Candidate) {
	var records [64]record
	for part := range slices.Chunk(list, len(records)) {
		for i := range part {
			records[i] = record{d.records.At(ds.Ref(part[i].Place))}
		}
		for i, r := range records[:len(part)] {
			part[i].Access = r.access()
		}
	}
}

// VolatileCandidates is Candidates among the keys that have a deadline. Where those are few, they
// are drawn from the order of deadlines; r is where the randomness comes from.
func (d *DB) VolatileCandidates(list []Candidate, n int, r uint64) []Candidate {
	t, from := &d.deadlines, len(list)
	switch end := from + n; {
	case t.count <= n:
		t.each(func(ref ds.Ref) { list = append(list, Candidate{Place: Place(ref)}) })
	case t.count >= d.Len()/2:
		for at := from; at < end; at = len(list) {
			list = d.Candidates(list, end-at)
			list = list[:at+len(slices.DeleteFunc(list[at:], func(c Candidate) bool { return d.Deadline(c) == 0 }))]
		}
		return list
	default:
		for len(list) < end {
			if ref := t.draw(mix(&r)); ref != 0 {
				list = append(list, Candidate{Place: Place(ref)})
			}
		}
	}
	d.readAccess(list[from:])
	return list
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
