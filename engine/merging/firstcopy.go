package merging

import "slices"

// noteCopy records that a partition has had all that a site had at some moment since the Book was opened.
func (b *Book) noteCopy(site uint8, p *partition) {
	if b.copied[site] == nil {
		b.copied[site] = new(PartitionSet)
	}
	b.copied[site].Add(p.number)
}

// reviewCopy is noteCopy for a partition that has all that a site has last reported. That may have come from a third site since, and
// then the reporting site has nothing left to send.
func (b *Book) reviewCopy(site uint8, p *partition) {
	if b.copied[site] == nil || !b.copied[site].Has(p.number) {
		if report := p.report(site); report != nil && p.seen.Covers(report.Seen) {
			b.noteCopy(site, p)
		}
	}
}

// HasCopyOf reports whether each partition has caught up with a site at least once since the Book was opened.
func (b *Book) HasCopyOf(site int) bool {
	copied := b.copied[uint8(site)]
	return len(b.mine) == 0 || copied != nil && *copied == b.owned
}

// IsNew reports whether the shard began without data, and EndFirstCopy has not been called since. A restart or failover does not change that.
func (b *Book) IsNew() bool {
	return slices.ContainsFunc(b.mine, func(p *partition) bool { return p.isNew })
}

// ExpectCopy says whether the site reaches a peer from which it has no copy yet.
func (b *Book) ExpectCopy(expects bool) { b.expectsCopy = expects }

// AwaitsCopy implements shard.Scribe.
func (b *Book) AwaitsCopy(key []byte) bool {
	if !b.expectsCopy {
		return false
	}
	p := b.partitionOf(key)
	return p != nil && p.isNew && (p.awaited != nil || b.expectsOffer(p) ||
		!slices.ContainsFunc(b.copied[:], func(copied *PartitionSet) bool { return copied != nil && copied.Has(p.number) }))
}

// EndFirstCopy records that the shard has its first copy, or needs none.
func (b *Book) EndFirstCopy() {
	for _, p := range b.mine {
		if p.isNew {
			p.isNew = false
			b.store(p)
		}
	}
}

// HasSettled reports whether any change has become stable.
func (b *Book) HasSettled() bool {
	return slices.ContainsFunc(b.mine, func(p *partition) bool { return len(p.horizon.Floor) > 0 })
}
