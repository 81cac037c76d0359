package crdt

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// A Key is what Redis has under a name: content of one type, and a deadline.
//
// If sites give it different types at the same time, it shows that of the latest change of which anything is left.
// The other content is hidden, and goes with the next change or when the key has settled. Of deadlines that have
// not seen each other the latest wins.
type Key struct {
	// changes are the last of any kind, each with the type that it was for. When they are behind the horizon, all
	// that come will have seen exactly what the key is now. So a Clear leaves one too.
	changes  siblings
	deadline siblings
	contents [typeCount]content // nil for nothing
	// replaces says of a change that it is about all of these.
	replaces bool
}

// Never is the deadline of a key that does not expire.
const Never int64 = math.MaxInt64

const deadlineBytes = 8

// changed is the record of a change that is for a type.
func changed(e Event, t Type) siblings { return written(e.Dot, e.Stamp, string([]byte{byte(t)})) }

func deadlineText(millis int64) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(max(millis, 0))))
}

// Type is that which it shows.
func (k Key) Type() Type {
	for _, change := range slices.Backward(slices.SortedFunc(slices.Values(k.changes.list), latest)) {
		if t := Type(change.text[0]); k.has(t) {
			return t
		}
	}
	for t := range typeCount {
		if k.has(t) {
			return t
		}
	}
	return TypeNone
}

func (k Key) has(t Type) bool { return k.contents[t] != nil && k.contents[t].exists() }

func (k Key) content(t Type) content { return cmp.Or(k.contents[t], emptyContents[t]) }

// Conflicts is how many types are hidden.
func (k Key) Conflicts() (hidden int) {
	for t := range typeCount {
		if k.has(t) {
			hidden++
		}
	}
	return max(hidden-1, 0)
}

// Deadline is in milliseconds since the Unix epoch. A key whose time has come stays until a site clears it.
func (k Key) Deadline() int64 {
	if text, ok := k.deadline.winner(greatest); ok && k.Exists() {
		return int64(min(binary.BigEndian.Uint64([]byte(text)), math.MaxInt64))
	}
	return Never
}

// Read returns the content of a key, which may be empty. False says that the key has another type.
func Read[V Content[V]](k Key) (content V, ok bool) {
	t := typeOf[V]()
	if shown := k.Type(); shown != t && shown != TypeNone {
		return content, false
	}
	return k.content(t).(typed[V]).value, true
}

// Write is the change of a key that makes a change of what Read has returned. It panics if the key has another type.
func Write[V Content[V]](k Key, e Event, change V) Key {
	t := typeOf[V]()
	if _, ok := Read[V](k); !ok {
		panic("crdt: the key has another type")
	}
	c := k.changeOf(e, t)
	if c.contents[t] = (typed[V]{change}); !k.Exists() {
		c.deadline = removed // of what sites have emptied between them
	}
	return c
}

// Set is the change that makes it a string with a deadline, whatever it is.
func (k Key) Set(e Event, text string, deadline int64) Key {
	c := k.changeOf(e, TypeString)
	c.contents[TypeString] = typed[Cell]{k.content(TypeString).(typed[Cell]).value.Set(e, text)}
	c.deadline = written(e.Dot, 0, deadlineText(deadline))
	return c
}

// Expire is the change that gives a key which exists a deadline.
func (k Key) Expire(e Event, deadline int64) Key {
	c := k.changeOf(e, k.Type())
	c.deadline = written(e.Dot, 0, deadlineText(deadline))
	return c
}

// changeOf begins a change that is for a type, and clears the others.
func (k Key) changeOf(e Event, kept Type) Key {
	c := Key{changes: changed(e, kept)}
	for t := range typeCount {
		if t != kept && k.has(t) {
			c.contents[t] = k.contents[t].clear(e)
		}
	}
	return c
}

// mapped has what f makes of each content, unless that is zero.
func (k Key) mapped(f func(Type, content) content) (contents [typeCount]content) {
	for t := TypeString; t < typeCount; t++ {
		if c := f(t, k.content(t)); !c.isZero() {
			contents[t] = c
		}
	}
	return contents
}

// tidy drops what does not show, if no change can come any more that has seen the key otherwise.
func (k Key) tidy(h Horizon) Key {
	if k.changes.exist() && k.changes.behind(h) && !h.flushing {
		shown := k.Type()
		tidied := Key{deadline: k.deadline}
		if tidied.contents[shown] = k.contents[shown]; shown == TypeNone {
			return Key{}
		}
		k = tidied
	}
	k.deadline = k.deadline.settle(h, greatest)
	if k.deadline.has(Settled) && k.deadline.list[0].text == deadlineText(Never) {
		k.deadline.list = nil
	}
	return k
}

// Merge implements Value.
func (k Key) Merge(other Key, m Meeting) Key {
	k, other, m = k.tidy(m.Horizon), other.tidy(m.Horizon), m.Within(other.replaces)
	unsettled := m
	unsettled.Horizon = Horizon{} // tidy needs the stamps of changes, and drops them all at once
	return Key{
		changes:  k.changes.merge(other.changes, unsettled, nil),
		deadline: k.deadline.merge(other.deadline, m, greatest),
		contents: k.mapped(func(t Type, c content) content { return c.merge(other.content(t), m) }),
	}
}

// Settle implements Value.
func (k Key) Settle(h Horizon) Key {
	k = k.tidy(h)
	k.contents = k.mapped(func(_ Type, c content) content { return c.settle(h) })
	return k
}

// Clear implements Value.
func (k Key) Clear(e Event) Key {
	c := k.remains(e)
	c.changes = changed(e, TypeNone)
	return c
}

// remains is Clear without a trace of its own.
func (k Key) remains(e Event) Key {
	return Key{contents: k.mapped(func(_ Type, c content) content { return c.clear(e) }), replaces: true}
}

// Exists implements Value.
func (k Key) Exists() bool {
	return slices.ContainsFunc(k.contents[:], func(c content) bool { return c != nil && c.exists() })
}

// IsZero implements Value.
func (k Key) IsZero() bool {
	return !k.changes.exist() && !k.deadline.exist() && !slices.ContainsFunc(k.contents[:], func(c content) bool { return c != nil })
}

// Encode implements Value.
func (k Key) Encode(e *Encoder) {
	e.Flag(k.replaces)
	k.changes.encode(e)
	k.deadline.encode(e)
	for t, c := range k.contents {
		if c != nil {
			e.Number(uint64(t))
			c.encode(e)
		}
	}
	e.Number(uint64(TypeNone))
}

// Decode implements Value.
func (Key) Decode(d *Decoder) Key {
	isType := func(text string) bool { return len(text) == 1 && Type(text[0]) < typeCount }
	isDeadline := func(text string) bool { return len(text) == deadlineBytes }
	k := Key{replaces: d.Flag(), changes: decodeSiblings(d, isType), deadline: decodeSiblings(d, isDeadline)}
	for before := TypeNone; ; {
		t := Type(d.Number(uint64(typeCount - 1)))
		if t == TypeNone {
			return k
		}
		d.Require(t > before)
		k.contents[t], before = emptyContents[t].decode(d), t
	}
}
