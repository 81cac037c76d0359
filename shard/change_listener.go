package shard

import (
	"math/bits"

	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A listener is a part of the shard that has to act before data changes. Its state is in the Shard, and its methods
// stand in the file of that state. They run under the turn, must not block, and must not change a key (beforeFlush may
// write to the ledger). Code outside this package is an Observer instead.
type listener interface {
	// beforeChange is called before each mutation of a key.
	beforeChange(*Shard, *notice)
	// beforeMove is called before the value of a key is moved to another key, while the value is still in place. The
	// mutation of the other key follows, and then the deletion of this one.
	beforeMove(*Shard, *notice)
	// beforeEdit is called after beforeChange for a collection that changes in place. The listener attaches to the
	// collection's Hold whatever has to see each node that changes.
	beforeEdit(*Shard, *Collection)
	// beforeFlush is called before a database is emptied. The shard may have no database of that number.
	beforeFlush(s *Shard, c *Call, database int)
	// beforeSwap is called before two databases are exchanged.
	beforeSwap(s *Shard, c *Call, a, b int)
}

// The ranks of the listeners: the order in which they hear of a change, and why.
const (
	// The storage backend is first. A running checkpoint must take the old value, which rewrites the tag in the key's
	// record, and a copy of the record made earlier would bring the old tag back.
	backendRank = iota
	// Undo copies the record before the snapshot can detach the value from it. Undo also ends here if its budget is
	// exceeded, which the observers must know: they mark a change as one that can be undone or not.
	undoRank
	// Observers and the CRDT change recorder read the old value, so they come before those who detach it.
	observersRank
	scribeRank
	// The snapshot writes a small value at once. It detaches a large one from a key that loses it: copy-on-write.
	snapshotRank
	// Undo keeps a long string only if the snapshot has left it with the key, so this part of undo comes second.
	undoTextRank
	// A Transfer reads nothing. It only learns that its staged copy is out of date.
	transferRank
)

// listeners are all who may hear before a change, by rank. Immutable.
var listeners = [...]listener{
	backendRank:   backendListener{},
	undoRank:      undoListener{},
	observersRank: observersListener{},
	scribeRank:    scribeListener{},
	snapshotRank:  snapshotListener{},
	undoTextRank:  undoTextListener{},
	transferRank:  transferListener{},
}

// A listenerSet has a bit for each rank. A listener is in its shard's set only while it is active, so a change that
// nobody listens to costs the test of one byte. Owned by the turn.
type listenerSet uint8

const (
	listenBackend   listenerSet = 1 << backendRank
	listenUndo      listenerSet = 1<<undoRank | 1<<undoTextRank
	listenObservers listenerSet = 1 << observersRank
	listenScribe    listenerSet = 1 << scribeRank
	listenSnapshot  listenerSet = 1 << snapshotRank
	listenTransfers listenerSet = 1 << transferRank
)

// listen lets listeners join or leave.
func (s *Shard) listen(who listenerSet, active bool) {
	if !active {
		s.listening &^= who
		return
	}
	if who&^s.listening&(listenBackend|listenScribe) != 0 { // these would miss the first changes of the unit
		invariant.Assert(len(s.unit.changes) == 0, "a listener joins in the middle of a unit")
	}
	s.listening |= who
}

// activeListeners yields the active listeners by rank. One that leaves meanwhile is not yielded any more.
func (s *Shard) activeListeners(yield func(listener) bool) {
	for left := s.listening; left != 0; left &= (left - 1) & s.listening {
		if !yield(listeners[bits.TrailingZeros8(uint8(left))]) {
			return
		}
	}
}

// A notice is what listeners are told of a mutation; its fields mean the same as there. It is a copy that lives in the
// Shard, because a pointer to the mutation itself, passed to an interface, would put every mutation on the heap. One
// notice is enough, since listeners change no keys. Owned by the turn.
type notice struct {
	db       *keyspace.DB // nil between two changes
	database int
	hash     uint64
	key      []byte

	op                                    op
	evicts, recoded, unwatched, unawaited bool
	size, begin, end                      int
	from                                  *keyspace.Value
	text                                  keyspace.Entry

	// entry is the key's entry if the mutation knows it. A listener that gives the key another record calls moved.
	entry keyspace.Entry
	// members is who is told of the members that an opEdit changes. Listeners call addMemberObserver.
	members object.MemberObserver
}

// announce tells the listeners that a key is about to change.
func (s *Shard) announce(db *keyspace.DB, database int, hash uint64, m *mutation) {
	n := s.beginNotice(db, database, hash, m.key, m.op)
	n.evicts, n.recoded, n.unwatched, n.unawaited = m.evicts, m.recoded, m.unwatched, m.unawaited
	n.size, n.begin, n.end, n.from, n.text, n.entry = m.size, m.begin, m.end, m.from, m.text, m.entry
	for l := range s.activeListeners {
		l.beforeChange(s, n)
	}
	m.entry, m.members = n.entry, n.members
	*n = notice{}
}

// announceMove tells the listeners that the value of a key is about to be moved to another key.
func (s *Shard) announceMove(database int, hash uint64, key []byte) {
	if s.listening == 0 {
		return
	}
	n := s.beginNotice(s.databases[database], database, hash, key, opDelete)
	for l := range s.activeListeners {
		l.beforeMove(s, n)
	}
	*n = notice{}
}

func (s *Shard) beginNotice(db *keyspace.DB, database int, hash uint64, key []byte, op op) *notice {
	n := &s.notice
	if invariant.Enabled {
		invariant.Assert(n.db == nil, "a listener changes a key")
	}
	n.db, n.database, n.hash, n.key, n.op = db, database, hash, key, op
	return n
}

// current is the entry that the key has before the mutation; it does not exist if the key is new.
func (n *notice) current() keyspace.Entry {
	if n.entry.Exists() {
		return n.entry
	}
	return n.db.Find(n.hash, n.key)
}

// moved says that the key's record is e from now on.
func (n *notice) moved(e keyspace.Entry) {
	if n.entry.Exists() {
		n.entry = e
	}
}

// keepsValue reports whether the key's value stays where it is: only its members or its deadline change.
func (n *notice) keepsValue() bool { return n.op == opEdit || n.op == opDeadline }

// concernsClients reports whether a client could see the change. It cannot see the ledger, or a new encoding.
func (n *notice) concernsClients() bool { return n.database < LedgerFirst && !n.recoded }

// addMemberObserver has o told of members, after those added before. o may be nil.
func (n *notice) addMemberObserver(o object.MemberObserver) {
	switch {
	case n.members == nil:
		n.members = o
	case o != nil:
		n.members = both{n.members, o}
	}
}

// both tells two observers of members.
type both struct{ one, other object.MemberObserver }

func (b both) Member(m *object.MemberChange) {
	b.one.Member(m)
	b.other.Member(m)
}

func (b both) Element(at int, was object.Element, fate object.Fate) {
	b.one.Element(at, was, fate)
	b.other.Element(at, was, fate)
}

func (b both) Entry(e *object.StreamEntry, fate object.Fate) {
	b.one.Entry(e, fate)
	b.other.Entry(e, fate)
}
