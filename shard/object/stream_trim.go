package object

import (
	"cmp"
	"slices"
)

// A StreamTrim says which entries to remove from the front of a stream.
type StreamTrim struct {
	// ByID removes entries with IDs below MinID; otherwise all but the last MaxLen go.
	ByID   bool
	MinID  StreamID
	MaxLen int64
	// Approx removes whole blocks only.
	Approx bool
	// Limit is how many entries may go at most, 0 for any number.
	Limit int64
	// References is what becomes of entries that groups refer to.
	References References

	// unreadFrom is the first ID of the block before which PinTrim has the trim stop, or zero.
	unreadFrom StreamID
	// writesBack says that the trim changes more blocks than PinTrim has pinned; see writeback.go.
	writesBack bool
	// pendingBlocks are the first IDs, in order, of the absent blocks that PinTrim has found all pending, and has not pinned.
	pendingBlocks []StreamID
	// With DeleteReferences, PinTrim has scanned the absent blocks before scannedUntil. dangling are the IDs in their ranges that are
	// pending without an entry, or nil.
	scannedUntil StreamID
	dangling     map[StreamID]bool
}

// passesUnread reports whether a block is among the pendingBlocks.
func (t *StreamTrim) passesUnread(first StreamID) bool {
	_, found := slices.BinarySearchFunc(t.pendingBlocks, first, func(a, b StreamID) int {
		return cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq))
	})
	return found
}

// References says what happens to what groups refer to when entries are deleted.
type References uint8

const (
	// KeepReferences leaves what is pending as it is: it is then about an entry
	// that is gone.
	KeepReferences References = iota
	// DeleteReferences takes deleted entries off the lists of what is pending.
	DeleteReferences
	// KeepReferenced deletes no entry that a group has yet to read, or that is
	// pending in one.
	KeepReferenced
)

// Trim removes entries from the front and returns how many. PinTrim comes before it.
func (s *StreamView) Trim(t *StreamTrim) (removed int) {
	if t.References != KeepReferences && s.Groups() > 0 {
		return s.trimReferenced(t)
	}
	if removed = s.trimBlocks(t); removed > 0 {
		s.changeFirst(removed)
		gone, blocks := s.entries.Sever(0, removed)
		s.addBlocks(-blocks)
		leave(s.home, gone...)
	}
	for s.Len() > 0 && !s.trimmed(t) {
		c := s.entries.First()
		entries := c.Count()
		if t.Limit > 0 && int64(removed+entries) > t.Limit {
			break
		}
		if s.trimsAll(t, &c) {
			s.changeFirst(entries)
			s.cut(&c, 0, 0, entries)
			removed += entries
			continue
		}
		if t.Approx {
			break
		}
		b := s.block(&c)
		at, gone := b.first, 0
		for {
			e, next := b.entry(at)
			if t.ByID && !e.ID.Less(t.MinID) || !t.ByID && int64(s.Len()-gone) <= t.MaxLen {
				break
			}
			at = next
			gone++
		}
		if gone > 0 {
			s.changeFirst(gone)
			s.cut(&c, b.first, at, gone)
			removed += gone
		}
		break
	}
	if removed > 0 {
		s.save()
	}
	return removed
}

// trimBlocks is how many entries there are in the blocks that go as a whole, but for the
// last of them maybe.
func (s *StreamView) trimBlocks(t *StreamTrim) int {
	if s.trimmed(t) || s.Len() == 0 {
		return 0
	}
	end := s.Len()
	if t.ByID {
		end = s.rankOfBlock(t.MinID)
	} else {
		end -= int(t.MaxLen)
	}
	if t.Limit > 0 {
		end = int(min(int64(end), t.Limit))
	}
	if end < s.Len() {
		_, offset := s.entries.AtRank(end)
		end -= offset
	}
	return end
}

// trimmed tells whether the stream is as short as it is to become.
func (s *StreamView) trimmed(t *StreamTrim) bool { return !t.ByID && int64(s.Len()) <= t.MaxLen }

// trimsAll tells whether all entries of a block are to go.
func (s *StreamView) trimsAll(t *StreamTrim, c *Cursor) bool {
	if !t.ByID {
		return int64(s.Len()-c.Count()) >= t.MaxLen
	}
	b := s.block(c)
	return b.idAt(b.number(blockLastAt)).Less(t.MinID)
}

