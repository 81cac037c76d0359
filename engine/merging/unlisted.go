package merging

import "hyperkv/shard/ledger"

// A partition is unlisted while an outlet's roll lacks names of its changes. Nothing of it is sent, or noted, until a search of the ledger
// has listed it again. That happens in waves (waves.go), so a backlog takes no more memory than a transfer. A partition is unlisted:
//
//   - when the link begins;
//   - when it arrives whole, and the peer lacks its floor too;
//   - when the changes of other sites, which are only passed on if they do not arrive otherwise, take too much of the roll;
//   - when the roll is over its bound;
//   - when a pass (steps.go) has come to the end of the ranges that were listed.
//
// A pass goes on where it was, however fast clients write. Its later searches leave out the ranges that it has sent, so one more
// search follows the pass.

// A listing is the ranges of a partition of which the roll has all names, unless the partition is unlisted. The zero value has all ranges.
type listing struct {
	from, leftOut int
	// isResumed says that it has begun in the middle of a pass.
	isResumed bool
}

// to is the range before which the listing ends.
func (l listing) to() int { return ledger.RangeCount - l.leftOut }

// lists reports whether the range of a key with a hash is among them.
func (l listing) lists(hash uint64) bool {
	return l.from <= ledger.RangeOf(hash) && ledger.RangeOf(hash) < l.to()
}

// nextListing begins the search for a wave of unlisted partitions. It returns nil if none is due.
func (o *Outlet) nextListing() *search {
	var lacking PartitionSet
	for number := range o.listable().All {
		if o.peerLacks(number) || o.isInPass(number) {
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

// limitRoll is called at each tick. A search that advances keeps to its own bound.
func (o *Outlet) limitRoll() {
	if o.changed.bytes <= o.backlogBytes+o.searched || o.search != nil && o.book.ticks-o.stepTick < holdBackTicks {
		return
	}
	for number := range o.partitions.All {
		if o.changed.bytesOf(number) > 0 {
			o.unlist(number)
		}
	}
	o.searched = 0
}

// unlist takes the names of a partition off the roll. The next search begins at the next step of its pass.
func (o *Outlet) unlist(number int) {
	to := o.peers[number]
	o.changed.remove(number, ledger.AllRanges)
	to.searched, to.step.To, to.listing = false, ledger.Bound{}, listing{from: to.step.From.Range, isResumed: o.isInPass(number)}
	if o.leaveWave(to); o.search != nil {
		o.search.whole.Remove(number)
		o.search.partitions.Remove(number)
	}
	if to.wanted {
		o.asked.waiting.Add(number)
	} else {
		o.unlisted.waiting.Add(number)
	}
}

// endPass follows the last step of a pass, or gives the pass up.
func (o *Outlet) endPass(number int) {
	to := o.peers[number]
	wasInPass := o.isInPass(number)
	if to.step = (ledger.Ranges{}); to.listing != (listing{}) && (wasInPass || !o.peerLacks(number)) {
		o.unlist(number)
	}
}
