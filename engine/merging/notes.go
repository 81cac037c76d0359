package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/slot"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// notes are what a Book has heard of the current command. Their memory is used again.
type notes struct {
	all        []*note
	count      int
	increments bool
	drains     bool
}

// A note is what the command does to one key, and the object.MemberObserver of that.
type note struct {
	deed      shard.Deed
	database  int
	key       []byte
	hash      uint64
	partition int
	// The key was of a type, had a deadline, and, if the command counts, a text.
	was      object.Type
	deadline int64
	text     []byte
	timed    bool
	// emptied says that the key has gone with its last members, some of which had expired. They are recorded one by
	// one, with their deadlines: see expiredUnseen.
	emptied bool
	// drained says that the key has gone with its last members, in whatever way.
	drained bool

	members []memberNote
	bytes   []byte // backs them
	counts  bool
	journal journalNote
	// groups are the states that those of a stream had, by name, and lastID is that of the stream. acked has all entries that the
	// command has acknowledged, unless it is zero.
	groups map[string]groupState
	lastID object.StreamID
	acked  idRange
}

// A memberNote is a member that has changed: one with a name, or the element of a list at a number.
type memberNote struct {
	name []byte
	at   int
	fate object.Fate
	// retimes says that only the deadline changes.
	retimes bool
	// was is known if the command counts. Of a member that goes or is retimed, its Deadline is known.
	was ledger.Value
}

// What notes keep from one command to the next: so many of them, and memory for so many members and bytes of each.
const (
	notesKept       = 64
	noteMembersKept = 256
	noteBytesKept   = 8 << 10
)

// Before implements shard.Scribe.
func (b *Book) Before(deed shard.Deed, database int, key []byte, hash uint64, e keyspace.Entry) object.MemberObserver {
	if b.merging {
		return nil
	}
	n := b.notes.find(deed, database, key, hash)
	if n == nil {
		n = b.notes.add(deed, database, key, hash, e)
		n.partition = slot.PartitionOf(key)
		b.prefetchForWrite(n.partition)
	}
	n.drained, b.notes.drains = b.notes.drains || deed == shard.Removes && n.deed == shard.Edits, false
	switch {
	case deed == shard.Removes && n.deed == shard.Edits && b.emptiedByExpiry(n, e):
		n.deed, n.emptied = deed, true
	case deed >= shard.Removes:
		n.deed, n.members, n.emptied = deed, n.members[:0], false
	case deed == shard.Times:
		n.timed = true
	default:
		n.deed = min(n.deed, deed)
	}
	if deed != shard.Edits || n.deed != shard.Edits {
		return nil
	}
	if n.was == object.Stream && n.groups == nil {
		b.noteStream(n, e)
	}
	return n
}

// emptiedByExpiry reports whether a collection has no members left, after some have expired: in this command, or so lately that another site may rescue them.
func (b *Book) emptiedByExpiry(n *note, e keyspace.Entry) bool {
	k := b.openHashed(n.database, n.key, n.hash, b.partitions[n.partition])
	if !slices.ContainsFunc(n.members, func(m memberNote) bool { return b.expiryOf(m) != 0 }) && (n.was != object.Hash || !k.hasPendingExpiry()) {
		return false
	}
	return n.was.Layout().Len(b.reader.DBAt(n.database).OpenEntry(n.key, e), b.reader.Limits(), b.reader.Now) == 0
}

// expiryOf is the deadline by which a member has gone, 0 if something else has happened to the member.
func (b *Book) expiryOf(m memberNote) int64 {
	if at := m.was.Deadline; m.fate == object.Goes && at != 0 && at <= b.engine.NowMillis() {
		return at
	}
	return 0
}

func (b *Book) noteStream(n *note, e keyspace.Entry) {
	b.openHashed(n.database, n.key, n.hash, nil)
	s := object.StreamOf(b.reader.DBAt(n.database).OpenEntry(n.key, e), b.reader.Limits())
	n.lastID, n.groups, n.acked = s.LastID(), noGroups, idRange{}
	if s.Groups() > 0 {
		n.groups = make(map[string]groupState, s.Groups())
		s.EachGroup(func(g *object.StreamGroup) bool {
			n.groups[string(g.Name())] = stateOf(g)
			return true
		})
	}
}

