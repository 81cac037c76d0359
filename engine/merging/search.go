package merging

import (
	"slices"

	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
)

// A search puts on a roll what the ledger has of some partitions, and of those that are wanted whole also the data.
type search struct {
	partitions, whole PartitionSet
	ledger            ledgerWalk
	data              dataWalk
	// outlet is nil for the search of an inlet. An outlet's search takes only the ranges that its peers list.
	outlet *Outlet
}

// wants reports whether a key may belong on the roll.
func (s *search) wants(key []byte) bool {
	number := slot.PartitionOf(key)
	return (s.whole.Has(number) || s.partitions.Has(number)) && (s.outlet == nil || s.outlet.peers[number].lists(shard.Hash(key)))
}

// step says whether there is more to do. lacks says for which dots a note is to be on the roll.
func (s *search) step(b *Book, r *roll, lacks func(partition int, d ledger.Dot) bool) (more bool) {
	s.ledger.readsClears, s.ledger.wants, s.data.wants = !s.partitions.IsEmpty(), s.wants, s.wants
	more = s.ledger.step(b, func(p *partition, n *noted) {
		if !s.whole.Has(p.number) {
			for d := range n.dots {
				if n.dot = d; lacks(p.number, d) && (n.member == nil || !slices.Contains(n.head.Clears, d)) { // all members follow a clear
					r.add(p.number, n.named)
				}
			}
		} else if n.member != nil || !ledger.Any(n.head.Text.Writes, ledger.Shown) { // the walk of the data finds that
			r.add(p.number, named{database: n.database, key: n.key})
		}
	})
	return more || !s.whole.IsEmpty() && s.data.step(b, func(p *partition, database int, key []byte) {
		r.add(p.number, named{database: database, key: key})
	})
}

// awaitsSearch reports whether a partition waits for a search that may begin.
func (o *Outlet) awaitsSearch() bool { return !o.asked.waiting.IsEmpty() || o.mayList() }

// isListing reports whether changes are being searched for. Nothing is sent meanwhile.
func (o *Outlet) isListing() bool { return o.search != nil && !o.search.partitions.IsEmpty() }

// searchOn takes a step of the search that is needed.
func (o *Outlet) searchOn() {
	if o.search == nil {
		o.search = o.nextListing()
	}
	if o.search == nil {
		if o.wave > 0 || o.asked.waiting.IsEmpty() {
			return
		}
		o.search = o.asked.nextWhole()
	}
	s, before := o.search, o.changed.bytes
	s.outlet, o.stepTick = o, o.book.ticks
	more := s.step(o.book, &o.changed, func(number int, d ledger.Dot) bool { // a peer gets no changes until it has the floor
		return !o.peers[number].seen.Has(d) && !o.book.partitions[number].horizon.Floor.Has(d)
	})
	if o.changed.bytes > before {
		o.book.catchUp()
	}
	o.asked.trim(&s.whole, &o.changed, o.book.waveBytesFor(o.partitions))
	o.unlisted.trim(&s.partitions, &o.changed, o.book.waveBytesFor(o.partitions))
	if o.narrow(s); !more {
		o.endSearch()
	}
	o.searched = max(o.searched+o.changed.bytes-before, 0)
}

// endSearch makes the partitions due whose names are on the roll by now.
func (o *Outlet) endSearch() {
	if o.isListing() {
		o.nextListingTick = o.book.ticks + listingRestTimes*(o.book.ticks-o.listingTick)
	}
	for _, some := range []PartitionSet{o.search.partitions, o.search.whole} {
		for number := range some.All {
			to := o.peers[number]
			if to.searched, to.inWave = to.wanted, to.wanted; to.inWave {
				o.wave++
			}
			o.continueAt(number, to.step.From)
			o.makeDue(number)
		}
	}
	o.search = nil
}
