package keyspace

import (
	"strconv"

	"hyperkv/internal/invariant"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// StringBytesMax is how long a string value or a key may be: Redis' proto-max-bulk-len at its
// default, to which the parser holds single arguments. Commands that build a string hold to it, too.
const StringBytesMax = 512 << 20

// content is the value of a string on its way into a record.
type content struct {
	bytes    []byte
	n        int64
	width    int // of the integer n; 0: bytes count
	typ      object.Type
	encoding object.Encoding
	// memberRoom is what a stub keeps behind its integer for the deadline of a member.
	memberRoom uint8
}

func (c *content) tail() int {
	if c.width != 0 {
		return c.width + int(c.memberRoom)
	}
	return varintBytes(len(c.bytes)) + len(c.bytes)
}

// write stores the value at its offset. The bytes go first and may overlap
// with where they go to.
func (c *content) write(r record, offset int) {
	if c.width != 0 {
		v := uint64(c.n)
		for i := range r.bytes(offset, c.width) {
			*r.byteAt(offset + i) = byte(v >> (8 * i))
		}
		return
	}
	longcopy.Copy(r.bytes(offset+varintBytes(len(c.bytes)), len(c.bytes)), c.bytes)
	r.putVarint(offset, len(c.bytes))
}

func (c *content) flags() uint8 {
	if c.width != 0 {
		return uint8(c.width-1)<<intWidthAt | c.memberRoom/memberBytes*flagMembers
	}
	return 0
}

// PutBytes sets key to the bytes of value, as a string that is never taken for
// an integer, and returns its entry. deadline is in Unix milliseconds, 0 for
// none. Nothing of an earlier value remains. key and value may be borrowed from
// entries of this DB.
func (d *DB) PutBytes(hash uint64, key, value []byte, deadline int64, access uint32) Entry {
	invariant.Assert(len(key) <= StringBytesMax && len(value) <= StringBytesMax, "a string beyond 512 MiB")
	c := content{bytes: value, typ: object.String, encoding: object.Raw}
	if len(value) <= object.EmbstrBytesMax {
		c.encoding = object.Embstr
	}
	return d.put(hash, key, &c, deadline, access)
}

// PutInt sets key to an integer. Otherwise it is like PutBytes.
func (d *DB) PutInt(hash uint64, key []byte, n int64, deadline int64, access uint32) Entry {
	invariant.Assert(len(key) <= StringBytesMax, "a string beyond 512 MiB")
	c := content{n: n, width: intBytes(n), typ: object.String, encoding: object.Int}
	return d.put(hash, key, &c, deadline, access)
}

func (d *DB) put(hash uint64, key []byte, c *content, deadline int64, access uint32) Entry {
	form := shape{key: len(key), tail: c.tail(), tagged: d.tagged}.withField(deadline)
	size := form.size()
	e := d.Find(hash, key)
	if !e.Exists() {
		e = d.newRecord(key, c, form, deadline, access)
		d.enter(hash, e)
		d.fileDeadline(e)
		return e
	}
	d.vacate(e)
	r := e.r
	if r.flags()&flagsOptions == form.flags() && d.fits(e.ref, size) {
		was := r.size()
		offset, length := r.keyAt()
		c.write(r, offset+length)
		r.setKind(c.typ, c.encoding)
		*r.byteAt(1) = form.flags() | c.flags() | d.cut
		r.setAccess(access)
		if form.field {
			d.changeDeadline(e, deadline)
		}
		d.records.Resize(e.ref, was, size)
		return e
	}
	fresh := d.newRecord(key, c, form, deadline, access)
	d.succeed(hash, e, fresh)
	return fresh
}

// vacate is called before the record of a key loses its value.
func (d *DB) vacate(e Entry) {
	if e.r.isStub() {
		d.countStub(-1, e.r.integer())
		d.setStubMembers(e, 0)
	} else if e.r.typ() != object.String {
		d.release(e)
	}
}

func (s shape) flags() (flags uint8) {
	if s.field {
		flags = flagDeadline
	}
	if s.tagged {
		flags |= flagTag
	}
	return flags
}

// newRecord makes a record that nothing refers to yet.
func (d *DB) newRecord(key []byte, c *content, form shape, deadline int64, access uint32) Entry {
	ref := d.records.Alloc(form.size())
	r := record{d.records.At(ref)}
	r.setKind(c.typ, c.encoding)
	*r.byteAt(1) = form.flags() | c.flags() | d.cut
	r.setAccess(access)
	offset := r.putVarint(fixedBytes, len(key))
	if form.field {
		r.setDeadline(deadline)
		offset += deadlineBytes
	}
	if form.tagged {
		*r.tag() = [tagBytes]byte{}
		offset += tagBytes
	}
	copy(r.bytes(offset, len(key)), key)
	c.write(r, offset+len(key))
	return Entry{d, r, ref}
}

// succeed puts a new record into the place of an old one and frees that.
func (d *DB) succeed(hash uint64, old, fresh Entry) {
	d.replaceRecord(hash, old, fresh)
	d.records.Free(old.ref, old.r.size())
}

// replaceRecord puts a new record into the place of an old one, which nothing refers to then.
func (d *DB) replaceRecord(hash uint64, old, fresh Entry) {
	d.substitute(hash, old, fresh)
	if d.tagged {
		fresh.SetTag(old.Tag())
	}
	d.unfileDeadline(old)
	d.fileDeadline(fresh)
	if at := old.r.memberDeadline(); at != 0 {
		d.members.remove(at, old.ref)
		d.members.insert(at, fresh.ref, &d.records)
	}
}

// fits tells whether a record of this size belongs where the one of ref is. A
// smaller class would waste nothing, so only the same class will do.
func (d *DB) fits(ref ds.Ref, size int) bool {
	room := d.records.Room(ref)
	if ds.IsLarge(ref) {
		return size > ds.SlotBytesMax && size <= room
	}
	return size <= ds.SlotBytesMax && ds.SlotBytes(size) == room
}

// Resize makes the value of a string n bytes long, raw, and returns its bytes
// to be written by the caller. What is dropped is cut from the end, what is
// added is zero. Growing a little again and again is cheap: the record moves
// once per size class, and large ones have room to spare that costs memory
// only when used.
func (d *DB) Resize(hash uint64, e Entry, n int) (Entry, []byte) {
	e, value := d.resize(hash, e, n)
	e.r.setKind(object.String, object.Raw)
	return e, value
}

// resize is Resize for a value of any type, which keeps its type and encoding
// unless it was an integer.
func (d *DB) resize(hash uint64, e Entry, n int) (Entry, []byte) {
	e, value, had := d.resizeUncleared(hash, e, n)
	if n > had {
		longcopy.Clear(value[had:])
	}
	return e, value
}

// resizeUncleared is resize that leaves the new bytes arbitrary and untouched. It also returns the old length.
func (d *DB) resizeUncleared(hash uint64, e Entry, n int) (Entry, []byte, int) {
	invariant.Assert(n >= 0 && n <= StringBytesMax, "a string beyond 512 MiB")
	r := e.r
	offset, length := r.keyAt()
	keyLength := length
	valueOffset := offset + keyLength
	var digits [20]byte
	var old []byte
	if r.isInt() {
		old = strconv.AppendInt(digits[:0], r.integer(), 10)
	} else {
		old = r.bytes(r.valueAt())
	}
	had := len(old)
	was := r.size()
	at := r.deadline()
	kind := *r.byteAt(0)
	var members uint8
	if r.isInt() {
		kind = byte(object.String) | byte(object.Raw)<<4
	} else {
		members = r.flags() & flagMembers
	}
	field := r.flags()&flagDeadline != 0
	form := shape{key: keyLength, tail: varintBytes(n) + n, field: field, tagged: d.tagged}
	size := form.size()
	if !field && size > ds.SlotBytesMax {
		form = form.withField(at)
		size = form.size()
	}

	stays := form.field == field && (d.fits(e.ref, size) || ds.IsLarge(e.ref) && size > ds.SlotBytesMax)
	if !stays {
		access := r.access()
		ref := d.records.AllocGrowing(size)
		fresh := Entry{d, record{d.records.At(ref)}, ref}
		fr := fresh.r
		*fr.byteAt(0) = kind
		*fr.byteAt(1) = form.flags() | members | d.cut
		fr.setAccess(access)
		offset := fr.putVarint(fixedBytes, keyLength)
		if form.field {
			fr.setDeadline(at)
			offset += deadlineBytes
		}
		if form.tagged {
			offset += tagBytes
		}
		copy(fr.bytes(offset, keyLength), r.key())
		offset = fr.putVarint(offset+keyLength, n)
		value := fr.bytes(offset, n)
		longcopy.Copy(value, old)
		d.succeed(hash, e, fresh)
		return fresh, value, had
	}

	isInt := r.isInt()
	start := valueOffset + varintBytes(n)
	if n < had && !isInt {
		// Shorten before the memory behind the new end goes.
		longcopy.Copy(r.bytes(start, n), old[:n])
		r.putVarint(valueOffset, n)
		d.records.Resize(e.ref, was, size)
	} else {
		d.records.Resize(e.ref, was, size)
		e.r = record{d.records.At(e.ref)}
		r = e.r
		if !isInt {
			old = r.bytes(valueOffset+varintBytes(had), had)
		}
		longcopy.Copy(r.bytes(start, n), old[:min(had, n)])
		r.putVarint(valueOffset, n)
	}
	*r.byteAt(0) = kind
	*r.byteAt(1) = form.flags() | members | d.cut
	return e, r.bytes(start, n), had
}

// Delete removes a key.
func (d *DB) Delete(hash uint64, e Entry) {
	d.vacate(e)
	d.unfileDeadline(e)
	d.leave(hash, e)
	d.records.Free(e.ref, e.r.size())
}
