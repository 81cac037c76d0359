package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A merge takes in the acknowledgements of a consumer group (acks.go) after the entries have arrived:
//
//  1. An entry is acknowledged if it lies in one of the sender's ranges, and the sender has seen the entry, or it is deleted.
//  2. Those entries are no longer pending here, and the group's position moves to the last of them.
//  3. Each other entry that ends up behind the position without having been delivered here is late. It becomes pending for
//     object.LateConsumer, from which XREADGROUP delivers it.
//
// So the invariant of acks.go holds again, and this site can pass on what it has learnt.

// A groupMerge is the merge of one group.
type groupMerge struct {
	*key
	x      *meeting
	member []byte
	// acks are the sender's ranges, and used marks those that have acknowledged an entry here.
	acks []idRange
	used []bool
	// positions stand in for the ranges of an older site: see positionProves.
	positions []ledger.Write
	// isNew says that the merge has created the group, and isRewound that it brings a rewind.
	isNew, isRewound bool
}

// mergeGroups follows show, for a key that is a stream.
func (k *key) mergeGroups(in *keyMessage, x *meeting) {
	s, ok := k.stream()
	if !ok || s.Groups() == 0 {
		return
	}
	var arrivals []object.StreamID
	for i := range k.changes {
		if c := &k.changes[i]; c.name[0] == datatype.TagEntry && c.is.Exists && !c.is.Equal(c.was) {
			arrivals = append(arrivals, datatype.IDOf(c.name[1:]))
		}
	}
	var members [][]byte
	s.EachGroup(func(g *object.StreamGroup) bool {
		member := k.nameOf(datatype.TagGroup, object.ElementOf(g.Name()))
		if _, changes := slices.BinarySearchFunc(k.changes, member, compareChange); changes || in.member(member) != nil || len(arrivals) > 0 && !g.LastID().Less(arrivals[0]) {
			members = append(members, member)
		}
		return true
	})
	for _, member := range members {
		m := groupMerge{key: k, x: x, member: member}
		at, changes := slices.BinarySearchFunc(k.changes, member, compareChange)
		if changes {
			m.hear(&k.changes[at], in.member(member))
		} else if theirs := in.member(member); theirs != nil {
			m.overhear(theirs)
		}
		if m.apply(arrivals); changes {
			m.log(&k.changes[at].place)
		}
	}
}

// hear takes in what the message has of the group, which may be nothing.
func (m *groupMerge) hear(c *change, theirs *member) {
	if m.isNew = !c.was.Exists; theirs == nil {
		return
	}
	m.isRewound = !m.isNew && hasUnseenRewind(&theirs.place, m.x.Mine)
	switch {
	case !m.isNew && !m.isRewound && hasUnseenRewind(&c.place, m.x.Theirs):
	case theirs.content != nil:
		m.acks, _ = readRanges(theirs.content)
	case ledger.Greatest(theirs.place.Writes).Exists:
		m.positions = theirs.place.Writes
		m.acks = []idRange{{to: datatype.IDOf(ledger.Greatest(m.positions).Bytes)}}
	}
	m.used = make([]bool, len(m.acks))
}

// overhear takes in the ranges of a group that this site has seen. They are repeated for entries that arrive after it: see pieces.go.
func (m *groupMerge) overhear(theirs *member) {
	if m.loadMember(m.member, &m.place); theirs.content != nil && !hasUnseenRewind(&m.place, m.x.Theirs) {
		m.acks, _ = readRanges(theirs.content)
		m.used = make([]bool, len(m.acks))
		m.forgetAcks(m.member)
	}
}

