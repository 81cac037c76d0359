package familykit

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard"
	"hyperkv/shard/object"
)

// Observe checks, for as long as the set is used, that what an observer is told of each change is
// enough to undo it: whatever a unit of commands does to a key, the key has what it had before when
// the steps are taken back.
func Observe(t testing.TB, set *shard.Set) (stop func()) {
	all := set.NewExclusive()
	var end func(*shard.Call)
	all.Run(false, func(c *shard.Call) {
		end = c.Observe(func(*shard.Shard) shard.Observer { return &undo{t: t, keys: make(map[string]*steps)} })
	})
	return func() { all.Run(false, end) }
}

// undoMembersMost is how many members a collection may have for all of it to be looked at with
// each change.
const undoMembersMost = 600

// An undo takes back, on paper, what units have done to the keys of a shard. It implements
// shard.CloseObserver.
type undo struct {
	t    testing.TB
	keys map[string]*steps
	open int // changes that are not over
	// lost says that the unit has exchanged or emptied a database: keys have other names then.
	lost bool
}

// steps are what a unit does to a key, each with what undoes it.
type steps struct {
	before *content
	back   []func(*content)
	long   bool // it is too much to look at
}

func nameOf(c *shard.Change) string { return fmt.Sprintf("%d %s", c.Database, c.Key) }

// Before implements shard.Observer.
func (u *undo) Before(c *shard.Change) {
	u.open++
	if c.All {
		u.lost = true
		return
	}
	has, long := contentOf(c)
	u.keys[nameOf(c)] = &steps{before: has, long: long}
}

// After implements shard.Observer.
func (u *undo) After(c *shard.Change) {
	if s := u.keys[nameOf(c)]; s != nil && !s.long && !u.lost && s.before != nil {
		if has, long := contentOf(c); !long {
			if has == nil {
				has = &content{}
			}
			for _, step := range slices.Backward(s.back) {
				step(has)
			}
			if !has.is(s.before) {
				u.t.Errorf("%s was %v, and is %v when %d steps are taken back", nameOf(c), s.before, has, len(s.back))
			}
		}
	}
	if u.open--; u.open == 0 {
		u.lost = false
		clear(u.keys)
	}
}

// Loses implements shard.CloseObserver.
func (u *undo) Loses(c *shard.Change) {
	if s := u.keys[nameOf(c)]; s != nil && !s.long {
		was, long := contentOf(c)
		s.long = long
		s.back = append(s.back, func(has *content) { *has = *was })
	}
}

// Members implements shard.CloseObserver.
func (u *undo) Members(c *shard.Change) object.MemberObserver {
	if s := u.keys[nameOf(c)]; s != nil && !s.long {
		return s
	}
	return nil
}

// Member implements object.MemberObserver.
func (s *steps) Member(m *object.MemberChange) {
	name, was := text(m.Member), state(m.Value, m.Score, m.Deadline)
	s.back = append(s.back, func(has *content) {
		if m := has.members; m == nil {
			has.members = map[string]string{}
		}
		has.members[name] = was
	})
	if m.Fate == object.Comes {
		s.back[len(s.back)-1] = func(has *content) { delete(has.members, name) }
	}
}

// Element implements object.MemberObserver.
func (s *steps) Element(at int, was object.Element, fate object.Fate) {
	old := text(was)
	s.back = append(s.back, func(has *content) {
		switch fate {
		case object.Comes:
			has.list = slices.Delete(has.list, at, at+1)
		case object.Changes:
			has.list[at] = old
		case object.Goes:
			has.list = slices.Insert(has.list, at, old)
		}
	})
}

// Entry implements object.MemberObserver.
func (s *steps) Entry(e *object.StreamEntry, fate object.Fate) {
	id, was := fmt.Sprint(e.ID), fields(e)
	s.back = append(s.back, func(has *content) {
		if fate == object.Comes {
			delete(has.members, id)
		} else {
			has.members[id] = was
		}
	})
}

// content is what a key has.
type content struct {
	members map[string]string // of all but lists; a string is its only member
	list    []string
}

func (c *content) is(other *content) bool {
	return maps.Equal(c.members, other.members) && slices.Equal(c.list, other.list)
}

func text(e object.Element) string { return string(e.Append(nil)) }

func state(value object.Element, score float64, deadline int64) string {
	return text(value) + " " + strconv.FormatFloat(score, 'g', -1, 64) + " until " + strconv.FormatInt(deadline, 10)
}

func fields(e *object.StreamEntry) (all string) {
	// Lengths keep the texts apart; quoting them would take longer than most commands.
	counted := func(s string) string { return strconv.Itoa(len(s)) + ":" + s + " " }
	e.Each(func(field, value object.Element) { all += counted(text(field)) + counted(text(value)) })
	return all
}

// contentOf is what the key of a change has now, nil for nothing; long says that it is too much.
func contentOf(c *shard.Change) (has *content, long bool) {
	e := c.Entry()
	if !e.Exists() {
		return nil, false
	}
	has = &content{members: map[string]string{}}
	if e.IsString() {
		if long = e.StringLen() > undoMembersMost; !long {
			has.members[""] = string(e.Text(nil))
		}
		return has, long
	}
	v, limits := c.Collection(), c.Shard().Set().Limits()
	switch e.Type() {
	case object.List:
		l := object.ListOf(v, &limits)
		if long = l.Len() > undoMembersMost; !long {
			l.Each(0, l.Len(), func(e object.Element) bool {
				has.list = append(has.list, text(e))
				return true
			})
		}
	case object.Hash:
		h := object.HashOf(v, &limits, 0)
		if long = h.Len() > undoMembersMost; !long {
			h.Each(func(field, value object.Element, deadline int64) bool {
				has.members[text(field)] = state(value, 0, deadline)
				return true
			})
		}
	case object.Set:
		s := object.SetOf(v, &limits, 0)
		if long = s.Len() > undoMembersMost; !long {
			s.EachUntil(func(member object.Element, deadline int64) bool {
				has.members[text(member)] = state(object.Element{}, 0, deadline)
				return true
			})
		}
	case object.ZSet:
		z := object.ZSetOf(v, &limits)
		if long = z.Len() > undoMembersMost; !long {
			z.Range(0, z.Len()-1, false, func(member object.Element, score float64) bool {
				has.members[text(member)] = state(object.Element{}, score, 0)
				return true
			})
		}
	case object.Stream:
		s := object.StreamOf(v, &limits)
		if long = s.Len() > undoMembersMost; !long {
			s.Range(object.StreamID{}, object.MaxStreamID, func(e *object.StreamEntry) bool {
				has.members[fmt.Sprint(e.ID)] = fields(e)
				return true
			})
		}
	default: // a type without a model here; package datatypetest undoes the changes of every type
		long = true
	}
	return has, long
}
