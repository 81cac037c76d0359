package keyspace

import (
	"encoding/binary"
	"unsafe"

	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// Where values are also on a disk, each record has a tag: eight bytes that mean nothing here, and stay with the key for
// as long as that is there. And a record may be a stub, which has key, type and deadline, and in the place of
// the value its size, as an integer has its number. The stub of a collection whose members expire has the earliest of
// their deadlines behind its size, and keeps its place in the order of such collections.

// onDisk is the encoding of a stub.
const onDisk object.Encoding = 15

// An Owner is what knows the meaning of the tags of a database.
type Owner interface {
	// Marks are those of a collection, nil if it has none.
	Marks(Entry) *object.Marks
}

// NewTagged returns an empty database whose records have tags.
func NewTagged(owner Owner) *DB {
	d := New()
	d.owner, d.tagged = owner, true
	return d
}

// Owner is that of NewTagged, or nil.
func (d *DB) Owner() Owner { return d.owner }

// Stubs is how many records are.
func (d *DB) Stubs() int { return d.stubs }

// StubBytes is the size of the values that only the disk has.
func (d *DB) StubBytes() int64 { return d.stubBytes }

// countStub counts a stub that comes, with a sign of 1, or goes, with -1.
func (d *DB) countStub(sign int, valueBytes int64) {
	d.stubs += sign
	d.stubBytes += int64(sign) * valueBytes
}

// countName counts a key that enters the index, with a sign of 1, or leaves it, with -1.
func (d *DB) countName(sign int64, e Entry) {
	if d.tagged {
		d.nameBytes += sign * int64(len(e.Key()))
	}
}

// stubOverheadBytes is about what the slot of a stub takes beside its key and its deadline.
const stubOverheadBytes = fixedBytes + tagBytes + 5

// KeyBytes is about what Bytes of a tagged database would be if all its records were stubs.
func (d *DB) KeyBytes() int64 {
	records := d.nameBytes + int64(d.Len())*stubOverheadBytes + int64(d.Volatile())*deadlineBytes
	return min(records+d.indexBytes()+d.deadlines.bytes(), d.Bytes())
}

// KeyBytes is about the entry's part of DB.KeyBytes, without its part of the index.
func (e Entry) KeyBytes() int64 {
	if e.Deadline() != 0 {
		return int64(len(e.Key())) + stubOverheadBytes + deadlineBytes
	}
	return int64(len(e.Key())) + stubOverheadBytes
}

// tag is the field, which must be present.
func (r record) tag() *[tagBytes]byte {
	offset, _ := r.keyAt()
	return (*[tagBytes]byte)(unsafe.Add(r.at, offset-tagBytes))
}

// Tag is that of an entry of a tagged database. A new key has 0.
func (e Entry) Tag() uint64 { return binary.LittleEndian.Uint64(e.r.tag()[:]) }

// SetTag changes it. Entries and borrowed slices stay valid.
func (e Entry) SetTag(tag uint64) { binary.LittleEndian.PutUint64(e.r.tag()[:], tag) }

func (r record) isStub() bool { return r.encoding() == onDisk }

// IsStub says that the value is not here. Then nothing may be asked of it but its type, StringLen, ValueBytes and
// MemberDeadline.
func (e Entry) IsStub() bool { return e.r.isStub() }

// ValueBytes is about how much memory the value takes, or would if it were here; of a string, its length.
func (e Entry) ValueBytes() int {
	switch {
	case e.r.isStub():
		return int(e.r.integer())
	case e.r.isInt():
		return e.r.intWidth()
	}
	_, length := e.r.valueAt()
	if e.IsString() {
		return length
	}
	v := e.db.Value(0, e)
	return length + object.NodeBytes(v.Type(), v.Encoding(), v.Root(), v.Nodes())
}

// StubKeyBytesMax is how long the key of a stub may be: it has to lie in a slot.
const StubKeyBytesMax = ds.SlotBytesMax / 2

// PutStub sets key to the stub of a value of so many bytes. Otherwise it is like PutBytes.
func (d *DB) PutStub(hash uint64, key []byte, t object.Type, bytes int, deadline int64, access uint32) Entry {
	return d.PutExpiringStub(hash, key, t, bytes, deadline, 0, access)
}

// PutExpiringStub is PutStub for a collection whose first member expires at memberDeadline; 0 is never.
func (d *DB) PutExpiringStub(hash uint64, key []byte, t object.Type, bytes int, deadline, memberDeadline int64, access uint32) Entry {
	c := content{n: int64(bytes), width: intBytes(int64(bytes)), typ: t, encoding: onDisk}
	if memberDeadline != 0 {
		c.memberRoom = memberBytes
	}
	d.countStub(1, int64(bytes))
	e := d.put(hash, key, &c, deadline, access)
	if memberDeadline != 0 {
		clear(e.r.stubMembers())
		d.setStubMembers(e, memberDeadline)
	}
	return e
}

// stubMembers is the field for the deadline of a member, which the stub must have.
func (r record) stubMembers() []byte { return r.bytes(r.size()-memberBytes, memberBytes) }

// setStubMembers moves a stub in the order of expiring members; 0 takes the stub out. The record keeps its size.
func (d *DB) setStubMembers(stub Entry, at int64) {
	if stub.r.memberRoom() == 0 {
		return
	}
	if before := stub.r.memberDeadline(); before != 0 {
		d.removeMembers(before, stub)
	}
	if binary.LittleEndian.PutUint64(stub.r.stubMembers(), uint64(at)); at != 0 {
		d.insertMembers(at, stub)
	}
}

// PostponeMembers has a stub whose members are due come up again at a later time. Its value keeps the true deadlines.
func (d *DB) PostponeMembers(stub Entry, at int64) { d.setStubMembers(stub, at) }

// StubSaves says that the stub of e would take less memory than e does.
func (e Entry) StubSaves() bool {
	if e.hasTrees() {
		return true
	}
	offset, length := e.r.keyAt()
	size := e.r.size()
	return size > ds.SlotBytesMax || ds.SlotBytes(offset+length+2+e.r.memberRoom()) < ds.SlotBytes(size)
}

// Fill gives a stub its value: the bytes of a string that is no integer, or the root of a collection whose nodes
// are in this database.
func (d *DB) Fill(hash uint64, stub Entry, encoding object.Encoding, value []byte) Entry {
	c := content{bytes: value, typ: stub.r.typ(), encoding: encoding}
	return d.put(hash, stub.Key(), &c, stub.Deadline(), stub.Access())
}

// FillString is Fill for a string of n bytes, all of which the caller writes. They take memory only as they are written.
func (d *DB) FillString(hash uint64, stub Entry, n int) (Entry, []byte) {
	e, text, _ := d.resizeUncleared(hash, d.Fill(hash, stub, object.Raw, nil), n)
	return e, text
}
