package keyspace

import (
	"bytes"
	"math/bits"
	"slices"
	"unsafe"

	"hyperkv/internal/invariant"
	"hyperkv/shard/ds"
)

// An UndoLog gives a database back what it had when the log was begun, whatever has happened to it:
//
//	records        a copy of each, made before the key first changes
//	long strings   an UndoText each, which has only what was written over
//	nodes          as their arena keeps them: see ds.UndoLog
//
// Nothing may be swept or moved meanwhile. Owned by the shard's turn.
type UndoLog struct {
	db     *DB
	budget *ds.UndoBudget
	nodes  ds.UndoLog
	keys   []undoneKey
	bytes  []byte // of records, and of the names of keys that were not there
	// index finds one of many keys: the last one, by the end of its hash.
	index []int32
	// remains and parts are how many the database had: what has come since belongs to keys again.
	remains, parts int
}

// An UndoBudget is a ds.UndoBudget, for those above, and UndoBytesMax the most that it may have.
type UndoBudget = ds.UndoBudget

// UndoBytesMax is ds.UndoBytesMax.
const UndoBytesMax = ds.UndoBytesMax

// An undoneKey is one that has changed, or is about to.
type undoneKey struct {
	hash         uint64
	at, size     uint32 // where the copy of its record is; a size of 0 says that there was none
	name, length uint32
	next         int32 // the key before this one with a hash that ends alike, or -1
	isText       bool
}

const (
	// undoFew is how many keys are looked through one by one.
	undoFew = 8
	// undoKeyBytes is about what a log needs for each key, besides its record.
	undoKeyBytes = int(unsafe.Sizeof(undoneKey{})) + 12
	// undoKeysMost and undoBytesMost are how much memory a log keeps for the next time.
	undoKeysMost, undoBytesMost = 1 << 8, 64 << 10
)

// Begin makes the log that of a database, which has none.
func (u *UndoLog) Begin(d *DB, b *ds.UndoBudget) {
	u.db, u.budget, d.undo = d, b, u
	u.remains, u.parts = len(d.remains), len(d.parts)
	u.nodes.Begin(&d.nodes, b)
}

// Undo is the log of the database, nil if it has none.
func (d *DB) Undo() *UndoLog { return d.undo }

// DB is the database of the log.
func (u *UndoLog) DB() *DB { return u.db }

func (u *UndoLog) nameOf(k *undoneKey) []byte { return u.bytes[k.name : k.name+k.length] }

// Has says that a key may have changed since the log was begun.
func (u *UndoLog) Has(hash uint64, key []byte) bool {
	if len(u.index) == 0 {
		for i := range u.keys {
			if k := &u.keys[i]; k.hash == hash && string(u.nameOf(k)) == string(key) {
				return true
			}
		}
		return false
	}
	for i := u.index[hash%uint64(len(u.index))]; i >= 0; i = u.keys[i].next {
		if k := &u.keys[i]; k.hash == hash && string(u.nameOf(k)) == string(key) {
			return true
		}
	}
	return false
}

// Keep is called before a key changes; e is its entry if that is known. Of a long string it returns
// what has to be told of all that happens to it from now on.
func (u *UndoLog) Keep(hash uint64, key []byte, e Entry) *UndoText {
	if u.Has(hash, key) {
		return nil
	}
	if !e.Exists() {
		e = u.db.Find(hash, key)
	}
	k := undoneKey{hash: hash, at: uint32(len(u.bytes)), next: -1}
	if !e.Exists() {
		if !u.budget.Take(undoKeyBytes + len(key)) {
			return nil
		}
		k.name, k.length = k.at, uint32(len(key))
		u.bytes = append(u.bytes, key...)
		u.add(k)
		return nil
	}
	offset, length := e.r.keyAt()
	k.name, k.length = k.at+uint32(offset), uint32(length)
	size := e.r.size()
	if k.isText = ds.IsLarge(e.ref) && e.IsString(); k.isText {
		size = offset + length
	}
	if !u.budget.Take(undoKeyBytes + size) {
		return nil
	}
	k.size = uint32(size)
	u.bytes = append(u.bytes, e.r.bytes(0, size)...)
	u.add(k)
	if !k.isText {
		return nil
	}
	head := bytes.Clone(e.r.bytes(0, size))
	return &UndoText{text: u.db.NewText(e), home: u.db, hash: hash, head: head, key: head[offset:], budget: u.budget}
}

func (u *UndoLog) add(k undoneKey) {
	u.keys = append(u.keys, k)
	switch n := len(u.keys); {
	case n > undoFew && n > len(u.index):
		size := 2 << bits.Len(uint(n))
		u.index = slices.Grow(u.index[:0], size)[:size]
		for i := range u.index {
			u.index[i] = -1
		}
		for i := range u.keys {
			u.enter(i)
		}
	case len(u.index) > 0:
		u.enter(n - 1)
	}
}

func (u *UndoLog) enter(i int) {
	first := &u.index[u.keys[i].hash%uint64(len(u.index))]
	u.keys[i].next, *first = *first, int32(i)
}

// Each visits the keys that the log has.
func (u *UndoLog) Each(visit func(hash uint64, key []byte)) {
	for i := range u.keys {
		visit(u.keys[i].hash, u.nameOf(&u.keys[i]))
	}
}

// Apart runs f, which changes a key that the log does not have: that stays.
func (u *UndoLog) Apart(f func() bool) bool {
	d := u.db
	remains, parts := len(d.remains), len(d.parts)
	nodes := d.nodes.SuspendUndo()
	answer := f()
	d.nodes.ResumeUndo(nodes)
	for ; remains < len(d.remains); remains++ {
		d.remains[u.remains], d.remains[remains] = d.remains[remains], d.remains[u.remains]
		u.remains++
	}
	for ; parts < len(d.parts); parts++ {
		d.parts[u.parts], d.parts[parts] = d.parts[parts], d.parts[u.parts]
		u.parts++
	}
	return answer
}

