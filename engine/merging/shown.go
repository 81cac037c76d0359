package merging

import (
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// shownText is what the data shows as a string, borrowed until it changes.
func (k *key) shownText(e keyspace.Entry) ledger.Value {
	if typeOf(e) != object.String {
		return ledger.Value{}
	}
	return ledger.Value{Exists: true, Bytes: e.Text(k.room(keyspace.IntTextBytes))}
}

// shown is what the data shows of a member, kept.
func (k *key) shown(name []byte) (v ledger.Value) {
	kind, member := name[0], name[1:]
	if kind == kindElement {
		return k.shownElement(member)
	}
	home := k.collection(k.database, kindTypes[kind])
	if home == nil {
		return v
	}
	limits, now := k.reader.Limits(), k.reader.Now
	switch kind {
	case kindField:
		h := object.HashOf(home, limits, now)
		if value, deadline, ok := h.Get(member); ok {
			v = ledger.Value{Exists: true, Bytes: k.keepElement(value), Deadline: deadline}
		}
	case kindMember:
		s := object.SetOf(home, limits, now)
		v.Deadline, v.Exists = s.Deadline(member)
	case kindScore:
		z := object.ZSetOf(home, limits)
		if score, ok := z.Score(member); ok {
			v = k.keepScore(score)
		}
	default:
		s := object.StreamOf(home, limits)
		v = k.shownOfStream(&s, kind, member)
	}
	return v
}

// scoreBytesMax is how long a score may be in decimal.
const scoreBytesMax = 24

func (k *key) keepScore(score float64) ledger.Value {
	return ledger.Value{Exists: true, Bytes: appendScore(k.room(scoreBytesMax), score)}
}

func (k *key) shownElement(position []byte) ledger.Value {
	at, found := k.findPosition(position)
	if !found {
		return ledger.Value{}
	}
	l, _ := k.list(k.database)
	return ledger.Value{Exists: true, Bytes: k.keepElement(l.Index(at))}
}

func (k *key) shownOfStream(s *object.StreamView, kind byte, member []byte) (v ledger.Value) {
	switch kind {
	case kindLastID:
		v = k.keepID(s.LastID())
	case kindGroup:
		if g, found := s.Group(member); found {
			v = k.keepID(doneUpTo(&g))
		}
	default:
		s.Range(idOf(member), idOf(member), func(e *object.StreamEntry) bool {
			k.buffer = appendEntry(k.buffer[:0], e)
			v = ledger.Value{Exists: true, Bytes: k.keep(k.buffer)}
			return false
		})
	}
	return v
}

func (k *key) keepID(id object.StreamID) ledger.Value {
	return ledger.Value{Exists: true, Bytes: appendID(k.room(idBytes), id)}
}

// doneUpTo is the ID up to which a group has been given all entries, and has acknowledged them.
func doneUpTo(g *object.StreamGroup) object.StreamID {
	if first, found := g.NextPending(object.StreamID{}); found {
		if before, _ := first.ID.Prev(); before.Less(g.LastID()) {
			return before
		}
	}
	return g.LastID()
}

func appendEntry(dst []byte, e *object.StreamEntry) []byte {
	var digits [keyspace.IntTextBytes]byte
	e.Each(func(field, value object.Element) {
		dst = ledger.AppendBytes(dst, field.Bytes(digits[:0]))
		dst = ledger.AppendBytes(dst, value.Bytes(digits[:0]))
	})
	return dst
}

// eachShown visits the members of the data, which are borrowed. visit must not read or change any key.
func (k *key) eachShown(visit func(name []byte, v ledger.Value)) {
	t := typeOf(k.entry())
	if t == object.None || t == object.String {
		return
	}
	var name, value []byte
	show := func(kind byte, member object.Element, deadline int64) bool {
		name = member.Append(append(name[:0], kind))
		visit(name, ledger.Value{Exists: true, Bytes: value, Deadline: deadline})
		return true
	}
	home, limits, now := k.collection(k.database, t), k.reader.Limits(), k.reader.Now
	switch t {
	case object.Hash:
		h := object.HashOf(home, limits, now)
		h.Each(func(field, text object.Element, deadline int64) bool {
			value = text.Append(value[:0])
			return show(kindField, field, deadline)
		})
	case object.Set:
		s := object.SetOf(home, limits, now)
		s.EachUntil(func(member object.Element, deadline int64) bool { return show(kindMember, member, deadline) })
	case object.ZSet:
		z := object.ZSetOf(home, limits)
		z.Range(0, z.Len()-1, false, func(member object.Element, score float64) bool {
			value = appendScore(value[:0], score)
			return show(kindScore, member, 0)
		})
	case object.List:
		l, at := object.ListOf(home, limits), 0
		positions, _ := k.list(tableOf(k.database, positionsTable))
		l.Each(0, l.Len(), func(e object.Element) bool {
			value, at = e.Append(value[:0]), at+1
			return show(kindElement, positions.Index(at-1), 0)
		})
	case object.Stream:
		s := object.StreamOf(home, limits)
		var id [idBytes]byte
		s.EachEntry(func(e *object.StreamEntry) bool {
			value = appendEntry(value[:0], e)
			return show(kindEntry, object.ElementOf(appendID(id[:0], e.ID)), 0)
		})
		s.EachGroup(func(g *object.StreamGroup) bool {
			value = appendID(value[:0], doneUpTo(g))
			return show(kindGroup, object.ElementOf(g.Name()), 0)
		})
		value = appendID(value[:0], s.LastID())
		show(kindLastID, object.ElementOf(nil), 0)
	}
}