var noGroups = map[string]groupState{}

// Increments implements shard.Scribe.
func (b *Book) Increments() { b.notes.increments = !b.merging }

// Drains implements shard.Scribe.
func (b *Book) Drains() { b.notes.drains = !b.merging }

// Again implements shard.Scribe.
func (b *Book) Again(database int, key, member []byte) {
	if b.merging {
		return
	}
	k := b.open(database, key, nil)
	if o := b.Before(shard.Edits, database, key, b.reader.FirstHash, k.entry()); o != nil {
		o.Member(&object.MemberChange{Fate: object.Changes, Member: object.ElementOf(member)})
	}
}

// find is the note that a deed is a part of, nil if it needs one of its own.
func (ns *notes) find(deed shard.Deed, database int, key []byte, hash uint64) *note {
	// Two notes do no harm but for an edit, and a command may set very many keys.
	for i := ns.count - 1; i >= 0 && (deed == shard.Edits || i >= ns.count-2); i-- {
		if n := ns.all[i]; n.hash == hash && n.database == database && bytes.Equal(n.key, key) {
			if n.deed == shard.Removes && deed == shard.Removes { // what is left of a key that is renamed
				return n
			}
			if n.deed >= shard.Removes || deed >= shard.Removes && n.deed != shard.Edits {
				return nil
			}
			return n
		}
	}
	return nil
}

func (ns *notes) add(deed shard.Deed, database int, key []byte, hash uint64, e keyspace.Entry) *note {
	if ns.count == len(ns.all) {
		ns.all = append(ns.all, new(note))
	}
	n := ns.all[ns.count]
	ns.count++
	n.deed, n.database, n.key, n.hash = deed, database, append(n.key[:0], key...), hash
	n.was, n.deadline, n.timed, n.counts = typeOf(e), deadlineOf(e), false, ns.increments
	n.emptied = false
	if n.counts && n.was == object.String && deed < shard.Removes {
		var digits [keyspace.IntTextBytes]byte
		n.text = append(n.text[:0], e.Text(digits[:])...)
	}
	return n
}

func (ns *notes) forget() {
	for _, n := range ns.all[:ns.count] {
		n.members, n.bytes, n.groups = n.members[:0], n.bytes[:0], nil
		n.journal = journalNote{Additions: datatype.Additions{Bytes: n.journal.Bytes[:0]}}
		if cap(n.members) > noteMembersKept || cap(n.bytes)+cap(n.key)+cap(n.journal.Bytes) > noteBytesKept {
			*n = note{}
		}
	}
	if ns.count = 0; len(ns.all) > notesKept {
		ns.all = nil
	}
}

// keep returns what write appends.
func (n *note) keep(write func([]byte) []byte) []byte {
	at := len(n.bytes)
	n.bytes = write(n.bytes)
	return n.bytes[at:len(n.bytes):len(n.bytes)]
}

// Member implements object.MemberObserver.
func (n *note) Member(m *object.MemberChange) {
	at, kind := len(n.bytes), &datatype.Of(n.was).Members.Kinds[m.Kind]
	n.bytes = m.Member.Append(append(n.bytes, kind.Tag))
	noted := memberNote{name: n.bytes[at:], fate: m.Fate, retimes: m.Retimes}
	if m.Fate == object.Goes || m.Retimes {
		noted.was.Deadline = m.Deadline
	}
	if n.counts && m.Fate == object.Changes {
		write := m.Value.Append
		if kind.AppendOld != nil {
			write = func(dst []byte) []byte { return kind.AppendOld(dst, m) }
		}
		noted.was = ledger.Value{Exists: true, Bytes: n.keep(write), Deadline: m.Deadline}
	}
	n.members = append(n.members, noted)
}

// Element implements object.MemberObserver.
func (n *note) Element(at int, _ object.Element, fate object.Fate) {
	n.members = append(n.members, memberNote{at: at, fate: fate})
}

// Entry implements object.MemberObserver.
func (n *note) Entry(e *object.StreamEntry, fate object.Fate) {
	name := n.keep(func(dst []byte) []byte { return datatype.AppendID(append(dst, datatype.TagEntry), e.ID) })
	n.members = append(n.members, memberNote{name: name, fate: fate})
}