func (m *groupMerge) apply(arrivals []object.StreamID) {
	s, _ := m.stream()
	g, _ := s.Group(m.member[1:])
	position, pending := g.LastID(), pendingWithin(&g, m.acks)
	was := position
	if m.isRewound {
		position = object.StreamID{}
	}
	behind, _ := slices.BinarySearchFunc(arrivals, position, func(id, position object.StreamID) int { return compareIDs(id, position)*2 - 1 })
	undelivered := slices.Clone(arrivals[:behind])
	if m.isNew {
		undelivered = appendEntryIDs(nil, &s, idRange{to: position}, nil)
	}
	if next, ok := position.Next(); ok && len(m.acks) > 0 {
		undelivered = appendEntryIDs(undelivered, &s, idRange{next, m.acks[len(m.acks)-1].to}, m.mayPass)
	}
	// From here on the ledger is read, after which s and g are no longer valid.
	pending = slices.DeleteFunc(pending, func(id object.StreamID) bool { return !m.isAcknowledged(id) })
	late := slices.DeleteFunc(undelivered, func(id object.StreamID) bool {
		is := m.isAcknowledged(id)
		if is && position.Less(id) {
			position = id
		}
		return is
	})
	if position != was || behind > 0 { // which also has the group count its lag anew
		datatype.MoveGroup(&m.merger, m.member[1:], position)
	}
	datatype.DeliverLate(&m.merger, m.member[1:], late)
	datatype.Acknowledge(&m.merger, m.member[1:], pending)
}

// isAcknowledged is step 1.
func (m *groupMerge) isAcknowledged(id object.StreamID) bool {
	at, _ := slices.BinarySearchFunc(m.acks, id, func(r idRange, id object.StreamID) int { return compareIDs(r.to, id) })
	if at == len(m.acks) || id.Less(m.acks[at].from) {
		return false
	}
	m.buffer = datatype.AppendID(append(m.buffer[:0], datatype.TagEntry), id)
	if !m.x.piece.has(m.buffer) {
		return false
	}
	if m.loadMember(m.buffer, &m.place); m.place.Adds(m.x.Theirs) {
		return false
	}
	if m.positions != nil && !slices.ContainsFunc(m.positions, func(w ledger.Write) bool { return m.positionProves(w, id) }) {
		return false
	}
	m.used[at] = true
	return true
}

// positionProves reports whether the position that an older site has sent acknowledges an entry, whose place is loaded. That site may
// have skipped the entries of other sites, but never its own. A copy has no better source, so there each position counts that is new.
func (m *groupMerge) positionProves(w ledger.Write, id object.StreamID) bool {
	isCopied := m.isNew || m.x.whole && (!m.x.Mine.Has(w.Dot) || m.place.Within(nil))
	return w.State != ledger.Gone && bytes.Compare(m.buffer[1:], w.Value) <= 0 && (isCopied || uint8(id.Seq) == w.Dot.Site())
}

// mayPass reports whether the group may move past an entry. An older site never tells of the entries that other sites have added,
// so they would pile up as late ones.
func (m *groupMerge) mayPass(id object.StreamID) bool {
	return m.positions == nil || m.isNew || m.x.whole || slices.ContainsFunc(m.positions, func(w ledger.Write) bool { return uint8(id.Seq) == w.Dot.Site() })
}

// log tells the ackLog of the merge. The place is the joined one.
func (m *groupMerge) log(p *ledger.Place) {
	if m.isNew || m.isRewound || m.x.isDivided() || m.own != ledger.Settled { // a rescue is for a site that has lost the group
		m.forgetAcks(m.member)
		return
	}
	var used []idRange
	for i, r := range m.acks {
		if m.used[i] {
			used = append(used, r)
		}
	}
	m.logAcks(m.member, p, used)
}

// appendEntryIDs appends those of a range, up to the first that a function refuses, if there is one.
func appendEntryIDs(dst []object.StreamID, s *object.StreamView, r idRange, takes func(object.StreamID) bool) []object.StreamID {
	if !r.to.Less(r.from) {
		s.Range(r.from, r.to, func(e *object.StreamEntry) bool {
			more := takes == nil || takes(e.ID)
			if more {
				dst = append(dst, e.ID)
			}
			return more
		})
	}
	return dst
}

// pendingWithin returns the pending entries that lie in ascending ranges.
func pendingWithin(g *object.StreamGroup, ranges []idRange) (ids []object.StreamID) {
	for seeks := true; seeks && len(ranges) > 0; {
		seeks = false
		g.EachPending(ranges[0].from, func(p *object.StreamPending) bool {
			before := len(ranges)
			for len(ranges) > 0 && ranges[0].to.Less(p.ID) {
				ranges = ranges[1:]
			}
			if len(ranges) > 0 && !p.ID.Less(ranges[0].from) {
				ids = append(ids, p.ID)
			} else {
				seeks = len(ranges) == before // the second in one gap, which may have many more
			}
			return len(ranges) > 0 && !seeks
		})
	}
	return ids
}
