package keyspace

import (
	"strconv"

	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// An Entry is a handle to a live record; the zero Entry means that there is no
// such key. It is valid until the next mutation of its DB, as is every slice
// that its methods return: those are borrowed from the arena.
type Entry struct {
	db  *DB
	r   record
	ref ds.Ref
}

// Exists tells whether the entry is that of a key.
func (e Entry) Exists() bool { return e.ref != 0 }

// Key returns the key, borrowed.
func (e Entry) Key() []byte { return e.r.key() }

// Hash returns Hash(Key()).
func (e Entry) Hash() uint64 { return e.r.hash() }

// Type returns the type of the value, None for the zero Entry.
func (e Entry) Type() object.Type {
	if e.ref == 0 {
		return object.None
	}
	return e.r.typ()
}

// Encoding returns how the value is represented.
func (e Entry) Encoding() object.Encoding { return e.r.encoding() }

// IsString says that the value is a string, and not a collection.
func (e Entry) IsString() bool { return e.r.typ() == object.String }

// Deadline returns when the key expires, in Unix milliseconds, or 0 for never.
func (e Entry) Deadline() int64 { return e.r.deadline() }

// Access returns the 24 bits that eviction keeps per key.
func (e Entry) Access() uint32 { return e.r.access() }

// SetAccess stores the low 24 bits of v. It does not count as a mutation:
// entries and borrowed slices stay valid.
func (e Entry) SetAccess(v uint32) { e.r.setAccess(v) }

// Int returns the value if it is stored as an integer.
func (e Entry) Int() (int64, bool) {
	if !e.r.isInt() {
		return 0, false
	}
	return e.r.integer(), true
}

// Bytes returns the value of a string that is not stored as an integer,
// borrowed, and nil for one that is.
func (e Entry) Bytes() []byte {
	if e.r.isInt() {
		return nil
	}
	return e.r.bytes(e.r.valueAt())
}

// IntTextBytes is how long the text of an integer can be: what Text needs room for.
const IntTextBytes = 20

// Text returns a string value in its text form: that of an integer is written into scratch from
// its start, any other is borrowed. It is nil for the zero Entry.
func (e Entry) Text(scratch []byte) []byte {
	if !e.Exists() {
		return nil
	}
	if e.r.isInt() {
		return strconv.AppendInt(scratch[:0], e.r.integer(), 10)
	}
	return e.r.bytes(e.r.valueAt())
}

// StringLen returns the length of a string value in its text form, 0 for the zero Entry.
func (e Entry) StringLen() int {
	if !e.Exists() {
		return 0
	}
	if e.r.isInt() {
		return object.IntElement(e.r.integer()).Len()
	}
	if e.r.isStub() {
		return int(e.r.integer())
	}
	_, length := e.r.valueAt()
	return length
}

// Grow makes sure that a string can become n bytes long where it is, and says whether there
// is memory for that. can is false if it would have to move anyway. Other entries of the key,
// and borrowed slices, are no longer valid.
func (e Entry) Grow(n int) (grown Entry, can, ok bool) {
	size := e.r.size()
	if !ds.IsLarge(e.ref) || e.r.typ() != object.String || n < size {
		return e, false, false
	}
	offset, _ := e.r.valueAt()
	ok = e.db.records.Grow(e.ref, size, offset+n+varintBytes(n))
	e.r = record{e.db.records.At(e.ref)}
	return e, true, ok
}

func (e Entry) hasTrees() bool { return object.HasTrees(e.r.typ(), e.r.encoding()) && !e.r.isStub() }

// TreeBytes is what most of a large collection occupies: the tree that has its elements. It is 0 for
// all that is in the record.
func (e Entry) TreeBytes() int {
	if !e.hasTrees() {
		return 0
	}
	return object.TreeBytes(e.Root())
}

// MemoryBytes returns what the key costs: its record and its share of the index
// and of the order of deadlines.
func (e Entry) MemoryBytes() int {
	d := e.db
	n := d.records.Occupied(e.ref) + int(d.indexBytes()/int64(d.Len()))
	if e.r.deadline() != 0 {
		n += int(d.deadlines.bytes() / int64(d.deadlines.count))
	}
	if e.hasTrees() {
		v := d.Value(0, e)
		n += object.NodeBytes(v.Type(), v.Encoding(), v.Root(), v.Nodes())
	}
	return n
}
