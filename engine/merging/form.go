package merging

import (
	"bytes"
	"cmp"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A form is what the members of one value have in common: the type, and for some types a shape (datatype.Members.ShapeID). Members of
// different forms cannot stand in one value, so a merge decides between them.
type form struct {
	id    object.Type
	shape datatype.ShapeID
}

// A datedForm is a form with the dot of its last change.
type datedForm struct {
	form
	latest ledger.Dot
}

// journalShape stands for the shape of a value with a journal, which merges with that of any other.
var journalShape = datatype.ShapeID(bytes.Repeat([]byte{0xff}, len(datatype.ShapeID{})))

func formOf(member []byte) form {
	t := kindOf(member).Type()
	if kindOf(member).Role != datatype.NoRole {
		return form{t.ID, journalShape}
	}
	if t.Members.ShapeID == nil {
		return form{id: t.ID}
	}
	return form{t.ID, datatype.ShapeID(member[1:])}
}

func (f form) hasShape() bool {
	return f.id > object.String && datatype.Of(f.id).Members.ShapeID != nil
}

// outranks reports whether a form stays beside another, whichever was written later. Only a form with a shape does: beside a form
// without one, beside a type with a lower ID, and beside a smaller shape. The IDs order shapes of one size.
//
// Each site decides among the forms that it has seen so far, so the order must be total. If time decided between a shape and another
// type, three sites could remove three forms, each for the sake of the next.
func (f form) outranks(other form) bool {
	switch {
	case f == other || !f.hasShape():
		return false
	case !other.hasShape():
		return true
	case f.id != other.id:
		return f.id > other.id
	}
	size := datatype.Of(f.id).Members.ShapeSize
	return cmp.Or(cmp.Compare(size(f.shape), size(other.shape)), bytes.Compare(f.shape[:], other.shape[:])) > 0
}

// shownForm is the form of the data, which has a type.
func (k *key) shownForm(id object.Type) form {
	f := form{id: id}
	if k.isJournaled(id) {
		f.shape = journalShape
	} else if f.hasShape() {
		v, _ := k.value(id)
		f.shape = datatype.Of(id).Members.ShapeID(v)
	}
	return f
}

// decide returns the type that the key is to have. If sites have given it several forms, that is the form that outranks the others, or
// else the one with the latest change of which anything is left, and this site removes the rest. complete says that the data has no members
// but those that there are changes of.
func (k *key) decide(text *change, was object.Type, complete bool) object.Type {
	is, conflict := k.latestForm(text, complete)
	if !complete {
		if shown := k.shownForm(was); is.id != object.None && (conflict || is != shown) || k.lowersMonotonic(was) {
			k.extend(true, func(*change) {})
			is, conflict = k.latestForm(text, true)
		} else {
			is = shown
		}
	}
	if conflict {
		k.counts.TypeConflicts++
	}
	if text.is.Exists && is.id != object.String {
		k.head.Text.Set(ledger.Write{Dot: k.ownDot(nil), State: ledger.Gone})
		text.is, text.touched = ledger.Value{}, true
	}
	for i := range k.changes { // also groups of a stream that is gone
		if c := &k.changes[i]; c.is.Exists && formOf(c.name) != is {
			c.place.Set(ledger.Write{Dot: k.ownDot(c.name), State: ledger.Gone})
			c.is, c.touched = ledger.Value{}, true
		}
	}
	return is.id
}

func (k *key) latestForm(text *change, complete bool) (f form, conflict bool) {
	var latest ledger.Dot
	meet := func(other form, p *ledger.Place) {
		conflict = conflict || f.id != object.None && f != other
		if f.id == object.None {
			f = other
		}
		for d := range p.Dots {
			if d.Later(latest) {
				f, latest = other, d
			}
		}
		if other == k.rest.form && k.rest.latest.Later(latest) {
			f, latest = other, k.rest.latest
		}
	}
	if text.is.Exists {
		meet(form{id: object.String}, &k.head.Text)
	}
	for i := range k.changes {
		if c := &k.changes[i]; k.keepsAlive(c, complete) {
			meet(formOf(c.name), &c.place)
		}
	}
	if conflict {
		for i := range k.changes {
			if c := &k.changes[i]; k.keepsAlive(c, complete) && formOf(c.name).outranks(f) {
				f = formOf(c.name)
			}
		}
	}
	return f, conflict
}

// keepsAlive reports whether a member is to exist, and needs its key.
func (k *key) keepsAlive(c *change, complete bool) bool {
	return c.is.Exists && !kindOf(c.name).Auxiliary && !(complete && k.lacksShape(c.name))
}

// lacksShape reports whether a member needs a shape that is not among the changes, or that goes.
func (k *key) lacksShape(member []byte) bool {
	members := &kindOf(member).Type().Members
	if members.ShapeID == nil || kindOf(member).Role != datatype.NoRole {
		return false
	}
	name := [1 + len(datatype.ShapeID{})]byte(member)
	name[0] = members.Kinds[0].Tag
	at, found := slices.BinarySearchFunc(k.changes, name[:], compareChange)
	return !found || !k.changes[at].is.Exists
}
