package merging

import "hyperkv/shard/ledger"

// A partition is unlisted while an outlet's roll lacks names of its changes. Nothing of it is sent, or noted, until a search of the ledger
// has listed it again. That happens in waves (waves.go), so a backlog takes no more memory than a transfer. A partition is unlisted:
//
//   - when the link begins;
//   - when it arrives whole, and the peer lacks its floor too;
//   - when the changes of other sites, which are only passed on if they do not arrive otherwise, take too much of the roll.

// nextListing begins the search for a wave of unlisted partitions. It returns nil if none is due.
func (o *Outlet) nextListing() *search {
	var lacking PartitionSet
	for number := range o.listable().All {
		if o.peerLacks(number) {
			lacking.Add(number)
		} else {
			o.unlisted.waiting.Remove(number)
		}
	}
	if lacking.IsEmpty() {
		return nil
	}
	o.listingTick = o.book.ticks
	return &search{partitions: o.unlisted.next(lacking)}
}

func (o *Outlet) peerLacks(number int) bool {
	p := o.book.partitions[number]
	return len(p.ahead) > 0 || !o.peers[number].seen.Covers(p.seen)
}

// While transfers go on, partitions become listable a few at a time, and each search walks all of the ledger. So the next one waits
// listingRestTimes as long as the last has taken.
const listingRestTimes = 8

// endListing is called when a search for unlisted partitions is over.
func (o *Outlet) endListing() {
	o.nextListingTick = o.book.ticks + listingRestTimes*(o.book.ticks-o.listingTick)
	for number := range o.search.partitions.All {
		o.makeDue(number)
	}
}

func (o *Outlet) mayList() bool { return o.listable() != PartitionSet{} }

// listable are the unlisted partitions that may be searched now. A peer that lacks the floor is going to take a partition whole, also
// the floor of a transfer that is still arriving here.
func (o *Outlet) listable() (some PartitionSet) {
	bytesMax := o.book.waveBytesFor(o.partitions)
	if o.unlisted.waiting.IsEmpty() || bytesMax > 0 && o.changed.bytes > bytesMax/2 && len(o.due) > 0 {
		return some
	}
	for number := range o.unlisted.waiting.All {
		if p, seen := o.book.partitions[number], o.peers[number].seen; seen.Covers(p.horizon.Floor) && (p.awaited == nil || seen.Covers(p.floorAhead)) {
			some.Add(number)
		}
	}
	if some != o.unlisted.waiting && o.book.ticks < o.nextListingTick {
		for number := range some.All {
			if o.peerLacks(number) {
				some.Remove(number)
			}
		}
	}
	return some
}

// unlistRelayed is called at each tick, for a partition that has no change of this site to be sent.
func (o *Outlet) unlistRelayed(number int) {
	bytesMax := o.book.waveBytesFor(o.partitions)
	if bytesMax > 0 && o.changed.bytes > bytesMax+o.searched && o.search == nil && o.changed.bytesOf(number) > 0 {
		o.unlist(number)
	}
}

func (o *Outlet) unlist(number int) {
	o.changed.remove(number, ledger.AllRanges)
	o.unlisted.waiting.Add(number)
	o.peers[number].step = ledger.Ranges{}
	if o.search != nil {
		o.search.partitions.Remove(number)
	}
}
