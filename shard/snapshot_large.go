package shard

import (
	"slices"

	"hyperkv/internal/clock"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A cutLarge is a large value that a cut takes over several slices, while commands go on
// changing it. Of a collection there is a Past, of a string a Text; both keep what a change is
// about to touch, and no more than that. What a key leaves behind that goes, or gets another
// value, is the cut's until it was taken.
//
//	begin   the scan comes to the value, or a change does, whoever is first
//	hold    before each change, until the value was taken
//	free    afterwards, over several slices
type cutLarge struct {
	name     cutName // that the key has; a RENAME changes it
	past     *object.Past
	text     *keyspace.Text
	remains  object.Remains // of a collection whose key has gone
	gone     bool
	taken    bool
	withheld int64 // its part of cut.withheld
}

// cutName names a key as long as its value is being taken.
type cutName struct {
	db   *keyspace.DB
	name string
}

// cutFrees is how many leaves are freed between two looks at the clock.
const cutFrees = 64

// isLarge says that a value is to be taken over several slices.
func (s *Shard) isLarge(number int, e keyspace.Entry) bool {
	if OnDisk(e) {
		return false
	}
	if e.IsString() {
		return e.IsLong()
	}
	v := s.collectionOf(number, e)
	return s.cut.taker.Large(&v)
}

// takeLarge takes the values that meet has left, until the end of the slice, and tells
// whether there is more of them.
func (s *Shard) takeLarge(at *cutDatabase, end int64) (more bool) {
	c := s.cut
	for {
		for len(c.large) > 0 {
			l := c.large[0]
			if !l.taken {
				if c.taker.Continue(max(end-clock.Monotonic(), 0)) {
					return true
				}
				l.taken = true
				c.forget(l)
				if l.text != nil && l.gone {
					c.taker.Hold(-l.text.Len())
				}
			}
			if l.free(end) {
				return true
			}
			c.withhold(l, 0)
			if number := slices.Index(s.databases, l.name.db); number >= 0 {
				s.stats.touch(number)
			}
			c.large[0] = nil
			c.large = c.large[1:]
		}
		if len(at.met) == 0 {
			return false
		}
		name := at.met[0]
		at.met = at.met[1:]
		// It may be gone by now, or have been taken because it changed.
		switch e := at.db.Find(Hash(name), name); {
		case !e.Exists() || !at.db.Pending(e):
		case s.isLarge(at.number, e):
			c.begin(s, at.number, e)
		default:
			if s.take(at.number, e); c.taker.Full() {
				return true
			}
		}
	}
}

// begin begins to take a value, behind those that were begun.
func (c *cut) begin(s *Shard, number int, e keyspace.Entry) *cutLarge {
	db := e.DB()
	db.Take(e)
	l := &cutLarge{name: cutName{db, string(e.Key())}}
	if e.IsString() {
		l.text = db.NewText(e)
		c.taker.BeginText(number, e, l.text)
	} else {
		v := s.collectionOf(number, e)
		l.past = object.NewPast(&v, v.Type(), c.taker.Halt)
		c.taker.Begin(number, e, l.past)
	}
	c.large = append(c.large, l)
	c.named[l.name] = l
	return l
}

// hold keeps what a mutation of the value of e is about to change. It returns the entry that
// the key has then.
func (c *cut) hold(l *cutLarge, e keyspace.Entry, n *notice) keyspace.Entry {
	stays := 0 // bytes of a string that get another record
	switch n.op {
	case opEdit, opDeadline:
		return e // beforeEdit lets the collection keep what it changes
	case opResize:
		if l.text.Resize(e, n.size, n.begin, n.end) {
			return e
		}
		stays = n.size
	}
	c.forget(l)
	if n.evicts {
		c.withhold(l, int64(l.bytes()))
		c.prefer(l)
	}
	if l.text != nil {
		now := l.text.Leave(n.hash, e, stays)
		l.gone = true
		c.taker.Hold(l.text.Len())
		return now
	}
	l.remains, l.gone = e.DB().Withhold(e), true
	return e
}

// rename follows a value to another key of the same database.
func (c *cut) rename(l *cutLarge, name []byte) {
	c.forget(l)
	l.name.name = string(name)
	c.named[l.name] = l
}

// regain gives a value back to the key that it had, and all but the first of what it has lost.
func (c *cut) regain(l *cutLarge, name cutName, lost int) {
	l.name = name
	c.named[name] = l
	switch {
	case l.past != nil:
		l.past.Unlose(lost)
	case l.text.Return():
		c.taker.Hold(-l.text.Len())
	}
	l.remains, l.gone = object.Remains{}, false
	c.withhold(l, 0)
}

// forget says that no key has the value any more, or that it was taken.
func (c *cut) forget(l *cutLarge) {
	if c.named[l.name] == l {
		delete(c.named, l.name)
	}
}

// past is the Past of a collection that is being taken, nil if it is not.
func (c *cut) past(db *keyspace.DB, name []byte) *object.Past {
	if l := c.named[cutName{db, string(name)}]; l != nil {
		return l.past
	}
	return nil
}

// bytes is about how long a value is that has not been freed.
func (l *cutLarge) bytes() int {
	if l.text != nil {
		return l.text.Len()
	}
	return l.past.Bytes()
}

// free gives back what the cut has of a value that was taken, until the end of the slice,
// and tells whether there is more.
func (l *cutLarge) free(end int64) (more bool) {
	if l.text != nil {
		l.text.Free()
		return false
	}
	for l.past.Free(cutFrees) {
		if clock.Monotonic() > end {
			return true
		}
	}
	for _, lost := range l.past.Lost() {
		l.name.db.DiscardPart(lost)
	}
	if l.gone {
		l.name.db.DiscardRemains(l.remains)
	}
	return false
}
