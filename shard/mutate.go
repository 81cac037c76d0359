package shard

import (
	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// op is one of the ways in which a key can change.
type op uint8

const (
	opPutBytes op = iota
	opPutInt
	opResize
	opDeadline
	opPutValue
	opEdit      // a collection is about to change inside
	opCopyValue // a collection is copied to another key
	opMoveValue // the same, for one whose old key goes
	opMoveText  // a long string is given to another key
	opDelete
	opExpire // opDelete because the key's time has come
)

// A mutation is one change of one key.
type mutation struct {
	op       op
	evicts   bool // opDelete, to make room
	key      []byte
	entry    keyspace.Entry        // of opResize, opDeadline, opDelete, opExpire
	value    []byte                // of opPutBytes, opPutValue
	number   int64                 // of opPutInt
	size     int                   // of opResize
	begin    int                   // of opResize: the caller writes from here on …
	end      int                   // … up to here
	deadline int64                 // of all that put, and opDeadline
	bytes    []byte                // result of opResize
	typ      object.Type           // of opPutValue, with value as its root
	encoding object.Encoding       // of opPutValue
	from     *keyspace.Value       // of opCopyValue and opMoveValue
	twin     *object.Twin          // of opCopyValue: the copy, if it was made ahead
	text     keyspace.Entry        // of opMoveText
	members  object.MemberObserver // result of opEdit: who is told of members
	// recoded says that the key reads as it did: only its encoding is another. A
	// replay has to see it, an Observer has not.
	recoded bool
	// unwatched says that those who watch the key are not told, unawaited that it
	// cannot end a wait.
	unwatched, unawaited bool
}

func (d DB) mutate(m mutation) keyspace.Entry { return d.mutateInto(&m) }

// mutateInto changes a key on behalf of a command.
func (d DB) mutateInto(m *mutation) keyspace.Entry {
	hash := d.call.hashOf(m.key)
	s := d.call.shardOf(m.key, hash)
	d.call.changes++
	if d.Number >= LedgerFirst {
		return s.apply(d.Number, hash, m, 0)
	}
	if s.set.EventClasses.Load()&EventNew.Bit() != 0 && m.creates() && !d.Shallow().Peek(m.key).Exists() {
		d.call.EventIn(d.Number, EventNew, "new", m.key)
	}
	s.by = d.call.Client
	e := s.apply(d.Number, hash, m, d.accessAfter(s, hash, m))
	s.by = nil
	return e
}

// apply is the one path on which a key changes, whoever wants it: a command,
// expiry, eviction, replay. Everybody who has to know of changes is told here, see listener;
// then the database changes, the keeper's timer is set, and the size is to be
// published. Owned by the turn.
func (s *Shard) apply(database int, hash uint64, m *mutation, access uint32) (e keyspace.Entry) {
	if invariant.Enabled {
		invariant.Assert(s.turn.Load() != turnFree, "a key changed without its shard's turn")
	}
	db := s.databaseForWrite(database)
	s.versions.noteChange(hash)
	if s.listening != 0 {
		s.announce(db, database, hash, m)
	}
	switch m.op {
	case opPutBytes:
		e = db.PutBytes(hash, m.key, m.value, m.deadline, access)
	case opPutInt:
		e = db.PutInt(hash, m.key, m.number, m.deadline, access)
	case opResize:
		if !m.entry.Exists() {
			m.entry = db.PutBytes(hash, m.key, nil, 0, access)
		}
		e, m.bytes = db.Resize(hash, m.entry, m.size)
	case opDeadline:
		e = db.SetDeadline(hash, m.entry, m.deadline)
	case opPutValue:
		v := db.PutValue(hash, m.key, m.typ, m.encoding, m.value, m.deadline, access)
		e = v.Entry()
	case opEdit:
		e = m.entry
	case opCopyValue:
		v := db.CopyValue(hash, m.key, *m.from, m.twin, m.deadline, access)
		s.armMembers(&v)
		e = v.Entry()
	case opMoveValue:
		v := db.MoveValue(hash, m.key, m.from, m.deadline, access)
		s.armMembers(&v)
		e = v.Entry()
	case opMoveText:
		var kept *keyspace.UndoText
		if s.undoes() {
			kept = s.undo.of.text(m.text)
		}
		if e = db.MoveText(hash, m.key, m.text, access); kept != nil {
			kept.Moved(e)
		}
	case opDelete, opExpire:
		db.Delete(hash, m.entry)
	}
	if s.disk != nil && e.Exists() {
		s.afterOnDisk(e, m.op)
	}
	if m.deadline != 0 {
		s.expiry.arm(s, m.deadline)
	}
	s.touch(database)
	return e
}

// armMembers makes sure that the keeper acts when the first member expires.
func (s *Shard) armMembers(v *keyspace.Value) {
	if at := v.MemberDeadline(); at != 0 {
		s.expiry.arm(s, at)
	}
}

// creates reports whether there is a new value after the mutation.
func (m *mutation) creates() bool { return m.op.creates(m.entry.Exists()) }

// creates reports whether the op gives the key a new value, whatever was before. exists says that there is a key.
func (o op) creates(exists bool) bool {
	switch o {
	case opPutBytes, opPutInt, opPutValue, opCopyValue, opMoveValue, opMoveText:
		return true
	}
	return o == opResize && !exists
}
