package merging

import (
	"encoding/binary"
	"math"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A site below dotsLevel knows no journals. To that site a Bloom filter is parts that are ORed, and a top-k list or t-digest is one member of
// which the later write wins. So a value has one of two forms:
//
//  1. Once a peer has said that it is older, writes leave the older form. So does a server that becomes a site.
//  2. Otherwise the first write begins a journal, with the value as its base.
//  3. Before a merge, a site gives its value the form of the arriving one, by a write of its own.
//  4. An older site that joins later is sent each value whole, in the older form, under the dots of the anchor.
//
// The write of step 2 is only an addition, and its site may have an outdated value. So its base has a vintage, the time up to which the value is
// known to be current. It yields to a value of a later vintage, in either form, and to a base that was written as such.

// vintageOf is that of a value in the older form, given a member that each write renews, and what its site has settled.
func vintageOf(member *ledger.Place, settled ledger.Vector) (number uint64) {
	for _, s := range settled {
		number = max(number, s.Last.Number())
	}
	for d := range member.Dots {
		number = max(number, d.Number())
	}
	return number
}

// ownVintage is that of the data, which has the older form. A Bloom filter has the earliest: it is united with any other.
func (k *key) ownVintage(t object.Type) uint64 {
	if journalOf(t).Unite != nil || k.partition == nil { // which is on its way, and records nothing
		return 0
	}
	k.loadMember(append(k.room(1), datatype.Of(t).Members.Kinds[0].Tag), &k.place)
	return vintageOf(&k.place, k.partition.horizon.Settled)
}

// vintage is that of a base.
func (e journalEntry) vintage() uint64 {
	if e.stored[0] != markConverted {
		return math.MaxUint64
	}
	return binary.LittleEndian.Uint64(e.stored[e.headBytes()-dotBytes:])
}

// replaces reports whether a base wins over a concurrent one.
func (e journalEntry) replaces(other journalEntry) bool {
	return e.vintage() > other.vintage() || e.vintage() == other.vintage() && e.dot.Later(other.dot)
}

// alignForm is step 3. It returns the type of the key's journal, object.None if there is none.
func (k *key) alignForm(in *keyMessage, x *meeting) object.Type {
	t := typeOf(k.entry())
	j := journalOf(t)
	if j == nil {
		return object.None
	}
	isJournaled, complete := k.isJournaled(t), x.whole || in.all && !x.Mine.HasAll(in.head.Clears)
	tag := j.Tags[0] // of the member that each write of the other form has
	if isJournaled {
		tag = datatype.Of(t).Members.Kinds[0].Tag
	}
	at := slices.IndexFunc(in.members, func(m member) bool { return m.name[0] == tag && ledger.Any(m.place.Writes, ledger.Holds) })
	if at >= 0 && !x.keepsOwn {
		if theirs := &in.members[at].place; isJournaled {
			k.meetOlderForm(t, theirs, x, complete)
		} else if !complete || !theirs.Adds(x.Mine) || !k.hasOnlySeenMembers(x.Theirs) {
			k.rebase(t)
			k.sendClear()
		}
		k.own, isJournaled = ledger.Settled, k.isJournaled(t)
	}
	if !isJournaled {
		return object.None
	}
	return t
}

// hasOnlySeenMembers reports whether a site that has seen a vector has seen all members of the key.
func (k *key) hasOnlySeenMembers(seen ledger.Vector) bool {
	k.changes = k.changes[:0]
	return seen.Covers(k.partition.horizon.Settled) && k.hasOnlyClearedNotes(seen)
}

// meetOlderForm ends the key's journal if a value of the older form is going to stay.
func (k *key) meetOlderForm(t object.Type, theirs *ledger.Place, x *meeting, complete bool) {
	j := journalOf(t)
	unseen := slices.DeleteFunc(k.journalEntries(), func(e journalEntry) bool { return x.Theirs.Has(e.dot) })
	isSeen, vintage := len(unseen) == 0 && k.anchor(j).Within(x.Theirs), vintageOf(theirs, x.settled)
	if current := slices.DeleteFunc(unseen, func(e journalEntry) bool { return e.isBase() && e.vintage() < vintage }); len(current) < len(unseen) {
		unseen, x.missedSettled = current, x.missedSettled || x.isBehind
	}
	isNew := theirs.Adds(x.Mine) || x.missedSettled && theirs.ShowsAny(nil)
	switch {
	case isSeen && isNew && (complete || j.Unite == nil):
		k.drop(membersTable) // the arriving value replaces this one
		return
	case !isNew && !(x.whole && (isSeen || theirs.ShowsAny(nil))):
		return
	case isNew && j.Unite == nil && !slices.ContainsFunc(unseen, journalEntry.isBase):
		deadline := deadlineOf(k.entry())
		k.replaceValue(j, nil, ledger.Latest(theirs.Writes).Bytes)
		if j.Add(&k.merger, concatenate(unseen)); deadline != 0 {
			k.merger.Run(wordPExpireAt, k.number(deadline))
		}
	}
	k.endJournal()
	k.sendClear()
}

// endJournal records the data in the older form, as a value that replaces all that this site has seen of the key.
func (k *key) endJournal() {
	k.clear(0)
	k.writeMembers(false)
}

// appendOlderForm is step 4. It appends the members of a value that has a journal, if the names have its anchor and the anchor is not within
// a vector, and returns how many those are.
func (k *key) appendOlderForm(dst []byte, names [][]byte, seen ledger.Vector) (_ []byte, count int) {
	t := typeOf(k.shallowEntry())
	j := journalOf(t)
	if j == nil || k.to.level < levelOf(t) || !slices.ContainsFunc(names, func(name []byte) bool { return name[0] == j.Tags[0] }) || !k.isJournaled(t) {
		return dst, 0
	}
	anchor := k.anchor(j)
	if seen != nil && anchor.Within(seen) {
		return dst, 0
	}
	anchor.Writes = slices.DeleteFunc(anchor.Writes, func(w ledger.Write) bool { return w.State == ledger.Gone })
	var members []member
	k.merger.Each(datatype.Of(t), func(name []byte, v ledger.Value) {
		members = append(members, member{name: k.keep(name), content: k.keep(v.Bytes)})
	})
	slices.SortFunc(members, func(a, b member) int { return slices.Compare(a.name, b.name) })
	for _, m := range members {
		for i := range anchor.Writes {
			anchor.Writes[i].Value = m.content
		}
		dst = anchor.Append(ledger.AppendBytes(dst, m.name))
	}
	return dst, len(members)
}
