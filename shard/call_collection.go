package shard

import (
	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Collection is a key's list, set, sorted set, hash or stream, in a handler's
// hands. It is the object.Home that the types of package object work on, and it
// leads their changes through the mutation path: before its first change it tells
// the shard, as every other mutation does.
//
// It is valid until the handler returns, or deletes or overwrites the key; a call
// has collectionsMax of them at a time.
type Collection struct {
	keyspace.Value
	call     *Call
	shard    *Shard
	database int
	hash     uint64
	key      []byte
	changes  announced
	members  object.MemberObserver // who is told of members, once it changes
	paging   *paging               // nil unless it had absent leaves when it was opened
}

// announced says to whom it was announced that a collection changes.
type announced uint8

const (
	toWatchers announced = 1 << iota // and all others who hear of every change
	toWaiters
	toAll = toWatchers | toWaiters
)

// collectionsMax is how many collections a call keeps open; the next one reuses
// the memory of the one opened first.
const collectionsMax = 4

// Key is the collection's key, borrowed from the call.
func (v *Collection) Key() []byte { return v.key }

// Change implements object.Home: the mutation path of whatever happens to the
// collection from here on.
func (v *Collection) Change() object.MemberObserver {
	v.beginEdit(toAll)
	return v.members
}

// ChangeUnawaited implements object.SelectiveHome.
func (v *Collection) ChangeUnawaited() object.MemberObserver {
	v.beginEdit(toWatchers)
	return v.members
}

// beginEdit takes the mutation path, unless all of whom have heard of this edit.
func (v *Collection) beginEdit(whom announced) {
	fresh := whom &^ v.changes
	if fresh == 0 {
		return
	}
	v.changes |= fresh
	if v.call != nil {
		v.call.changes++
		v.call.noteModified(v.Entry())
		v.shard.by = v.call.Client
	}
	var m mutation // a literal would be copied (BenchmarkBursts)
	m.op, m.key, m.entry = opEdit, v.key, v.Entry()
	m.unwatched, m.unawaited = fresh&toWatchers == 0, fresh&toWaiters == 0
	v.shard.apply(v.database, v.hash, &m, 0)
	v.shard.by = nil
	v.members = m.members
	for l := range v.shard.activeListeners {
		l.beforeEdit(v.shard, v)
	}
}

// SetMemberDeadline implements object.Home.
func (v *Collection) SetMemberDeadline(at int64) {
	v.Value.SetMemberDeadline(at)
	if at != 0 {
		v.shard.expiry.arm(v.shard, at)
	}
}

// collection makes the next of the call's collections that of an entry.
func (d DB) collection(s *Shard, hash uint64, key []byte, e keyspace.Entry) *Collection {
	c := d.call
	v := &c.collections[c.nextCollection%collectionsMax]
	c.nextCollection++
	// Field by field: a whole one would be made elsewhere and copied (BenchmarkBursts).
	v.Open(s.database(d.Number), hash, e)
	v.call, v.shard, v.database, v.hash, v.key, v.changes, v.members = c, s, d.Number, hash, key, 0, nil
	if s.disk != nil {
		v.attachPaging()
	}
	return v
}

// Open finds the collection of the given type under a key that is read: it counts
// a hit or a miss and notes the access. It is nil when there is no such key.
func (d DB) Open(key []byte, t object.Type) (*Collection, error) {
	return d.OpenPortion(key, t, OfQueues)
}

// OpenPortion is Open for a command that needs only a Portion of the collection, which is of that type,
// OfQueues or nil.
func (d DB) OpenPortion(key []byte, t object.Type, p *Portion) (*Collection, error) {
	s, hash, e := d.findPortion(key, p)
	if !e.Exists() {
		d.lookupsOn(s).misses++
		d.call.EventIn(d.Number, EventMiss, "keymiss", key)
		return nil, nil
	}
	d.lookupsOn(s).hits++
	d.call.touch(s, hash, e, true)
	if _, err := typed(e, t); err != nil {
		return nil, err
	}
	v := d.collection(s, hash, key, e)
	if v.paging != nil {
		v.selectPortion(p)
	}
	return v, nil
}

// OpenForWrite is Open for a key that is about to be changed: the hit statistics
// are left alone.
func (d DB) OpenForWrite(key []byte, t object.Type) (*Collection, error) {
	return d.OpenPortionForWrite(key, t, OfQueues)
}

// OpenPortionForWrite is to OpenForWrite what OpenPortion is to Open. The command changes nothing outside the Portion.
func (d DB) OpenPortionForWrite(key []byte, t object.Type, p *Portion) (*Collection, error) {
	s, hash, e := d.findPortion(key, p)
	if !e.Exists() {
		return nil, nil
	}
	d.call.touch(s, hash, e, false)
	if _, err := typed(e, t); err != nil {
		return nil, err
	}
	v := d.collection(s, hash, key, e)
	if v.paging != nil {
		v.selectPortion(p)
	}
	return v, nil
}

// OpenEntry is the collection that an entry of this database, found by another
// method, holds; key is its key.
func (d DB) OpenEntry(key []byte, e keyspace.Entry) *Collection {
	hash := d.call.hashOf(key)
	return d.collection(d.call.shardOf(key, hash), hash, key, e)
}

// OpenCollection is OpenEntry for an entry of any type: nil for a string.
func (d DB) OpenCollection(key []byte, e keyspace.Entry) *Collection {
	if e.IsString() {
		return nil
	}
	return d.OpenEntry(key, e)
}

// Create makes key a collection with the given root, whatever it was before. Its
// first change has happened.
func (d DB) Create(key []byte, t object.Type, e object.Encoding, root []byte, deadline int64) *Collection {
	invariant.Assert(t != object.String && t != object.None, "a collection that is none")
	entry := d.mutate(mutation{op: opPutValue, key: key, typ: t, encoding: e, value: root, deadline: deadline})
	v := d.OpenEntry(key, entry)
	v.changes = toAll
	return v
}

// Loosen makes l the home of a collection that is made for a key which is to get it with
// Settle, or, if it comes to nothing, with Discard. Until then the key stays as it is.
func (d DB) Loosen(key []byte, l *object.Loose, e object.Encoding, root []byte) {
	s := d.call.shardOf(key, d.call.hashOf(key))
	db := s.databaseForWrite(d.Number)
	if s.undoes() && db.Undo() == nil {
		s.beginLog(db)
	}
	l.Begin(db.Nodes(), e, root)
}

// Settle makes key the collection that is at l, whatever it was before.
func (d DB) Settle(key []byte, t object.Type, l *object.Loose, deadline int64) {
	v := d.Create(key, t, l.Encoding(), l.Root(), deadline)
	if at := l.MemberDeadline(); at != 0 {
		v.SetMemberDeadline(at)
	}
}

// Discard frees what a collection has that was to become that of a key.
func (d DB) Discard(key []byte, t object.Type, l *object.Loose) {
	s := d.call.shardOf(key, d.call.hashOf(key))
	s.databaseForWrite(d.Number).Discard(t, l)
}

// Drop removes the key of a collection, which is what becomes of one that has
// lost its last element.
func (d DB) Drop(v *Collection) {
	if scribe := v.shard.ledger.scribe; scribe != nil {
		scribe.Drains()
	}
	d.Delete(v.key, v.Entry())
}

// CopyTo makes newKey of database to a copy of the collection, with the given
// deadline; it replaces what newKey was, and is not the same key.
func (d DB) CopyTo(v *Collection, to DB, newKey []byte, deadline int64) keyspace.Entry {
	v.pageInAll()
	m := mutation{op: opCopyValue, key: newKey, from: &v.Value, deadline: deadline}
	m.twin = d.takeTwin(v, to, newKey)
	return to.mutate(m)
}

// MoveTo is CopyTo for a collection whose old key goes: within one database of
// one shard nothing but its root is copied.
func (d DB) MoveTo(v *Collection, to DB, newKey []byte, deadline int64) {
	if d.call.shardOf(newKey, d.call.hashOf(newKey)) == v.shard && to.Number == v.database {
		v.pageInAll()
		v.shard.announceMove(v.database, v.hash, v.key)
		to.mutate(mutation{op: opMoveValue, key: newKey, from: &v.Value, deadline: deadline})
	} else {
		d.CopyTo(v, to, newKey, deadline)
	}
	// Not v.Entry(): the new key may have made room by moving things about.
	d.Delete(v.key, v.Entry())
}

// Limits are the sizes up to which collections are packed.
func (c *Call) Limits() *object.Limits { return c.set.limits.Load() }

// SetLimits changes the sizes up to which collections are packed; what is there
// stays as it is until it changes. Safe for concurrent use.
func (set *Set) SetLimits(l object.Limits) { set.limits.Store(&l) }

// Limits are the limits in force. Safe for concurrent use.
func (set *Set) Limits() object.Limits { return *set.limits.Load() }

// CollectionLimits are object.Limits, for those above who do not know that package.
type CollectionLimits = object.Limits
