package shard

import (
	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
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

// Flush empties one database of the call's shards. The memory goes back at
// once, or, with async, on another goroutine: a detached database is nobody's.
func (c *Call) Flush(database int, async bool) {
	for _, s := range c.shards {
		s.flush(c, database, async)
	}
}

// FlushAll empties all databases of the call's shards, as Flush does.
func (c *Call) FlushAll(async bool) {
	for number := range c.Databases() {
		c.Flush(number, async)
	}
}

// quickFlushBytes is how much an event loop may flush by itself.
const quickFlushBytes = 64 << 10

// FlushIsQuick reports whether the databases from one number up to another are small on the call's shards.
func (c *Call) FlushIsQuick(from, to int) bool {
	var bytes int64
	for _, s := range c.shards {
		for _, db := range s.databases[from:to] {
			if db != nil {
				bytes += db.Bytes()
			}
		}
	}
	return bytes <= quickFlushBytes && c.set.disk.Load() == nil && !c.set.KeepsLedger() // which may have far more
}

func (s *Shard) flush(c *Call, database int, async bool) {
	for l := range s.activeListeners {
		l.beforeFlush(s, c, database)
	}
	db := s.databases[database]
	if db == nil {
		return
	}
	s.set.epoch.Add(1)
	c.changes += db.Len()
	c.counted += db.Len()
	s.stats.dirty += uint64(db.Len())
	s.stats.touch(database)
	s.setDatabase(database, nil)
	if !s.keepEmptied(db, async) {
		s.discard(db, async)
	}
}

// discard gives back the memory of a database that was emptied.
func (s *Shard) discard(db *keyspace.DB, async bool) {
	switch {
	case s.cut != nil && s.keepFlushed(db):
	case async:
		go db.Close()
	default:
		db.Close()
	}
}

// SwapDB exchanges two databases on the call's shards.
func (c *Call) SwapDB(a, b int) {
	c.changes++
	c.CountChanges(1)
	if a == b {
		return
	}
	for _, s := range c.shards {
		s.swap(c, a, b)
	}
	now := clock.Monotonic()
	c.set.swappedAt[a].Store(now)
	c.set.swappedAt[b].Store(now)
}

const errSwapped resp.Error = "ERR SWAPDB has exchanged the database since the job began"

// CheckPin returns an error if SWAPDB has exchanged a database since a Client.PinnedAt. The answer holds while the caller has a
// turn. Safe for concurrent use.
func (set *Set) CheckPin(database int, pinnedAt int64) error {
	if pinnedAt != 0 && set.swappedAt[database].Load() > max(pinnedAt, 0) {
		return errSwapped
	}
	return nil
}

func (s *Shard) swap(c *Call, a, b int) {
	for l := range s.activeListeners {
		l.beforeSwap(s, c, a, b)
	}
	s.set.epoch.Add(1)
	one, other := s.databases[a], s.databases[b]
	s.setDatabase(a, other)
	s.setDatabase(b, one)
	s.stats.touch(a)
	s.stats.touch(b)
	s.inheritDatabase(a)
	s.inheritDatabase(b)
}

// DatabaseUsage adds up what the keyspace of the call's shards occupies.
func (c *Call) DatabaseUsage(database int) (sum keyspace.Usage) {
	for _, s := range c.shards {
		db := s.databases[database]
		if db == nil {
			continue
		}
		u := db.Usage()
		sum.Index += u.Index
		sum.Records += u.Records
		sum.Slack += u.Slack
		sum.Large += u.Large
		sum.Nodes += u.Nodes
		sum.Expiry += u.Expiry
		sum.Mapped += u.Mapped
	}
	return sum
}
