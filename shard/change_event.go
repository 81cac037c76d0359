package shard

import (
	"bytes"
	"slices"

	"hyperkv/shard/object"
)

// EventClass is the class of a keyspace event, one letter of Redis'
// notify-keyspace-events.
type EventClass byte

// The classes of Redis' notify-keyspace-events.
const (
	EventGeneric EventClass = 'g'
	EventString  EventClass = '$'
	EventList    EventClass = 'l'
	EventSet     EventClass = 's'
	EventHash    EventClass = 'h'
	EventZSet    EventClass = 'z'
	EventStream  EventClass = 't'
	EventExpired EventClass = 'x'
	EventEvicted EventClass = 'e'
	EventNew     EventClass = 'n'
	EventMiss    EventClass = 'm'

	EventOverwritten EventClass = 'o'
	EventTypeChanged EventClass = 'c'
)

// eventLetters are the letters of notify-keyspace-events in the order of their bits, which is that of package config.
// K, E, S, T, I and V are no classes: they select channels.
const eventLetters = "g$lshzxetdnKEm" + "ocaSTIV"

// The bits of some letters, as constants for the paths that every write takes.
const (
	overwriteBits    = 0b11 << 14   // o and c
	fieldChannelBits = 0b1111 << 17 // S, T, I and V
)

// eventBits are the places of the letters in a set of them.
var eventBits = func() (bits [256]int64) {
	for i, class := range []byte(eventLetters) {
		bits[class] = 1 << i
	}
	return bits
}()

// Bit is the class in a set of classes.
func (c EventClass) Bit() int64 { return eventBits[c] }

// event is what has happened to a key in a unit that is not over yet.
type event struct {
	shard    *Shard
	database int
	class    EventClass
	name     string
	key      []byte
	fields   [][]byte // of a hash, for Hooks.FieldEvent
	stays    bool     // also if the commands around it are undone
}

// Event says what happened to a key, under the name that Redis gives it. Whoever wants to know
// is told when the unit is over and recorded.
func (c *Call) Event(class EventClass, name string, key []byte) {
	c.EventIn(c.DB.Number, class, name, key)
}

// EventIn is Event for a key of another database than the selected one.
func (c *Call) EventIn(database int, class EventClass, name string, key []byte) {
	if c.set.EventClasses.Load()&class.Bit() != 0 && (c.Client == nil || !c.Client.Loads) {
		c.keepEvent(event{c.shardOf(key, c.hashOf(key)), database, class, name, bytes.Clone(key), nil, false})
	}
}

// NamesFields reports whether events about hashes name their fields, so that FieldEvent needs them.
func (c *Call) NamesFields() bool { return c.set.namesFields() }

func (set *Set) namesFields() bool {
	return set.EventClasses.Load()&fieldChannelBits != 0 && set.hooks.FieldEvent != nil
}

// FieldEvent is Event for a change of a hash's fields. The fields are every step-th of words, which are borrowed.
func (c *Call) FieldEvent(name string, key []byte, words [][]byte, step int) {
	if c.set.EventClasses.Load()&EventHash.Bit() != 0 && (c.Client == nil || !c.Client.Loads) {
		fields := c.set.eventFields(words, step)
		c.keepEvent(event{c.shardOf(key, c.hashOf(key)), c.DB.Number, EventHash, name, bytes.Clone(key), fields, false})
	}
}

// eventFields copies every step-th of words for an event. It returns nil if no channel names fields.
func (set *Set) eventFields(words [][]byte, step int) [][]byte {
	if len(words) == 0 || !set.namesFields() {
		return nil
	}
	size := 0
	for i := 0; i < len(words); i += step {
		size += len(words[i])
	}
	text, fields := make([]byte, 0, size), make([][]byte, 0, len(words)/step)
	for i := 0; i < len(words); i += step {
		text = append(text, words[i]...)
		fields = append(fields, text[len(text)-len(words[i]):])
	}
	return fields
}

// BeforeOverwrite reports the events "overwritten" and "type_changed" if the key exists. A handler calls it before
// it gives the key a whole new value of type t, as SET does and INCR does not.
func (d DB) BeforeOverwrite(key []byte, t object.Type) {
	if d.call.set.EventClasses.Load()&overwriteBits != 0 {
		d.beforeOverwrite(key, t)
	}
}

