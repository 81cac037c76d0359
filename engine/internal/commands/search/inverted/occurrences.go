package inverted

import "math/bits"

// An occurrence counts a term in one field of a document.
type occurrence struct {
	term, count uint32
	// next is 1 + the position of the occurrence before this one in its bucket, or 0.
	next  uint32
	field uint16
	isOld bool
}

// occurrences are a list that is also a hash table by term. A bucket's chain has its later occurrences first. Like a dictionary, the
// table grows by one bucket at a time. It is several times as fast as a Go map, and an update asks it for every word.
type occurrences struct {
	list []occurrence
	// heads has 1 + the position of each bucket's latest occurrence, or 0.
	heads []uint32
}

// occurrenceBucketsMin spares most documents the splitting of buckets.
const occurrenceBucketsMin = 1024

func (all *occurrences) reset() {
	if len(all.heads) != occurrenceBucketsMin {
		all.heads = make([]uint32, occurrenceBucketsMin)
	} else {
		for _, o := range all.list {
			*all.head(o.term) = 0
		}
	}
	all.list = all.list[:0]
}

func (all *occurrences) head(term uint32) *uint32 {
	return &all.heads[bucketOf(bits.ReverseBytes32(term*0x9e3779b9), uint32(len(all.heads)))]
}

// latest returns nil if the term has no occurrence. The result is valid until add.
func (all *occurrences) latest(term uint32) *occurrence {
	for at := *all.head(term); at != 0; at = all.list[at-1].next {
		if all.list[at-1].term == term {
			return &all.list[at-1]
		}
	}
	return nil
}

func (all *occurrences) has(term uint32, field int) bool {
	for at := *all.head(term); at != 0; at = all.list[at-1].next {
		if o := &all.list[at-1]; o.term == term && int(o.field) == field {
			return true
		}
	}
	return false
}

func (all *occurrences) add(o occurrence) {
	head := all.head(o.term)
	o.next, all.list = *head, append(all.list, occurrence{})
	if all.list[len(all.list)-1], *head = o, uint32(len(all.list)); len(all.list) > len(all.heads) {
		all.split()
	}
}

// split adds a bucket, which takes its share of its parent's chain. Both chains keep their order.
func (all *occurrences) split() {
	all.heads = append(all.heads, 0)
	fresh := &all.heads[len(all.heads)-1]
	for link, end := &all.heads[parentOf(uint32(len(all.heads)-1))], fresh; *link != 0; {
		if o := &all.list[*link-1]; all.head(o.term) == fresh {
			*end, *link = *link, o.next
			o.next, end = 0, &o.next
		} else {
			link = &o.next
		}
	}
}
