package object

import "hyperkv/shard/ds"

// A command on a paged stream pins the blocks that it is going to read or change, before its first change; see paged.go.
// Whatever reads a block pins it too. So these methods are for commands that change something first, and do nothing for
// a stream that is all in memory.

// Paged reports whether some blocks of the stream are only on disk.
func (s *StreamView) Paged() bool { return s.entries.paged() && s.Len() > 0 }

func (s *StreamView) pin(c *Cursor, use LeafUse) { c.pin(s.home, opaqueLeaves, use) }

// PinIDs pins the blocks in which some entries are, or would be.
func (s *StreamView) PinIDs(ids []StreamID) {
	if !s.Paged() {
		return
	}
	named := map[ds.Ref]int{}
	for _, id := range ids {
		c := s.entries.Seek(id.key(), nil)
		s.pin(&c, LeafRead)
		if named[c.Leaf()]++; named[c.Leaf()] != c.Count() {
			continue
		}
		// The block may go, and then a search for its IDs ends in a neighbour.
		for _, by := range [...]int{-1, 1} {
			if other := c; other.move(c.tree.depth-1, by) {
				s.pin(&other, LeafRead)
			}
		}
	}
}

// PinClaim is PinIDs for one entry of a claim, which changes no entry and may take fewer than it is asked for. It reports false, and pins nothing,
// if the claim has to stop before the entry.
func (s *StreamView) PinClaim(id StreamID) (pinned bool) {
	return !s.Paged() || !pagerOf(s.home).Overdrawn() && s.PinEntry(id, true)
}

// PinEntry is PinIDs for a command that only reads the entry, and can stop before it. It reports false, and pins
// nothing, if the command has read enough and the entry is not its first.
func (s *StreamView) PinEntry(id StreamID, first bool) (pinned bool) {
	if !s.Paged() {
		return true
	}
	if !first && pagerOf(s.home).ShortensReply() {
		return false
	}
	c := s.entries.Seek(id.key(), nil)
	s.pin(&c, LeafNeeded)
	return true
}

// PinBehind pins what a group needs to read count entries behind an ID, or any number for 0. It pins fewer if the command
// has read enough, but at least one entry. The entries up to until are pinned, and spent reports whether they may be too few.
func (s *StreamView) PinBehind(id StreamID, count int64) (until StreamID, spent bool) {
	if !s.Paged() {
		return MaxStreamID, false
	}
	first, last := s.entries.First(), s.entries.Last()
	s.pin(&first, LeafNeeded)
	s.pin(&last, LeafNeeded)
	from, _ := id.Next()
	c := s.entries.Seek(from.key(), nil)
	s.pin(&c, LeafNeeded) // of whose entries there may be none behind the ID
	for entries := int64(0); c.Next(); entries += int64(c.Count()) {
		if enough := count > 0 && entries >= count; entries > 0 && (enough || pagerOf(s.home).ShortensReply()) {
			until, _ = c.Key().streamID().Prev()
			return until, !enough
		}
		s.pin(&c, LeafNeeded)
	}
	return MaxStreamID, false
}

// PinTrim pins what Trim needs, also if one more entry is added before. Blocks that go as a whole are not pinned. If a trim
// with KeepReferenced would rewrite too many others, an approximate one is shortened. An exact one reads them again, and writes them back.
func (s *StreamView) PinTrim(t *StreamTrim) {
	referenced := t.References != KeepReferences && s.Groups() > 0
	if !s.Paged() || !t.ByID && (int64(s.Len()) < t.MaxLen || t.Approx && !referenced) {
		return
	}
	if referenced && t.References == KeepReferenced {
		s.pinUnreferenced(t)
		return
	}
	end := s.Len() - int(t.MaxLen)
	if t.ByID {
		end = s.rankOfBlock(t.MinID)
	}
	if t.Limit > 0 {
		end = int(min(int64(end), t.Limit))
	}
	end = min(end, s.Len()-1)
	c, _ := s.entries.AtRank(end)
	if referenced {
		s.scanReferences(t, c.Key().streamID())
	}
	if s.pin(&c, LeafNeeded); c.Next() {
		s.pin(&c, LeafNeeded)
	}
}

