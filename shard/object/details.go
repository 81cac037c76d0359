package object

// A MemberObserver hears of each member of a collection that is about to change, while it still
// is as it was. What it is told is borrowed until it returns, and it must not change anything.
//
// It is for those who have to know more than that a collection changes: who would undo the
// change, or tell it to others without sending all of the collection. As a rule there is nobody,
// and then no member is looked up for it; see Home.Change. Only what can be seen is told: neither
// that a collection gets another encoding, nor what happens to the groups of a stream.
type MemberObserver interface {
	// Member tells of a member of a set or a sorted set, or of a field of a hash.
	Member(m *MemberChange)
	// Element tells of an element of a list. Elements that go or come together are told as if
	// they did one after the other: at is where the element is then, from the first, or is to be.
	// Those that go from a paged list are not read for it.
	Element(at int, was Element, fate Fate)
	// Entry tells of an entry of a stream. Of one that comes there is only the ID.
	Entry(e *StreamEntry, fate Fate)
}

// A Fate is what happens to a member.
type Fate uint8

// What may happen to a member.
const (
	Comes   Fate = iota // it is not there yet
	Changes             // it gets another value, score or deadline
	Goes
)

// A MemberChange is what happens to a member, and what it had before.
type MemberChange struct {
	Fate     Fate
	Member   Element
	Value    Element // of a field
	Score    float64 // in a sorted set
	Deadline int64   // in Unix milliseconds, 0 for none
	Kind     int     // which of its kinds of members, from 0, for a type that has several
	Retimes  bool    // a field keeps its value, and gets another deadline
}

// change says that a field is about to be set.
func (h *HashView) change(field []byte) { h.changeOrRetime(field, false) }

func (h *HashView) changeOrRetime(field []byte, retimes bool) {
	if o := h.home.Change(); o != nil {
		m := MemberChange{Member: ElementOf(field), Retimes: retimes}
		var found bool
		if m.Value, m.Deadline, found = h.find(field); found {
			m.Fate = Changes
		}
		o.Member(&m)
	}
}

// changeGone says that a field, which is there, is about to go.
func (h *HashView) changeGone(field []byte) {
	if o := h.home.Change(); o != nil {
		value, deadline, _ := h.find(field)
		o.Member(&MemberChange{Fate: Goes, Member: ElementOf(field), Value: value, Deadline: deadline})
	}
}

// change says that a member of a set is about to be added, or to get another deadline.
func (s *SetView) change(member []byte) {
	if o := s.home.Change(); o != nil {
		m := MemberChange{Member: ElementOf(member)}
		if deadline, found := s.find(member); found {
			m.Fate, m.Deadline = Changes, deadline
		}
		o.Member(&m)
	}
}

// changeGone says that a member of a set, which is there, is about to go.
func (s *SetView) changeGone(member []byte) {
	if o := s.home.Change(); o != nil {
		deadline, _ := s.find(member)
		o.Member(&MemberChange{Fate: Goes, Member: ElementOf(member), Deadline: deadline})
	}
}

// find is when a member expires, also of one whose time has come.
func (s *SetView) find(member []byte) (deadline int64, found bool) {
	if s.home.Encoding() == Hashtable {
		_, deadline, found = s.dict.get(member)
		return deadline, found
	}
	return 0, s.Has(member)
}

// changeAt says that the members of some ranks are about to go.
func (s *SetView) changeAt(ranks []int) {
	o := s.home.Change()
	if o == nil {
		return
	}
	var digits [20]byte
	s.EachAt(ranks, func(member Element) {
		deadline, _ := s.find(member.Bytes(digits[:0]))
		o.Member(&MemberChange{Fate: Goes, Member: member, Deadline: deadline})
	})
}

// change says what is about to happen to a member of a sorted set that had a score, if it was
// there.
func (z *ZSetView) change(fate Fate, member Element, was float64) {
	if o := z.home.Change(); o != nil {
		o.Member(&MemberChange{Fate: fate, Member: member, Score: was})
	}
}

// changeRange says that the members of some ranks are about to go.
func (z *ZSetView) changeRange(from, to int) {
	o := z.home.Change()
	if o == nil {
		return
	}
	z.Range(from, to, false, func(member Element, score float64) bool {
		o.Member(&MemberChange{Fate: Goes, Member: member, Score: score})
		return true
	})
}

// changeComes says that so many elements are about to come, at one end or before another one.
func (l *ListView) changeComes(at, n int, front bool) {
	o := l.home.Change()
	if o == nil {
		return
	}
	for range n {
		o.Element(at, Element{}, Comes)
		if !front {
			at++
		}
	}
}

// changeGoes says that n elements from a number on are about to go.
func (l *ListView) changeGoes(from, n int) {
	if o := l.home.Change(); o != nil && l.tree.paged() {
		for range n {
			o.Element(from, Element{}, Goes)
		}
	} else if o != nil {
		l.Each(from, from+n, func(e Element) bool {
			o.Element(from, e, Goes)
			return true
		})
	}
}

// changeEqual says that up to limit elements that equal e are about to go, as RemoveEqual
// chooses them.
func (l *ListView) changeEqual(e Element, limit int, back bool) {
	o := l.home.Change()
	if o == nil {
		return
	}
	gone := 0
	l.Find(e, 0, l.Len(), back, func(number int) bool {
		if !back {
			number -= gone // by then
		}
		o.Element(number, e, Goes)
		gone++
		return gone < limit
	})
}

// changeEntry says that an entry of a stream is about to go, whose place is known.
func (s *StreamView) changeEntry(c *Cursor, at int) {
	if o := s.changeEntries(false); o != nil {
		b := s.block(c)
		e, _ := b.entry(at)
		o.Entry(&e, Goes)
	}
}

// changeFirst says that n entries of a stream from its first on are about to go.
func (s *StreamView) changeFirst(n int) {
	o := s.changeEntries(false)
	if o == nil {
		return
	}
	s.Range(StreamID{}, MaxStreamID, func(e *StreamEntry) bool {
		o.Entry(e, Goes)
		n--
		return n > 0
	})
}