// trimReferenced is Trim for a stream with groups, whose references are looked
// at entry by entry.
func (s *StreamView) trimReferenced(t *StreamTrim) (removed int) {
	var space [128]StreamID
	until := MaxStreamID
	if t.References == KeepReferenced {
		until = s.readByAll()
	}
	var changed writeBack
	if t.writesBack {
		changed.to, _ = pagerOf(s.home).(LeafWriter)
	}
	for from, passed := (StreamID{}), 0; s.Len() > passed && !s.trimmed(t); {
		// The block behind those that are done with, and the IDs in it.
		c := s.entries.Seek(from.key(), nil)
		first := c.Key().streamID()
		if t.unreadFrom != (StreamID{}) && !first.Less(t.unreadFrom) {
			return removed
		}
		if t.passesUnread(first) {
			if !first.Less(from) { // otherwise it was passed before, and the block behind it has gone
				if t.Limit > 0 && int64(removed+c.Count()) > t.Limit || t.Approx && !t.ByID && !s.trimsAll(t, &c) {
					return removed
				}
				passed += c.Count()
			}
			if !c.Next() {
				return removed
			}
			from = c.Key().streamID()
			continue
		}
		if next, goes := s.goesUnread(t, &c, until, int64(s.Len())); goes && !first.Less(from) {
			if t.Limit > 0 && int64(removed+c.Count()) > t.Limit {
				return removed
			}
			removed, from = removed+c.Count(), next
			s.dropUnread(t, &c, next)
			continue
		}
		b := s.block(&c)
		ids := space[:0]
		for at := b.first; at < len(b.bytes); {
			var e StreamEntry
			if e, at = b.entry(at); !e.ID.Less(from) {
				ids = append(ids, e.ID)
			}
		}
		if len(ids) == 0 {
			if !c.Next() {
				return removed
			}
			from = c.Key().streamID()
			continue
		}
		all := s.trimsAll(t, &c)
		if t.Limit > 0 && int64(removed+c.Count()) > t.Limit || t.Approx && !all {
			return removed
		}
		for _, id := range ids {
			if t.ByID && !id.Less(t.MinID) || s.trimmed(t) || until.Less(id) {
				return removed
			}
			if s.deleteTrimmed(id, t.References) {
				removed++
			} else {
				passed++
			}
		}
		from, _ = ids[len(ids)-1].Next()
		changed.passed(s, len(b.bytes), from)
	}
	return removed
}

// goesUnread reports whether the keys of the tree show that a trim with references removes all of an absent block, from a stream of
// a length that all groups have read up to until. next is the first ID of the block behind.
func (s *StreamView) goesUnread(t *StreamTrim, c *Cursor, until StreamID, length int64) (next StreamID, goes bool) {
	behind := *c
	if !isAbsent(c.Leaf()) || !behind.Next() {
		return next, false
	}
	if next = behind.Key().streamID(); t.References == DeleteReferences {
		return next, !t.scannedUntil.Less(next)
	}
	goes = !until.Less(next) && (t.ByID && !t.MinID.Less(next) || !t.ByID && length-int64(c.Count()) >= t.MaxLen)
	return next, goes && !s.hasPending(c.Key().streamID(), next)
}

// hasPending reports whether a group has a pending ID from one ID up to, and without, another.
func (s *StreamView) hasPending(from, before StreamID) (has bool) {
	s.EachGroup(func(g *StreamGroup) bool {
		p, found := g.NextPending(from)
		has = found && p.ID.Less(before)
		return !has
	})
	return has
}

// pendingIn returns the IDs of hasPending, once for each group that has them.
func (s *StreamView) pendingIn(from, before StreamID) (ids []StreamID) {
	s.EachGroup(func(g *StreamGroup) bool {
		g.EachPending(from, func(p *StreamPending) bool {
			if p.ID.Less(before) {
				ids = append(ids, p.ID)
			}
			return p.ID.Less(before)
		})
		return true
	})
	return ids
}

// dropUnread removes a block that goesUnread, and the references to its entries.
func (s *StreamView) dropUnread(t *StreamTrim, c *Cursor, next StreamID) {
	first := c.Key().streamID()
	for _, id := range s.pendingIn(first, next) {
		if !t.dangling[id] {
			s.Unreference(id)
		}
	}
	if o := s.changeEntries(false); o != nil {
		last, _ := next.Prev()
		s.Range(first, last, func(e *StreamEntry) bool {
			o.Entry(e, Goes)
			return true
		})
	}
	rank := c.Rank()
	gone, blocks := s.entries.Sever(rank, rank+c.Count())
	s.addBlocks(-blocks)
	leave(s.home, gone...)
	s.save()
}

// readByAll is the ID up to which all groups have read.
func (s *StreamView) readByAll() StreamID {
	until := MaxStreamID
	s.EachGroup(func(g *StreamGroup) bool {
		if g.LastID().Less(until) {
			until = g.LastID()
		}
		return true
	})
	return until
}

// deleteTrimmed removes an entry unless references forbid it. Trimming, other
// than deletion, does not count for MaxDeletedID.
func (s *StreamView) deleteTrimmed(id StreamID, references References) bool {
	switch references {
	case KeepReferenced:
		if s.Referenced(id) {
			return false
		}
	case DeleteReferences:
		s.Unreference(id)
	}
	c, at, next, found := s.find(id)
	if !found {
		return false
	}
	s.changeEntry(&c, at)
	s.cut(&c, at, next, 1)
	s.save()
	return true
}

// Referenced tells whether a group has yet to read the entry, or to acknowledge it.
func (s *StreamView) Referenced(id StreamID) (yes bool) {
	s.EachGroup(func(g *StreamGroup) bool {
		if yes = g.LastID().Less(id); !yes {
			_, yes = g.FindPending(id)
		}
		return !yes
	})
	return yes
}

// Unreference takes an ID off what is pending in all groups, and tells whether
// it was pending in any.
func (s *StreamView) Unreference(id StreamID) (any bool) {
	s.EachGroup(func(g *StreamGroup) bool {
		any = g.RemovePending(id) || any
		return true
	})
	return any
}