func (d DB) beforeOverwrite(key []byte, t object.Type) {
	if e := d.Shallow().Peek(key); e.Exists() {
		d.overwriteEvents(key, e.Type(), t)
	}
}

// AfterOverwrite is BeforeOverwrite for a key that already has its new value, and had one of type was.
func (d DB) AfterOverwrite(key []byte, was object.Type) {
	if d.call.set.EventClasses.Load()&overwriteBits == 0 {
		return
	}
	if e := d.Shallow().Held(key); e.Exists() {
		d.overwriteEvents(key, was, e.Type())
	}
}

func (d DB) overwriteEvents(key []byte, was, is object.Type) {
	d.call.EventIn(d.Number, EventOverwritten, "overwritten", key)
	if was != is {
		d.call.EventIn(d.Number, EventTypeChanged, "type_changed", key)
	}
}

// event is EventIn for what the shard itself did; c is the call that met the reason for it, nil
// for the keeper.
func (s *Shard) event(c *Call, database int, class EventClass, name string, key []byte) {
	s.memberEvent(c, database, class, name, key, nil)
}

// memberEvent is event for a change of a collection's members, which are borrowed.
func (s *Shard) memberEvent(c *Call, database int, class EventClass, name string, key []byte, members [][]byte) {
	if s.set.EventClasses.Load()&class.Bit() == 0 {
		return
	}
	e := event{shard: s, database: database, class: class, name: name, key: key}
	if class == EventHash {
		e.fields = s.set.eventFields(members, 1)
	}
	if c == nil {
		e.tell()
		return
	}
	e.key, e.stays = bytes.Clone(key), !s.undoes()
	c.keepEvent(e)
}

const (
	// eventRoom is about what an event needs besides the bytes of its key, and fieldRoom the same for each field.
	eventRoom = 104
	fieldRoom = 24
	// eventsKept is for how many events a call keeps the room.
	eventsKept = 1 << 8
	// eventsMost is how many events a unit may have before keepEvent looks for some that it can tell at
	// once.
	eventsMost = 1 << 16
)

// keepEvent keeps an event until the unit is over. If there are too many to take back, nothing can be
// undone any more. What a unit keeps then is bounded by the effects that it keeps as well: a miss has
// none, so misses are told ahead of the rest, and everything is if nobody records effects.
func (c *Call) keepEvent(e event) {
	u := &c.undo
	if u.call != nil && !u.budget.Take(e.bytes()) && !e.stays { // otherwise apart has to come to its end
		c.EndUndo()
	}
	c.events = append(c.events, e)
	if len(c.events) < max(eventsMost, 2*c.eventsLeft) || u.call != nil {
		return
	}
	c.events = slices.DeleteFunc(c.events, func(e event) bool {
		now := e.class == EventMiss || c.set.effects == nil
		if now {
			e.tell()
		}
		return now
	})
	c.eventsLeft = len(c.events)
}

// bytes is about how much memory the event holds.
func (e *event) bytes() int {
	n := eventRoom + len(e.key)
	for _, field := range e.fields {
		n += fieldRoom + len(field)
	}
	return n
}

func (e *event) tell() {
	hooks := &e.shard.set.hooks
	hooks.Event(e.shard, e.database, e.class, e.name, e.key)
	if e.fields != nil {
		hooks.FieldEvent(e.shard, e.database, e.name, e.key, e.fields)
	}
}

// undoEvents forgets what has happened since there were n events, but for what is not undone.
func (c *Call) undoEvents(n int) {
	kept := slices.DeleteFunc(c.events[n:], func(e event) bool { return !e.stays })
	c.events = c.events[:n+len(kept)]
}

// tellEvents tells what has happened, if the unit is over.
func (c *Call) tellEvents() {
	if c.effects.units > 0 {
		return
	}
	for i := range c.events {
		c.events[i].tell()
	}
	clear(c.events)
	c.events, c.eventsLeft = c.events[:0], 0
	if cap(c.events) > eventsKept {
		c.events = nil
	}
}
