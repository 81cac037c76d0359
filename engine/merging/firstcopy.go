package merging

import "slices"

// noteCopy records that a partition has had all that a site had at some moment since the Book was opened.
func (b *Book) noteCopy(site uint8, p *partition) {
	if b.copied[site] == nil {
		b.copied[site] = new(PartitionSet)
	}
	b.copied[site].Add(p.number)
	b.caughtUp.Add(p.number)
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

// EndFirstCopy records that the shard has its first copy, or needs none.
func (b *Book) EndFirstCopy() {
	for _, p := range b.mine {
		if p.isNew {
			p.isNew = false
			b.store(p)
		}
	}
}

// HasSettled reports whether any change has settled.
func (b *Book) HasSettled() bool {
	return slices.ContainsFunc(b.mine, func(p *partition) bool { return len(p.horizon.Floor) > 0 })
}
