package merging

import "slices"

// noteCopy records that a partition has had all that a site had at some moment since the Book was opened.
func (b *Book) noteCopy(site uint8, p *partition) {
	if b.copied[site] == nil {
		b.copied[site] = new(PartitionSet)
	}
	b.copied[site].Add(p.number)
}

// HasCopyOf reports whether each partition has caught up with a site at least once since the Book was opened.
func (b *Book) HasCopyOf(site int) bool {
	copied := b.copied[uint8(site)]
	return len(b.mine) == 0 || copied != nil && *copied == b.owned
}

// IsBlank reports whether the Book has seen no change at all.
func (b *Book) IsBlank() bool {
	return !slices.ContainsFunc(b.mine, func(p *partition) bool { return len(p.seen) > 0 })
}

// HasSettled reports whether any change has settled.
func (b *Book) HasSettled() bool {
	return slices.ContainsFunc(b.mine, func(p *partition) bool { return len(p.horizon.Floor) > 0 })
}
