package engine

import (
	"bytes"
	"strconv"
	"sync/atomic"

	"hyperkv/engine/internal/users"
	"hyperkv/shard"
)

// events says what happens to keys, to who subscribes to the channels that Redis has for it:
//
//	__keyspace@0__:key   the event
//	__keyevent@0__:event the key
//
// Events about the fields of a hash have four more channels. A list of fields reads "1:a,2:bb", each with its length:
//
//	S  __subkeyspace@0__:key             event|fields
//	T  __subkeyevent@0__:event           3:key|fields
//	I  __subkeyspaceitem@0__:key\nfield  the event, once for each field
//	V  __subkeyspaceevent@0__:event|key  fields
//
// A shard tells of it under its turn, when the change is recorded. The messages promise it: they
// leave when a reply that promises it would. eventSubject says who is sent them.
type events struct {
	e       *Engine
	classes *atomic.Int64 // notify-keyspace-events
}

// heard reports whether any client may be subscribed to events.
func (v *events) heard() bool { return v.e.channels.names.Load() != 0 || v.e.broadcastsEvents() }

// selects reports whether notify-keyspace-events has a letter.
func (v *events) selects(letter shard.EventClass) bool { return v.classes.Load()&letter.Bit() != 0 }

// channelPrefix writes "__kind@database__:" over the contents of buffer.
func channelPrefix(buffer []byte, kind string, database int) []byte {
	buffer = append(append(append(buffer[:0], "__"...), kind...), '@')
	return append(strconv.AppendInt(buffer, int64(database), 10), "__:"...)
}

// happened implements shard.Hooks.Event.
func (v *events) happened(s *shard.Shard, database int, _ shard.EventClass, name string, key []byte) {
	if !v.heard() {
		return
	}
	channel := make([]byte, 0, 64)
	if v.selects('K') {
		v.e.publishEvent(s, append(channelPrefix(channel, "keyspace", database), key...), []byte(name))
	}
	if v.selects('E') {
		v.e.publishEvent(s, append(channelPrefix(channel, "keyevent", database), name...), key)
	}
}

// itemKeyBytesMax bounds the copies of the key in one event's channels of the letter I, which has a channel for each field.
// An event that would exceed the bound is not published on these channels.
const itemKeyBytesMax = 64 << 20

// fieldsChanged implements shard.Hooks.FieldEvent.
func (v *events) fieldsChanged(s *shard.Shard, database int, name string, key []byte, fields [][]byte) {
	if !v.heard() {
		return
	}
	channel, message := make([]byte, 0, 64), make([]byte, 0, 64)
	if v.selects('S') {
		message = appendFields(append(append(message[:0], name...), '|'), fields)
		v.e.publishEvent(s, append(channelPrefix(channel, "subkeyspace", database), key...), message)
	}
	if v.selects('T') {
		message = appendFields(append(appendSized(message[:0], key), '|'), fields)
		v.e.publishEvent(s, append(channelPrefix(channel, "subkeyevent", database), name...), message)
	}
	// A newline in the key would make the channel's name ambiguous.
	if v.selects('I') && bytes.IndexByte(key, '\n') < 0 && len(key) <= itemKeyBytesMax/len(fields) {
		channel = append(append(channelPrefix(channel, "subkeyspaceitem", database), key...), '\n')
		message = append(message[:0], name...)
		prefix := len(channel)
		for _, field := range fields {
			channel = append(channel[:prefix], field...)
			v.e.publishEvent(s, channel, message)
		}
	}
	if v.selects('V') {
		channel = append(append(channelPrefix(channel, "subkeyspaceevent", database), name...), '|')
		v.e.publishEvent(s, append(channel, key...), appendFields(message[:0], fields))
	}
}

// appendFields appends the fields with their lengths, separated by commas.
func appendFields(b []byte, fields [][]byte) []byte {
	for i, field := range fields {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendSized(b, field)
	}
	return b
}

// appendSized appends "length:text".
func appendSized(b, text []byte) []byte {
	return append(append(strconv.AppendInt(b, int64(len(text)), 10), ':'), text...)
}

// An eventSubject is the key that a keyspace event is about. Only a subscriber whose user may read that key is sent the event.
// Immutable.
type eventSubject struct {
	database int
	key      []byte
}

// subjectOf reads the subject from a message of one of the channels that events lists, and returns nil for any other message.
// So an event of another cluster node needs to bring nothing more, whichever version that node runs.
func subjectOf(channel, message []byte) *eventSubject {
	rest, isReserved := bytes.CutPrefix(channel, []byte("__"))
	if !isReserved {
		return nil
	}
	kind, rest, _ := bytes.Cut(rest, []byte("@"))
	number, key, _ := bytes.Cut(rest, []byte("__:"))
	database, err := strconv.Atoi(string(number))
	if err != nil {
		return nil
	}
	switch string(kind) {
	case "keyspace", "subkeyspace":
	case "keyevent":
		key = message
	case "subkeyspaceitem":
		key, _, _ = bytes.Cut(key, []byte("\n"))
	case "subkeyspaceevent":
		_, key, _ = bytes.Cut(key, []byte("|"))
	case "subkeyevent":
		length, sized, _ := bytes.Cut(message, []byte(":"))
		n, _ := strconv.Atoi(string(length))
		key = sized[:min(max(n, 0), len(sized))]
	default:
		return nil
	}
	return &eventSubject{database, bytes.Clone(key)}
}

// isHiddenFrom reports whether a session's user may not read the subject. It accepts a nil subject.
func (about *eventSubject) isHiddenFrom(s *Session) bool {
	return about != nil && !s.Account().User().MayAccess(about.database, about.key, users.Read)
}
