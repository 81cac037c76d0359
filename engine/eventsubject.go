package engine

import (
	"bytes"
	"strconv"

	"hyperkv/engine/internal/users"
)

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
