package rdb

// NamesDeletedEntries reports whether the value is a stream with a pending entry or an idempotent ID whose entry is gone.
func (p Payload) NamesDeletedEntries() bool {
	if p.Type.Kind() != Stream {
		return false
	}
	named := namedEntries{ids: map[StreamID]bool{}}
	if p.Visit(&named) != nil || len(named.ids) == 0 {
		return false
	}
	return p.Visit(&presentEntries{ids: named.ids}) == nil && len(named.ids) > 0
}

// namedEntries is the AnnexVisitor that collects the IDs which groups and producers name.
type namedEntries struct {
	Nothing
	ids map[StreamID]bool
}

func (n *namedEntries) StreamPending(p StreamPending) error {
	n.ids[p.ID] = true
	return nil
}

func (n *namedEntries) StreamReleased(p StreamPending) error { return n.StreamPending(p) }

func (n *namedEntries) StreamIdempotency(s *StreamIdempotency) error {
	for _, p := range s.Producers {
		for _, iid := range p.IIDs {
			n.ids[iid.Entry] = true
		}
	}
	return nil
}

// presentEntries is the Visitor that removes the IDs of a stream's entries.
type presentEntries struct {
	Nothing
	ids map[StreamID]bool
}

func (p *presentEntries) StreamEntry(id StreamID, _ [][]byte) error {
	delete(p.ids, id)
	return nil
}
