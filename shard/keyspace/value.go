package keyspace

import (
	"encoding/binary"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// A Value is the value of a key that holds a collection, seen from inside: it is
// the object.Home of the collection. The root stands in the record, behind the
// time at which the first member expires, if one does; everything else is in the
// database's arena of nodes.
//
// It follows its record when that moves, so it stays valid while other keys
// change; not when its own key is deleted or overwritten.
type Value struct {
	db    *DB
	hash  uint64
	entry Entry
	root  []byte // nil until it is asked for, and when the record has changed its shape
	hold  object.Hold
}

// memberBytes is the room for the earliest deadline of a member, before the root.
const memberBytes = 8

// Value returns the collection of e, which must be one; hash is that of its key.
func (d *DB) Value(hash uint64, e Entry) Value { return Value{db: d, hash: hash, entry: e} }

// Open makes v what Value returns, in its place.
func (v *Value) Open(d *DB, hash uint64, e Entry) {
	v.db, v.hash, v.entry, v.root, v.hold = d, hash, e, nil, object.Hold{}
}

// Entry is the key's entry.
func (v *Value) Entry() Entry { return v.entry }

// Type is what the key holds.
func (v *Value) Type() object.Type { return v.entry.r.typ() }

// Encoding is how it is represented.
func (v *Value) Encoding() object.Encoding { return v.entry.r.encoding() }

// SetEncoding changes it.
func (v *Value) SetEncoding(e object.Encoding) { v.entry.r.setKind(v.entry.r.typ(), e) }

// Nodes is where the collection keeps what does not fit the root.
func (v *Value) Nodes() *ds.Arena { return &v.db.nodes }

// Hold implements object.Home.
func (v *Value) Hold() *object.Hold { return &v.hold }

// Root returns the bytes of the root, borrowed until Resize.
func (v *Value) Root() []byte {
	if v.root == nil {
		v.root = v.entry.Root()
	}
	if invariant.Enabled {
		now := v.entry.Root()
		invariant.Assert(len(now) == len(v.root) && (len(now) == 0 || &now[0] == &v.root[0]), "a root has changed behind its value")
	}
	return v.root
}

// Root is that of the collection which e is, borrowed.
func (e Entry) Root() []byte { return e.r.bytes(e.r.valueAt())[e.r.memberRoom():] }

// memberRoom is how many bytes of a collection's value stand before its root.
func (r record) memberRoom() int {
	if r.flags()&flagMembers != 0 {
		return memberBytes
	}
	return 0
}

// Resize makes the root n bytes long and returns it: what was there is kept as
// far as it fits, what is new is zero.
func (v *Value) Resize(n int) []byte {
	prefix := v.entry.r.memberRoom()
	value, ok := v.db.resizeInSlot(v.entry, prefix+n)
	if !ok {
		v.entry, value = v.db.resize(v.hash, v.entry, prefix+n)
	}
	v.root = value[prefix:]
	return v.root
}

// resizeInSlot is resize for a collection of which only the end changes, as most do that get or lose an element.
// It says whether that is so.
func (d *DB) resizeInSlot(e Entry, n int) (value []byte, ok bool) {
	offset, had := e.r.valueAt()
	if ds.IsLarge(e.ref) || varintBytes(n) != varintBytes(had) || !d.fits(e.ref, offset+n) || e.r.flags()&flagCut != d.cut {
		return nil, false
	}
	d.records.Resize(e.ref, offset+had, offset+n)
	e.r.putVarint(offset-varintBytes(n), n)
	value = e.r.bytes(offset, n)
	clear(value[min(had, n):])
	return value, true
}

// MemberDeadline is when the first member expires, in Unix milliseconds, or 0.
func (v *Value) MemberDeadline() int64 { return v.entry.r.memberDeadline() }

// SetMemberDeadline says when the first member expires; 0 for never. Slices of
// the root are no longer valid.
func (v *Value) SetMemberDeadline(at int64) {
	before := v.MemberDeadline()
	if at == before {
		return
	}
	d, r := v.db, v.entry.r
	v.root = nil
	if before != 0 {
		d.removeMembers(before, v.entry)
	}
	offset, length := r.valueAt()
	switch {
	case before == 0:
		var value []byte
		v.entry, value = d.resize(v.hash, v.entry, length+memberBytes)
		copy(value[memberBytes:], value[:length])
		r = v.entry.r
		*r.byteAt(1) |= flagMembers
		offset, _ = r.valueAt()
	case at == 0:
		value := r.bytes(offset, length)
		copy(value, value[memberBytes:])
		*r.byteAt(1) &^= flagMembers
		v.entry, _ = d.resize(v.hash, v.entry, length-memberBytes)
		return
	}
	binary.LittleEndian.PutUint64(r.bytes(offset, memberBytes), uint64(at))
	d.insertMembers(at, v.entry)
}

// insertMembers puts a collection, whose first member expires then, into the order.
func (d *DB) insertMembers(at int64, e Entry) {
	d.members.insert(at, e.ref, &d.records)
	if e.r.typ() == object.Hash {
		d.timed++
	}
}

// removeMembers takes a collection, whose first member expires then, out of the order.
func (d *DB) removeMembers(at int64, e Entry) {
	d.members.remove(at, e.ref)
	if e.r.typ() == object.Hash {
		d.timed--
	}
}

// memberDeadline is when the first member of a collection expires, or 0.
func (r record) memberDeadline() int64 {
	if r.flags()&flagMembers == 0 || r.typ() == object.String {
		return 0
	}
	if r.isStub() {
		return int64(binary.LittleEndian.Uint64(r.stubMembers()))
	}
	offset, _ := r.valueAt()
	return int64(binary.LittleEndian.Uint64(r.bytes(offset, memberBytes)))
}

// MemberDeadline is when the first member of a collection expires, or 0. A stub knows it too.
func (e Entry) MemberDeadline() int64 { return e.r.memberDeadline() }

// PutValue sets key to a collection with the given root, which is copied. Nothing
// of an earlier value remains. Otherwise it is like PutBytes.
func (d *DB) PutValue(hash uint64, key []byte, t object.Type, e object.Encoding, root []byte, deadline int64, access uint32) Value {
	c := content{bytes: root, typ: t, encoding: e}
	return d.Value(hash, d.put(hash, key, &c, deadline, access))
}

// CopyValue sets key to a copy of the collection that from is, of this database
// or another: to its twin, if there is one here.
func (d *DB) CopyValue(hash uint64, key []byte, from Value, twin *object.Twin, deadline int64, access uint32) Value {
	at := from.MemberDeadline()
	v := d.PutValue(hash, key, from.Type(), from.Encoding(), from.Root(), deadline, access)
	if twin != nil {
		twin.Finish(v.Root())
	} else {
		object.Copied(v.Type(), v.Encoding(), v.Root(), v.Nodes(), from.Nodes())
	}
	v.SetMemberDeadline(at)
	return v
}

// MoveValue is CopyValue for a collection of this database that its old key is to
// lose: nothing is copied but the root. The caller deletes the old key, which is
// left with a value that holds nothing.
func (d *DB) MoveValue(hash uint64, key []byte, from *Value, deadline int64, access uint32) Value {
	invariant.Assert(from.db == d, "a value moved between databases")
	at := from.MemberDeadline()
	from.SetMemberDeadline(0)
	root := append([]byte(nil), from.Root()...)
	t, e := from.Type(), from.Encoding()
	from.entry.r.setKind(object.String, object.Raw) // an empty shell
	v := d.PutValue(hash, key, t, e, root, deadline, access)
	v.SetMemberDeadline(at)
	return v
}

// SetApart counts nodes that belong to the twins of collections, and to no key: there were some, and
// are so many now.
func (d *DB) SetApart(before, now int) { d.apart += now - before }

// Nodes is where collections keep what does not fit their roots.
func (d *DB) Nodes() *ds.Arena { return &d.nodes }

// Discard frees what was to become of no key, by and by.
func (d *DB) Discard(t object.Type, loose object.Home) {
	if remains, any := object.Release(t, loose.Encoding(), loose.Root(), &d.nodes); any {
		d.DiscardRemains(remains)
	}
}

// Withhold takes everything that the collection of e keeps outside its record away from it,
// for one who reads it. What is left reads as a string, and is about to be deleted or
// replaced. DiscardRemains has to follow.
func (d *DB) Withhold(e Entry) (remains object.Remains) {
	remains, _ = object.Release(e.r.typ(), e.r.encoding(), e.Root(), &d.nodes)
	d.retypeAsString(e)
	return remains
}

// retypeAsString makes the record of a collection read as a string. The collection's trees are the caller's affair.
func (d *DB) retypeAsString(e Entry) {
	if at := e.r.memberDeadline(); at != 0 {
		d.removeMembers(at, e)
	}
	*e.r.byteAt(1) &^= flagMembers
	e.r.setKind(object.String, object.Raw)
}

// DiscardRemains lets Sweep free what Withhold has returned.
func (d *DB) DiscardRemains(remains object.Remains) { d.leaveToSweep(&d.remains, remains) }

// DiscardPart is DiscardRemains for what a collection has lost that is still there.
func (d *DB) DiscardPart(r object.Remains) { d.leaveToSweep(&d.parts, r) }

func (d *DB) leaveToSweep(queue *[]object.Remains, r object.Remains) {
	*queue = append(*queue, r)
	d.unsweptBytes += int64(r.Bytes())
}

// release frees what the collection of e keeps outside its record, or, if that is
// much, leaves it to Sweep.
func (d *DB) release(e Entry) {
	if !object.HasTrees(e.r.typ(), e.r.encoding()) {
		d.retypeAsString(e)
	} else if remains := d.Withhold(e); remains.Free(releaseLeaves) {
		d.DiscardRemains(remains)
	}
}

// Leave leaves to Sweep what a collection has lost, as its home.
func (v *Value) Leave(r object.Remains) { v.db.DiscardPart(r) }

// releaseLeaves is how much of a collection is freed with its key, as many as
// Redis frees without its lazy thread.
const releaseLeaves = 64

// Sweep frees up to budget leaves of large collections that were deleted, or have lost
// them, and tells whether there are more.
func (d *DB) Sweep(budget int) (more bool) {
	invariant.Assert(d.undo == nil, "what may be undone is swept")
	for budget > 0 && d.Sweeping() {
		from := &d.parts
		if len(*from) == 0 {
			from = &d.remains
		}
		last := len(*from) - 1
		r := (*from)[last]
		*from = (*from)[:last]
		d.unsweptBytes -= int64(r.Bytes())
		if r.Free(min(budget, releaseLeaves)) {
			d.leaveToSweep(from, r)
		}
		budget -= releaseLeaves
	}
	return d.Sweeping()
}

// Sweeping tells whether there is something for Sweep to free.
func (d *DB) Sweeping() bool { return len(d.remains)+len(d.parts) > 0 }

// Unswept is how many deleted collections Sweep has still to free.
func (d *DB) Unswept() int { return len(d.remains) }

// UnsweptBytes is the part of Bytes that Sweep has still to free, as far as object.Remains.Bytes knows.
func (d *DB) UnsweptBytes() (bytes int64) { return d.unsweptBytes }

func bytesOfRemains(all []object.Remains) (bytes int64) {
	for i := range all {
		bytes += int64(all[i].Bytes())
	}
	return bytes
}

// NextMemberDeadline is NextDeadline for the members of collections.
func (d *DB) NextMemberDeadline() (at int64, ok bool) { return d.members.lowest, d.members.count > 0 }

// NextMemberDue returns the collection whose member expires first if that is not
// after now, or the zero Entry. The caller removes the members that are due.
func (d *DB) NextMemberDue(now int64) Entry {
	ref := d.members.due(now, &d.records)
	if ref == 0 {
		return Entry{}
	}
	return Entry{d, record{d.records.At(ref)}, ref}
}

// EachMemberDue visits the collections among the first few in the order whose members are due, stubs as they are. visit
// must not mutate.
func (d *DB) EachMemberDue(now int64, visit func(Entry)) {
	if d.members.count == 0 {
		return
	}
	for _, ref := range d.members.leaf(d.members.at(position{}).below) {
		if e := d.entry(ref); e.MemberDeadline() <= now {
			visit(e)
		}
	}
}

// EachWithMembers visits the collections that have members that expire, stubs as they are. visit must not mutate.
func (d *DB) EachWithMembers(visit func(Entry)) {
	d.members.each(func(ref ds.Ref) { visit(d.entry(ref)) })
}

// WithMembers is how many collections have members that expire.
func (d *DB) WithMembers() int { return d.members.count }

// WithFields is how many of those are hashes.
func (d *DB) WithFields() int { return d.timed }
