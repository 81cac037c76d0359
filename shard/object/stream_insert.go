package object

import "hyperkv/internal/invariant"

// A looseEntry is a copy of an entry.
type looseEntry struct {
	id    StreamID
	pairs [][]byte
}

// Insert adds an entry whose ID is not above LastID, and is none that the stream has: one that another site has
// added. What stands behind it in its block is written again.
func (s *StreamView) Insert(id StreamID, pairs [][]byte) {
	invariant.Assert(!s.LastID().Less(id) && !s.Has(id), "an entry is inserted that is there, or belongs at the end")
	if o := s.changeEntries(true); o != nil {
		o.Entry(&StreamEntry{ID: id}, Comes)
	}
	s.requeue(id, id)
	defer s.added(s.LastID())
	t := &s.entries
	if s.Len() == 0 {
		t.Append(s.newBlock(nil, id, pairs), id.key(), 1)
		return
	}
	c := t.Seek(id.key(), nil)
	b := s.block(&c)
	at := b.seek(b.first, id)
	behind := b.copyFrom(at)
	if at == b.first {
		t.FreeLeaf(c.Leaf())
		s.addBlocks(-1)
		c.Set(s.newBlock(nil, id, pairs), id.key(), 1)
	} else {
		if len(behind) > 0 {
			s.takeBack(&c, at, behind)
		}
		s.follow(looseEntry{id, pairs})
	}
	for _, e := range behind {
		s.follow(e)
	}
}

// copyFrom copies the entries from an offset on.
func (b *block) copyFrom(at int) (entries []looseEntry) {
	for at < len(b.bytes) {
		var e StreamEntry
		e, at = b.entry(at)
		loose := looseEntry{id: e.ID}
		e.Each(func(field, value Element) { loose.pairs = append(loose.pairs, field.Append(nil), value.Append(nil)) })
		entries = append(entries, loose)
	}
	return entries
}

// takeBack removes the last entries of a block as if it had never had them.
func (s *StreamView) takeBack(c *Cursor, at int, last []looseEntry) {
	b := s.block(c)
	s.cut(c, at, len(b.bytes), len(last))
	b = s.block(c)
	b.setNumber(blockRemovedAt, b.number(blockRemovedAt)-len(last))
	for _, e := range last {
		_, size := b.pack(nil, e.id, e.pairs)
		b.setNumber(blockSizeAt, b.number(blockSizeAt)-size)
	}
}

// follow adds an entry that belongs at the end of a block.
func (s *StreamView) follow(e looseEntry) {
	c := s.entries.Seek(e.id.key(), nil)
	c.pageIn(s.home, opaqueLeaves)
	bytes := 0
	for _, text := range e.pairs {
		bytes += len(text)
	}
	if b := s.block(&c); s.full(&b, c.Count(), bytes) {
		c.InsertAfter(s.newBlock(nil, e.id, e.pairs), e.id.key(), 1)
	} else {
		s.extend(&c, &b, nil, e.id, e.pairs)
	}
}
