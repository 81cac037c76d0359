package merging

import (
	"cmp"
	"encoding/binary"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A consumer group delivers each entry that no site has acknowledged. The group itself is the record of that:
//
//	Invariant: an entry that a site has is acknowledged if it lies behind the group's position there, and is not pending.
//
// So the ledger needs no note for an acknowledgement, only a new dot for the group's member. That member is sent with the ranges of
// IDs between the pending entries, as they are at that moment. The ranges say nothing of an entry that is not in the sender's vector.
// late.go has the receiver's part, and acklog.go keeps the ranges few while many entries are pending.
//
// Acknowledgements of different sites add up. But a rewind, by XGROUP SETID or by creating a destroyed group again, voids those of
// the sites that had not seen the rewind. Its write has a Deadline as a mark, and stays beside later writes until it is stable.
//
// The value of each write is datatype.DoneUpTo, which is all that sites below dotsLevel read and send.

// An idRange is the IDs of a stream from one to another, both included.
type idRange struct{ from, to object.StreamID }

var allIDs = idRange{to: object.MaxStreamID}

func compareIDs(a, b object.StreamID) int {
	return cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq))
}

// A groupState is what tells whether a command has acknowledged entries.
type groupState struct {
	position object.StreamID
	pending  int
}

func stateOf(g *object.StreamGroup) groupState { return groupState{g.LastID(), g.Pending()} }

// Acknowledged implements datatype.AckObserver.
func (n *note) Acknowledged(id object.StreamID) {
	if n.acked.from.IsZero() || id.Less(n.acked.from) {
		n.acked.from = id
	}
	if n.acked.to.Less(id) {
		n.acked.to = id
	}
}

func (k *key) stream() (s object.StreamView, ok bool) {
	if home := k.collection(k.database, object.Stream); home != nil {
		return object.StreamOf(home, k.reader.Limits()), true
	}
	return s, false
}

// recordGroup records what a command has done to a group that it leaves in a state.
func (k *key) recordGroup(n *note, member []byte, is groupState) {
	was, existed := n.groups[string(member[1:])]
	var acks []idRange
	if is.pending < was.pending {
		acks = append(acks, cmp.Or(n.acked, allIDs))
	}
	if was.position.Less(is.position) && is.pending <= was.pending { // the entries between need no acknowledgement
		acks = append(acks, idRange{was.position, is.position})
	}
	p, rewinds := &k.place, is.position.Less(was.position)
	if existed && !rewinds && len(acks) == 0 {
		return
	}
	k.loadMember(member, p)
	w := ledger.Write{Dot: k.dot(), Value: k.shown(member).Bytes}
	if rewinds = rewinds || !existed && ledger.Any(p.Writes, ledger.Gone); rewinds {
		w.Deadline = w.Dot.Millis()
	}
	p.Writes = append(slices.DeleteFunc(p.Writes, func(old ledger.Write) bool {
		return rewinds || !isRewind(old) || k.partition.horizon.Stable.Has(old.Dot)
	}), w)
	k.storeMember(member, p)
	k.announce(member, w.Dot, nil, true)
	if rewinds || !existed {
		k.forgetAcks(member)
	} else {
		k.logAcks(member, p, acks)
	}
}

func isRewind(w ledger.Write) bool { return w.State == ledger.Holds && w.Deadline != 0 }

func hasUnseenRewind(p *ledger.Place, seen ledger.Vector) bool {
	return slices.ContainsFunc(p.Writes, func(w ledger.Write) bool { return isRewind(w) && !seen.Has(w.Dot) })
}

// Ranges travel behind the value of the member's first write. They ascend, and each ID has its distance from the ID before:
//
//	ranges   1 │ (from │ to) …
//	ID       milliseconds since the ID before │ sequence number
const rangesFollow = 1

// attachAcks adds to a group's filled place the ranges that a site may lack, given what the site has seen. nil stands for nothing.
func (k *key) attachAcks(member []byte, p *ledger.Place, seen ledger.Vector) {
	s, ok := k.stream()
	if !ok || ledger.Any(p.Writes, ledger.Gone) {
		return
	}
	g, ok := s.Group(member[1:])
	if !ok {
		return
	}
	dst, millis := append(slices.Clip(p.Writes[0].Value), rangesFollow), uint64(0)
	add := func(from, to object.StreamID) {
		if !to.Less(from) {
			for _, id := range [...]object.StreamID{from, to} {
				dst, millis = binary.AppendUvarint(binary.AppendUvarint(dst, id.Ms-millis), id.Seq), id.Ms
			}
		}
	}
	for _, r := range k.unseenAcks(member, seen) {
		if g.LastID().Less(r.to) {
			r.to = g.LastID()
		}
		more := true
		g.EachPending(r.from, func(pending *object.StreamPending) bool {
			if r.to.Less(pending.ID) {
				return false
			}
			if before, ok := pending.ID.Prev(); ok {
				add(r.from, before)
			}
			r.from, more = pending.ID.Next()
			return more
		})
		if more {
			add(r.from, r.to)
		}
	}
	p.Writes[0].Value = dst
}

// detachAcks moves the ranges to the member's content, and reports whether they are well-formed.
func (m *member) detachAcks() (ok bool) {
	m.content = nil
	if w := m.place.Writes; len(w) > 0 && len(w[0].Value) > datatype.IDBytes {
		w[0].Value, m.content = w[0].Value[:datatype.IDBytes], w[0].Value[datatype.IDBytes:]
		_, ok = readRanges(m.content)
		return ok
	}
	return true
}

func readRanges(content []byte) (ranges []idRange, ok bool) {
	r := ledger.Reader{Bytes: content}
	number := func() uint64 {
		n, size := binary.Uvarint(r.Bytes)
		r.Require(size > 0)
		r.Take(max(size, 0))
		return n
	}
	var last object.StreamID
	next := func() object.StreamID {
		id := object.StreamID{Ms: last.Ms + number(), Seq: number()}
		r.Require(!id.Less(last))
		last = id
		return id
	}
	for r.Require(r.Byte() == rangesFollow); r.More(); {
		ranges = append(ranges, idRange{next(), next()})
	}
	return ranges, r.Err() == nil
}