// Undo gives all keys back what they had, and ends the log. The long strings have their places
// again, see UndoText.PutBack. visit gets the entries of the keys that there are.
func (u *UndoLog) Undo(visit func(hash uint64, e Entry)) {
	d := u.db
	d.undo = nil
	d.unsweptBytes -= bytesOfRemains(d.remains[u.remains:]) + bytesOfRemains(d.parts[u.parts:])
	clear(d.remains[u.remains:])
	clear(d.parts[u.parts:])
	d.remains, d.parts = d.remains[:u.remains], d.parts[:u.parts]
	u.nodes.Undo()
	for i := range u.keys {
		k := &u.keys[i]
		name := u.nameOf(k)
		e := d.Find(k.hash, name)
		if !k.isText {
			if e.Exists() {
				d.strip(k.hash, e)
			}
			if k.size == 0 {
				continue
			}
			e = d.revive(k.hash, u.bytes[k.at:k.at+k.size])
		}
		visit(k.hash, e)
	}
	u.forget()
}

// End forgets what there was.
func (u *UndoLog) End() {
	u.db.undo = nil
	u.nodes.End()
	u.forget()
}

func (u *UndoLog) forget() {
	u.db, u.budget = nil, nil
	if cap(u.keys) > undoKeysMost || cap(u.bytes) > undoBytesMost {
		u.keys, u.bytes, u.index = nil, nil, nil
		return
	}
	u.keys, u.bytes, u.index = u.keys[:0], u.bytes[:0], u.index[:0]
}

// strip removes a key, but nothing that it has outside its record.
func (d *DB) strip(hash uint64, e Entry) {
	if at := e.r.memberDeadline(); at != 0 {
		d.removeMembers(at, e)
	}
	if e.r.isStub() {
		d.countStub(-1, e.r.integer())
	}
	d.unfile(hash, e)
	d.records.Free(e.ref, e.r.size())
}

// unfile makes the record of a key one that nothing refers to.
func (d *DB) unfile(hash uint64, e Entry) {
	d.unfileDeadline(e)
	d.leave(hash, e)
}

// file is the inverse of unfile.
func (d *DB) file(hash uint64, e Entry) {
	flags := e.r.byteAt(1)
	*flags = *flags&^flagCut | d.cut // whoever takes the cut has taken it
	d.enter(hash, e)
	d.fileDeadline(e)
}

// revive is the inverse of strip, given a copy of the record.
func (d *DB) revive(hash uint64, record []byte) Entry {
	e := d.entry(d.records.Alloc(len(record)))
	copy(e.r.bytes(0, len(record)), record)
	if d.file(hash, e); e.r.isStub() {
		d.countStub(1, e.r.integer())
	}
	if at := e.r.memberDeadline(); at != 0 {
		d.insertMembers(at, e)
	}
	return e
}

// An UndoText keeps a long string as it was, wherever its record goes: to another key, or to none.
// Owned by the turns of the shards on which it has been.
type UndoText struct {
	text   *Text // which says where it is
	home   *DB
	hash   uint64
	head   []byte // the beginning of the record
	key    []byte
	budget *ds.UndoBudget
}

// Has says that the record of e is that of the string.
func (t *UndoText) Has(e Entry) bool { return t.text.ref == e.ref && t.text.db == e.db }

// In says that the string is in a database.
func (t *UndoText) In(d *DB) bool { return t.text.db == d }

// Moved says that the record is that of e by now.
func (t *UndoText) Moved(e Entry) { t.text.db, t.text.ref = e.db, e.ref }

// Resize is called before the string becomes n bytes long, of which those from one place up to
// another will be written. It returns the entry that the key has then.
func (t *UndoText) Resize(hash uint64, e Entry, n, from, to int) Entry {
	if !t.budget.Take(t.text.missing(from, to)+t.text.missing(n, t.text.length)) || t.text.Resize(e, n, from, to) {
		return e
	}
	return t.Leave(hash, e, n)
}

// Leave is called before the key of e loses the string, or all of it but the first n bytes. It
// returns the entry that the key has then.
func (t *UndoText) Leave(hash uint64, e Entry, n int) Entry { return t.text.Leave(hash, e, n) }

// TakeOut takes the record away from the key that has it by now, if one has. It has to be done for
// all strings before PutBack is for one.
func (t *UndoText) TakeOut() {
	x := t.text
	e := x.db.entry(x.ref)
	if hash := e.Hash(); x.db.Find(hash, e.Key()).ref == x.ref {
		x.db.unfile(hash, e)
	}
	x.Return()
}

// PutBack gives the string, as it was, back to its key.
func (t *UndoText) PutBack() {
	x, d := t.text, t.home
	if now := d.Find(t.hash, t.key); now.Exists() {
		d.strip(t.hash, now)
	}
	e := x.db.entry(x.ref)
	if e.StringLen() != x.length {
		e, _ = x.db.resize(t.hash, e, x.length)
		invariant.Assert(e.ref == x.ref, "a long string has moved")
	}
	if by := e.shift(t.key); by != 0 {
		x.db.records.Shift(x.ref, e.r.size(), by)
	}
	if x.db != d {
		x.ref = d.records.Adopt(&x.db.records, x.ref)
		x.db = d
	}
	e = d.entry(x.ref)
	copy(e.r.bytes(0, len(t.head)), t.head)
	value := e.Bytes()
	for at, piece := range x.kept {
		copy(value[at:], piece)
	}
	d.file(t.hash, e)
}

// End frees the string if no key has it.
func (t *UndoText) End() { t.text.Free() }