// PinTrimmed pins the blocks that may go as a whole, for a stream whose MemberObserver is going to hear of each entry.
func (s *StreamView) PinTrimmed(t *StreamTrim) {
	left := s.trimBlocks(t)
	for c, spare := s.entries.First(), 2; c.Valid() && spare > 0; c.Next() {
		if s.pin(&c, LeafNeeded); left <= 0 {
			spare--
		}
		left -= c.Count()
	}
}

// scanReferences is PinTrim for DeleteReferences, and the blocks before an ID. A pending ID whose entry was deleted earlier stays pending,
// so the blocks with pending IDs are scanned for those.
func (s *StreamView) scanReferences(t *StreamTrim, before StreamID) {
	t.scannedUntil = before
	for c := s.entries.First(); c.Key().streamID().Less(before); c.Next() {
		next, goes := s.goesUnread(t, &c, MaxStreamID, 0)
		if !goes {
			continue
		}
		for _, id := range s.pendingIn(c.Key().streamID(), next) {
			b := openBlock(c.leaf(s.home, opaqueLeaves, LeafScanned), c.Key().streamID())
			if at := b.seek(b.first, id); at < len(b.bytes) {
				if e, _ := b.entry(at); e.ID == id {
					continue
				}
			}
			if t.dangling == nil {
				t.dangling = map[StreamID]bool{}
			}
			t.dangling[id] = true
		}
	}
}

// pinUnreferenced is PinTrim for KeepReferenced. It goes through the blocks as far as the trim can come, and pins those that lose
// entries. A block whose entries are all pending is only scanned, and the trim passes it unread. The pending IDs alone cannot
// tell such a block, because they may be those of deleted entries.
func (s *StreamView) pinUnreferenced(t *StreamTrim) {
	until, length := s.readByAll(), int64(s.Len())+1 // an entry may be added
	c, last := s.entries.First(), s.entries.Last()
	s.pin(&c, LeafNeeded)
	for removed, ends := int64(0), false; ; {
		if !t.ByID && (length-removed <= t.MaxLen || t.Approx && length-removed-int64(c.Count()) < t.MaxLen) ||
			t.Limit > 0 && removed >= t.Limit || removed > 0 && t.Approx && pagerOf(s.home).Spent() || ends {
			t.unreadFrom = c.Key().streamID()
			return
		}
		if _, goes := s.goesUnread(t, &c, until, length-1-removed); goes {
			removed += int64(c.Count())
			c.Next()
			continue
		}
		var going int64
		going, ends = s.countUnreferenced(&c, t, until)
		switch removed += going; {
		case going > 0 && removed > going && pagerOf(s.home).Spent():
			t.writesBack = true
		case going > 0 || ends || c.Leaf() == last.Leaf():
			s.pin(&c, LeafNeeded)
		case isAbsent(c.Leaf()):
			t.pendingBlocks = append(t.pendingBlocks, c.Key().streamID())
		}
		if !c.Next() {
			return
		}
	}
}

// countUnreferenced scans a block for the entries up to an ID that a trim may remove. ends reports whether the trim ends in the block.
func (s *StreamView) countUnreferenced(c *Cursor, t *StreamTrim, until StreamID) (entries int64, ends bool) {
	b := openBlock(c.leaf(s.home, opaqueLeaves, LeafScanned), c.Key().streamID())
	for at := b.first; at < len(b.bytes); {
		var e StreamEntry
		if e, at = b.entry(at); t.ByID && !e.ID.Less(t.MinID) || until.Less(e.ID) {
			return entries, true
		}
		if !s.Referenced(e.ID) {
			entries++
		}
	}
	return entries, false
}

// rankOfBlock is how many entries there are before the block in which an ID is, or would be.
func (s *StreamView) rankOfBlock(id StreamID) int {
	c := s.entries.Seek(id.key(), nil)
	return c.Rank()
}
